//! Locking the rows behind a query's result, for UPDATE, DELETE and MERGE that a query feeds and for SELECT … FOR UPDATE.
//!
//! The query runs once, at the statement's snapshot. Where a locked row has a newer version, READ COMMITTED computes that one
//! result row again (`optimizer::recheck::Recheck`); the stricter levels fail with 40001.

use std::sync::Arc;

use access::{
    partitions,
    rows::{Latest, expand_locked, expand_seen, lock_latest, share_snapshot_version, yield_point},
};
use bytes::Bytes;
use catalog::{
    ColumnId,
    row::{decode_row, writer_of},
    system_column::WrittenRow,
};
use kv::Prefetch;
use optimizer::recheck::{Recheck, StaleRow, Versions};
use plan::{Query, TableScan};
use proto::kv::{LockMode, WaitPolicy};
use query::{SpillQueue, interpreter::KeptRowPlan};
use results::Served;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::{LockRequest, concurrent_change};
use crate::{
    Host, Opening,
    host::{all_rows, next_rows, types_of},
};

/// Rows among which SKIP LOCKED looks for the first free ones with one request.
const LOOKED_AT_ROWS: usize = 32;

/// A result row: the query's columns, then a key (bytea or NULL) for each of [`LockingQuery::references`].
pub type KeyedRow = Vec<Datum>;

/// What locking has made of some rows, and the stored version of each.
type LockedVersions = (Vec<Option<KeyedRow>>, Vec<Option<Bytes>>);

/// How the rows of some tables, known by `TableScan::reference`, are locked.
pub type TableLock = (Vec<usize>, LockRequest);

/// A running query whose rows are to be locked.
pub struct LockingQuery<'q> {
    query: &'q Query,
    params: &'q [Datum],
    locks: Vec<TableLock>,
    recheck: Option<Recheck<'q>>,
    /// The locked tables, ascending by reference.
    locked: Vec<usize>,
    /// The same in the order of their keys in a row.
    pub references: Vec<usize>,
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
pub struct Suspended {
    locks: Vec<TableLock>,
    rechecks: bool,
    locked: Vec<usize>,
    references: Vec<usize>,
    spilled: SpillQueue<Vec<Datum>>,
    found: std::vec::IntoIter<Vec<Datum>>,
}

impl Suspended {
    /// With the query and parameters that it was started with.
    pub fn resume<'q>(self, query: &'q Query, params: &'q [Datum]) -> LockingQuery<'q> {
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
    pub fn suspend(self) -> Suspended {
        let Self { locks, recheck, locked, references, served, spilled, found, .. } = self;
        assert!(served.is_none(), "only a materialized query outlives its statement");
        Suspended { locks, rechecks: recheck.is_some(), locked, references, spilled, found }
    }

    /// Whether a recheck may read tables, and so see what the statement has changed.
    pub(crate) fn rechecks_by_reading(&self) -> bool {
        self.recheck.as_ref().is_some_and(Recheck::may_read_tables)
    }

    /// Runs the query to its end, and keeps its rows unlocked.
    pub async fn materialize(&mut self, host: &mut dyn Host) -> SqlResult<()> {
        let Some(mut served) = self.served.take() else { return Ok(()) };
        while let Some(rows) = next_rows(host, &mut served, &self.types).await? {
            yield_point().await?;
            self.spilled.extend(rows, host.engine())?;
        }
        Ok(())
    }
}

/// The row plans of a locking query, each without row marks and with them.
#[derive(Clone, Debug, Default)]
pub struct KeptPlans {
    /// For all rows.
    all: [Arc<KeptRowPlan>; 2],
    /// For the first few.
    first: [Arc<KeptRowPlan>; 2],
}

/// How the rows of a locking query are read.
#[derive(Clone, Copy)]
pub enum Reading<'k> {
    /// All of them; where its plans stay if it is to run again.
    All(Option<&'k KeptPlans>),
    /// About so many may be all that are locked, after some that others have.
    First { kept: Option<&'k KeptPlans>, rows: usize, skipped: usize },
}

/// The kind of statement that locks, which decides what becomes of a row that was deleted meanwhile.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Locker {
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
pub fn key_in(column: &Datum) -> Option<Bytes> {
    match column {
        Datum::Bytes(key) => Some(Bytes::copy_from_slice(key)),
        _ => None,
    }
}

impl<'q> LockingQuery<'q> {
    /// Starts a query that has no locking clause of its own.
    pub async fn start(
        host: &mut dyn Host,
        (query, reading): (&'q Query, Reading<'_>),
        (locker, locks): (Locker, Vec<TableLock>),
        params: &'q [Datum],
    ) -> SqlResult<Self> {
        let mut locked: Vec<usize> = locks.iter().flat_map(|(references, _)| references).copied().collect();
        locked.sort_unstable();
        locked.dedup();
        let rechecks = host.txn().isolation() == kv::Isolation::ReadCommitted;
        let (marked, recheck) = rechecks.then(|| Recheck::plan(query, &locked)).flatten().unzip();
        let marked = marked.as_ref().unwrap_or(query);
        let mut how = Opening { keys: &locked, ..Opening::default() };
        let kept = match reading {
            Reading::All(kept) => kept.map(|kept| &kept.all),
            Reading::First { kept, rows, skipped } => {
                (how.first_rows, how.skipped_rows) = (Some(rows), skipped);
                kept.map(|kept| &kept.first)
            }
        };
        how.kept_plan = kept.map(|kept| Arc::clone(&kept[usize::from(rechecks)]));
        let mut served = host.open(marked, params, how).await?;
        let references = std::mem::take(&mut served.keys);
        let types = types_of(marked).into_iter().chain(references.iter().map(|_| Oid::BYTEA)).collect();
        let found = Vec::new().into_iter();
        Ok(Self {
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
    #[boxed::future]
    pub async fn next_found(&mut self, host: &mut dyn Host, count: usize) -> SqlResult<Option<Vec<Vec<Datum>>>> {
        yield_point().await?;
        while self.found.as_slice().is_empty() {
            let rows = match &mut self.served {
                Some(served) => next_rows(host, served, &self.types).await?,
                None => self.spilled.pop_batch()?,
            };
            let Some(rows) = rows else { return Ok(None) };
            self.found = rows.into_iter();
        }
        if let ([(_, LockRequest { mode, wait: WaitPolicy::Skip })], [_]) = (&self.locks[..], &self.references[..])
            && count < LOOKED_AT_ROWS
        {
            let rows = self.found.as_slice().iter().take(LOOKED_AT_ROWS);
            let keys: Vec<Bytes> = rows.map_while(|row| key_in(row.last()?)).collect();
            let mode = if self.is_for_change { mode.strength() } else { *mode };
            let skipped = Prefetch::of(host.txn()).lock_first(&keys, count, mode).await?;
            let mut skipped = skipped.into_iter();
            return Ok(Some(self.found.by_ref().filter(|_| !skipped.next().unwrap_or(false)).take(count).collect()));
        }
        Ok(Some(self.found.by_ref().take(count).collect()))
    }

    /// Locks rows that were found. Answers each as it is now, or `None` if it was skipped or qualifies no more.
    #[boxed::future]
    pub async fn lock_found(&mut self, host: &mut dyn Host, rows: Vec<Vec<Datum>>) -> SqlResult<Vec<Option<KeyedRow>>> {
        Ok(self.lock_versions(host, rows).await?.0)
    }

    /// The same, and for each row the stored version that was locked in the first of the tables.
    pub(crate) async fn lock_versions(
        &mut self,
        host: &mut dyn Host,
        rows: Vec<Vec<Datum>>,
    ) -> SqlResult<LockedVersions> {
        let (width, keys) = (self.query.fields.len(), self.references.len());
        let mut rows: Vec<Candidate> =
            rows.into_iter().map(|row| Candidate { row, latest: vec![None; keys], is_deleted: false }).collect();
        for lock in &self.locks {
            lock_candidates(host, &mut rows, (self.query, &self.references, self.locker), lock).await?;
        }
        if self.locker != Locker::Merge {
            rows.iter_mut().for_each(Candidate::skip_if_deleted);
        }
        let mut answers = vec![None; rows.len()];
        if rows.iter().any(Candidate::is_stale) {
            self.recheck(host, &rows, &mut answers).await?;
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
        host: &mut dyn Host,
        rows: &[Candidate],
        answers: &mut [Option<KeyedRow>],
    ) -> SqlResult<()> {
        let stale = self.stale_rows(host.txn(), rows).await?;
        let Some(recheck) = &self.recheck else {
            let message = "could not lock rows because of concurrent updates";
            return Err(SqlError::new(SqlState::SerializationFailure, message));
        };
        for query in recheck.queries(&stale) {
            // It has no more rows than were locked at once.
            let query = query?;
            let rechecked = match host.interpret_given(&query, self.params).await? {
                Some(rows) => rows,
                None => all_rows(host, &query, self.params).await?,
            };
            for mut row in rechecked {
                let Some(Datum::Int4(number)) = row.pop() else {
                    return Err(SqlError::internal("a rechecked row without its number"));
                };
                answers[number as usize] = Some(rows[number as usize].with_latest_keys(row));
            }
            yield_point().await?;
        }
        Ok(())
    }

    /// The stale ones among some rows, with the old and the new versions of their locked rows.
    async fn stale_rows(&mut self, txn: &mut kv::Txn, rows: &[Candidate]) -> SqlResult<Vec<StaleRow>> {
        let stale: Vec<(i32, &Candidate)> = (0..).zip(rows).filter(|(_, row)| row.is_stale()).collect();
        let unversioned = |(number, row): &(i32, &Candidate)| StaleRow {
            number: *number,
            marked: row.row.clone(),
            versions: Vec::new(),
        };
        let mut versioned: Vec<StaleRow> = stale.iter().map(unversioned).collect();
        for reference in &self.locked {
            let scan = scan_of(self.query, *reference)?;
            let place = self.references.iter().position(|known| known == reference);
            let place = place.ok_or_else(|| SqlError::internal("a locked table is not read"))?;
            let keys: Vec<Bytes> = stale.iter().filter_map(|(_, row)| row.key(place)).collect();
            let olds = txn.get(&keys).await?;
            let mut olds = keys.iter().zip(olds);
            for ((_, row), versioned) in stale.iter().zip(&mut versioned) {
                let (mut old, mut new) = (None, None);
                if let Some((key, found)) = &row.latest[place]
                    && let Some((old_key, old_value)) = olds.next()
                {
                    let wanted: Vec<ColumnId> =
                        table_at(scan, old_key)?.columns.iter().map(|column| column.id).collect();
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

async fn lock_candidates(
    host: &mut dyn Host,
    rows: &mut [Candidate],
    (query, references, locker): (&Query, &[usize], Locker),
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
    let timeout_ms = host.lock_timeout_ms();
    let (txn, lock) = (host.txn(), kv::RowLock { mode: *mode, wait: *wait, timeout_ms });
    let locked = lock_latest(txn, &keys, lock).await?;
    for (((at, place), old_key), mut latest) in owners.into_iter().zip(&keys).zip(locked) {
        if *mode == LockMode::KeyShare && latest.1.newer_than_snapshot {
            let table = table_at(scan_of(query, references[place])?, old_key)?;
            latest = share_snapshot_version(txn, table, old_key, latest).await?;
        }
        let (key, found) = latest;
        if found.newer_than_snapshot && txn.isolation() != kv::Isolation::ReadCommitted {
            return Err(concurrent_change(locker != Locker::Select && found.value.is_none()));
        }
        rows[at].latest[place] = Some((key, found));
    }
    Ok(())
}

fn scan_of(query: &Query, reference: usize) -> SqlResult<&TableScan> {
    let scan = plan::visit::scans_of(query).into_iter().find(|scan| scan.reference == reference);
    scan.ok_or_else(|| SqlError::internal("a locked table is not read"))
}

/// The table that holds a row of a scan.
fn table_at<'s>(scan: &'s TableScan, key: &[u8]) -> SqlResult<&'s catalog::TableDescriptor> {
    Ok(match &scan.members {
        None => &scan.table,
        Some(all) => &all.tables[partitions::owner(all, key)?].table,
    })
}

/// A stored row as a scan shows it.
fn scanned(scan: &TableScan, key: &[u8], value: &[u8]) -> SqlResult<Vec<Datum>> {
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
