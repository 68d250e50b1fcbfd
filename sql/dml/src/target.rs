//! Finding the rows of one table that a statement is about, and locking them.
//!
//! READ COMMITTED looks at a row's newest version once it is locked and leaves it alone when the condition no longer
//! holds; the stricter levels fail with 40001 when that version is newer than the snapshot.
//!
//! A row whose key has changed meanwhile is written after all others: the walk sees the transaction's own writes, and could
//! meet the row a second time at its new key.

use std::sync::Arc;

use access::{
    paths,
    paths::{Access, Inverted, Postings},
    relation_counts::Counted,
    rows::{Latest, lock_latest, yield_point},
};
use bytes::Bytes;
use catalog::{TableDescriptor, row::RowDecoder};
use functions::RelationUse;
use plan::{Expr, TableScan};
use proto::{
    SqlResult,
    kv::{LockMode, WaitPolicy},
};
use types::Datum;

use crate::{BATCH_ROWS, Dml};

/// The rows of one table that satisfy a condition.
#[derive(Clone, Debug)]
pub struct TargetPlan {
    pub table: Arc<TableDescriptor>,
    pub access: Access,
    /// An inverted index that may spare a full access.
    pub inverted: Option<Inverted>,
    /// The whole condition, over the table's row.
    condition: Option<Expr>,
    /// What of it the access does not answer.
    residual: Option<Expr>,
    decoder: RowDecoder,
}

/// How rows are locked.
#[derive(Clone, Copy, Debug)]
pub struct LockRequest {
    pub mode: LockMode,
    pub wait: WaitPolicy,
}

impl LockRequest {
    pub fn waiting(mode: LockMode) -> Self {
        Self { mode, wait: WaitPolicy::Block }
    }
}

/// A row with its key.
pub(crate) type TargetRow = (Bytes, Vec<Datum>);

/// A row's key, and the stored version that has satisfied the condition; empty if none has.
pub(crate) type Candidate = kv::KeyValue;

/// A walk over candidates, batch by batch.
pub(crate) struct Candidates {
    spans: std::vec::IntoIter<(Bytes, Bytes)>,
    /// Each span is that of one key.
    names_keys: bool,
    /// For whom the rows are counted.
    counted: Counted,
    scanner: Option<kv::Scanner>,
}

impl TargetPlan {
    pub fn new(scan: &TableScan, condition: Option<&Expr>) -> SqlResult<Self> {
        let table = Arc::clone(&scan.table);
        let condition = condition.map(binder::in_order);
        let (access, residual) = paths::choose(scan, condition.as_ref());
        let decoder = RowDecoder::all(&table)?;
        let inverted = (condition.as_ref().filter(|_| matches!(access, Access::Full)))
            .and_then(|condition| Inverted::find(&table, &scan.shapes, &binder::conjuncts(condition)));
        Ok(Self { access, inverted, condition, residual, decoder, table })
    }

    /// Whether at most one row is concerned.
    pub(crate) fn is_point(&self) -> bool {
        matches!(self.access, Access::Point { .. })
    }
}

fn keys_of(rows: &[Candidate]) -> Vec<Bytes> {
    rows.iter().map(|(key, _)| key.clone()).collect()
}

impl Dml<'_> {
    /// The one row of a point access, locked; `None` if there is none or the condition does not hold.
    pub(crate) async fn point(&mut self, plan: &TargetPlan, lock: LockRequest) -> SqlResult<Option<TargetRow>> {
        let found = self.find_point(plan, lock).await?;
        plan.access.count(&plan.table, self.eval, usize::from(found.is_some()));
        Ok(found)
    }

    async fn find_point(&mut self, plan: &TargetPlan, lock: LockRequest) -> SqlResult<Option<TargetRow>> {
        let Some(entry) = plan.access.point(&plan.table, &self.context())? else { return Ok(None) };
        let newest_counts = self.txn.isolation() == kv::Isolation::ReadCommitted;
        if newest_counts && plan.access.reads_rows() {
            // The condition names the key, so a row that has left it would not qualify.
            let request = self.row_lock(lock);
            let found = self.txn.lock(std::slice::from_ref(&entry), request).await?.swap_remove(0);
            return Ok(self.qualifying(plan, [((entry, Bytes::new()), found)], plan.residual.as_ref()).await?.pop());
        }
        let Some(value) = self.txn.get(std::slice::from_ref(&entry)).await?.swap_remove(0) else { return Ok(None) };
        let row_key = if plan.access.reads_rows() { entry } else { value.clone() };
        let value = match plan.access.reads_rows() {
            true => value,
            false => match self.txn.get(std::slice::from_ref(&row_key)).await?.swap_remove(0) {
                Some(value) => value,
                None => return Ok(None),
            },
        };
        let row = plan.decoder.decode(&value)?;
        if !self.holds(plan.residual.as_ref(), &row)? {
            return Ok(None);
        }
        let request = self.row_lock(lock);
        let (key, found) = lock_latest(self.txn, &[row_key], request).await?.swap_remove(0);
        Ok(self.qualifying(plan, [((key, value), found)], plan.condition.as_ref()).await?.pop())
    }

    /// Starts a walk over the rows that the snapshot shows.
    pub(crate) async fn candidates(&mut self, plan: &TargetPlan) -> SqlResult<Candidates> {
        let table = &plan.table;
        let (spans, names_keys, counted) = match self.rows_with_terms(plan).await? {
            Some((keys, counted)) => (keys.into_iter().map(|key| (key, Bytes::new())).collect(), true, counted),
            None => {
                let spans = plan.access.spans(table, &self.context())?;
                (spans, plan.access.names_keys(table), plan.access.counted(table))
            }
        };
        counted.add(self.eval, RelationUse::Scans, 1);
        Ok(Candidates { spans: spans.into_iter(), names_keys, counted, scanner: None })
    }

    /// Keys of the rows that an inverted index leaves; `None` if there is none, or it leaves too many.
    async fn rows_with_terms(&mut self, plan: &TargetPlan) -> SqlResult<Option<(Vec<Bytes>, Counted)>> {
        let Some(inverted) = &plan.inverted else { return Ok(None) };
        let Some(postings) = inverted.postings(&plan.table, &self.context())? else { return Ok(None) };
        let keys = Box::pin(self.read_postings(postings)).await?;
        Ok(keys.map(|keys| (keys, Counted::index(&plan.table, inverted.index))))
    }

    async fn read_postings(&mut self, mut postings: Postings) -> SqlResult<Option<Vec<Bytes>>> {
        while let Some((span, count)) = postings.next_read() {
            self.cancel.check()?;
            let (entries, rest) = self.txn.scan_part(span, count).await?;
            postings.take(entries.into_iter().map(|(_, row_key)| row_key), rest);
        }
        Ok(postings.finish())
    }

    /// The next rows that satisfy the condition at the snapshot; `None` at the end. A batch may be empty.
    pub(crate) async fn next_candidates(
        &mut self,
        plan: &TargetPlan,
        walk: &mut Candidates,
    ) -> SqlResult<Option<Vec<Candidate>>> {
        yield_point().await?;

        if walk.names_keys {
            let keys: Vec<Bytes> = walk.spans.by_ref().take(BATCH_ROWS).map(|(key, _)| key).collect();
            if keys.is_empty() {
                return Ok(None);
            }
            let values = self.txn.get(&keys).await?;
            let entries: Vec<_> = keys.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))).collect();
            walk.counted.add(self.eval, RelationUse::RowsRead, entries.len());
            return self.satisfying(plan, entries).await.map(Some);
        }
        let scanner = match &mut walk.scanner {
            Some(scanner) => scanner,
            none => {
                let Some((start, end)) = walk.spans.next() else { return Ok(None) };
                let options = kv::ScanOptions { reverse: false, batch_rows: BATCH_ROWS as u32 };
                none.insert(self.txn.scan(start, end, options).await?)
            }
        };
        let Some(batch) = self.txn.next_batch(scanner).await? else {
            walk.scanner = None;
            return Ok(Some(Vec::new()));
        };
        walk.counted.add(self.eval, RelationUse::RowsRead, batch.len());
        self.satisfying(plan, batch).await.map(Some)
    }

    /// The rows of some entries for which the condition holds.
    async fn satisfying(&mut self, plan: &TargetPlan, entries: Vec<kv::KeyValue>) -> SqlResult<Vec<Candidate>> {
        let stored = match plan.access.reads_rows() {
            true => entries,
            false => {
                let keys: Vec<Bytes> = entries.into_iter().map(|(_, row_key)| row_key).collect();
                let values = self.txn.get(&keys).await?;
                keys.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))).collect()
            }
        };
        let mut rows = Vec::with_capacity(stored.len());
        for (key, value) in stored {
            yield_point().await?;
            if plan.residual.is_none() || self.holds(plan.residual.as_ref(), &plan.decoder.decode(&value)?)? {
                rows.push((key, value));
            }
        }
        Ok(rows)
    }

    /// Locks candidates and answers those that still count, in their newest version. Those that have another key by now go to
    /// `later` instead, for [`Self::locked_rows`].
    pub async fn lock_candidates(
        &mut self,
        plan: &TargetPlan,
        rows: Vec<Candidate>,
        lock: LockRequest,
        later: &mut Vec<Candidate>,
    ) -> SqlResult<Vec<TargetRow>> {
        let mut in_place = Vec::with_capacity(rows.len());
        for ((key, found), (old_key, seen)) in self.lock_latest(&rows, lock).await?.into_iter().zip(rows) {
            if key == old_key {
                in_place.push(((key, seen), found));
            } else if found.value.is_some() {
                later.push((key, seen));
            }
        }
        self.qualifying(plan, in_place, plan.condition.as_ref()).await
    }

    /// Locks candidates and puts all that are still there to `later`.
    pub(crate) async fn lock_for_later(
        &mut self,
        rows: Vec<Candidate>,
        lock: LockRequest,
        later: &mut Vec<Candidate>,
    ) -> SqlResult<()> {
        for ((key, found), (_, seen)) in self.lock_latest(&rows, lock).await?.into_iter().zip(rows) {
            self.check_serializable(found.newer_than_snapshot, found.value.is_none())?;
            later.extend(found.value.map(|_| (key, seen)));
        }
        Ok(())
    }

    /// Those among candidates that are locked and have their latest keys which still count.
    pub async fn locked_rows(
        &mut self,
        plan: &TargetPlan,
        rows: &[Candidate],
        lock: LockRequest,
    ) -> SqlResult<Vec<TargetRow>> {
        let (keys, request) = (keys_of(rows), self.row_lock(lock));
        let locked = self.txn.lock(&keys, request).await?;
        self.qualifying(plan, rows.iter().cloned().zip(locked), plan.condition.as_ref()).await
    }

    async fn lock_latest(&mut self, rows: &[Candidate], lock: LockRequest) -> SqlResult<Vec<Latest>> {
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let request = self.row_lock(lock);
        lock_latest(self.txn, &keys_of(rows), request).await
    }

    fn row_lock(&self, lock: LockRequest) -> kv::RowLock {
        kv::RowLock { mode: lock.mode, wait: lock.wait, timeout_ms: self.lock_timeout_ms }
    }

    /// The locked rows that satisfy a condition; the locks of the others are given back. The condition may be volatile, so it is
    /// not computed again for a version that has satisfied it.
    async fn qualifying(
        &mut self,
        plan: &TargetPlan,
        locked: impl IntoIterator<Item = (Candidate, kv::LockedRow), IntoIter: Send> + Send,
        condition: Option<&Expr>,
    ) -> SqlResult<Vec<TargetRow>> {
        let mut rows = Vec::new();
        for ((key, seen), found) in locked {
            yield_point().await?;
            if !found.locked {
                continue;
            }
            self.check_serializable(found.newer_than_snapshot, found.value.is_none())?;
            let row = match &found.value {
                Some(value) => Some(plan.decoder.decode(value)?),
                None => None,
            };
            match row {
                Some(row) if found.value == Some(seen) || self.holds(condition, &row)? => rows.push((key, row)),
                _ if found.was_held => {}
                _ => self.txn.unlock(&key).await?,
            }
        }
        Ok(rows)
    }

    fn holds(&self, condition: Option<&Expr>, row: &[Datum]) -> SqlResult<bool> {
        match condition {
            Some(condition) => self.context().condition(condition, row),
            None => Ok(true),
        }
    }
}
