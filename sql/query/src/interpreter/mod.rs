//! The row interpreter: queries over few rows that indexes lead to, or over the system catalog.
//!
//! This is what applications ask most: the rows of a parent, some by their keys, the newest ten with what belongs to them. Planning
//! and starting vectorized operators would cost many times what such a query does. Whether the rows are few shows when they are
//! read: past a budget the query gives up and runs on the vectorized path.
//!
//! A plan is generic: it is made once and serves all values of its parameters. Joins, subqueries and LATERAL are parameterized
//! nested loops. Each operator runs for a whole batch of parameter sets (*frames*) at once, so the lookups of all outer rows share
//! their requests.
//!
//! # Invariants
//! * A query that has given up has changed nothing: it calls no volatile function, takes no lock and writes nothing.
//! * An expression that fails makes the query give up, too. So no error tells of a row that a policy hides, or that the vectorized
//!   path would not have reached.
//! * Rows of one table for which no order is asked come in the order of their keys.
//!
//! Does not: read whole tables, window functions, full joins.

mod budget;
mod catalog_read;
mod compile;
mod compile_join;
mod explain;
mod filter;
mod frames;
mod functions;
mod groups;
mod limit;
mod nearest;
mod nested;
mod operator;
mod plan;
mod profile;
mod run;
mod sort;
mod suspended;
mod table_read;
mod volatile_tail;

pub use self::plan::{KeptRowPlan, RowPlan, Sources};
