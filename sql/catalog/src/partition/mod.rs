//! Partitioning and inheritance: which tables belong together, and which of them a row belongs to.
//!
//! The catalog keeps a table's [`Family`]; [`Bounds`] are the bounds of all partitions of one table, ready to find a row's
//! partition, to say which bounds overlap, and which partitions a condition leaves out. Pure.

mod bounds;
mod descriptor;
mod hash;
mod new;
mod prune;
mod show;
#[cfg(test)]
mod tests;

pub use bounds::{Bounds, Edge, kept_value};
pub use descriptor::{Family, Inheritance, PartitionBound, PartitionKey, PartitionStrategy, Partitioning, RangeValue};
pub use hash::{SEED, check_hashable, partition_hash};
pub use new::{NewBound, check_new_bound};
pub use prune::Fact;
pub use show::{all_of, show_bound, show_constraint};
