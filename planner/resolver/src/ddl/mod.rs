//! Parts of DDL that hold names and options, but no expression that has to be bound.

pub mod collations;
pub mod comments;
pub mod constraints;
pub mod indexes;
pub mod missing;
pub mod operator_classes;
pub mod operators;
pub mod options;
pub mod range_types;
pub mod statistics;
pub mod storage;
pub mod tables;
pub mod types;
