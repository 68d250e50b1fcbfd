//! Row locks of a transaction.

use std::collections::hash_map::Entry;

use ahash::AHashSet;
use bytes::Bytes;
use proto::{
    ClusterVersion, Timestamp,
    kv::{LockMode, WaitPolicy, request},
};

use crate::{
    Error, Prefetch, Result, Txn,
    locks::requests::{self, Answer, Granted, LockBatch, Until},
};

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
    /// Commit timestamp of the version that was newest then. Shards below cluster version 4 go by it if they miss the lock.
    pub(crate) version: u64,
    /// It has this for as long as it is not lost.
    pub(crate) tenure: u64,
    /// First byte of the newest value when it was granted last; 0 if there was none.
    format: u8,
    /// The strongest that it was granted in.
    pub(crate) mode: LockMode,
}

impl Grant {
    /// Of a key without a value that another transaction has passed on.
    pub(super) fn inherited(mode: LockMode, tenure: u64) -> Self {
        Self { mode, tenure, ..Self::default() }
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
        if self.is_large() {
            // Among the answers may be its own intents.
            Box::pin(self.check_lease()).await?;
        }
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

    /// Requests to several shards lock out of order, and so does a prefetch. That is harmless as long as nothing waits.
    async fn lock_in_order(&mut self, keys: &[Bytes], lock: RowLock, until: Until) -> Result<Vec<LockedRow>> {
        if lock.wait != WaitPolicy::Block || (self.locks.prefetched.is_empty() && self.is_in_one_shard(keys)) {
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
                let kept: AHashSet<&Bytes> = tried[..=free].iter().collect();
                Box::pin(self.restore_locks(prior.without(|key| kept.contains(key)))).await;
                if until == Until::Missing && rows.iter().any(|row| row.value.is_none()) {
                    break;
                }
                Prefetch::of(self).end().await;
                rows.extend(self.lock_rows(&left[..1], lock, Until::End).await?);
                (left, count) = (&left[1..], 1);
            }
        }
        Ok(rows)
    }

    fn is_in_one_shard(&self, keys: &[Bytes]) -> bool {
        let [first, others @ ..] = keys else { return true };
        others.is_empty() || {
            let map = self.client.ranges();
            let route = map.route(first);
            others.iter().all(|key| route.contains(key))
        }
    }

    async fn lock_rows(&mut self, keys: &[Bytes], lock: RowLock, until: Until) -> Result<Vec<LockedRow>> {
        if let Some(call) = self.on_first_row_lock.take_if(|_| !keys.is_empty()) {
            call();
        }
        let known = |key: &Bytes| match self.has_written(key, lock.mode) {
            true => Some(Answer::Own),
            false => self.locks.prefetched.answer(key, lock.mode).cloned().map(Answer::Granted),
        };
        let mut batches = [LockBatch { keys, lock, until, answers: keys.iter().map(known).collect() }];
        requests::request(self, &mut batches).await?;
        let [LockBatch { answers, .. }] = batches;
        let mut rows = Vec::with_capacity(keys.len());
        for (key, answer) in keys.iter().zip(answers) {
            rows.push(match answer {
                None => break,
                // It may have been skipped because its table is being changed, and the guard must be newer than that.
                Some(Answer::Skipped) => LockedRow::default(),
                Some(Answer::Own) => self.own_row(key, true).unwrap_or_default(),
                Some(Answer::Granted(granted)) => {
                    self.guard(key, lock.mode.table_mode());
                    self.locks.prefetched.note_grant(key, lock.mode, &granted);
                    self.granted(key, granted, lock.mode)?
                }
            });
        }
        Ok(rows)
    }

    /// Whether it has locked a row in this mode or a stronger one.
    pub fn holds_row(&self, key: &Bytes, mode: LockMode) -> bool {
        self.locks.rows.get(key).is_some_and(|grant| grant.mode.with(mode) == grant.mode)
    }

    /// Whether it has also written the row, so that the shard has nothing to tell. If the lock was lost, the commit finds that out.
    pub(crate) fn has_written(&self, key: &Bytes, mode: LockMode) -> bool {
        self.holds_row(key, mode) && self.buffer.get(key).is_some()
    }

    fn own_row(&self, key: &Bytes, was_held: bool) -> Option<LockedRow> {
        let value = self.buffer.get(key)?.clone();
        Some(LockedRow { locked: true, value, was_held, ..LockedRow::default() })
    }

    /// The first byte of a locked key's value, with which every stored encoding names its format; 0 if there is no value. `None` if
    /// that is not known without a read.
    pub fn locked_format(&self, key: &Bytes) -> Option<u8> {
        match self.buffer.get(key) {
            Some(own) => Some(own.as_deref().map_or(0, format_of)),
            None => self.locks.rows.get(key).map(|grant| grant.format),
        }
    }

    /// Gives a lock back before the end, for a row that turned out not to be concerned. Keys that are written stay
    /// locked. One that [was held](LockedRow::was_held) before may protect what was read then.
    #[boxed::future]
    pub async fn unlock(&mut self, key: &Bytes) -> Result<()> {
        if self.buffer.get(key).is_some()
            || self.locks.rows.remove(key).is_none()
            || self.locks.prefetched.contains(key)
        {
            return Ok(());
        }
        let release = self.locks.sites.release_of(vec![key.clone()], None);
        let body = request::Body::ReleaseLocks(release);
        self.client.send_to_key(key, self.id, body).await.map(drop)
    }

    /// Has a lock end with the transaction's preparation: for a key that it has not written, whose lock the caller
    /// [releases](crate::Client::release) then.
    pub fn leave_behind(&mut self, key: &Bytes) {
        self.locks.rows.remove(key);
    }

    /// Records a grant. Fails if the transaction had the lock before, and has lost it.
    pub(crate) fn granted(&mut self, key: &Bytes, granted: Granted, mode: LockMode) -> Result<LockedRow> {
        let Granted { newest, may_be_replaced, tenure } = granted;
        self.observed = self.observed.max(Timestamp(newest.commit_ts));
        let format = format_of(&newest.value);
        let was_held = match self.locks.rows.entry(key.clone()) {
            _ if mode == LockMode::Probe => true,
            Entry::Vacant(free) => {
                free.insert(Grant { version: newest.commit_ts, tenure, format, mode });
                false
            }
            Entry::Occupied(held) => {
                let grant = held.into_mut();
                // Binaries below that version hand locks over without their tenures.
                let is_inherited = || {
                    self.client.cluster_version() < proto::ClusterVersion::NODE_LEASES
                        && grant.version == newest.commit_ts
                };
                if grant.tenure != tenure && !is_inherited() {
                    return Err(Error::LockLost);
                }
                (grant.format, grant.mode) = (format, grant.mode.with(mode));
                true
            }
        };
        if let Some(own) = self.own_row(key, was_held) {
            return Ok(own);
        }
        let newer_than_snapshot = self.registered_snapshot().is_some_and(|snapshot| newest.commit_ts > snapshot.0);
        let value = newest.present.then_some(newest.value);
        Ok(LockedRow { locked: true, value, newer_than_snapshot, was_held, may_be_replaced })
    }
}

fn format_of(value: &[u8]) -> u8 {
    value.first().copied().unwrap_or(0)
}
