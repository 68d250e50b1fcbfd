//! Cursors whose query locks rows: a row that the transaction has changed since they were declared is none of theirs any more.

use dml::CursorRows;
use plan::{FetchDirection, TableScan};
use sql_error::SqlResult;
use types::{Datum, Oid};

use crate::session::execute::cursors::Cursor;

impl Cursor {
    /// Moves as FETCH does, past rows that have changed.
    pub(super) async fn go(
        &mut self,
        direction: FetchDirection,
        changes: Option<&CursorRows>,
        name: &str,
    ) -> SqlResult<Vec<Vec<Datum>>> {
        let mut rows = self.walk.go(direction).await?;
        let Some(changes) = changes else { return Ok(rows) };
        let (wanted, width) = (rows.len(), self.fields.len());
        loop {
            rows.retain(|row| !is_changed(&row[width..], changes, name));
            let missing = i64::try_from(wanted - rows.len()).unwrap_or(i64::MAX);
            if missing == 0 {
                return Ok(rows);
            }
            let more = self.walk.go(FetchDirection::Forward(Some(missing))).await?;
            if more.is_empty() {
                return Ok(rows);
            }
            rows.extend(more);
        }
    }
}

/// The tables that hold the rows of some scans.
pub(super) fn tables_of(scans: &[&TableScan]) -> Vec<Oid> {
    let members = scans.iter().flat_map(|scan| &scan.members).flat_map(|members| &members.tables);
    members.map(|member| member.table.oid).chain(scans.iter().map(|scan| scan.table.oid)).collect()
}

/// Whether the row at one of some keys has changed since a cursor was declared.
pub(super) fn is_changed(keys: &[Datum], changes: &CursorRows, cursor: &str) -> bool {
    keys.iter().any(|key| matches!(key, Datum::Bytes(key) if changes.is_changed(cursor, key)))
}
