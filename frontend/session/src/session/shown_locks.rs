//! The relation locks that `pg_locks` shows for a session.

use plan::Statement;
use types::Oid;

use super::{Session, Transaction};

impl Session {
    pub(super) fn show_lock(&self, relation: Oid, mode: &'static str) {
        self.activity.lock(relation, mode, self.state.txn.as_ref().map_or(0, Transaction::savepoints_seen));
    }

    /// For the tables whose rows a statement is about to write.
    pub(super) fn show_row_locks(&self, statement: &Statement) {
        let written = match statement {
            Statement::Insert(insert) => &insert.table,
            Statement::Update(update) => &update.target.table,
            Statement::Delete(delete) => &delete.target.table,
            Statement::Merge(merge) => &merge.target.table,
            Statement::CopyFrom(copy) => &copy.insert.table,
            Statement::WithChanges(with) => {
                with.changes.iter().for_each(|(_, change)| self.show_row_locks(change));
                return self.show_row_locks(&with.main);
            }
            _ => return,
        };
        self.show_lock(written.oid, "RowExclusiveLock");
    }
}
