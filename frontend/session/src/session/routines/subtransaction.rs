//! Savepoints around blocks that catch errors.

use sql_error::SqlResult;

use super::super::Session;
use crate::session::SessionState;

impl Session {
    /// Opens a savepoint that no statement can name.
    pub(super) fn open_subtransaction(&mut self) -> String {
        self.routines.subtransactions += 1;
        let name = format!("\0{}", self.routines.subtransactions);
        let mark = self.state.host.settings.lock().mark();
        let host = self.state.host.mark();
        self.state.transaction().savepoint(name.clone(), mark, host);
        self.state.number_savepoints();
        name
    }

    /// Undoes what was done since.
    pub(super) async fn undo_subtransaction(&mut self, name: &str) -> SqlResult<()> {
        self.undo_to(name).await?;
        self.state.keep_subtransaction(name)
    }
}

impl SessionState {
    /// Keeps what was done since.
    pub(super) fn keep_subtransaction(&mut self, name: &str) -> SqlResult<()> {
        self.transaction().release(name)?;
        self.number_savepoints();
        Ok(())
    }
}
