//! What descriptors keep of partitioning and inheritance. Part of the disk format.

use serde::{Deserialize, Serialize};
use types::{Oid, SqlType};

use crate::ColumnId;

/// A table's place among parents and children.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Family {
    /// Tables it inherits from, in order; of a partition the partitioned table alone.
    #[serde(default)]
    pub parents: Vec<Oid>,
    /// Tables that inherit from it, in the order in which they came.
    #[serde(default)]
    pub children: Vec<Oid>,
    /// How rows are divided among partitions. A table with this has no rows itself.
    #[serde(default)]
    pub partitioning: Option<Partitioning>,
    /// Set on a partition: the rows that it takes.
    #[serde(default)]
    pub bound: Option<PartitionBound>,
    /// The composite type that it is a table OF.
    #[serde(default)]
    pub of_type: Option<Oid>,
}

/// Where a column or constraint comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inheritance {
    /// Parents that have it too.
    pub parents: u16,
    /// It is there for their sake only, and goes with them.
    pub only: bool,
}

/// PARTITION BY.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Partitioning {
    /// LIST, RANGE or HASH.
    pub strategy: PartitionStrategy,
    /// What rows are divided by.
    pub keys: Vec<PartitionKey>,
}

/// LIST, RANGE or HASH.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartitionStrategy {
    /// One partition for each of some values.
    List,
    /// One partition between two points.
    Range,
    /// One partition for each remainder of a hash.
    Hash,
}

/// A column or expression of a partition key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PartitionKey {
    /// The column; `None` for an expression.
    pub column: Option<ColumnId>,
    /// The expression as SQL text.
    pub expression: Option<String>,
    /// Type of its values.
    pub sql_type: SqlType,
    /// COLLATE, where it is not the column's own.
    #[serde(default)]
    pub collation: Option<String>,
    /// OID of its operator class, where it is not the type's own.
    #[serde(default)]
    pub class: Option<Oid>,
    /// What such a class hashes values by, as SQL text over the table's row.
    #[serde(default)]
    pub hash: Option<String>,
}

/// Which rows a partition takes. Values are kept in their type's text form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartitionBound {
    /// All that no other partition takes.
    Default,
    /// FOR VALUES IN; `None` is NULL.
    List(Vec<Option<String>>),
    /// FOR VALUES FROM … TO, the upper end excluded.
    Range {
        /// FROM.
        from: Vec<RangeValue>,
        /// TO.
        to: Vec<RangeValue>,
    },
    /// FOR VALUES WITH.
    Hash {
        /// MODULUS.
        modulus: u32,
        /// REMAINDER.
        remainder: u32,
    },
}

/// A value of FROM or TO.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RangeValue {
    /// MINVALUE
    Min,
    /// A value in text form.
    Value(String),
    /// MAXVALUE
    Max,
}

impl Family {
    /// Whether the table is a partition of another one.
    pub fn is_partition(&self) -> bool {
        self.bound.is_some()
    }

    /// Whether the table has partitions instead of rows.
    pub fn is_partitioned(&self) -> bool {
        self.partitioning.is_some()
    }

    /// Whether reading the table means reading others too.
    pub fn has_members(&self) -> bool {
        self.is_partitioned() || !self.children.is_empty()
    }
}

impl PartitionStrategy {
    /// As SQL writes it.
    pub fn name(self) -> &'static str {
        match self {
            Self::List => "LIST",
            Self::Range => "RANGE",
            Self::Hash => "HASH",
        }
    }

    /// `partstrat` of `pg_partitioned_table`.
    pub fn code(self) -> char {
        match self {
            Self::List => 'l',
            Self::Range => 'r',
            Self::Hash => 'h',
        }
    }
}
