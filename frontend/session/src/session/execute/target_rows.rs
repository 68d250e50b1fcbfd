//! The locked rows of an UPDATE, DELETE or MERGE that a query feeds, in batches.
//!
//! Rows that fill no more than a batch are all locked before the first is changed. With more, the statement chooses an [`Order`].
//!
//! # Invariants
//! * Neither the query nor a recheck sees what the statement changes.
//! * A row is never written from outdated values, which would leave wrong index entries. If the statement itself has changed it
//!   since it was found, the statement fails.

use std::sync::Arc;

use access::rows::{expand_locked, yield_point};
use bytes::Bytes;
use catalog::row::writer_of;
use dml::{
    BATCH_ROWS, JoinedRow, KeySet, LockRequest, Omitted, RowRequest, concurrent_change, merged_twice, overtaken,
};
use executable::KeptPlans;
use proto::kv::LockMode;
use query::{Spill, SpillQueue};
use sql_error::{SqlError, SqlResult};
use triggers::At;
use types::{Datum, compare};

use crate::session::{
    Session,
    execute::recheck::{Locker, LockingQuery, Reading, columns_at, key_in, scanned},
};

/// How finding, locking and changing take turns.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    /// Each batch is locked and changed while the query goes on.
    Pipelined,
    /// The query runs to its end. Then each batch is locked and changed.
    FindFirst,
    /// All rows are locked before the first is changed, so memory holds all of their locks.
    LockFirst,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Options<'q> {
    pub(super) kept: Option<&'q KeptPlans>,
    /// Columns for which the query answers NULL.
    pub(super) omitted: Option<&'q Omitted>,
    pub(super) has_triggers: bool,
}

pub(super) struct LockedRow {
    /// `None` if a MERGE has matched no row.
    pub(super) key: Option<Bytes>,
    /// The query's columns.
    pub(super) values: Vec<Datum>,
    /// An earlier row of a MERGE has matched the same one.
    pub(super) is_repeated: bool,
    /// The stored version that was locked, if it is needed later.
    version: Option<Bytes>,
}

pub(super) struct TargetRows<'q> {
    request: RowRequest<'q>,
    options: Options<'q>,
    at: At<'q>,
    /// `None` once all of its rows are locked.
    running: Option<LockingQuery<'q>>,
    calls_routines: bool,
    /// The query may read intents of its transaction, which then keeps all further writes in memory while it runs.
    may_read_intents: bool,
    order: Option<Order>,
    locked: SpillQueue<LockedRow>,
    /// The target's rows so far, by their keys at the snapshot.
    taken: KeySet,
}

impl<'q> TargetRows<'q> {
    pub(super) async fn begin(
        session: &mut Session,
        request: RowRequest<'q>,
        options: Options<'q>,
        at: At<'q>,
    ) -> SqlResult<Self> {
        let may_read_intents = session.state.transaction().kv.is_large();
        let locker = if request.is_merge { Locker::Merge } else { Locker::Change };
        let locks = vec![(vec![request.target.reference], LockRequest::waiting(request.mode))];
        let running =
            session.start_locking((request.query, Reading::All(options.kept)), (locker, locks), at.params).await?;
        let (calls_routines, running) = (running.calls_routines, Some(running));
        let (order, locked, taken) = Default::default();
        Ok(Self { request, options, at, running, calls_routines, may_read_intents, order, locked, taken })
    }

    /// The next rows of an UPDATE or DELETE. Of several for one row of the target, the first that qualifies counts.
    pub(super) async fn next_joined(&mut self, session: &mut Session) -> SqlResult<Option<Vec<JoinedRow>>> {
        let Some(rows) = self.next(session).await? else { return Ok(None) };
        let joined = |LockedRow { key, mut values, version, .. }| {
            if let Some(omitted) = self.options.omitted {
                omitted.fill(&mut values, &version.ok_or_else(|| self.outdated())?)?;
            }
            Ok(JoinedRow { key: key.expect("only MERGE has rows without a key"), values })
        };
        rows.into_iter().map(joined).collect::<SqlResult<_>>().map(Some)
    }

    /// The next rows, which the caller changes before it asks again; `None` at the end.
    #[boxed::future]
    pub(super) async fn next(&mut self, session: &mut Session) -> SqlResult<Option<Vec<LockedRow>>> {
        while self.running.is_some() {
            if self.locked.has_batch() && self.order(session).await? != Order::LockFirst {
                break;
            }
            self.lock_more(session).await?;
        }
        self.locked.pop_batch()
    }

    async fn order(&mut self, session: &mut Session) -> SqlResult<Order> {
        let (None, Some(running)) = (self.order, &mut self.running) else {
            return Ok(self.order.unwrap_or(Order::LockFirst));
        };
        let RowRequest { query, target, is_merge, .. } = self.request;
        let is_alone = target.members.is_none() && target.table.family.parents.is_empty();
        let changes_others = self.options.has_triggers || !is_alone || !target.table.referenced_by.is_empty();
        let would_see_changes =
            running.rechecks_by_reading() && (changes_others || plan::visit::count_scans(query, target.table.oid) > 1);
        let order = if session.frozen.is_some() || self.calls_routines || would_see_changes || self.request.may_move() {
            Order::LockFirst
        } else if self.may_read_intents || self.options.has_triggers || is_merge {
            running.materialize(session).await?;
            Order::FindFirst
        } else {
            Order::Pipelined
        };
        Ok(*self.order.insert(order))
    }

    async fn lock_more(&mut self, session: &mut Session) -> SqlResult<()> {
        let Some(running) = &mut self.running else { return Ok(()) };
        let Some(mut found) = session.next_found(running, BATCH_ROWS).await? else {
            self.running = None;
            return self.review(session).await;
        };
        let (is_merge, key_of) = (self.request.is_merge, |row: &Vec<Datum>| row.last().and_then(key_in));
        found.retain(|row| is_merge || matches!(row.last(), Some(Datum::Bytes(key)) if !self.taken.contains(key)));
        let old_keys: Vec<_> = found.iter().map(key_of).collect();
        let (found, versions) = session.lock_versions(running, found).await?;
        let queries = Arc::clone(session.state.engine.queries());
        let has_written = self.order == Some(Order::FindFirst) && (is_merge || self.options.has_triggers);
        let may_differ = has_written || (self.calls_routines && session.frozen.is_none());
        for ((old_key, values), version) in old_keys.into_iter().zip(found).zip(versions) {
            let Some(mut values) = values else { continue };
            let key = values.pop().as_ref().and_then(key_in);
            let is_repeated = match old_key.filter(|_| key.is_some()) {
                Some(old_key) => !self.taken.insert(&old_key, &queries)?,
                None => false,
            };
            if !is_merge && (is_repeated || key.is_none()) {
                continue;
            }
            let mut row = LockedRow { key, values, is_repeated, version };
            if may_differ && !is_repeated && !self.is_as_found(session, &row).await? {
                return Err(self.outdated());
            }
            row.version.take_if(|_| self.options.omitted.is_none() && !self.calls_routines);
            self.locked.push(row, &queries)?;
        }
        Ok(())
    }

    /// Whether the locked version has the values that were found. A recheck has seen to that for the changes of other transactions.
    async fn is_as_found(&mut self, session: &mut Session, row: &LockedRow) -> SqlResult<bool> {
        let (Some(key), Some(version)) = (&row.key, &row.version) else { return Ok(row.key.is_none()) };
        let (scan, txn) = (self.request.target, &mut session.state.transaction().kv);
        // A routine may write in a subtransaction, which has another number.
        if txn.own_writes().get(key).is_none() && writer_of(version)? != self.at.eval.writer()? {
            return Ok(true);
        }
        let now = scanned(scan, key, &expand_locked(txn, key, version.clone(), &columns_at(scan, key)?).await?)?;
        let is_read = |at: &usize| self.options.omitted.is_none_or(|omitted| !omitted.columns.contains(at));
        Ok((0..scan.table.columns.len()).filter(is_read).all(|at| match (&now[at], &row.values[at]) {
            (Datum::Null, other) | (other, Datum::Null) => other.is_null(),
            (now, found) => compare::equal(now, found),
        }))
    }

    /// Looks for locked rows that the query's routines or another part of the statement have changed. All such writes are still buffered.
    async fn review(&mut self, session: &mut Session) -> SqlResult<()> {
        let frozen = session.frozen.clone();
        if frozen.is_none() && !self.calls_routines {
            return Ok(());
        }
        let (queries, mut rows) = (Arc::clone(session.state.engine.queries()), std::mem::take(&mut self.locked));
        let txn = &session.state.transaction().kv;
        while let Some(row) = rows.pop()? {
            yield_point().await?;
            match (&row.key, &frozen) {
                (Some(key), Some(frozen)) if frozen.is_changed(txn, key) => {
                    if self.request.is_merge {
                        return Err(merged_twice());
                    }
                }
                (Some(key), None) if txn.own_writes().get(key).is_some_and(|own| *own != row.version) => {
                    return Err(self.outdated());
                }
                _ => self.locked.push(row, &queries)?,
            }
        }
        Ok(())
    }

    fn outdated(&self) -> SqlError {
        if self.calls_routines || self.options.has_triggers {
            return overtaken(!self.request.is_merge && self.request.mode == LockMode::Update);
        }
        // A MERGE has inserted a row with the key of one that it has found, and that another transaction has deleted.
        concurrent_change(true)
    }
}

impl Spill for LockedRow {
    fn memory(&self) -> usize {
        self.key.memory() + self.values.memory() + self.version.memory()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.key.encode(out);
        self.values.encode(out);
        self.is_repeated.encode(out);
        self.version.encode(out);
    }

    fn decode(input: &mut &[u8]) -> SqlResult<Self> {
        let ((key, values), (is_repeated, version)) = Spill::decode(input)?;
        Ok(Self { key, values, is_repeated, version })
    }
}
