//! Entries of deferrable unique keys that wait for their place.
//!
//! The entry of a unique key consists of its values alone, so a second row with the same values comes upon the first one's.
//! If the key is deferrable, the second entry is written beside it ([`key::waiting_key`]) and noted. When the key is checked,
//! at the end of the statement or of the transaction, the entry takes its place, or another row is still there and the key
//! is violated. So what is committed looks as with any other unique key.

use bytes::Bytes;
use catalog::{Deferrable, IndexId, key};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::{Entry, TableWriter, WriteEnv, unique::is_taken};

/// Entries that one transaction may have waiting, some hundred MiB.
const WAITING_MAX: usize = 4 << 20;

/// An entry that waits, or a row that was in conflict under an exclusion constraint when it was written.
#[derive(Clone, Debug)]
pub struct WaitingEntry {
    pub index: IndexId,
    pub row_key: Bytes,
    /// The constraint, and when it is checked.
    pub constraint: (Oid, Deferrable),
}

/// Entries of a transaction that wait.
#[derive(Debug, Default)]
pub struct WaitingEntries {
    /// Those of the statement under way.
    noted: Vec<WaitingEntry>,
    /// How many there have been. Only a transaction with some has to look for entries beside their place.
    seen: usize,
}

impl WaitingEntries {
    /// What the statement has left.
    pub fn take(&mut self) -> Vec<WaitingEntry> {
        std::mem::take(&mut self.noted)
    }

    pub(super) fn note(&mut self, entry: WaitingEntry) -> SqlResult<()> {
        if self.seen == WAITING_MAX {
            let message = "too many rows wait for the check of a deferrable key";
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        self.seen += 1;
        self.noted.push(entry);
        Ok(())
    }
}

impl TableWriter {
    /// Whether a second row with the same values may wait for the check of this index.
    pub(super) fn may_wait(&self, index: IndexId) -> bool {
        self.waiting_constraint(index).is_some()
    }

    /// Whether it is not enough for a new row that its keys are free: some may wait, or rows exclude each other.
    pub fn compares_rows(&self) -> bool {
        self.has_exclusions() || self.indexes.iter().any(|plan| self.may_wait(plan.index.id))
    }

    /// Has a row checked later.
    pub(super) fn note_waiting(&self, index: IndexId, row_key: &Bytes, env: &mut WriteEnv<'_>) -> SqlResult<()> {
        let Some(constraint) = self.waiting_constraint(index) else { return Ok(()) };
        env.waiting.note(WaitingEntry { index, row_key: row_key.clone(), constraint })
    }

    fn waiting_constraint(&self, index: IndexId) -> Option<(Oid, Deferrable)> {
        let plan = self.indexes.iter().find(|plan| plan.index.id == index)?;
        let waits = plan.index.deferrable != Deferrable::No;
        waits.then(|| (plan.index.constraint.unwrap_or_default(), plan.index.deferrable))
    }

    /// Writes a row's entry: to its place or, while that is taken, beside it.
    pub(super) fn put_entry(
        &self,
        entry: &Entry,
        row_key: &Bytes,
        waits: bool,
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<()> {
        if !waits {
            env.txn.put_guarded(entry.key.clone(), row_key.clone());
            return Ok(());
        }
        env.txn.put_guarded(key::waiting_key(&entry.key, row_key).into(), row_key.clone());
        self.note_waiting(entry.index, row_key, env)
    }

    /// Removes a row's entry; answers whether it was still waiting for its place.
    pub(super) async fn remove_entry(&self, entry: &Entry, row_key: &Bytes, env: &mut WriteEnv<'_>) -> SqlResult<bool> {
        if entry.unique && env.waiting.seen > 0 && self.may_wait(entry.index) {
            let there = env.txn.get_newest(std::slice::from_ref(&entry.key)).await?.swap_remove(0);
            if there.as_ref() != Some(row_key) {
                env.txn.delete_guarded(key::waiting_key(&entry.key, row_key).into());
                return Ok(true);
            }
        }
        env.txn.delete_guarded(entry.key.clone());
        Ok(false)
    }

    /// The check of a key: gives the entry of a row its place if it waits for it; 23505 if another row is there.
    pub async fn settle_entry(
        &self,
        index: IndexId,
        (row_key, row): (&Bytes, &[Datum]),
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<()> {
        let Some(plan) = self.indexes.iter().find(|plan| plan.index.id == index) else { return Ok(()) };
        if plan.exclusion.is_some() {
            return match self.excluding(plan, (row_key, row), env).await? {
                Some((_, other)) => Err(self.excluded(plan, row, &other, env)),
                None => Ok(()),
            };
        }
        let Some(entry) = plan.entry(&self.table, row, row_key, &env.context)? else { return Ok(()) };
        let beside: Bytes = key::waiting_key(&entry.key, row_key).into();
        if !entry.unique || env.txn.get_newest(std::slice::from_ref(&beside)).await?[0].is_none() {
            return Ok(());
        }
        if is_taken(index, &entry.key, env).await? {
            return Err(self.duplicate(index, row, &env.context));
        }
        env.txn.delete_guarded(beside);
        env.txn.put_guarded(entry.key, row_key.clone());
        Ok(())
    }
}
