//! Finding the rows of one table that a statement is about, and locking them.
//!
//! READ COMMITTED looks at a row's newest version once it is locked and leaves it alone when the condition no longer
//! holds; the stricter levels fail with 40001 when that version is newer than the snapshot.

use std::sync::Arc;

use bytes::Bytes;
use planner::plan::{Expr, TableScan};
use proto::{
    SqlResult,
    kv::{LockMode, WaitPolicy},
};
use schema::{Datum, TableDescriptor, functions::RelationUse, row::RowDecoder};
use sharddb_kv as kv;
use sharddb_planner as planner;
use sharddb_proto as proto;
use sharddb_schema as schema;

use super::{BATCH_ROWS, Dml};
use crate::{
    access::{self, Access, Inverted, Postings},
    relation_counts::Counted,
};

/// Rows beside whose work a pause costs nothing.
const MANY_ROWS: usize = 64;

/// The rows of one table that satisfy a condition.
#[derive(Clone, Debug)]
pub(crate) struct TargetPlan {
    pub(crate) table: Arc<TableDescriptor>,
    pub(crate) access: Access,
    /// An inverted index that may spare a full access.
    pub(crate) inverted: Option<Inverted>,
    /// The whole condition, over the table's row.
    condition: Option<Expr>,
    /// What of it the access does not answer.
    residual: Option<Expr>,
    decoder: RowDecoder,
}

/// How rows are locked.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LockRequest {
    pub(crate) mode: LockMode,
    pub(crate) wait: WaitPolicy,
}

impl LockRequest {
    pub(crate) fn waiting(mode: LockMode) -> Self {
        Self { mode, wait: WaitPolicy::Block }
    }
}

/// A row with its key.
pub(crate) type TargetRow = (Bytes, Vec<Datum>);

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
    pub(crate) fn new(scan: &TableScan, condition: Option<&Expr>) -> SqlResult<Self> {
        let table = Arc::clone(&scan.table);
        let condition = condition.map(planner::in_order);
        let (access, residual) = access::choose(scan, condition.as_ref());
        let decoder = RowDecoder::all(&table)?;
        let inverted = (condition.as_ref().filter(|_| matches!(access, Access::Full)))
            .and_then(|condition| Inverted::find(&table, &scan.shapes, &planner::conjuncts(condition)));
        Ok(Self { access, inverted, condition, residual, decoder, table })
    }

    /// Whether at most one row is concerned.
    pub(crate) fn is_point(&self) -> bool {
        matches!(self.access, Access::Point { .. })
    }
}

/// Pauses before many rows. Shards of this process answer at once: without that a long statement would keep its thread from other
/// sessions, and nobody would see that its time is over.
async fn give_way(rows: usize) {
    if rows >= MANY_ROWS {
        tokio::task::yield_now().await;
    }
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
            return Ok(self.lock_newest(plan, vec![entry], lock, plan.residual.as_ref()).await?.pop());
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
        Ok(self.lock_newest(plan, vec![row_key], lock, plan.condition.as_ref()).await?.pop())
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
    ) -> SqlResult<Option<Vec<TargetRow>>> {
        self.cancel.check()?;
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
    async fn satisfying(&mut self, plan: &TargetPlan, entries: Vec<kv::KeyValue>) -> SqlResult<Vec<TargetRow>> {
        give_way(entries.len()).await;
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
            let row = plan.decoder.decode(&value)?;
            if self.holds(plan.residual.as_ref(), &row)? {
                rows.push((key, row));
            }
        }
        Ok(rows)
    }

    /// Locks candidates and answers those that still count, in their newest version.
    pub(crate) async fn lock_candidates(
        &mut self,
        plan: &TargetPlan,
        rows: Vec<TargetRow>,
        lock: LockRequest,
    ) -> SqlResult<Vec<TargetRow>> {
        give_way(rows.len()).await;
        let keys = rows.into_iter().map(|(key, _)| key).collect();
        self.lock_newest(plan, keys, lock, plan.condition.as_ref()).await
    }

    /// Locks rows by key and answers the newest versions that satisfy a condition.
    async fn lock_newest(
        &mut self,
        plan: &TargetPlan,
        keys: Vec<Bytes>,
        lock: LockRequest,
        condition: Option<&Expr>,
    ) -> SqlResult<Vec<TargetRow>> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let request = kv::RowLock { mode: lock.mode, wait: lock.wait, timeout_ms: self.lock_timeout_ms };
        let locked = self.txn.lock(&keys, request).await?;
        let mut rows = Vec::with_capacity(keys.len());
        for (key, found) in keys.into_iter().zip(locked) {
            if !found.locked {
                continue;
            }
            self.check_serializable(found.newer_than_snapshot, found.value.is_none())?;
            let row = match &found.value {
                Some(value) => Some(plan.decoder.decode(value)?),
                None => None,
            };
            match row {
                Some(row) if self.holds(condition, &row)? => rows.push((key, row)),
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
