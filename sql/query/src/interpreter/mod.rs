//! Queries over few rows that indexes lead to: read, joined, grouped and sorted row by row.
//!
//! This is what applications ask most: the rows of a parent, some by their keys, the newest ten. Planning and starting operators
//! would cost many times what such a query does. Whether the rows are few shows when they are read: with more of them the
//! query gives up and runs on the vectorized path, and so do the next ones of the same plan.
//!
//! # Invariants
//! * A query that has given up has changed nothing: it calls no volatile function, takes no lock and writes nothing.
//! * Rows of one table for which no order is asked come in the order of their keys.
//!
//! Does not: read whole tables, subqueries, set operations, window functions, row locks.

mod from;
mod groups;
mod order;
mod plan;
mod read;
mod run;
mod source;
mod steps;

pub use self::plan::FewRows;
pub(crate) use self::{
    groups::{first_of_each, group},
    run::sorted,
};
