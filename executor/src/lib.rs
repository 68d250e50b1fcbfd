//! Runs bound statements against the transactional client: sessions, transactions, catalog, DML, DDL, COPY.
//!
//! Called by the frontend through [`Engine`] and [`Session`]; calls the planner to bind and `kv` to read and write.
//!
//! # Life of a statement
//! 1. [`Session::parse`] splits a query string; a text that was seen before is recognized without parsing.
//! 2. [`Session::prepare`] binds it against the catalog snapshot of the session's transaction.
//! 3. [`Session::execute`] runs it: transaction control in the session itself, statements whose rows are named by key
//!    directly against `kv`, everything else through DataFusion.
//! 4. The caller drains the [`Outcome`].
//!
//! Does not: speak the wire protocol (the frontend does); know shards or Raft.

#![allow(clippy::disallowed_methods, reason = "sessions tell the time; nothing here is applied by a state machine")]

mod access;
mod access_file;
mod activity;
mod bind;
mod catalog;
mod cluster_tables;
mod copy_writer;
mod ddl;
mod dml;
mod engine;
mod eval;
mod everywhere;
mod few;
mod general;
mod keyed;
mod large_objects;
mod members;
mod mock_secret;
mod normalize;
mod notify;
mod online_index;
mod plan_cache;
mod prepared_catalog;
mod prepared_transactions;
mod quoted;
mod reclaim;
mod relation_counts;
mod rows;
mod scram;
mod sequence;
mod session;
mod statement_counts;
mod statistics;
mod system_catalog;
mod text;
mod transaction_numbers;
mod virtuals;

pub use access_file::{AccessFile, FileRule};
pub use engine::{Engine, EngineOptions, Signal, Signals};
pub use general::{General, GeneralOptions};
pub use notify::Notification;
pub use session::{
    CancelHandle, CancelSpan, CommandTag, CopyIn, CopyOut, Notice, NoticeStream, Outcome, Parsed, Prepared, RowBatch,
    RowStream, Session, SessionStart, Severity, TcpSettings, TransactionStatus,
};
