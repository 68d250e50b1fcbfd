//! The tables behind a parent: which of them a row goes to, and which can hold the rows that a condition asks for.
//!
//! Expressions and rows are those of the parent; [`Member`] says where its columns are in a table of its own layout.

mod bounds;
mod prune;
mod route;
mod tables;

pub(crate) use bounds::ColumnBounds;
pub use prune::surviving;
pub(crate) use route::find;
pub use route::{checks_over_member, from_member, over_member, owner, part_of_index, partition_of, to_member};
pub use tables::{referring_to, root_of, with_children, with_descendants};
