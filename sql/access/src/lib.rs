//! Reads and writes the rows of tables and indexes through the transactional client.
//!
//! [`paths`] chooses how rows are reached, [`point_get`] reads one by its key, [`rows`] writes them with their index
//! entries and constraints, [`partitions`] routes and prunes. Queries, DML and DDL all stand on these. [`check`]
//! compares what is stored with what should be.
//!
//! Does not: join or aggregate; know sessions.

#![allow(clippy::disallowed_methods, reason = "statements tell the time; nothing here is applied by a state machine")]

pub mod bind;
mod cancel;
pub mod check;
pub mod clock;
pub mod dead_rows;
pub mod eval;
pub mod handover;
pub mod large_objects;
pub mod partitions;
pub mod paths;
pub mod point_get;
pub mod progress;
pub mod relation_counts;
pub mod rows;
pub mod stack;
pub mod statistics;
mod text;

pub use cancel::{CancelHandle, CancelSpan};
