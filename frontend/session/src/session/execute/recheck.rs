//! Locking the rows behind a query's result, for UPDATE, DELETE and MERGE that a query feeds and for SELECT … FOR UPDATE.
//!
//! The query runs once, at the statement's snapshot. Where a locked row has a newer version, READ COMMITTED computes that one
//! result row again (`optimizer::recheck::Recheck`); the stricter levels fail with 40001.

use std::sync::Arc;

use access::{
    partitions,
    rows::{Latest, expand_locked, expand_seen, lock_latest, yield_point},
};
use bytes::Bytes;
use catalog::{
    ColumnId,
    row::{decode_row, writer_of},
    system_column::WrittenRow,
};
use dml::{LockRequest, concurrent_change};
use executable::KeptPlans;
use kv::Prefetch;
use optimizer::recheck::{Recheck, StaleRow, Versions};
use plan::{Query, TableScan};
use proto::kv::WaitPolicy;
use query::{SpillQueue, interpreter::RowPlan};
use results::Served;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::session::{Session, SessionState};

/// Rows among which SKIP LOCKED looks for the first free ones with one request.
const LOOKED_AT_ROWS: usize = 32;

/// A result row: the query's columns, then a key (bytea or NULL) for each of [`LockingQuery::references`].
pub(crate) type KeyedRow = Vec<Datum>;

/// What locking has made of some rows, and the stored version of each.
type LockedVersions = (Vec<Option<KeyedRow>>, Vec<Option<Bytes>>);

/// How the rows of some tables, known by `TableScan::reference`, are locked.
pub(crate) type TableLock = (Vec<usize>, LockRequest);

/// A running query whose rows are to be locked.
pub(crate) struct LockingQuery<'q> {
    query: &'q Query,
    params: &'q [Datum],
    locks: Vec<TableLock>,
    recheck: Option<Recheck<'q>>,
    /// The locked tables, ascending by reference.
    locked: Vec<usize>,
    /// The same in the order of their keys in a row.
    pub(crate) references: Vec<usize>,
    locker: Locker,
    /// Its rows are changed next, so a prefetch takes the lock for that.
    pub(crate) is_for_change: bool,
    /// `None` once the query has run to its end.
    served: Option<Served>,
    pub(crate) calls_routines: bool,
    /// The rows behind those of `found`, if the query was materialized.
    spilled: SpillQueue<Vec<Datum>>,
    /// Of the rows as they are found: the query's columns, row marks, keys.
    types: Vec<Oid>,
    found: std::vec::IntoIter<Vec<Datum>>,
}

/// A materialized [`LockingQuery`] of a SELECT between statements, when nothing lends it its query.
pub(crate) struct Suspended {
    locks: Vec<TableLock>,
    rechecks: bool,
    locked: Vec<usize>,
    references: Vec<usize>,
    spilled: SpillQueue<Vec<Datum>>,
    found: std::vec::IntoIter<Vec<Datum>>,
}

impl Suspended {
    /// With the query and parameters that it was started with.
    pub(crate) fn resume<'q>(self, query: &'q Query, params: &'q [Datum]) -> LockingQuery<'q> {
        let Self { locks, rechecks, locked, references, spilled, found } = self;
        let recheck = rechecks.then(|| Recheck::plan(query, &locked)).flatten().map(|(_, recheck)| recheck);
        LockingQuery {
            query,
            params,
            locks,
            recheck,
            locked,
            references,
            locker: Locker::Select,
            is_for_change: false,
            served: None,
            calls_routines: false,
            spilled,
            types: Vec::new(),
            found,
        }
    }
}

impl LockingQuery<'_> {
    pub(crate) fn suspend(self) -> Suspended {
        let Self { locks, recheck, locked, references, served, spilled, found, .. } = self;
        assert!(served.is_none(), "only a materialized query outlives its statement");
        Suspended { locks, rechecks: recheck.is_some(), locked, references, spilled, found }
    }

    /// Whether a recheck may read tables, and so see what the statement has changed.
    pub(crate) fn rechecks_by_reading(&self) -> bool {
        self.recheck.as_ref().is_some_and(Recheck::may_read_tables)
    }

    /// Runs the query to its end, and keeps its rows unlocked.
    pub(crate) async fn materialize(&mut self, session: &mut Session) -> SqlResult<()> {
        let Some(mut served) = self.served.take() else { return Ok(()) };
        while let Some(batch) = session.next_served(&mut served).await? {
            yield_point().await?;
            self.spilled.extend(fragment::batch_rows(&self.types, &batch)?, session.state.engine.queries())?;
        }
        Ok(())
    }
}

/// How the rows of a locking query are read.
#[derive(Clone, Copy)]
pub(crate) enum Reading<'k> {
    /// All of them; where its plans stay if it is to run again.
    All(Option<&'k KeptPlans>),
    /// About so many may be all that are locked, after some that others have.
    First { kept: Option<&'k KeptPlans>, rows: usize, skipped: usize },
}

/// The kind of statement that locks, which decides what becomes of a row that was deleted meanwhile.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Locker {
    /// As in PostgreSQL, its 40001 speaks of an update all the same.
    Select,
    /// UPDATE or DELETE.
    Change,
    /// Its source row stays, and matches nothing any more.
    Merge,
}

/// A row that was found, and what locking has made of each of its keys.
struct Candidate {
    row: Vec<Datum>,
    latest: Vec<Option<Latest>>,
    is_deleted: bool,
}

impl Candidate {
    /// Spares it a recheck that could not find it.
    fn skip_if_deleted(&mut self) {
        let mut versions = self.latest.iter().flatten();
        self.is_deleted = versions.any(|(_, found)| found.newer_than_snapshot && found.value.is_none());
    }

    /// It is gone, or SKIP LOCKED leaves it out.
    fn is_skipped(&self) -> bool {
        self.is_deleted || self.latest.iter().flatten().any(|(_, found)| !found.locked)
    }

    fn is_stale(&self) -> bool {
        !self.is_skipped() && self.latest.iter().flatten().any(|(_, found)| found.newer_than_snapshot)
    }

    /// The stored version of its first locked row.
    fn version(&self) -> Option<Bytes> {
        self.latest.first()?.as_ref()?.1.value.clone()
    }

    /// The key that it was found with.
    fn key(&self, place: usize) -> Option<Bytes> {
        key_in(&self.row[self.row.len() - self.latest.len() + place])
    }

    /// Some columns with the present keys of its rows behind them.
    fn with_latest_keys(&self, mut columns: Vec<Datum>) -> KeyedRow {
        columns.extend(self.latest.iter().map(|latest| match latest {
            Some((key, found)) if found.value.is_some() => Datum::Bytes(key[..].into()),
            _ => Datum::Null,
        }));
        columns
    }
}

/// The row key in a column of keys.
pub(crate) fn key_in(column: &Datum) -> Option<Bytes> {
    match column {
        Datum::Bytes(key) => Some(Bytes::copy_from_slice(key)),
        _ => None,
    }
}

impl Session {
    /// Starts a query that has no locking clause of its own.
    pub(crate) async fn start_locking<'q>(
        &mut self,
        (query, reading): (&'q Query, Reading<'_>),
        (locker, locks): (Locker, Vec<TableLock>),
        params: &'q [Datum],
    ) -> SqlResult<LockingQuery<'q>> {
        let mut locked: Vec<usize> = locks.iter().flat_map(|(references, _)| references).copied().collect();
        locked.sort_unstable();
        locked.dedup();
        let rechecks = self.state.transaction().kv.isolation() == kv::Isolation::ReadCommitted;
        let (marked, recheck) = rechecks.then(|| Recheck::plan(query, &locked)).flatten().unzip();
        let marked = marked.as_ref().unwrap_or(query);
        let mut context = self.run_context().await?;
        let kept = match reading {
            Reading::All(kept) => kept.map(|kept| &kept.all),
            Reading::First { kept, rows, skipped } => {
                (context.first_rows, context.skipped_rows) = (Some(rows), skipped);
                kept.map(|kept| &kept.first)
            }
        };
        context.kept_plan = kept.map(|kept| Arc::clone(&kept[usize::from(rechecks)]));
        let mut served = self.start_hoisted(context, marked, params, &locked).await?;
        let references = std::mem::take(&mut served.keys);
        let columns = marked.fields.iter().map(|field| field.sql_type.oid);
        let types = columns.chain(references.iter().map(|_| Oid::BYTEA)).collect();
        let found = Vec::new().into_iter();
        Ok(LockingQuery {
            query,
            params,
            locks,
            recheck,
            locked,
            references,
            locker,
            is_for_change: false,
            calls_routines: served.calls_routines,
            served: Some(served),
            spilled: SpillQueue::default(),
            types,
            found,
        })
    }

    /// At most so many of the next rows, not locked yet, with their keys last; `None` at the end.
    pub(crate) async fn next_found(
        &mut self,
        running: &mut LockingQuery<'_>,
        count: usize,
    ) -> SqlResult<Option<Vec<Vec<Datum>>>> {
        yield_point().await?;
        while running.found.as_slice().is_empty() {
            let rows = match &mut running.served {
                Some(served) => {
                    let batch = self.next_served(served).await?;
                    batch.map(|batch| fragment::batch_rows(&running.types, &batch)).transpose()?
                }
                None => running.spilled.pop_batch()?,
            };
            let Some(rows) = rows else { return Ok(None) };
            running.found = rows.into_iter();
        }
        if let ([(_, LockRequest { mode, wait: WaitPolicy::Skip })], [_]) =
            (&running.locks[..], &running.references[..])
            && count < LOOKED_AT_ROWS
        {
            let rows = running.found.as_slice().iter().take(LOOKED_AT_ROWS);
            let keys: Vec<Bytes> = rows.map_while(|row| key_in(row.last()?)).collect();
            let mode = if running.is_for_change { mode.strength() } else { *mode };
            let skipped = Prefetch::of(&mut self.state.transaction().kv).lock_first(&keys, count, mode).await?;
            let mut skipped = skipped.into_iter();
            return Ok(Some(running.found.by_ref().filter(|_| !skipped.next().unwrap_or(false)).take(count).collect()));
        }
        Ok(Some(running.found.by_ref().take(count).collect()))
    }

    /// Locks rows that were found. Answers each as it is now, or `None` if it was skipped or qualifies no more.
    pub(crate) async fn lock_found(
        &mut self,
        running: &mut LockingQuery<'_>,
        rows: Vec<Vec<Datum>>,
    ) -> SqlResult<Vec<Option<KeyedRow>>> {
        Ok(self.lock_versions(running, rows).await?.0)
    }

    /// The same, and for each row the stored version that was locked in the first of the tables.
    pub(crate) async fn lock_versions(
        &mut self,
        running: &mut LockingQuery<'_>,
        rows: Vec<Vec<Datum>>,
    ) -> SqlResult<LockedVersions> {
        let (width, keys) = (running.query.fields.len(), running.references.len());
        let mut rows: Vec<Candidate> =
            rows.into_iter().map(|row| Candidate { row, latest: vec![None; keys], is_deleted: false }).collect();
        for lock in &running.locks {
            self.state.lock_candidates(&mut rows, (&running.references, running.locker), lock).await?;
        }
        if running.locker != Locker::Merge {
            rows.iter_mut().for_each(Candidate::skip_if_deleted);
        }
        let mut answers = vec![None; rows.len()];
        if rows.iter().any(Candidate::is_stale) {
            self.recheck(running, &rows, &mut answers).await?;
        }
        let versions = rows.iter().map(Candidate::version).collect();
        for (mut candidate, answer) in rows.into_iter().zip(&mut answers) {
            if !candidate.is_skipped() && !candidate.is_stale() {
                candidate.row.drain(width..candidate.row.len() - keys);
                *answer = Some(candidate.row);
            }
        }
        Ok((answers, versions))
    }

    /// Computes the stale ones among some rows again.
    #[boxed::future]
    async fn recheck(
        &mut self,
        running: &mut LockingQuery<'_>,
        rows: &[Candidate],
        answers: &mut [Option<KeyedRow>],
    ) -> SqlResult<()> {
        let stale = self.state.stale_rows(running, rows).await?;
        let Some(recheck) = &running.recheck else {
            let message = "could not lock rows because of concurrent updates";
            return Err(SqlError::new(SqlState::SerializationFailure, message));
        };
        for query in recheck.queries(&stale) {
            for mut row in self.rechecked_rows(&query?, running.params).await? {
                let Some(Datum::Int4(number)) = row.pop() else {
                    return Err(SqlError::internal("a rechecked row without its number"));
                };
                answers[number as usize] = Some(rows[number as usize].with_latest_keys(row));
            }
            yield_point().await?;
        }
        Ok(())
    }

    /// Runs the query of a recheck, which has no more rows than were locked at once.
    async fn rechecked_rows(&mut self, query: &Query, params: &[Datum]) -> SqlResult<Vec<Vec<Datum>>> {
        let context = self.run_context().await?;
        let extent = |schema: &str, name: &str| context.virtuals.extent(schema, name);
        if let Some(plan) = RowPlan::of_given_rows(query, &extent)
            && let Some(rows) = self.interpret(&plan, &context.eval, params).await?
        {
            return Ok(rows);
        }
        let types: Vec<Oid> = query.fields.iter().map(|field| field.sql_type.oid).collect();
        let (mut served, mut rows) = (self.start_query(query, params, &[]).await?, Vec::new());
        while let Some(batch) = self.next_served(&mut served).await? {
            rows.extend(fragment::batch_rows(&types, &batch)?);
        }
        Ok(rows)
    }
}

impl SessionState {
    async fn lock_candidates(
        &mut self,
        rows: &mut [Candidate],
        (references, locker): (&[usize], Locker),
        (wanted, LockRequest { mode, wait }): &TableLock,
    ) -> SqlResult<()> {
        let (mut keys, mut owners) = (Vec::new(), Vec::new());
        for (at, row) in rows.iter().enumerate().filter(|(_, row)| !row.is_skipped()) {
            for place in (0..references.len()).filter(|place| wanted.contains(&references[*place])) {
                let Some(key) = row.key(place) else { continue };
                keys.push(key);
                owners.push((at, place));
            }
        }
        let timeout_ms = self.host.settings.lock().effective().lock_timeout_ms;
        let (txn, lock) = (&mut self.transaction().kv, kv::RowLock { mode: *mode, wait: *wait, timeout_ms });
        for ((at, place), (key, found)) in owners.into_iter().zip(lock_latest(txn, &keys, lock).await?) {
            if found.newer_than_snapshot && txn.isolation() != kv::Isolation::ReadCommitted {
                return Err(concurrent_change(locker != Locker::Select && found.value.is_none()));
            }
            rows[at].latest[place] = Some((key, found));
        }
        Ok(())
    }

    /// The stale ones among some rows, with the old and the new versions of their locked rows.
    async fn stale_rows(&mut self, running: &mut LockingQuery<'_>, rows: &[Candidate]) -> SqlResult<Vec<StaleRow>> {
        let stale: Vec<(i32, &Candidate)> = (0..).zip(rows).filter(|(_, row)| row.is_stale()).collect();
        let unversioned = |(number, row): &(i32, &Candidate)| StaleRow {
            number: *number,
            marked: row.row.clone(),
            versions: Vec::new(),
        };
        let mut versioned: Vec<StaleRow> = stale.iter().map(unversioned).collect();
        let scans = plan::visit::scans_of(running.query);
        for reference in &running.locked {
            let scan = scans.iter().find(|scan| scan.reference == *reference);
            let place = running.references.iter().position(|known| known == reference);
            let (scan, place) = scan.zip(place).ok_or_else(|| SqlError::internal("a locked table is not read"))?;
            let keys: Vec<Bytes> = stale.iter().filter_map(|(_, row)| row.key(place)).collect();
            let txn = &mut self.transaction().kv;
            let olds = txn.get(&keys).await?;
            let mut olds = keys.iter().zip(olds);
            for ((_, row), versioned) in stale.iter().zip(&mut versioned) {
                let (mut old, mut new) = (None, None);
                if let Some((key, found)) = &row.latest[place]
                    && let Some((old_key, old_value)) = olds.next()
                {
                    let wanted = columns_at(scan, old_key)?;
                    if let Some(value) = old_value {
                        old = Some(scanned(scan, old_key, &expand_seen(txn, old_key, value, &wanted).await?)?);
                    }
                    if let Some(value) = found.value.clone() {
                        new = Some(scanned(scan, key, &expand_locked(txn, key, value, &wanted).await?)?);
                    }
                }
                versioned.versions.push(Versions { old, new });
            }
        }
        Ok(versioned)
    }
}

/// The columns of the table that holds a row of a scan.
pub(super) fn columns_at(scan: &TableScan, key: &[u8]) -> SqlResult<Vec<ColumnId>> {
    let table = match &scan.members {
        None => &scan.table,
        Some(all) => &all.tables[partitions::owner(all, key)?].table,
    };
    Ok(table.columns.iter().map(|column| column.id).collect())
}

/// A stored row as a scan shows it.
pub(super) fn scanned(scan: &TableScan, key: &[u8], value: &[u8]) -> SqlResult<Vec<Datum>> {
    let (table, mut row) = match &scan.members {
        None => (scan.table.oid, decode_row(&scan.table, value)?),
        Some(all) => {
            let member = &all.tables[partitions::owner(all, key)?];
            (member.table.oid, partitions::from_member(member, &decode_row(&member.table, value)?))
        }
    };
    row.extend(scan.system.values(&WrittenRow { table, key, writer: writer_of(value)?, was_there: false }));
    Ok(row)
}
