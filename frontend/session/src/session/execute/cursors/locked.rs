//! Cursors whose query locks rows: a row that the transaction has changed since they were declared is none of theirs any more.

use bytes::Bytes;
use plan::FetchDirection;
use query::Frozen;
use sql_error::SqlResult;
use types::Datum;

use crate::session::execute::cursors::Cursor;

impl Cursor {
    /// Moves as FETCH does, past rows that have changed.
    pub(super) async fn go(
        &mut self,
        direction: FetchDirection,
        txn: Option<&mut kv::Txn>,
    ) -> SqlResult<Vec<Vec<Datum>>> {
        let mut rows = self.walk.go(direction).await?;
        let (Some(before), Some(txn)) = (&self.before, txn) else { return Ok(rows) };
        let (wanted, width) = (rows.len(), self.fields.len());
        loop {
            rows.retain(|row| !is_changed(&row[width..], before, txn));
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

/// Whether one of some keys has been written since.
pub(super) fn is_changed(keys: &[Datum], before: &Frozen, txn: &kv::Txn) -> bool {
    keys.iter().any(|key| match key {
        Datum::Bytes(key) => before.is_changed(txn, &Bytes::copy_from_slice(key)),
        _ => false,
    })
}
