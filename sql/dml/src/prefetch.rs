//! The locks that a batch of rows is going to need, for a [prefetch](kv::Prefetch).
//!
//! This only guesses. A key that is left out costs a round trip, and an error is raised when its row's turn comes.

use std::sync::Arc;

use access::rows::{CLAIM, ForeignKey, NewRow};
use bytes::Bytes;
use catalog::key::PRIMARY_INDEX;
use kv::{Prefetch, WantedLocks};
use plan::ConflictAction;
use proto::{LockedObject, ObjectMode, kv::LockMode};
use sql_error::SqlResult;
use types::Datum;

use crate::{Dml, InsertPlan, TablePlan, references::same};

/// Collects the keys of some rows.
#[derive(Default)]
pub struct Prefetcher {
    pub(crate) locks: WantedLocks,
    /// Entries of unique indexes that foreign keys refer to. Their rows are locked too.
    parent_entries: Vec<Bytes>,
    /// Entries that ON CONFLICT may find taken, and how the rows in the way are locked.
    conflicts: Vec<(Arc<TablePlan>, Bytes, LockMode)>,
}

impl Prefetcher {
    /// For rows that are about to be inserted.
    pub(crate) fn add_new(&mut self, dml: &mut Dml<'_>, table: &TablePlan, rows: &[NewRow]) {
        for new in rows {
            table.writer.unique_keys(new).for_each(|(_, key)| self.locks.add(CLAIM, key.clone()));
            self.add_parents(dml, table, &new.row, None);
        }
    }

    /// For complete rows of the table that an INSERT names.
    pub(crate) fn add_source(&mut self, dml: &mut Dml<'_>, insert: &InsertPlan, rows: &[&[Datum]]) {
        let Some(tree) = &insert.tree else {
            return rows.iter().for_each(|row| self.add_proposed(dml, insert, &insert.table, row));
        };
        for share in dml.divide(tree, rows.iter().map(|row| row.to_vec()).collect(), &[]).unwrap_or_default() {
            share.rows.iter().for_each(|row| self.add_proposed(dml, insert, &share.place.table, row));
        }
    }

    /// For a complete row of the table that it goes to.
    pub fn add_proposed(&mut self, dml: &mut Dml<'_>, insert: &InsertPlan, table: &Arc<TablePlan>, row: &[Datum]) {
        let is_key = |(column, _): &(usize, plan::Expr)| insert.table.writer.key_columns().contains(column);
        let row_mode = match &insert.on_conflict {
            Some((_, ConflictAction::Update { assignments, .. })) if assignments.iter().any(is_key) => LockMode::Update,
            _ => CLAIM,
        };
        for (index, key) in table.writer.unique_keys_of(row, &dml.context()).unwrap_or_default() {
            if index != PRIMARY_INDEX && insert.on_conflict.is_some() {
                self.conflicts.push((Arc::clone(table), key.clone(), row_mode));
            }
            self.locks.add(if index == PRIMARY_INDEX { row_mode } else { CLAIM }, key);
        }
        self.add_parents(dml, table, row, None);
    }

    /// The parents of a row that are checked at once, unless it had them before.
    pub(crate) fn add_parents(&mut self, dml: &mut Dml<'_>, table: &TablePlan, row: &[Datum], old: Option<&[Datum]>) {
        for foreign in &table.outgoing {
            if !keeps_parent(foreign, row, old) && !dml.puts_off(foreign) {
                self.add_parent(dml, foreign, row);
            }
        }
    }

    pub(crate) fn add_parent(&mut self, dml: &mut Dml<'_>, foreign: &ForeignKey, row: &[Datum]) {
        let Ok(Some(foreign)) = foreign.at_parent_of(row, dml.catalog, dml.eval) else { return };
        let Ok(Some(entry)) = foreign.parent_entry(row, dml.eval) else { return };
        if !share_relation(dml, foreign) || (foreign.is_primary() && dml.has_locked_parent(&entry)) {
            return;
        }
        self.parent_entries.extend((!foreign.is_primary()).then(|| entry.clone()));
        self.locks.add(LockMode::KeyShare, entry);
    }

    /// Locks the keys, and in a second round trip the rows that entries among them lead to.
    #[boxed::future]
    pub async fn lock(self, dml: &mut Dml<'_>) -> SqlResult<()> {
        let context = dml.context();
        let (mut prefetch, mut rows) = (Prefetch::of(dml.txn), WantedLocks::default());
        prefetch.lock(self.locks).await?;
        let parents = self.parent_entries.iter().map(|entry| (entry, LockMode::KeyShare));
        for (entry, mode) in parents.chain(self.conflicts.iter().map(|(_, entry, mode)| (entry, *mode))) {
            prefetch.value(entry).into_iter().for_each(|row_key| rows.add(mode, row_key.clone()));
        }
        prefetch.lock(rows).await?;
        // The row may have changed between the two. If it still has the entry's values, the entry still leads to it.
        for (table, entry, _) in &self.conflicts {
            let Some(row_key) = prefetch.value(entry).cloned() else { continue };
            let Some(Ok(row)) = prefetch.value(&row_key).map(|value| table.decoder.decode_unread(value)) else {
                continue;
            };
            if table.writer.unique_keys_of(&row, &context).is_ok_and(|keys| keys.iter().any(|(_, key)| key == entry)) {
                prefetch.confirm(entry, &row_key);
            }
        }
        Ok(())
    }
}

/// Whether a changed row refers to what it did before.
pub(crate) fn keeps_parent(foreign: &ForeignKey, row: &[Datum], old: Option<&[Datum]>) -> bool {
    old.is_some_and(|old| foreign.columns.iter().all(|column| same(&old[*column], &row[*column])))
}

/// Takes the lock on the parent table that precedes those on its rows, unless that means a wait.
pub(crate) fn share_relation(dml: &mut Dml<'_>, foreign: &ForeignKey) -> bool {
    let relation = LockedObject::relation(dml.catalog.database_oid().0, foreign.parent.oid.0);
    let mode = ObjectMode::RowShare.into();
    dml.txn.holds_object(relation, mode) || dml.txn.lock_fast(relation, mode)
}
