//! What ANALYZE leaves of a table in the catalog.

use serde::{Deserialize, Serialize};
use types::Oid;

use crate::ColumnId;

/// Statistics of a table, as ANALYZE left them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TableStatistics {
    /// Rows.
    pub rows: u64,
    /// Bytes of row values.
    pub bytes: u64,
    /// One for each analyzed column; none if the rows were only counted.
    pub columns: Vec<ColumnStatistics>,
    /// What keys of indexes are like that are no columns.
    #[serde(default)]
    pub indexes: Vec<IndexStatistics>,
    /// The sets of columns that CREATE STATISTICS has asked about. They only guide plans, so an older binary may drop them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<GroupStatistics>,
    /// Runs of the ANALYZE statement.
    #[serde(default)]
    pub manual_runs: AnalyzeRuns,
    /// Runs of auto-analyze.
    #[serde(default)]
    pub automatic_runs: AnalyzeRuns,
}

/// Statistics of two or more columns together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupStatistics {
    /// Which columns, ascending.
    pub columns: Vec<ColumnId>,
    /// Estimated number of distinct combinations of their values.
    pub distinct: u64,
}

/// How often a table was analyzed, and when last. Only shown to monitors, so an older binary may drop it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnalyzeRuns {
    /// How often.
    pub count: u64,
    /// Microseconds since 1970.
    pub last: Option<i64>,
}

/// Statistics of an index with keys that are no columns, as ANALYZE left them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IndexStatistics {
    /// OID of the index.
    pub index: Oid,
    /// Rows that it covers.
    pub rows: u64,
    /// One for each such key; its place among all keys, from 1, stands for a column.
    pub keys: Vec<ColumnStatistics>,
}

/// Statistics of a column.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ColumnStatistics {
    /// Which column.
    pub column: ColumnId,
    /// Fraction of NULLs, 0 to 1.
    pub null_fraction: f64,
    /// Estimated number of distinct values.
    pub distinct: u64,
    /// Smallest value, in text form.
    pub min: Option<String>,
    /// Greatest value, in text form.
    pub max: Option<String>,
    /// Bytes of a value on average.
    #[serde(default)]
    pub width: u32,
    /// The most common values in text form, with the part of all rows that they are.
    #[serde(default)]
    pub common: Vec<(String, f32)>,
    /// Bounds that part the other values into equal shares, in text form.
    #[serde(default)]
    pub bounds: Vec<String>,
    /// How much the order of rows is that of the values.
    #[serde(default)]
    pub correlation: Option<f32>,
}
