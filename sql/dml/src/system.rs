//! Columns that tables do not show, of rows that were just written.

use bytes::Bytes;
use catalog::{SystemColumn, SystemColumns, system_column::WrittenRow};
use functions::EvalContext;
use sql_error::{SqlError, SqlResult};
use types::Datum;

use crate::TablePlan;

/// A row as it was stored, for RETURNING.
#[derive(Clone, Copy)]
pub struct Stored<'r> {
    /// Its key until now; empty for a new row whose key nobody has kept.
    pub key: &'r Bytes,
    pub row: &'r [Datum],
    /// What ON CONFLICT DO UPDATE found there.
    pub found: Option<&'r [Datum]>,
}

impl<'r> Stored<'r> {
    /// A row that an UPDATE has changed.
    pub fn changed(key: &'r Bytes, row: &'r [Datum]) -> Self {
        Self { key, row, found: None }
    }
}

impl TablePlan {
    /// What RETURNING finds behind the columns of a row of this table.
    pub fn system_values(
        &self,
        system: SystemColumns,
        stored: Stored<'_>,
        eval: &EvalContext,
    ) -> SqlResult<Vec<Datum>> {
        if system.is_empty() {
            return Ok(Vec::new());
        }
        let key = self.writer.key_after(stored.key, stored.row)?;
        if key.is_empty() && system.iter().any(|column| column == SystemColumn::Ctid) {
            let place = "ctid in RETURNING of an INSERT into a table with triggers and without a primary key";
            return Err(SqlError::unsupported(place));
        }
        let table = self.table().oid;
        Ok(system.values(&WrittenRow { table, key: &key, writer: eval.writer()?, was_there: stored.found.is_some() }))
    }
}
