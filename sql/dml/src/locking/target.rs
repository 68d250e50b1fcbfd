//! Finding the rows of one table that a statement is about, and locking them.
//!
//! READ COMMITTED looks at a row's newest version once it is locked and leaves it alone when the condition no longer
//! holds; the stricter levels fail with 40001 when that version is newer than the snapshot.
//!
//! Of the values that a row stores out of line only the `wanted` ones are fetched, which include those that the condition reads.

use std::sync::Arc;

use access::{
    eval,
    paths::{Answered, Indexed, Path, Paths, Point},
    rows::{
        Latest, PartDecoder, expand_locked, expand_seen, lock_latest, lock_same_row, share_snapshot_version,
        try_expand_seen, yield_point,
    },
};
use bytes::Bytes;
use catalog::{
    ColumnId, IndexDescriptor, TableDescriptor,
    row::{RowDecoder, writer_of},
};
use plan::{Expr, TableScan};
use proto::{
    ClusterVersion, Timestamp,
    kv::{LockMode, WaitPolicy},
};
use query::SpillQueue;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{Dml, planning::column_ids};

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
    pub(crate) condition: Option<Expr>,
    decoder: RowDecoder,
    /// Its rows are deleted, and nobody reads more of them than the wanted columns.
    pub(crate) discards_rows: bool,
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

/// A locked row.
pub(crate) struct StoredRow {
    pub(crate) key: Bytes,
    pub(crate) values: Vec<Datum>,
    /// The number of the transaction that has written this version.
    pub(crate) writer: u32,
}

impl StoredRow {
    /// With placeholders for the values that are stored out of line and were not expanded.
    pub(crate) fn decode(decoder: &RowDecoder, key: Bytes, value: &[u8]) -> SqlResult<Self> {
        Ok(Self { key, values: decoder.decode_unread(value)?, writer: writer_of(value)? })
    }

    /// With all its values.
    pub(crate) async fn read(txn: &mut kv::Txn, decoder: &RowDecoder, key: Bytes, value: Bytes) -> SqlResult<Self> {
        let value = expand_locked(txn, &key, value, decoder.columns()).await?;
        Self::decode(decoder, key, &value)
    }
}

/// Whether an UPDATE changes a column of this row that a foreign key could refer to.
type ChangesKey<'c> = &'c (dyn Fn(&[Datum]) -> SqlResult<bool> + Sync);

/// A row's key, and the stored version that has satisfied the condition; empty if none has.
pub(crate) type Candidate = kv::KeyValue;

impl TargetPlan {
    /// A locked row. One that is damaged in a column which is not wanted can still be deleted, as `sharddb check` advises.
    fn row(&self, wanted: &[ColumnId], key: Bytes, value: &[u8]) -> SqlResult<StoredRow> {
        let values = match self.decoder.decode_unread(value) {
            Err(error) if self.discards_rows && error.state() == SqlState::DataCorrupted => {
                let positions = wanted.iter().filter_map(|column| self.table.position(*column));
                PartDecoder::new(&self.table, positions)?.decode(value)?.to_vec()
            }
            values => values?,
        };
        Ok(StoredRow { key, values, writer: writer_of(value)? })
    }

    pub fn new(scan: &TableScan, condition: Option<&Expr>) -> SqlResult<Self> {
        let table = Arc::clone(&scan.table);
        let condition = condition.map(plan::in_order);
        let (indexed, decoder) = (Indexed::of(scan), RowDecoder::all(&table)?);
        let (point, residual) = condition.as_ref().and_then(|condition| Point::of(indexed, condition)).unzip();
        let paths = Paths::new(indexed, &condition.iter().flat_map(demands).collect::<Vec<_>>(), &[]);
        Ok(Self { table, point, residual: residual.flatten(), paths, condition, decoder, discards_rows: false })
    }

    /// The columns at some positions, and those that the condition reads.
    pub(crate) fn wanted(&self, positions: Vec<usize>) -> Vec<ColumnId> {
        column_ids(&self.table, self.condition.iter().flat_map(plan::visit::columns_of).chain(positions))
    }

    /// Whether a condition names the key of one row.
    pub(crate) fn names_key(scan: &TableScan, condition: &Expr) -> bool {
        Point::of(Indexed::of(scan), &plan::in_order(condition)).is_some()
    }

    /// Whether at most one row is concerned.
    pub fn is_point(&self) -> bool {
        self.point.is_some()
    }

    /// How the rows are reached with these values.
    pub fn path(&self, context: &eval::Context<'_>) -> SqlResult<Path> {
        Ok(self.paths.narrowest(context)?.unwrap_or_else(|| Path::full(&self.table)))
    }

    /// The indexes that a path would probably go through, where the values are not known.
    pub fn likeliest_indexes(&self) -> Vec<catalog::IndexId> {
        self.paths.likeliest_indexes(false)
    }

    /// The parts of the condition that a path leaves to be tested, in order.
    pub(crate) fn unanswered(&self, answered: Answered) -> Vec<&Expr> {
        let conjuncts = self.condition.iter().flat_map(demands).enumerate();
        conjuncts.filter(|(at, _)| !answered.has(*at)).map(|(_, part)| part).collect()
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
    /// The one row of a point access, locked; `None` if there is none or the condition does not hold. An UPDATE that has to wait, and
    /// changes the keys of the committed version, queues for the stronger lock: otherwise checks of children that came later would be
    /// let in together with it.
    pub(crate) async fn point(
        &mut self,
        plan: &TargetPlan,
        wanted: &[ColumnId],
        lock: LockRequest,
        update: Option<ChangesKey<'_>>,
    ) -> SqlResult<Option<StoredRow>> {
        let point = plan.point.as_ref().ok_or_else(|| SqlError::internal("the condition names no key"))?;
        let found = self.find_point(plan, wanted, point, lock, update).await?;
        point.count(&plan.table, self.eval, usize::from(found.is_some()));
        Ok(found)
    }

    async fn find_point(
        &mut self,
        plan: &TargetPlan,
        wanted: &[ColumnId],
        point: &Point,
        lock: LockRequest,
        update: Option<ChangesKey<'_>>,
    ) -> SqlResult<Option<StoredRow>> {
        let Some(entry) = point.key(&plan.table, &self.context())? else { return Ok(None) };
        let newest_counts = self.txn.isolation() == kv::Isolation::ReadCommitted;
        if newest_counts && point.reads_rows() {
            // The condition names the key, so a row that has left it would not qualify.
            let (mut request, keys) = (self.row_lock(lock), std::slice::from_ref(&entry));
            let at_once = kv::RowLock { wait: WaitPolicy::Skip, ..request };
            let (mut found, mut seen) = (self.txn.lock(keys, at_once).await?.swap_remove(0), Bytes::new());
            if !found.locked && lock.wait != WaitPolicy::Skip {
                // Only a row that qualifies as it is committed is worth a wait.
                let Some((value, seen_at)) = self.committed_match(plan, wanted, &entry).await? else {
                    return Ok(None);
                };
                if let Some(changes_key) = update
                    && let Some(expanded) = Box::pin(try_expand_seen(self.txn, &entry, value.clone(), wanted)).await?
                    && changes_key(&plan.decoder.decode_unread(&expanded)?)?
                {
                    request.mode = LockMode::Update;
                }
                (found, seen) = (lock_same_row(self.txn, &entry, seen_at, request).await?, value);
            }
            let locked = [((entry, seen), found)];
            return Ok(self.qualifying(plan, wanted, locked, plan.residual.as_ref()).await?.pop());
        }
        if point.reads_rows()
            && let Some(row) = self.lock_unchanged(plan, wanted, &entry, lock).await?
        {
            return Ok(Some(row));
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
        if let Some(residual) = &plan.residual {
            let expanded = expand_seen(self.txn, &row_key, value.clone(), wanted).await?;
            if !self.context().condition(residual, &plan.decoder.decode_unread(&expanded)?)? {
                return Ok(None);
            }
        }
        let request = self.row_lock(lock);
        let mut latest = Box::pin(lock_latest(self.txn, std::slice::from_ref(&row_key), request)).await?.swap_remove(0);
        if lock.mode == LockMode::KeyShare {
            latest = share_snapshot_version(self.txn, &plan.table, &row_key, latest).await?;
        }
        let (key, found) = latest;
        Ok(self.qualifying(plan, wanted, [((key, value), found)], plan.condition.as_ref()).await?.pop())
    }

    /// Locks a row without reading it at the snapshot first. Answers it if it is free, qualifies and has not changed since; otherwise
    /// nothing has happened.
    #[boxed::future]
    async fn lock_unchanged(
        &mut self,
        plan: &TargetPlan,
        wanted: &[ColumnId],
        key: &Bytes,
        lock: LockRequest,
    ) -> SqlResult<Option<StoredRow>> {
        // Under KEY SHARE another transaction may be committing the row below the snapshot.
        if lock.mode == LockMode::KeyShare || self.txn.client().cluster_version() < ClusterVersion::LOCKING_READS {
            return Ok(None);
        }
        self.txn.snapshot().await?;
        let (prior, at_once) =
            (self.txn.prior_locks([key], lock.mode), kv::RowLock { wait: WaitPolicy::Skip, ..self.row_lock(lock) });
        let found = self.txn.lock(std::slice::from_ref(key), at_once).await?.swap_remove(0);
        if let Some(value) = found.value.filter(|_| !found.newer_than_snapshot) {
            let row = plan.row(wanted, key.clone(), &expand_locked(self.txn, key, value, wanted).await?)?;
            if self.holds(plan.residual.as_ref(), &row.values)? {
                self.txn.note_key_read(key);
                return Ok(Some(row));
            }
        }
        self.txn.restore_locks(prior).await;
        Ok(None)
    }

    /// The version of a row that the statement sees, with a time at which it was the newest, if it satisfies what the key leaves of the condition.
    #[boxed::future]
    async fn committed_match(
        &mut self,
        plan: &TargetPlan,
        wanted: &[ColumnId],
        key: &Bytes,
    ) -> SqlResult<Option<(Bytes, Timestamp)>> {
        let Some(residual) = &plan.residual else { return Ok(self.txn.latest_version(key).await?) };
        let seen_at = self.txn.snapshot().await?;
        let Some(value) = self.txn.get(std::slice::from_ref(key)).await?.swap_remove(0) else { return Ok(None) };
        let expanded = expand_seen(self.txn, key, value.clone(), wanted).await?;
        Ok(self.context().condition(residual, &plan.decoder.decode_unread(&expanded)?)?.then_some((value, seen_at)))
    }

    /// Locks candidates and answers those that still count, in their newest version. Those that have another key by now go to
    /// `later` instead, for [`Self::locked_rows`].
    #[boxed::future]
    pub(crate) async fn lock_candidates(
        &mut self,
        plan: &TargetPlan,
        wanted: &[ColumnId],
        rows: Vec<Candidate>,
        lock: LockRequest,
        later: &mut SpillQueue<Candidate>,
    ) -> SqlResult<Vec<StoredRow>> {
        let mut in_place = Vec::with_capacity(rows.len());
        for ((key, found), (old_key, seen)) in self.lock_latest(&rows, lock).await?.into_iter().zip(rows) {
            if key == old_key {
                in_place.push(((key, seen), found));
            } else if found.value.is_some() {
                later.push((key, seen), self.queries)?;
            }
        }
        self.qualifying(plan, wanted, in_place, plan.condition.as_ref()).await
    }

    /// Locks candidates and puts all that are still there to `later`.
    pub(crate) async fn lock_for_later(
        &mut self,
        rows: Vec<Candidate>,
        lock: LockRequest,
        later: &mut SpillQueue<Candidate>,
    ) -> SqlResult<()> {
        for ((key, found), (_, seen)) in self.lock_latest(&rows, lock).await?.into_iter().zip(rows) {
            self.check_serializable(found.newer_than_snapshot, found.value.is_none())?;
            later.extend(found.value.map(|_| (key, seen)), self.queries)?;
        }
        Ok(())
    }

    /// Those among candidates that are locked and have their latest keys which still count.
    #[boxed::future]
    pub(crate) async fn locked_rows(
        &mut self,
        plan: &TargetPlan,
        wanted: &[ColumnId],
        rows: &[Candidate],
        lock: LockRequest,
    ) -> SqlResult<Vec<StoredRow>> {
        let (keys, request) = (keys_of(rows), self.row_lock(lock));
        let locked = self.txn.lock(&keys, request).await?;
        self.qualifying(plan, wanted, rows.iter().cloned().zip(locked), plan.condition.as_ref()).await
    }

    pub(crate) async fn lock_latest(&mut self, rows: &[Candidate], lock: LockRequest) -> SqlResult<Vec<Latest>> {
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let request = self.row_lock(lock);
        lock_latest(self.txn, &keys_of(rows), request).await
    }

    fn row_lock(&self, lock: LockRequest) -> kv::RowLock {
        kv::RowLock { mode: lock.mode, wait: lock.wait, timeout_ms: self.lock_timeout_ms }
    }

    /// The locked rows that satisfy a condition. One that has ceased to stays locked, as in PostgreSQL. The condition may be volatile, so it is
    /// not computed again for a version that has satisfied it.
    pub(crate) async fn qualifying(
        &mut self,
        plan: &TargetPlan,
        wanted: &[ColumnId],
        locked: impl IntoIterator<Item = (Candidate, kv::LockedRow), IntoIter: Send> + Send,
        condition: Option<&Expr>,
    ) -> SqlResult<Vec<StoredRow>> {
        let mut rows = Vec::new();
        for ((key, seen), found) in locked {
            yield_point().await?;
            if !found.locked {
                continue;
            }
            self.check_serializable(found.newer_than_snapshot, found.value.is_none())?;
            let row = match &found.value {
                Some(value) => {
                    let expanded = expand_locked(self.txn, &key, value.clone(), wanted).await?;
                    Some(plan.row(wanted, key.clone(), &expanded)?)
                }
                None => None,
            };
            match row {
                Some(row) if found.value.as_ref() == Some(&seen) || self.holds(condition, &row.values)? => {
                    rows.push(row)
                }
                _ if found.was_held => {}
                Some(_) if !seen.is_empty() => self.txn.only_lock(&key).await,
                _ => self.txn.unlock(&key).await?,
            }
        }
        Ok(rows)
    }

    /// 40001 for a row that somebody else changed after this transaction's snapshot.
    pub(crate) fn check_serializable(&self, newer: bool, gone: bool) -> SqlResult<()> {
        if !newer || self.txn.isolation() == kv::Isolation::ReadCommitted {
            Ok(())
        } else {
            Err(concurrent_change(gone))
        }
    }

    fn holds(&self, condition: Option<&Expr>, row: &[Datum]) -> SqlResult<bool> {
        match condition {
            Some(condition) => self.context().condition(condition, row),
            None => Ok(true),
        }
    }
}

/// 40001 of REPEATABLE READ and SERIALIZABLE for a row with a version that is newer than the snapshot.
pub(crate) fn concurrent_change(deleted: bool) -> SqlError {
    let what = if deleted { "delete" } else { "update" };
    SqlError::new(SqlState::SerializationFailure, format!("could not serialize access due to concurrent {what}"))
}
