//! Row and table locks of a transaction.

use std::{collections::hash_map::Entry, sync::atomic::Ordering};

use ahash::AHashSet;
use bytes::Bytes;
use proto::{
    ClusterVersion, LOCKED_ELSEWHERE, TableMode, Timestamp,
    kv::{self, LockMode, TableStep, WaitPolicy, request, response},
};

use crate::{
    Attempts, Error, Result, SnapshotPin, Txn,
    client::{Routed, unexpected},
    reads::group_by_route,
};

/// Keys of one lock request: a bound on what one answer carries.
const LOCK_KEYS_MAX: usize = 1024;

/// How rows are locked.
#[derive(Clone, Copy, Debug)]
pub struct RowLock {
    /// Strength.
    pub mode: LockMode,
    /// What to do when somebody else holds a conflicting lock.
    pub wait: WaitPolicy,
    /// Longest wait in milliseconds; 0 waits without bound.
    pub timeout_ms: u32,
}

/// How far a list of keys is locked.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Until {
    End,
    /// No further than the first wait after a key without a value.
    Missing,
}

/// Answer for one key.
#[derive(Clone, Debug, Default)]
pub struct LockedRow {
    /// False only when SKIP LOCKED left the row out.
    pub locked: bool,
    /// The newest committed value, or the own write.
    pub value: Option<Bytes>,
    /// A transaction that this one's snapshot does not see has written the row. Always false when this transaction
    /// has no snapshot yet or wrote the row itself.
    pub newer_than_snapshot: bool,
    /// The transaction had locked the key before: the lock is not this request's to give back.
    pub was_held: bool,
    /// During the wait the row may have been deleted, and its key given to another one.
    pub may_be_replaced: bool,
}

/// A lock as it was granted first.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Grant {
    /// Commit timestamp of the version that was newest then. What the transaction writes follows it.
    pub(crate) version: u64,
    /// The tenure in which it was granted last.
    pub(crate) tenure: u64,
    /// First byte of the newest value when it was granted last; 0 if there was none.
    format: u8,
    /// The strongest that it was granted in.
    pub(crate) mode: LockMode,
}

impl Grant {
    /// Of a key that another key's lock protects.
    pub(crate) const ELSEWHERE: Self = Self { version: LOCKED_ELSEWHERE, tenure: 0, format: 0, mode: LockMode::Update };

    /// Of a key without a value that another transaction has passed on.
    pub(crate) fn inherited(mode: LockMode) -> Self {
        Self { mode, ..Self::default() }
    }

    /// Whether the key has changed since, if this is its newest version now. None is left of one that was deleted once that
    /// is long ago.
    fn is_outdated(self, newest: u64) -> bool {
        newest > self.version || (newest == 0 && self.version != 0)
    }
}

impl Txn {
    /// Locks rows and answers their newest values, one for each key. It never waits for a key while it holds a later one, so
    /// transactions that lock in the same order do not deadlock.
    pub fn lock(&mut self, keys: &[Bytes], lock: RowLock) -> impl Future<Output = Result<Vec<LockedRow>>> {
        self.lock_until(keys, lock, Until::End)
    }

    /// The same, but it never waits after it has found a key without a value: it answers the rows so far, at least one, so that
    /// the caller can unlock that key first.
    pub fn lock_until_missing(
        &mut self,
        keys: &[Bytes],
        lock: RowLock,
    ) -> impl Future<Output = Result<Vec<LockedRow>>> {
        self.lock_until(keys, lock, if lock.wait == WaitPolicy::Block { Until::Missing } else { Until::End })
    }

    async fn lock_until(&mut self, keys: &[Bytes], mut lock: RowLock, until: Until) -> Result<Vec<LockedRow>> {
        if lock.mode != lock.mode.strength() && self.client.cluster_version() < ClusterVersion::LOCK_ONLY_MODES {
            lock.mode = lock.mode.strength();
        }
        self.log_rows(keys, lock.mode);
        if lock.wait != WaitPolicy::Block {
            Box::pin(self.client.inner.releasing.wait(Some(keys))).await;
        }
        let beginning = self.beginning();
        let (rows, beginning) = tokio::join!(self.lock_in_order(keys, lock, until), beginning);
        self.begin_at(beginning?);
        rows
    }

    /// Waits for a transaction that writes a row, but not for one that has only locked it, and answers the newest value. Keeps no
    /// lock on the row.
    #[boxed::future]
    pub async fn probe(&mut self, key: &Bytes, timeout_ms: u32) -> Result<LockedRow> {
        let is_shared_lock = self.client.cluster_version() < ClusterVersion::LOCK_ONLY_MODES;
        let prior = self.prior_locks(is_shared_lock.then_some(key), LockMode::Share);
        let probe = RowLock { mode: LockMode::Probe, wait: WaitPolicy::Block, timeout_ms };
        let row = self.lock(std::slice::from_ref(key), probe).await?.swap_remove(0);
        self.restore_locks(prior).await;
        Ok(row)
    }

    /// One request for each shard would lock out of order. That is harmless as long as none of them waits.
    async fn lock_in_order(&mut self, keys: &[Bytes], lock: RowLock, until: Until) -> Result<Vec<LockedRow>> {
        if lock.wait != WaitPolicy::Block || keys.len() < 3 || self.is_grouped(keys) {
            return self.lock_rows(keys, lock, until).await;
        }
        let (mut rows, mut left) = (Vec::<LockedRow>::with_capacity(keys.len()), keys);
        // A try is undone from the first key that is held, so tries begin small again after each wait.
        let mut count = keys.len();
        while !left.is_empty() {
            let tried = &left[..count.min(left.len())];
            let prior = self.prior_locks(tried, lock.mode);
            let found = self.lock_rows(tried, RowLock { wait: WaitPolicy::Skip, ..lock }, Until::End).await?;
            let free = found.iter().take_while(|row| row.locked).count();
            rows.extend(found.into_iter().take(free));
            (left, count) = (&left[free..], count.saturating_mul(2));
            if free < tried.len() {
                let kept: AHashSet<&Bytes> = tried[..free].iter().collect();
                Box::pin(self.restore_locks(prior.without(|key| kept.contains(key)))).await;
                if until == Until::Missing && rows.iter().any(|row| row.value.is_none()) {
                    break;
                }
                rows.extend(self.lock_rows(&left[..1], lock, Until::End).await?);
                (left, count) = (&left[1..], 1);
            }
        }
        Ok(rows)
    }

    /// Whether the keys of each shard follow each other.
    fn is_grouped(&self, keys: &[Bytes]) -> bool {
        let map = self.client.ranges();
        let (mut last, mut passed) = (None, AHashSet::new());
        keys.iter()
            .map(|key| map.route(key).shard)
            .all(|shard| last.replace(shard) == Some(shard) || passed.insert(shard))
    }

    async fn lock_rows(&mut self, keys: &[Bytes], lock: RowLock, until: Until) -> Result<Vec<LockedRow>> {
        let mut rows: Vec<Option<LockedRow>> = vec![None; keys.len()];
        let mut attempts = Attempts::default();
        loop {
            let missing = keys.iter().enumerate().filter(|(i, _)| rows[*i].is_none());
            let mut stale = None;
            'routes: for (route, positions) in group_by_route(&self.client, missing) {
                self.holdings.note(&self.client, self.id, route.node);
                for chunk in positions.chunks(LOCK_KEYS_MAX) {
                    let beside = self.beside.load(Ordering::Relaxed);
                    let body = lock_request(chunk.iter().map(|i| keys[*i].clone()).collect(), lock, until, beside);
                    let least = if until == Until::Missing { 1 } else { chunk.len() };
                    match self.client.send(&route, self.id, body).await? {
                        Routed::Done(response::Body::Lock(answer))
                            if (least..=chunk.len()).contains(&answer.rows.len()) =>
                        {
                            let is_missing = |row: &kv::LockedRow| row.newest.as_ref().is_some_and(|it| !it.present);
                            let stops = until == Until::Missing && answer.rows.iter().any(is_missing);
                            let tenures = (answer.tenure, &answer.unbroken_tenures[..]);
                            for (i, row) in chunk.iter().zip(answer.rows) {
                                rows[*i] = Some(self.granted(&keys[*i], row, lock.mode, tenures)?);
                            }
                            if stops {
                                break 'routes;
                            }
                        }
                        Routed::Done(_) => return Err(unexpected("Lock")),
                        Routed::Stale(reason) => stale = Some(reason),
                    }
                }
            }
            match stale {
                None => {
                    // A row may have been skipped because its table is being changed, and the guard must be newer than that.
                    let is_locked = |row: &Option<LockedRow>| row.as_ref().is_some_and(|row| row.locked);
                    keys.iter()
                        .zip(&rows)
                        .filter(|(_, row)| is_locked(row))
                        .for_each(|(key, _)| self.guard(key, lock.mode.table_mode()));
                    return Ok(rows.into_iter().map_while(|row| row).collect());
                }
                Some(reason) => self.client.reroute(&mut attempts, reason).await?,
            }
        }
    }

    /// The first byte of a locked key's value, with which every stored encoding names its format; 0 if there is no value. `None` if
    /// that is not known without a read.
    pub fn locked_format(&self, key: &Bytes) -> Option<u8> {
        match self.buffer.get(key) {
            Some(own) => Some(own.as_deref().map_or(0, format_of)),
            None => self.locks.get(key).map(|grant| grant.format),
        }
    }

    /// Gives a lock back before the end, for a row that turned out not to be concerned. Keys that are written stay
    /// locked. One that [was held](LockedRow::was_held) before may protect what was read then.
    #[boxed::future]
    pub async fn unlock(&mut self, key: &Bytes) -> Result<()> {
        if self.buffer.get(key).is_some() || self.locks.remove(key).is_none() {
            return Ok(());
        }
        let release = kv::ReleaseLocks { keys: vec![key.clone()], ..kv::ReleaseLocks::default() };
        let body = request::Body::ReleaseLocks(release);
        self.client.send_to_key(key, self.id, body).await.map(drop)
    }

    /// Has a lock end with the transaction's preparation: for a key that it has not written, whose lock the caller
    /// [releases](crate::Client::release) then.
    pub fn leave_behind(&mut self, key: &Bytes) {
        self.locks.remove(key);
    }

    /// Waits for every writer of a table and keeps new ones out, on each shard of its spans.
    #[boxed::future]
    pub async fn shut_table(&mut self, spans: &[kv::Span], wait: WaitPolicy, timeout_ms: u32) -> Result<()> {
        let is_shut = self.shut_tables.covers(spans);
        if wait == WaitPolicy::Block && !is_shut && !self.is_in_one_place(spans) {
            for step in [TableStep::Close, TableStep::Empty] {
                self.lock_spans(spans, step, wait, timeout_ms).await?;
            }
        }
        if !is_shut {
            spans.iter().for_each(|span| self.log_table(&span.start, TableMode::Exclusive));
            self.shut_tables.request(spans);
        }
        self.lock_spans(spans, TableStep::Shut, wait, timeout_ms).await?;
        self.note_table_grant(spans).await
    }

    async fn note_table_grant(&mut self, spans: &[kv::Span]) -> Result<()> {
        if !self.shut_tables.covers(spans) {
            let at = SnapshotPin::new(self.client.clone(), self.client.timestamp().await?);
            self.shut_tables.grant(spans, at);
        }
        Ok(())
    }

    fn is_in_one_place(&self, spans: &[kv::Span]) -> bool {
        matches!(spans, [span] if self.client.ranges().routes(span).len() == 1)
    }

    /// The same in a way that lets others lock rows, and that several transactions can share.
    #[boxed::future]
    pub async fn freeze_table(&mut self, spans: &[kv::Span], wait: WaitPolicy, timeout_ms: u32) -> Result<()> {
        if self.client.cluster_version() < ClusterVersion::OBJECT_LOCKS {
            return self.shut_table(spans, wait, timeout_ms).await;
        }
        if wait != WaitPolicy::Block || self.is_in_one_place(spans) {
            self.lock_spans(spans, TableStep::Freeze, wait, timeout_ms).await?;
        } else {
            // To wait for a writer at one place while another is frozen could deadlock, which shutting avoids.
            let prior = self.prior_tables(spans.iter().map(|span| &span.start), TableMode::Frozen);
            match self.lock_spans(spans, TableStep::Freeze, WaitPolicy::Nowait, 0).await {
                Err(Error::LockNotAvailable { .. }) => {
                    self.restore_locks(prior).await;
                    self.shut_table(spans, wait, timeout_ms).await?;
                }
                frozen => frozen?,
            }
        }
        self.note_table_grant(spans).await
    }

    /// Keeps a table from being shut.
    #[boxed::future]
    pub async fn share_table(&mut self, span: kv::Span, wait: WaitPolicy, timeout_ms: u32) -> Result<()> {
        self.lock_span(span, None, wait, timeout_ms).await
    }

    async fn lock_spans(
        &mut self,
        spans: &[kv::Span],
        step: TableStep,
        wait: WaitPolicy,
        timeout_ms: u32,
    ) -> Result<()> {
        for span in spans {
            self.lock_span(span.clone(), Some(step), wait, timeout_ms).await?;
        }
        Ok(())
    }

    async fn lock_span(
        &mut self,
        span: kv::Span,
        step: Option<TableStep>,
        wait: WaitPolicy,
        timeout_ms: u32,
    ) -> Result<()> {
        let mode = step.map_or(TableMode::Writing, TableMode::from);
        let (exclusive, step) = (step.is_some(), step.unwrap_or_default().into());
        self.log_table(&span.start, mode);
        if wait != WaitPolicy::Block {
            self.client.inner.releasing.wait(None).await;
        }
        let mut rest = Some(span);
        let mut attempts = Attempts::default();
        while let Some(span) = rest.take() {
            let (route, part) = self.client.ranges().routes(&span).swap_remove(0);
            self.holdings.note(&self.client, self.id, route.node);
            let (wait, beside) = (wait.into(), self.beside.load(Ordering::Relaxed));
            let lock = kv::LockTable { span: Some(part.clone()), wait, timeout_ms, exclusive, beside, step };
            let body = request::Body::LockTable(lock);
            match self.client.send(&route, self.id, body).await? {
                Routed::Done(_) => {
                    self.guard(&part.start, mode);
                    let done = part.end.is_empty() || (!span.end.is_empty() && part.end >= span.end);
                    rest = (!done).then(|| kv::Span { start: part.end, end: span.end });
                }
                Routed::Stale(reason) => {
                    self.client.reroute(&mut attempts, reason).await?;
                    rest = Some(span);
                }
            }
        }
        Ok(())
    }

    /// Records a grant. The version seen at the first grant is the one the commit checks against. Granted again in another
    /// tenure, the lock may have been lost meanwhile, unless the shard knows better: nobody may have written the key.
    fn granted(
        &mut self,
        key: &Bytes,
        row: kv::LockedRow,
        mode: LockMode,
        (tenure, unbroken): (u64, &[u64]),
    ) -> Result<LockedRow> {
        if !row.locked {
            return Ok(LockedRow::default());
        }
        let newest = row.newest.unwrap_or_default();
        self.observed = self.observed.max(Timestamp(newest.commit_ts));
        let format = format_of(&newest.value);
        let was_held = match self.locks.entry(key.clone()) {
            _ if mode == LockMode::Probe => true,
            Entry::Vacant(free) => {
                free.insert(Grant { version: newest.commit_ts, tenure, format, mode });
                false
            }
            Entry::Occupied(held) => {
                let grant = held.into_mut();
                if grant.tenure != tenure && !unbroken.contains(&grant.tenure) && grant.is_outdated(newest.commit_ts) {
                    return Err(Error::Conflict { key: key.clone() });
                }
                (grant.tenure, grant.format, grant.mode) = (tenure, format, grant.mode.with(mode));
                true
            }
        };
        if let Some(own) = self.buffer.get(key) {
            return Ok(LockedRow { locked: true, value: own.clone(), was_held, ..LockedRow::default() });
        }
        let newer_than_snapshot = self.registered_snapshot().is_some_and(|snapshot| newest.commit_ts > snapshot.0);
        let value = newest.present.then_some(newest.value);
        Ok(LockedRow { locked: true, value, newer_than_snapshot, was_held, may_be_replaced: row.may_be_replaced })
    }
}

fn format_of(value: &[u8]) -> u8 {
    value.first().copied().unwrap_or(0)
}

fn lock_request(keys: Vec<Bytes>, lock: RowLock, until: Until, beside: u64) -> request::Body {
    let (mode, wait, until_missing) = (lock.mode.into(), lock.wait.into(), until == Until::Missing);
    request::Body::Lock(kv::Lock {
        keys,
        mode,
        wait,
        timeout_ms: lock.timeout_ms,
        only_look: false,
        beside,
        until_missing,
    })
}
