//! Cursors over queries that call routines: these run when the first rows are asked for, not when the cursor is declared.
//!
//! As in PostgreSQL, a STABLE function sees what the cursor's query does, the data at its declaration; a VOLATILE one sees what
//! there is when it runs.

use std::sync::Arc;

use query::Frozen;
use results::Served;
use sql_error::SqlResult;

use crate::session::Session;

/// A query that waits.
pub(super) struct Late {
    served: Served,
    snapshot: kv::Interrupted,
    /// What the transaction had written before.
    written: Arc<Frozen>,
}

impl Late {
    pub(super) async fn new(served: Served, txn: &mut kv::Txn) -> SqlResult<Self> {
        // A query that reads no table itself has not taken one.
        txn.snapshot().await?;
        let (snapshot, written) = (txn.remembered(), Arc::new(Frozen::take(txn)));
        Ok(Self { served: served.for_later(), snapshot, written })
    }
}

impl Session {
    /// Runs the query of a cursor if it has waited until now.
    pub(super) async fn begin_cursor(&mut self, name: &str) -> SqlResult<()> {
        let Some(late) = self.cursors.get_mut(name).and_then(|cursor| cursor.late.get_mut().take()) else {
            return Ok(());
        };
        let Late { served, snapshot, written } = *late;
        let now = self.state.transaction().kv.interrupt();
        self.state.transaction().kv.resume(snapshot);
        let frozen = self.frozen.replace(written);
        let rows = self.serve_all(served).await;
        self.frozen = frozen;
        let txn = &mut self.state.transaction().kv;
        drop(txn.interrupt());
        txn.resume(now);
        // What its routines have done may have closed it.
        let Some(cursor) = self.cursors.get_mut(name) else { return rows.map(drop) };
        cursor.failed = rows.is_err();
        cursor.walk.begin(rows?);
        Ok(())
    }
}
