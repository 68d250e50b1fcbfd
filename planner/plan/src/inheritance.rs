//! Inheritance and partitioning in CREATE TABLE and ALTER TABLE.

use catalog::partition::{PartitionBound, PartitionStrategy};
use types::Oid;

use crate::QualifiedName;

/// Parents and partitions of a new table.
#[derive(Clone, Debug, Default)]
pub struct FamilyDefinition {
    /// INHERITS, or the partitioned table of PARTITION OF.
    pub parents: Vec<QualifiedName>,
    /// PARTITION BY.
    pub partition_by: Option<PartitionBy>,
    /// PARTITION OF: the rows that it takes. The definitions of columns then only add to the parent's.
    pub bound: Option<BoundDefinition>,
    /// OF: the composite type whose attributes the columns are.
    pub of_type: Option<Oid>,
}

/// PARTITION BY.
#[derive(Clone, Debug)]
pub struct PartitionBy {
    /// LIST, RANGE or HASH.
    pub strategy: PartitionStrategy,
    /// What rows are divided by.
    pub keys: Vec<PartitionKeyDefinition>,
}

/// A part of a partition key.
#[derive(Clone, Debug)]
pub struct PartitionKeyDefinition {
    /// The column, if it is no expression.
    pub column: Option<String>,
    /// The expression as SQL text.
    pub expression: String,
    /// COLLATE.
    pub collation: Option<String>,
    /// Operator class.
    pub class: Option<String>,
    /// Where it stands in the statement.
    pub position: u32,
}

/// FOR VALUES or DEFAULT.
#[derive(Clone, Debug)]
pub struct BoundDefinition {
    /// The bound with its values computed.
    pub bound: PartitionBound,
    /// Where each of its values stands in the statement: those of FROM before those of TO.
    pub positions: Vec<u32>,
}

/// How a partition is detached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detach {
    /// At once.
    Plain,
    /// CONCURRENTLY.
    Concurrently,
    /// FINALIZE.
    Finalize,
}
