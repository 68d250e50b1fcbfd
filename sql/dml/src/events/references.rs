//! The lookups and locks of foreign keys: a row's parent, and the children of a parent that has gone or changed.

use access::rows::{ForeignKey, PartDecoder, expand_beside, expand_locked, lock_same_row, wire_span, yield_point};
use bytes::Bytes;
use catalog::{TableDescriptor, key};
use functions::RelationUse;
use kv::Prefetch;
use proto::{
    LockedObject, ObjectMode,
    kv::{LockMode, WaitPolicy},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use super::child_search::ChildSpans;
use crate::Dml;

/// Children that a check locks, until it finds one that is still there.
const CHECKED_CHILDREN: usize = 512;

/// How often rows are looked for again because others have given them new keys. Each round follows a commit of theirs.
pub(crate) const ROUNDS_MAX: usize = 1000;

type ChildVisitor<'v> = dyn FnMut(Bytes, &[Datum]) -> SqlResult<bool> + Send + 'v;

impl Dml<'_> {
    /// Keeps the parent of a row from going; answers 23503 if there is none.
    pub(super) async fn missing_parent(&mut self, foreign: &ForeignKey, row: &[Datum]) -> SqlResult<Option<SqlError>> {
        match self.lock_parent_of(foreign, row).await {
            Ok(true) => Ok(None),
            Ok(false) => Ok(Some(foreign.missing_parent(row, self.catalog, self.eval))),
            Err(error) if error.state() == SqlState::ForeignKeyViolation => Ok(Some(error)),
            Err(error) => Err(error),
        }
    }

    /// Answers whether a row has its parent, or needs none.
    async fn lock_parent_of(&mut self, foreign: &ForeignKey, row: &[Datum]) -> SqlResult<bool> {
        let Some(at) = foreign.at_parent_of(row, self.catalog, self.eval)? else { return Ok(false) };
        let Some(entry) = at.parent_entry(row, self.eval)? else { return Ok(true) };
        self.lock_parent(at, entry, row).await
    }

    /// Whether a row has these values in the referencing columns. Most likely it is the one that had them at this key.
    #[boxed::future]
    pub(super) async fn has_child(&mut self, foreign: &ForeignKey, values: &[Datum], key: Bytes) -> SqlResult<bool> {
        if let Some(value) = self.txn.get_newest(std::slice::from_ref(&key)).await?.swap_remove(0) {
            let mut decoder = PartDecoder::new(&foreign.child, foreign.columns.iter().copied())?;
            let value = expand_locked(self.txn, &key, value, decoder.columns()).await?;
            if foreign.has_values(decoder.decode(&value)?, values) {
                return Ok(true);
            }
        }
        Ok(!values.iter().any(Datum::is_null) && !self.children(foreign, values).await?.is_empty())
    }

    /// Takes the lock that a query on the table at the other end of a foreign key would take.
    pub(crate) async fn lock_related(&mut self, table: &TableDescriptor, mode: ObjectMode) -> SqlResult<()> {
        let relation = (LockedObject::relation(self.catalog.database_oid().0, table.oid.0), Some(table.storage_id));
        Ok(self.txn.lock_weakly(relation, mode.into(), self.lock_timeout_ms).await?)
    }

    /// Locks a key FOR KEY SHARE. Only a committed row is worth a wait, and only that row counts after it.
    async fn share_key(&mut self, key: &Bytes) -> SqlResult<kv::LockedRow> {
        let at_once =
            kv::RowLock { mode: LockMode::KeyShare, wait: WaitPolicy::Skip, timeout_ms: self.lock_timeout_ms };
        let found = self.txn.lock(std::slice::from_ref(key), at_once).await?.swap_remove(0);
        if !found.locked
            && let Some((_, seen_at)) = self.txn.latest_version(key).await?
        {
            return lock_same_row(self.txn, key, seen_at, kv::RowLock { wait: WaitPolicy::Block, ..at_once }).await;
        }
        Ok(found)
    }

    /// Whether the row at a key is there and locked, so that it stays.
    pub(crate) fn has_locked_parent(&self, key: &Bytes) -> bool {
        self.txn.holds_row(key, LockMode::KeyShare) && self.txn.locked_format(key).is_some_and(|format| format != 0)
    }

    /// Locks the parent's row FOR KEY SHARE; answers whether it is there.
    async fn lock_parent(&mut self, foreign: &ForeignKey, entry: Bytes, row: &[Datum]) -> SqlResult<bool> {
        self.lock_related(&foreign.parent, ObjectMode::RowShare).await?;
        if foreign.is_primary() && self.has_locked_parent(&entry) {
            return Ok(true);
        }
        let mut row_key = None;
        for _ in 0..ROUNDS_MAX {
            let locked = match Prefetch::of(self.txn).share_key(&entry)? {
                Some(locked) => locked,
                None => self.share_key(&entry).await?,
            };
            let Some(value) = locked.value else {
                if locked.locked && !locked.was_held {
                    self.txn.unlock(&entry).await?;
                }
                return Ok(false);
            };
            if foreign.is_primary() || self.lock_parent_row(foreign, &value, row).await? {
                return Ok(true);
            }
            // While this transaction waited the parent may have got another primary key, which the entry has by now.
            Prefetch::of(self.txn).forget(&entry);
            if row_key.replace(value.clone()) == Some(value) {
                return Ok(false);
            }
        }
        Err(keys_keep_changing())
    }

    /// Locks the row at a key FOR KEY SHARE; answers whether it is the parent of a row.
    async fn lock_parent_row(&mut self, foreign: &ForeignKey, key: &Bytes, row: &[Datum]) -> SqlResult<bool> {
        let locked = match Prefetch::of(self.txn).share_key(key)? {
            Some(locked) => locked,
            None => self.write_env().lock(std::slice::from_ref(key), LockMode::KeyShare).await?.swap_remove(0),
        };
        let Some(value) = locked.value else { return Ok(false) };
        let mut decoder = PartDecoder::new(&foreign.parent, foreign.referenced.iter().copied())?;
        let value = expand_locked(self.txn, key, value, decoder.columns()).await?;
        let Some(values) = foreign.child_values(decoder.decode(&value)?, self.eval) else { return Ok(false) };
        foreign.refers(row, &values)
    }

    /// An error if a row still refers to a parent that has gone or changed. Unless the key `restricts`, another row may have taken the
    /// parent's place.
    #[boxed::future]
    pub(super) async fn check_no_children(
        &mut self,
        foreign: &ForeignKey,
        old: &[Datum],
        restricts: bool,
    ) -> SqlResult<()> {
        let Some(values) = foreign.sought_values(old, self.eval) else { return Ok(()) };
        let mut decoder = PartDecoder::new(&foreign.child, foreign.columns.iter().copied())?;
        for _ in 0..ROUNDS_MAX {
            let children = self.children(foreign, &values).await?;
            let Some((_, child)) = children.last() else { return Ok(()) };
            if !restricts && self.lock_parent_of(foreign, child).await? {
                return Ok(());
            }
            // Other transactions may be deleting them. Those that are gone may only have got another primary key.
            for (key, _) in &children {
                let locked = self.write_env().lock(std::slice::from_ref(key), LockMode::KeyShare).await?.swap_remove(0);
                let Some(value) = locked.value else { continue };
                let value = expand_locked(self.txn, key, value, decoder.columns()).await?;
                if foreign.refers(decoder.decode(&value)?, &values)? {
                    return Err(foreign.still_referenced(old, restricts, self.catalog, self.eval));
                }
            }
        }
        Err(keys_keep_changing())
    }

    /// The first [`CHECKED_CHILDREN`] children with these values.
    async fn children(&mut self, foreign: &ForeignKey, values: &[Datum]) -> SqlResult<Vec<(Bytes, Vec<Datum>)>> {
        let mut rows = Vec::new();
        let mut take = |key: Bytes, row: &[Datum]| {
            rows.push((key, row.to_vec()));
            Ok(rows.len() < CHECKED_CHILDREN)
        };
        self.visit_children(foreign, values, &mut take).await?;
        Ok(rows)
    }

    /// Visits the children with these values as of now, whatever this transaction's snapshot, until the visitor answers false. Only
    /// their referencing columns are read.
    pub(crate) async fn visit_children(
        &mut self,
        foreign: &ForeignKey,
        values: &[Datum],
        visit: &mut ChildVisitor<'_>,
    ) -> SqlResult<()> {
        let child = &foreign.child;
        self.lock_related(child, ObjectMode::RowShare).await?;
        let place = ChildSpans::of(foreign, values)?;
        let (counted, ChildSpans { index, spans, .. }) = (place.counted(foreign), place);
        counted.add(self.eval, RelationUse::Scans, 1);
        let mut decoder = PartDecoder::new(child, foreign.columns.iter().copied())?;
        let mut scanner = self.txn.scan_newest(spans.into_iter().map(wire_span)).await?;
        while let Some(batch) = self.txn.next_batch(&mut scanner).await? {
            yield_point().await?;
            let stored = match index == key::PRIMARY_INDEX {
                true => batch,
                false => {
                    let keys: Vec<Bytes> = batch.into_iter().map(|(_, key)| key).collect();
                    let values = self.txn.get_beside(&scanner, &keys).await?;
                    keys.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))).collect()
                }
            };
            counted.add(self.eval, RelationUse::RowsRead, stored.len());
            for (key, value) in stored {
                yield_point().await?;
                let value = expand_beside((&*self.txn, &scanner), &key, value, decoder.columns()).await?;
                let row = decoder.decode(&value)?;
                if foreign.refers(row, values)? && !visit(Bytes::copy_from_slice(&key), row)? {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

pub(crate) fn keys_keep_changing() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "could not check a foreign key because of concurrent updates")
}
