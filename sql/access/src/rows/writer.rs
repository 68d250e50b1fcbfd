//! Writing rows of one table with their index entries, which checks unique keys and exclusion constraints.
//!
//! # Invariants
//! * A row's key is locked before it is written; keys of unique index entries too. Entries that are not unique hold the
//!   row's key and are protected by its lock.
//! * The index entries of a table are exactly those of its rows, at every snapshot.
//!
//! Does not: choose rows, compute their values, or check other constraints. `dml` does.

use std::sync::Arc;

use ahash::AHashSet;
use bytes::Bytes;
use catalog::{
    IndexId, TableDescriptor,
    key::{self, forwarding::Fate},
    row::{self, Pointer},
};
use functions::RelationUse;
use sql_error::{SqlError, SqlResult};
use types::Datum;

use super::{
    Entry, IndexPlan, Recorder, StoredRow, WaitingEntries,
    entries::{is_unchanged, lacking},
    forward, messages,
    out_of_line::{Pointers, delete_values, replace_values},
    unique::{Claims, is_taken},
    yield_point,
};
use crate::{eval, relation_counts::Counted};

/// What writing needs besides the rows.
pub struct WriteEnv<'a> {
    pub txn: &'a mut kv::Txn,
    pub client: &'a kv::Client,
    pub context: eval::Context<'a>,
    pub lock_timeout_ms: u32,
    /// Entries of deferrable keys.
    pub waiting: &'a mut WaitingEntries,
}

impl WriteEnv<'_> {
    /// Locks keys for writing and answers the newest values.
    pub async fn lock(&mut self, keys: &[Bytes], mode: proto::kv::LockMode) -> SqlResult<Vec<kv::LockedRow>> {
        let wait = proto::kv::WaitPolicy::Block;
        Ok(self.txn.lock(keys, kv::RowLock { mode, wait, timeout_ms: self.lock_timeout_ms }).await?)
    }
}

/// A row that is replaced.
#[derive(Clone, Copy, Debug)]
pub struct RowChange<'r> {
    pub key: &'r Bytes,
    pub old: &'r [Datum],
    pub new: &'r [Datum],
}

/// Writes rows of one table. Made once for a plan.
#[derive(Clone, Debug)]
pub struct TableWriter {
    pub table: Arc<TableDescriptor>,
    /// Name of the table's schema, for errors.
    pub schema: Arc<str>,
    pub(super) indexes: Vec<IndexPlan>,
    /// For each index, the columns that its entries depend on.
    pub(super) inputs: Vec<Vec<usize>>,
    /// Those of the primary key; none for a hidden row id.
    primary_columns: Vec<usize>,
    key_columns: Vec<usize>,
    /// Set if the change feed is to hear of its changes.
    recorder: Option<Box<Recorder>>,
}

/// Positions of the columns to which a foreign key could refer.
pub(super) fn key_columns(table: &TableDescriptor) -> Vec<usize> {
    let keys = table.indexes.iter().filter(|index| index.unique && index.predicate.is_none());
    let columns = keys.filter(|index| !index.has_expressions()).flat_map(|index| &index.columns);
    columns.filter_map(|column| table.position(column.column)).collect()
}

pub(super) fn changes_any(columns: &[usize], old: &[Datum], new: &[Datum]) -> bool {
    columns.iter().any(|at| !is_unchanged(&old[*at], &new[*at]))
}

/// A new row with its keys.
#[derive(Default)]
pub struct NewRow {
    pub row: Vec<Datum>,
    pub key: Bytes,
    pub entries: Vec<Entry>,
    /// The transaction's number.
    writer: u32,
}

impl TableWriter {
    pub fn new(table: Arc<TableDescriptor>, schema: Arc<str>, indexes: Vec<IndexPlan>) -> Self {
        let inputs = indexes.iter().map(|index| index.columns(&table)).collect();
        let primary_columns = table.primary().columns.iter().filter_map(|key| table.position(key.column)).collect();
        let key_columns = key_columns(&table);
        Self { table, schema, indexes, inputs, primary_columns, key_columns, recorder: None }
    }

    /// The same that records its changes if the table is journaled.
    pub fn recording(self, catalog: &catalog::Catalog) -> Self {
        Self { recorder: Recorder::of(&self.table, catalog).map(Box::new), ..self }
    }

    /// Positions of the columns that are read for a row's key and index entries when some columns change and the key does not.
    pub fn indexed_columns(&self, is_changed: &dyn Fn(usize) -> bool) -> Vec<usize> {
        let mut columns = self.primary_columns.clone();
        for (index, inputs) in self.indexes.iter().zip(&self.inputs) {
            // As in `entries_of_change`.
            if inputs.iter().copied().any(is_changed) || index.exclusion.is_some() {
                columns.extend(inputs);
            }
        }
        columns
    }

    /// Gives a new row its key and index entries. A table without a primary key needs an [id](super::new_row_ids) for it.
    pub fn make_keys(&self, new: &mut NewRow, id: Option<i64>, context: &eval::Context<'_>) -> SqlResult<()> {
        new.key = key::primary_key(&self.table, &new.row, id)?.into();
        (new.entries, new.writer) = (self.entries(&new.row, &new.key, context)?, context.session.writer()?);
        Ok(())
    }

    /// Inserts rows and counts them in `done`; the first that is there already is 23505.
    pub async fn insert<R: AsRef<NewRow> + Sync>(
        &self,
        rows: &[R],
        done: &mut usize,
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<()> {
        let keys: Vec<Bytes> =
            rows.iter().flat_map(|new| self.unique_keys(new.as_ref())).map(|(_, key)| key.clone()).collect();
        if keys.is_empty() {
            self.lock_shared(rows.first().map(R::as_ref), env).await?;
        }
        let mut claims = Claims::new(&keys);
        let mut seen = AHashSet::with_capacity(if rows.len() == 1 { 0 } else { keys.len() });
        for new in rows {
            yield_point().await?;
            let (new, mut waiting) = (new.as_ref(), Vec::new());
            for (index, key) in self.unique_keys(new) {
                let is_taken = !claims.next_is_free(env).await? && Box::pin(is_taken(index, key, env)).await?;
                if !is_taken && (rows.len() == 1 || seen.insert(key)) {
                    continue;
                }
                if !self.may_wait(index) {
                    return Err(self.duplicate(index, &new.row, &env.context));
                }
                waiting.push(index);
            }
            self.put_new(new, &waiting, env)?;
            if self.has_exclusions() {
                self.check_exclusions((&new.key, &new.row), None, env).await?;
            }
            *done += 1;
        }
        Ok(())
    }

    /// Positions of the columns to which a foreign key could refer.
    pub fn key_columns(&self) -> &[usize] {
        &self.key_columns
    }

    /// Whether two versions of a row differ in one of them.
    pub fn changes_key(&self, old: &[Datum], new: &[Datum]) -> bool {
        changes_any(&self.key_columns, old, new)
    }

    /// Replaces rows that are locked, and counts them in `done`. Those that change a value to which a foreign key could refer are locked
    /// against its checks.
    pub async fn update(&self, changes: &[RowChange<'_>], done: &mut usize, env: &mut WriteEnv<'_>) -> SqlResult<()> {
        let mut keys: Vec<Bytes> = changes
            .iter()
            .filter(|change| self.changes_key(change.old, change.new))
            .map(|change| change.key.clone())
            .collect();
        keys.retain(|key| !env.txn.holds_row(key, proto::kv::LockMode::Update));
        if !keys.is_empty() {
            Box::pin(env.lock(&keys, proto::kv::LockMode::Update)).await?;
        }
        let pointing = Pointers::candidates(env.txn, changes.iter().map(|change| change.key));
        let pointers = Pointers::read(env.txn, pointing).await?;
        for change in changes {
            yield_point().await?;
            if let Some(recorder) = &self.recorder {
                recorder.update(change, env).await?;
            }
            self.update_one(change, pointers.of(change.key), env).await?;
            *done += 1;
        }
        self.count(RelationUse::Updated, changes.len(), &env.context);
        Ok(())
    }

    async fn update_one(&self, change: &RowChange<'_>, pointers: &[Pointer], env: &mut WriteEnv<'_>) -> SqlResult<()> {
        let new_key = match changes_any(&self.primary_columns, change.old, change.new) {
            true => self.key_after(change.key, change.new)?,
            false => change.key.clone(),
        };
        let moved = new_key != *change.key;
        let (old_entries, new_entries) = self.entries_of_change(change, &new_key, &env.context)?;
        let fresh = lacking(&new_entries, if moved { &[] } else { &old_entries });
        let mut claimed: Vec<(IndexId, Bytes)> = Vec::new();
        if moved {
            claimed.push((key::PRIMARY_INDEX, new_key.clone()));
        }
        let is_new_key = |entry: &&&Entry| entry.unique && !old_entries.iter().any(|old| old.key == entry.key);
        claimed.extend(fresh.iter().filter(is_new_key).map(|entry| (entry.index, entry.key.clone())));
        let mut waiting = Vec::new();
        for (index, key) in claimed {
            if !Box::pin(is_taken(index, &key, env)).await? {
                continue;
            }
            if !self.may_wait(index) {
                return Err(self.duplicate(index, change.new, &env.context));
            }
            waiting.push(index);
        }
        let value = replace_values(&self.table, (change, &new_key), pointers, env)?;
        for entry in lacking(&old_entries, if moved { &[] } else { &new_entries }) {
            let waited = self.remove_entry(entry, change.key, env).await?;
            if waited && new_entries.iter().any(|new| new.key == entry.key) {
                waiting.push(entry.index);
            }
        }
        if moved {
            // A large transaction no longer knows which keys it has deleted.
            if env.txn.is_large() || env.txn.has_buffered_deletion(&new_key) {
                forward(env.txn, &new_key, Fate::Replaced);
            }
            forward(env.txn, change.key, Fate::Moved(&new_key));
            env.txn.delete(change.key.clone());
        }
        env.txn.put(new_key.clone(), value);
        for entry in fresh {
            self.put_entry(entry, &new_key, waiting.contains(&entry.index), env)?;
        }
        if self.has_exclusions() {
            // Under a new key it is a new row to concurrent checks, and to those that wait.
            self.check_exclusions((&new_key, change.new), (!moved).then_some(change.old), env).await?;
        }
        Ok(())
    }

    /// 23505 for a row whose values an index has already.
    pub fn duplicate(&self, index: IndexId, row: &[Datum], context: &eval::Context<'_>) -> SqlError {
        let plan = self.indexes.iter().find(|plan| plan.index.id == index);
        match plan.map_or(Ok(Vec::new()), |plan| plan.computed(row, context)) {
            Ok(computed) => {
                messages::duplicate_key(&self.table, &self.schema, index, (row, &computed), context.session)
            }
            Err(error) => error,
        }
    }

    /// Removes rows whose keys are locked.
    pub async fn delete(&self, rows: &[(&Bytes, &[Datum])], env: &mut WriteEnv<'_>) -> SqlResult<()> {
        let pointing = Pointers::candidates(env.txn, rows.iter().map(|(key, _)| *key));
        let pointers = Pointers::read(env.txn, pointing).await?;
        for &(key, old) in rows {
            yield_point().await?;
            if let Some(recorder) = &self.recorder {
                recorder.delete(key, old, env).await?;
            }
            for entry in self.entries(old, key, &env.context)? {
                self.remove_entry(&entry, key, env).await?;
            }
            delete_values(env.txn, key, pointers.of(key));
            env.txn.delete(key.clone());
            self.count(RelationUse::Deleted, 1, &env.context);
        }
        Ok(())
    }

    /// Counts new rows for the statistics. Their statement does that, since they may be written in several ways, and twice.
    pub fn count_inserted(&self, rows: usize, context: &eval::Context<'_>) {
        self.count(RelationUse::Inserted, rows, context);
    }

    /// Records a new row for the change feed. Its statement does that, for the same reason.
    pub fn record_inserted(&self, new: &NewRow, txn: &mut kv::Txn, eval: &functions::EvalContext) -> SqlResult<()> {
        self.recorder.as_ref().map_or(Ok(()), |recorder| recorder.insert(txn, eval, &new.key, &new.row))
    }

    fn count(&self, what: RelationUse, rows: usize, context: &eval::Context<'_>) {
        Counted::table(&self.table).add(context.session, what, rows);
    }

    /// The key of a row once it has these values.
    pub fn key_after(&self, key: &Bytes, row: &[Datum]) -> SqlResult<Bytes> {
        if self.table.has_hidden_row_id() {
            return Ok(key.clone());
        }
        Ok(key::primary_key(&self.table, row, None)?.into())
    }

    fn entries(&self, row: &[Datum], row_key: &[u8], context: &eval::Context<'_>) -> SqlResult<Vec<Entry>> {
        let mut entries = Vec::with_capacity(self.indexes.len());
        for index in &self.indexes {
            index.add_entries(&self.table, (row, row_key), context, &mut entries)?;
        }
        Ok(entries)
    }

    /// A row's entries before and after a change, without those of the indexes that it leaves as they are.
    fn entries_of_change(
        &self,
        change: &RowChange<'_>,
        new_key: &Bytes,
        context: &eval::Context<'_>,
    ) -> SqlResult<(Vec<Entry>, Vec<Entry>)> {
        let (mut old, mut new) = (Vec::new(), Vec::new());
        for (index, inputs) in self.indexes.iter().zip(&self.inputs) {
            if new_key == change.key && !changes_any(inputs, change.old, change.new) {
                continue;
            }
            index.add_entries(&self.table, (change.old, &change.key[..]), context, &mut old)?;
            index.add_entries(&self.table, (change.new, &new_key[..]), context, &mut new)?;
        }
        Ok((old, new))
    }

    /// The keys a new row must be alone with: its own, unless made up, and those of unique entries.
    pub fn unique_keys<'n>(&self, new: &'n NewRow) -> impl Iterator<Item = (IndexId, &'n Bytes)> {
        let own = (!self.table.has_hidden_row_id()).then_some((key::PRIMARY_INDEX, &new.key));
        let entries = new.entries.iter().filter(|entry| entry.unique).map(|entry| (entry.index, &entry.key));
        own.into_iter().chain(entries)
    }

    /// Takes the lock that [`Self::insert`] takes for rows without a unique key.
    pub async fn share_if_keyless<R: AsRef<NewRow> + Sync>(&self, rows: &[R], env: &mut WriteEnv<'_>) -> SqlResult<()> {
        if rows.iter().all(|new| self.unique_keys(new.as_ref()).next().is_none()) {
            self.lock_shared(rows.first().map(R::as_ref), env).await?;
        }
        Ok(())
    }

    /// Keeps the table's layout as it is, where no row lock does: whoever changes it locks all of its spans, so one shard will
    /// do. That of a new row has to be visited anyway.
    async fn lock_shared(&self, at: Option<&NewRow>, env: &mut WriteEnv<'_>) -> SqlResult<()> {
        let start = at.map_or_else(|| key::own_span(self.table.storage_id).0.into(), |new| new.key.clone());
        let span = proto::kv::Span { end: proto::after_prefix(&start), start };
        let wait = proto::kv::WaitPolicy::Block;
        env.txn.share_table(span, wait, env.lock_timeout_ms).await?;
        Ok(())
    }

    /// Writes a new row whose keys are locked and free, but for those that wait.
    pub fn put_new(&self, new: &NewRow, waiting: &[IndexId], env: &mut WriteEnv<'_>) -> SqlResult<()> {
        for entry in &new.entries {
            self.put_entry(entry, &new.key, waiting.contains(&entry.index), env)?;
        }
        let value = self.stored(new, env.client)?.put_values(env.txn);
        if self.table.has_hidden_row_id() {
            env.txn.put_generated(new.key.clone(), value);
        } else {
            if env.txn.has_buffered_deletion(&new.key) {
                forward(env.txn, &new.key, Fate::Replaced);
            }
            env.txn.put(new.key.clone(), value);
        }
        Ok(())
    }

    fn stored(&self, new: &NewRow, client: &kv::Client) -> SqlResult<StoredRow> {
        // A new row has no pointer to keep, so the placeholder would be stored as the value.
        if new.row.iter().any(row::is_unread) {
            return Err(row::unexpanded());
        }
        StoredRow::new(client, &new.key, row::encode_row(&self.table, &new.row, new.writer)?.into(), &[])
    }

    /// Adds everything that new rows are stored as, for [`kv::Txn::pipeline_insert`].
    pub fn add_new_keys<R: AsRef<NewRow>>(
        &self,
        rows: &[R],
        client: &kv::Client,
        keys: &mut Vec<kv::NewKey>,
    ) -> SqlResult<()> {
        keys.reserve(rows.len() * (1 + self.indexes.len()));
        for new in rows.iter().map(R::as_ref) {
            let entry =
                |entry: &Entry| kv::NewKey { key: entry.key.clone(), value: new.key.clone(), guarded: !entry.unique };
            keys.extend(new.entries.iter().map(entry));
            let value = self.stored(new, client)?.add_values(keys);
            keys.push(kv::NewKey { key: new.key.clone(), value, guarded: self.table.has_hidden_row_id() });
        }
        Ok(())
    }
}
