//! Inheritance and partitioning: tables with parents and children.
//!
//! A child has the columns and CHECK constraints of its parents, a partition also keys, indexes and foreign keys. Descriptors
//! name each other on both sides: `family.parents` and `family.children`.

mod allowed;
mod attach;
mod bound;
mod columns;
mod constraints;
mod descend;
mod indexes;
mod parents;
mod partition_class;
mod partitioning;
mod referenced;
mod related;
mod triggers;
mod typed;

pub(crate) use triggers::{check_no_copy, check_row_tables};
pub(crate) use typed::column_change;
