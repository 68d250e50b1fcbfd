//! The general path: any query, run by DataFusion over fragments at the shards.
//!
//! # Life of a query
//! 1. `convert` turns the bound query into a tree of relations: WITH, subqueries and LATERAL become nodes.
//! 2. `optimize` rewrites the tree: constants are folded, filters pushed down, subqueries become joins, joins ordered.
//! 3. `lower` makes physical operators of it; filters, projections, limits and partial aggregates go into the fragments
//!    that the shards run (`scan`).
//! 4. DataFusion pulls batches through; `operators` adds what it does not have.
//!
//! Queries over the system catalog alone leave out the last two steps while they meet few rows (`by_row`).
//!
//! Types, NULLs, order and errors are PostgreSQL's: expressions are our own functions except where DataFusion's mean
//! exactly the same, and values are compared through keys (see the `fragment` crate).
//!
//! Does not: bind, write, lock rows, or know sessions.

mod apart;
mod batch_size;
mod by_row;
mod context;
mod convert;
mod explain;
mod expr;
mod ir;
mod lower;
mod operators;
mod optimize;
mod queue;
mod run;
mod scan;
mod virtual_tables;

pub(crate) use context::{Frozen, ROUTINE_REQUESTS_MAX, RoutineRequest, RunContext};
pub use context::{General, GeneralOptions};
pub(crate) use explain::{Explained, Figure, Note, Showing, xml, yaml};
pub(crate) use expr::{any, children_mut, is_leaky};
pub(crate) use lower::row_count;
pub(crate) use queue::Place;
pub(crate) use run::{Rows, analyze, explain, run_with_keys};
pub(crate) use virtual_tables::{Extent, VirtualTables, Wanted};

#[cfg(test)]
mod tests;
