//! Turns a bound query into a tree of relations and rewrites that into one that is cheaper to run.
//!
//! [`convert`] makes the tree ([`ir`]); [`optimize`] folds constants, decorrelates subqueries, pushes conditions down and
//! orders joins.
//!
//! Does not: read rows; make physical operators (`query` does).

pub mod convert;
pub mod expr;
mod fallible;
pub mod ir;
pub mod optimize;
pub mod recheck;
pub mod virtual_tables;
