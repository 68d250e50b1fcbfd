//! How far the commands of this process's sessions have read their tables, for the `pg_stat_progress_*` views.

use std::collections::HashMap;

use catalog::TableDescriptor;
use functions::EvalContext;
use parking_lot::Mutex;
use proto::kv::CommandProgress;
pub use proto::kv::command_progress::Command;
use types::Oid;

use crate::statistics::RowCount;

/// By the process ids of sessions.
#[derive(Debug, Default)]
pub struct ProgressRegistry(Mutex<HashMap<i32, CommandProgress>>);

/// Shows a command for as long as it lives.
pub struct Progress<'a> {
    registry: &'a ProgressRegistry,
    pid: i32,
}

impl ProgressRegistry {
    /// `index` is the one that is built, if any.
    pub fn begin(&self, session: &EvalContext, command: Command, table: &TableDescriptor, index: Oid) -> Progress<'_> {
        let (expected_rows, expected_bytes) =
            table.statistics.as_ref().map_or((0, 0), |known| (known.rows, known.bytes));
        let (command, table, index) = (command.into(), table.oid.0, index.0);
        let begun = CommandProgress { command, table, index, rows: 0, bytes: 0, expected_rows, expected_bytes };
        self.0.lock().insert(session.backend_pid, begun);
        Progress { registry: self, pid: session.backend_pid }
    }

    pub fn of(&self, pid: i32) -> Option<CommandProgress> {
        self.0.lock().get(&pid).copied()
    }
}

impl Progress<'_> {
    /// So many rows have been read in all.
    pub fn show(&self, count: RowCount) {
        if let Some(shown) = self.registry.0.lock().get_mut(&self.pid) {
            (shown.rows, shown.bytes) = (count.rows, count.bytes);
        }
    }
}

impl Drop for Progress<'_> {
    fn drop(&mut self) {
        self.registry.0.lock().remove(&self.pid);
    }
}
