//! Finding the rows of one table that a statement is about, and locking them.
//!
//! READ COMMITTED looks at a row's newest version once it is locked and leaves it alone when the condition no longer
//! holds; the stricter levels fail with 40001 when that version is newer than the snapshot.
//!
//! A row whose key has changed meanwhile is written after all others: the walk sees the transaction's own writes, and could
//! meet the row a second time at its new key.

use std::{collections::BTreeSet, sync::Arc};

use access::{
    eval,
    paths::{Answered, Indexed, Path, Paths, Point, Postings},
    relation_counts::Counted,
    rows::{Latest, PartDecoder, lock_latest, yield_point},
};
use bytes::Bytes;
use catalog::{IndexDescriptor, TableDescriptor, row::RowDecoder};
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
    /// The key of the only row that can be concerned.
    pub point: Option<Point>,
    /// What of the condition the key does not answer.
    residual: Option<Expr>,
    paths: Paths,
    /// The whole condition, over the table's row.
    condition: Option<Expr>,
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
    /// The keys are those of rows, not of index entries.
    reads_rows: bool,
    /// The parts of the condition that need no check.
    answered: Answered,
    /// For whom the rows are counted.
    counted: Counted,
    scanner: Option<kv::Scanner>,
}

impl TargetPlan {
    pub fn new(scan: &TableScan, condition: Option<&Expr>) -> SqlResult<Self> {
        let table = Arc::clone(&scan.table);
        let condition = condition.map(binder::in_order);
        let (indexed, decoder) = (Indexed::of(scan), RowDecoder::all(&table)?);
        let (point, residual) = condition.as_ref().and_then(|condition| Point::of(indexed, condition)).unzip();
        let paths = Paths::new(indexed, &condition.iter().flat_map(demands).collect::<Vec<_>>(), &[]);
        Ok(Self { table, point, residual: residual.flatten(), paths, condition, decoder })
    }

    /// Whether at most one row is concerned.
    pub(crate) fn is_point(&self) -> bool {
        self.point.is_some()
    }

    /// How the rows are reached with these values.
    pub fn path(&self, context: &eval::Context<'_>) -> SqlResult<Path> {
        Ok(self.paths.narrowest(context)?.unwrap_or_else(|| Path::full(&self.table)))
    }

    /// The secondary indexes that a walk over the candidates may go along.
    pub(crate) fn walked_indexes(&self) -> impl Iterator<Item = &IndexDescriptor> {
        self.paths.secondary_indexes()
    }
}

/// The parts of a condition that all have to be true. A policy's `c IS TRUE` says no more than `c` where they are tried one by one.
fn demands(condition: &Expr) -> Vec<&Expr> {
    match condition {
        Expr::And(parts) => parts.iter().flat_map(demands).collect(),
        Expr::IsBool { input, expected: Some(true), negated: false } => demands(input),
        other => vec![other],
    }
}

fn keys_of(rows: &[Candidate]) -> Vec<Bytes> {
    rows.iter().map(|(key, _)| key.clone()).collect()
}

impl Dml<'_> {
    /// The one row of a point access, locked; `None` if there is none or the condition does not hold.
    pub(crate) async fn point(&mut self, plan: &TargetPlan, lock: LockRequest) -> SqlResult<Option<TargetRow>> {
        let point = plan.point.as_ref().ok_or_else(|| proto::SqlError::internal("the condition names no key"))?;
        let found = self.find_point(plan, point, lock).await?;
        point.count(&plan.table, self.eval, usize::from(found.is_some()));
        Ok(found)
    }

    async fn find_point(
        &mut self,
        plan: &TargetPlan,
        point: &Point,
        lock: LockRequest,
    ) -> SqlResult<Option<TargetRow>> {
        let Some(entry) = point.key(&plan.table, &self.context())? else { return Ok(None) };
        let newest_counts = self.txn.isolation() == kv::Isolation::ReadCommitted;
        if newest_counts && point.reads_rows() {
            // The condition names the key, so a row that has left it would not qualify.
            let request = self.row_lock(lock);
            let found = self.txn.lock(std::slice::from_ref(&entry), request).await?.swap_remove(0);
            return Ok(self.qualifying(plan, [((entry, Bytes::new()), found)], plan.residual.as_ref()).await?.pop());
        }
        let Some(value) = self.txn.get(std::slice::from_ref(&entry)).await?.swap_remove(0) else { return Ok(None) };
        let row_key = if point.reads_rows() { entry } else { value.clone() };
        let value = match point.reads_rows() {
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
        let mut path = plan.path(&self.context())?;
        path.count_scan(&plan.table, self.eval);
        let (counted, answered) = (path.counted(&plan.table), path.answered);
        let keys = match path.search.take() {
            Some(search) => Box::pin(self.read_postings(search.postings)).await?,
            None => None,
        };
        let (names_keys, reads_rows) = (keys.is_some() || path.names_keys, keys.is_some() || path.reads_rows());
        let spans: Vec<_> = match keys {
            Some(keys) => keys.into_iter().map(|key| (key, Bytes::new())).collect(),
            None => path.spans.into_iter().map(|span| (span.start, span.end)).collect(),
        };
        Ok(Candidates { spans: spans.into_iter(), names_keys, reads_rows, answered, counted, scanner: None })
    }

    /// Keys of the rows that a search leaves; `None` if it leaves too many.
    async fn read_postings(&mut self, mut postings: Postings) -> SqlResult<Option<Vec<Bytes>>> {
        while let Some((span, count)) = postings.next_read() {
            self.cancel.check()?;
            let (entries, rest) = self.txn.scan_part(span, count).await?;
            postings.take(entries, rest);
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
            return self.satisfying(plan, walk, entries).await.map(Some);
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
        self.satisfying(plan, walk, batch).await.map(Some)
    }

    /// The rows of some entries for which the condition holds.
    async fn satisfying(
        &mut self,
        plan: &TargetPlan,
        walk: &Candidates,
        entries: Vec<kv::KeyValue>,
    ) -> SqlResult<Vec<Candidate>> {
        let stored = match walk.reads_rows {
            true => entries,
            false => {
                let keys: Vec<Bytes> = entries.into_iter().map(|(_, row_key)| row_key).collect();
                let values = self.txn.get(&keys).await?;
                keys.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))).collect()
            }
        };
        let conjuncts = plan.condition.iter().flat_map(demands).enumerate();
        let residual: Vec<&Expr> = conjuncts.filter(|(at, _)| !walk.answered.has(*at)).map(|(_, part)| part).collect();
        if residual.is_empty() || stored.is_empty() {
            return Ok(stored);
        }
        // Large values beside these columns are not decoded.
        let columns: BTreeSet<usize> = residual.iter().flat_map(|part| binder::columns_of(part)).collect();
        let (mut decoder, mut rows) = (PartDecoder::new(&plan.table, columns)?, Vec::with_capacity(stored.len()));
        for (key, value) in stored {
            yield_point().await?;
            let row = decoder.decode(&value)?;
            if residual.iter().try_fold(true, |all, part| SqlResult::Ok(all && self.context().condition(part, row)?))? {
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
