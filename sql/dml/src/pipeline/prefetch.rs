//! The locks that a batch of rows is going to need, for a [prefetch](kv::Prefetch).
//!
//! This only guesses. A key that is left out costs a round trip, and an error is raised when its row's turn comes.

use std::sync::Arc;

use access::rows::{CLAIM, ForeignKey};
use bytes::Bytes;
use catalog::{TableDescriptor, key::PRIMARY_INDEX};
use kv::{Prefetch, WantedLocks};
use proto::{LockedObject, ObjectMode, kv::LockMode};
use sql_error::SqlResult;
use types::Datum;

use super::{Row, Step};
use crate::{
    ChangePlan, Dml,
    events::{is_checked_early, needs_parent},
    planning::Table,
};

/// Collects the keys of some rows.
#[derive(Default)]
pub struct Prefetcher {
    pub(crate) locks: WantedLocks,
    /// Entries of unique indexes that foreign keys refer to. Their rows are locked too.
    parent_entries: Vec<Bytes>,
    /// Entries that ON CONFLICT may find taken, and how the rows in the way are locked.
    conflicts: Vec<(Arc<Table>, Bytes, LockMode)>,
}

impl Prefetcher {
    /// For a row that is about to be written.
    pub(crate) fn add_row(&mut self, dml: &mut Dml<'_>, plan: &ChangePlan, row: &Row) {
        let table = plan.target.table(row.holder);
        match row.step {
            Step::Insert | Step::Arrive { .. } => self.add_keys(plan, table, row),
            Step::Update => table.writer.want_for_update(&row.change(), &dml.context(), &mut self.locks),
            Step::Leave => self.locks.add(LockMode::Update, row.key.clone()),
            Step::Delete => {}
        }
        self.add_parents(dml, plan, row);
    }

    /// The parents of a row that are looked for as it is written.
    pub(crate) fn add_parents(&mut self, dml: &mut Dml<'_>, plan: &ChangePlan, row: &Row) {
        for foreign in &plan.target.table(row.holder).outgoing {
            if needs_parent(row, foreign, plan, dml.eval) && is_checked_early(dml, plan, foreign) {
                self.add_parent(dml, foreign, &row.new.row);
            }
        }
    }

    fn add_keys(&mut self, plan: &ChangePlan, table: &Arc<Table>, row: &Row) {
        let is_key = |column: &usize| plan.target.named.writer.key_columns().contains(column);
        let changes_key =
            plan.on_conflict.is_some() && plan.actions.iter().flat_map(|action| &action.assigned).any(is_key);
        let row_mode = if changes_key { LockMode::Update } else { CLAIM };
        for (index, key) in table.writer.unique_keys(&row.new) {
            if index != PRIMARY_INDEX && plan.on_conflict.is_some() {
                self.conflicts.push((Arc::clone(table), key.clone(), row_mode));
            }
            self.locks.add(if index == PRIMARY_INDEX { row_mode } else { CLAIM }, key.clone());
        }
    }

    pub(crate) fn add_parent(&mut self, dml: &mut Dml<'_>, foreign: &ForeignKey, row: &[Datum]) {
        let Ok(Some(foreign)) = foreign.at_parent_of(row, dml.catalog, dml.eval) else { return };
        let Ok(Some(entry)) = foreign.parent_entry(row, dml.eval) else { return };
        if !lock_relation(dml, &foreign.parent, ObjectMode::RowShare)
            || (foreign.is_primary() && dml.has_locked_parent(&entry))
        {
            return;
        }
        self.parent_entries.extend((!foreign.is_primary()).then(|| entry.clone()));
        self.locks.add(LockMode::KeyShare, entry);
    }

    /// The rows that a referential action is going to change.
    pub(crate) fn add_children(&mut self, dml: &mut Dml<'_>, foreign: &ForeignKey, children: &[Bytes]) {
        if lock_relation(dml, &foreign.child, ObjectMode::RowExclusive) {
            children.iter().for_each(|key| self.locks.add(LockMode::Update, key.clone()));
        }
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

/// Takes the lock on a table that precedes those on its rows, unless that means a wait.
fn lock_relation(dml: &mut Dml<'_>, table: &TableDescriptor, mode: ObjectMode) -> bool {
    let relation = LockedObject::relation(dml.catalog.database_oid().0, table.oid.0);
    dml.txn.holds_object(relation, mode.into()) || dml.txn.lock_fast(relation, mode.into())
}
