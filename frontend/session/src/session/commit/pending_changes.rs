//! The rows that the open transaction has changed in each table.
//!
//! They join the node's counts only at the commit: until then nobody else can see them, so an ANALYZE would miss them and still
//! reset the counts. A rollback to a savepoint does not take them back.

use std::collections::BTreeMap;

use access::relation_counts::RowChanges;
use functions::RelationUse;
use parking_lot::Mutex;
use types::Oid;

use crate::session::SessionHost;

/// By change key.
#[derive(Default)]
pub(crate) struct PendingChanges(Mutex<BTreeMap<Oid, Pending>>);

/// What the transaction has done to one table.
#[derive(Clone, Copy, Default)]
pub(crate) struct Pending {
    /// Changes that the statistics, as the transaction sees them, do not cover.
    pub(crate) rows: RowChanges,
    /// It has stored a row count.
    pub(crate) counted: bool,
    /// It has stored statistics of the columns, too.
    analyzed: bool,
    /// Rows that it has updated or deleted, whatever the statistics cover.
    dead: u64,
}

impl PendingChanges {
    pub(crate) fn count(&self, key: Oid, what: RelationUse, count: u64) {
        let mut tables = self.0.lock();
        let Pending { rows, dead, .. } = tables.entry(key).or_default();
        if matches!(what, RelationUse::Updated | RelationUse::Deleted) {
            *dead += count;
        }
        match what {
            RelationUse::Inserted => rows.inserted += count,
            RelationUse::Updated => rows.updated += count,
            RelationUse::Deleted => rows.deleted += count,
            RelationUse::Scans | RelationUse::RowsRead => {}
        }
    }

    /// The transaction has stored statistics.
    pub(crate) fn reset(&self, key: Oid, analyzed: bool) {
        let mut tables = self.0.lock();
        let table = tables.entry(key).or_default();
        *table = Pending {
            rows: table.rows.after_reset(analyzed),
            counted: true,
            analyzed: table.analyzed || analyzed,
            ..*table
        };
    }

    pub(crate) fn get(&self, key: Oid) -> Option<Pending> {
        self.0.lock().get(&key).copied()
    }

    fn take(&self) -> BTreeMap<Oid, Pending> {
        std::mem::take(&mut *self.0.lock())
    }
}

impl SessionHost {
    /// The transaction has ended.
    pub(crate) async fn end_changes(&self, committed: bool) {
        let tables = self.changes.take();
        if !committed {
            return;
        }
        if tables.values().any(|table| table.counted) {
            // Rare, and too large to be a part of every commit.
            self.restart_counted(&tables).await;
        }
        for (key, table) in tables {
            self.engine.add_changes(self.advisory.database, key, table.rows);
            if table.dead > 0 {
                self.engine.add_dead_rows(self.advisory.database, key, table.dead);
            }
        }
    }

    /// Resets the counts of the tables whose statistics the transaction has stored.
    #[boxed::future]
    async fn restart_counted(&self, tables: &BTreeMap<Oid, Pending>) {
        let committed = self.engine.all_changes(self.advisory.database).await;
        let mut uncovered = Vec::new();
        for (key, table) in tables {
            if table.counted
                && let Some(changes) = committed.get(key)
            {
                uncovered.push((*key, changes.after_reset(table.analyzed)));
            }
        }
        self.engine.restart_changes(self.advisory.database, &uncovered).await;
    }
}
