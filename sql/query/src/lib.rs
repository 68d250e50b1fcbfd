//! Runs queries: vectorized by DataFusion over fragments at the shards, or by a row interpreter where rows are few.
//!
//! # Life of a vectorized query
//! 1. The `optimizer` turns the bound query into a tree of relations and rewrites it.
//! 2. `planner` makes a DataFusion logical plan of it and optimizes that.
//! 3. `lower` makes the physical operators; filters, projections, limits and partial aggregates go into the fragments
//!    that the shards run (`scan`).
//! 4. DataFusion pulls batches through; `operators` adds what it does not have.
//!
//! Queries over few rows that indexes lead to, or over the system catalog, take the row [`interpreter`] instead.
//!
//! Types, NULLs, order and errors are PostgreSQL's: expressions are our own functions except where DataFusion's mean
//! exactly the same, and values are compared through keys (see the `fragment` crate).
//!
//! Does not: bind, write, lock rows, or know sessions.

#![allow(clippy::disallowed_methods, reason = "statements tell the time; nothing here is applied by a state machine")]

mod batch_size;
mod compute_pool;
mod context;
mod explain;
mod first_rows;
mod initial_plans;
pub mod interpreter;
mod lower;
mod matching_keys;
mod operators;
mod planner;
mod queue;
mod row_condition;
mod run;
mod scan;
mod spawned_tasks;
mod spill;

pub use context::{Frozen, QueryEngine, QueryOptions, ROUTINE_REQUESTS_MAX, RoutineRequest, RunContext};
pub use explain::{Explained, Figure, Note, Showing, index_note, path_note, point_note, xml, yaml};
pub use matching_keys::KeySearch;
pub use queue::Place;
pub use row_condition::RowCondition;
pub use run::{Rows, analyze, explain, run_with_keys};
pub use spill::{Spill, SpillQueue};

#[cfg(test)]
mod tests;
