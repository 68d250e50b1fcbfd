//! Expired rows that retention could not delete, as `sharddb.undeleted_rows` shows them.

use serde::{Deserialize, Serialize};
use types::Oid;

use crate::{keys, records::Record};

/// Those of one table, as of its last complete pass.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndeletedRows {
    pub database: Oid,
    pub table: Oid,
    pub count: u64,
    /// The key and the error of the first of them.
    pub first: Vec<(String, String)>,
}

impl Record for UndeletedRows {
    const KIND: u32 = keys::UNDELETED;

    fn name(&self) -> String {
        format!("{}.{}", self.database, self.table)
    }
}
