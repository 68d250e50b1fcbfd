//! What tables and columns say about how PostgreSQL is to store and plan them. It is kept, shown and dumped, and changes
//! nothing about the rows here. Part of the disk format.

use serde::{Deserialize, Serialize};
use types::Oid;

/// Settings of a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableTuning {
    /// UNLOGGED: nobody minds if a crash empties it. It does not.
    #[serde(default)]
    pub unlogged: bool,
    /// Storage parameters as `name=value`.
    #[serde(default)]
    pub options: Vec<String>,
    /// REPLICA IDENTITY.
    #[serde(default)]
    pub replica_identity: ReplicaIdentity,
}

/// What subscribers of PostgreSQL's logical replication know a row by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaIdentity {
    /// The primary key.
    #[default]
    Default,
    /// Nothing.
    Nothing,
    /// All columns.
    Full,
    /// The key of the index with this OID.
    Index(Oid),
}

/// Settings of a column.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ColumnTuning {
    /// SET STATISTICS.
    #[serde(default)]
    pub statistics: Option<i16>,
    /// SET STORAGE, as `attstorage` has it.
    #[serde(default)]
    pub storage: Option<char>,
    /// SET COMPRESSION, as `attcompression` has it.
    #[serde(default)]
    pub compression: Option<char>,
    /// Further parameters as `name=value`.
    #[serde(default)]
    pub options: Vec<String>,
    /// COLLATE.
    #[serde(default)]
    pub collation: Option<String>,
    /// The name that was given to its NOT NULL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_null_name: Option<String>,
    /// It was declared as a virtual generated column. Its values are stored all the same.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_virtual: bool,
}

impl ColumnTuning {
    /// What children and copies of the column have from it.
    pub fn inherited(&self) -> Self {
        let (storage, compression, collation) = (self.storage, self.compression, self.collation.clone());
        Self { storage, compression, collation, is_virtual: self.is_virtual, ..Self::default() }
    }
}

/// Puts a parameter among others, or takes it away without a value.
pub fn set_option(options: &mut Vec<String>, name: &str, value: Option<&str>) {
    let is_same = |option: &String| option.split_once('=').is_some_and(|(known, _)| known == name);
    let place = options.iter().position(is_same);
    match (place, value) {
        (Some(at), Some(value)) => options[at] = format!("{name}={value}"),
        (Some(at), None) => drop(options.remove(at)),
        (None, Some(value)) => options.push(format!("{name}={value}")),
        (None, None) => {}
    }
}
