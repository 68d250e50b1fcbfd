//! Sessions: transaction control, prepared statements and cursors.
//!
//! Called by the frontend through [`Engine`] and [`Session`].
//!
//! # Life of a statement
//! 1. [`Session::parse`] splits a query string; a text that was seen before is recognized without parsing.
//! 2. [`Session::prepare`] binds it against the catalog snapshot of the session's transaction.
//! 3. [`Session::execute`] runs it: transaction control in the session itself, a read by key as a point get, everything
//!    else through `query`, `dml`, `triggers` or `ddl`.
//! 4. The caller drains the [`Outcome`].
//!
//! Does not: speak the wire protocol (the frontend does); know shards or Raft.

#![allow(clippy::disallowed_methods, reason = "sessions tell the time; nothing here is applied by a state machine")]

mod activity;
mod auto_analyze;
mod engine;
mod failure_streak;
mod fan_out;
mod index_verifier;
mod load_history;
mod login_settings;
mod mock_secret;
mod plan_cache;
mod reclaim;
mod retrainer;
mod row_changes;
mod session;
mod session_history;
mod task_pool;
mod transaction_numbers;
mod virtuals;

pub use engine::{Engine, EngineOptions, Signal, Signals};
pub use failure_streak::FailureStreak;
pub use functions::RunAs;
pub use index_verifier::{IndexVerifier, PutEvent};
pub use load_history::LoadHistory;
pub use notifications::Notification;
pub use results::{CommandTag, RowBatch, RowStream};
pub use session::{
    Columns, CopyIn, CopyOut, DeferredInserts, Elevated, JobTarget, NoticeStream, Observation, Outcome, Parsed,
    PipelinedWrites, Prepared, Replicated, Session, SessionStart, TransactionStatus,
};
pub use session_history::SessionHistory;
pub use task_pool::{Ended, TaskPool};
