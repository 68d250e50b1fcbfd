//! Prefetching row locks: the keys that a batch of rows will need are locked in one round trip, without waiting.
//!
//! The code for one row then runs as it always does. Its requests for prefetched locks are answered here, and so are its releases.
//!
//! # Invariants
//! * A prefetched lock is held at its shard until the prefetch [ends](Prefetch::end). So the version that came with it is still the
//!   newest, unless the mode is KEY SHARE or the lock was lost, which the commit finds out.
//! * The transaction's own account has only the locks that it has asked for since.
//! * The prefetch ends before the transaction waits for any lock. So it never holds up others for a row that it has not come to yet, and
//!   deadlocks only where it would row by row.

use std::ops::Range;

use ahash::AHashMap;
use bytes::Bytes;
use proto::{
    ClusterVersion,
    kv::{self, LockMode, WaitPolicy},
};

use crate::{
    LockedRow, PriorLocks, Result, RowLock, Txn,
    locks::requests::{self, Answer, Granted, LockBatch, Until},
};

/// Rows whose locks are prefetched at once.
const ROWS_MAX: usize = 4096;
/// The same after a wait, at least.
const ROWS_MIN: usize = 8;
/// Up to so many keys in this process are not worth it.
const NEAR_KEYS_MAX: usize = 4;

/// What a transaction has prefetched.
#[derive(Default)]
pub(crate) struct Prefetched {
    rows: AHashMap<Bytes, Held>,
    /// How often it has ended.
    ends: u64,
}

struct Held {
    mode: LockMode,
    /// `None` if the version is not known, as for a key that was skipped: the shard may have granted its lock and then hit an intent.
    granted: Option<Granted>,
    /// The version is the newest although another key's lock protects this one.
    is_confirmed: bool,
}

impl Prefetched {
    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(crate) fn contains(&self, key: &Bytes) -> bool {
        self.rows.contains_key(key)
    }

    fn covering(&self, key: &Bytes, mode: LockMode) -> Option<&Granted> {
        self.rows.get(key).filter(|held| held.mode.with(mode) == held.mode)?.granted.as_ref()
    }

    /// What the shard would answer to a request for a lock.
    pub(crate) fn answer(&self, key: &Bytes, mode: LockMode) -> Option<&Granted> {
        self.covering(key, mode.with(LockMode::ForShare))
    }

    /// The newest version of a key that was [confirmed](Prefetch::confirm).
    pub(crate) fn confirmed(&self, key: &Bytes) -> Option<&kv::Version> {
        Some(&self.rows.get(key).filter(|held| held.is_confirmed)?.granted.as_ref()?.newest)
    }

    /// Has the next request for a key go to its shard: another key's lock protects it, and it may have changed.
    pub(crate) fn forget(&mut self, key: &Bytes) {
        self.rows.get_mut(key).into_iter().for_each(|held| held.granted = None);
    }

    /// Notes a grant that has not come by a prefetch.
    pub(crate) fn note_grant(&mut self, key: &Bytes, mode: LockMode, granted: &Granted) {
        if let Some(held) = self.rows.get_mut(key).filter(|_| mode != LockMode::Probe) {
            held.mode = held.mode.with(mode);
            held.granted.iter_mut().for_each(|known| known.clone_from(granted));
        }
    }
}

/// Keys to prefetch, by their modes.
#[derive(Debug, Default)]
pub struct WantedLocks(Vec<(LockMode, Vec<Bytes>)>);

impl WantedLocks {
    /// Adds a key, which may be there already.
    pub fn add(&mut self, mode: LockMode, key: Bytes) {
        match self.0.iter_mut().find(|(known, _)| *known == mode) {
            Some((_, keys)) => keys.push(key),
            None => self.0.push((mode, vec![key])),
        }
    }
}

/// Prefetches locks of a transaction.
pub struct Prefetch<'t>(&'t mut Txn);

impl<'t> Prefetch<'t> {
    /// That of a transaction.
    pub fn of(txn: &'t mut Txn) -> Self {
        Self(txn)
    }

    /// Locks those of some keys that nobody else holds, unless that would save nothing.
    pub async fn lock(&mut self, WantedLocks(mut wanted): WantedLocks) -> Result<()> {
        let txn = &*self.0;
        for (mode, keys) in &mut wanted {
            keys.sort_unstable();
            keys.dedup();
            keys.retain(|key| !txn.has_written(key, *mode) && txn.locks.prefetched.covering(key, *mode).is_none());
        }
        let keys = || wanted.iter().flat_map(|(_, keys)| keys);
        let is_near = |key: &Bytes| txn.client.is_near(txn.client.ranges().route(key).node);
        let count = keys().count();
        if count < 2 || (count <= NEAR_KEYS_MAX && keys().all(is_near)) {
            return Ok(());
        }
        let batches = wanted.iter().map(|(mode, keys)| batch(keys, *mode, Until::End)).collect();
        Box::pin(self.request(batches, true)).await.map(drop)
    }

    /// Locks the first `count` of some keys that nobody else holds, or as many as one round trip finds. Answers for the first keys
    /// whether they were skipped.
    #[boxed::future]
    pub async fn lock_first(&mut self, keys: &[Bytes], count: usize, mode: LockMode) -> Result<Vec<bool>> {
        let txn = &*self.0;
        if keys.is_empty() || txn.client.cluster_version() < ClusterVersion::LOCKING_READS {
            return Ok(Vec::new());
        }
        let route = txn.client.ranges().route(&keys[0]).clone();
        let (keys, until) = match (keys.iter().take_while(|key| route.contains(key)).count(), u32::try_from(count)) {
            (leading, Ok(grants)) if leading > count => (&keys[..leading], Until::Grants(grants)),
            _ => (&keys[..count.min(keys.len())], Until::End),
        };
        // As with any SKIP LOCKED, a lock that is granted behind an intent stays.
        let batches = self.request(vec![batch(keys, mode, until)], false).await?;
        Ok(batches[0].answers.iter().map_while(|answer| Some(matches!(answer.as_ref()?, Answer::Skipped))).collect())
    }

    async fn request<'k>(
        &mut self,
        mut batches: Vec<LockBatch<'k>>,
        notes_skipped: bool,
    ) -> Result<Vec<LockBatch<'k>>> {
        let txn = &mut *self.0;
        for batch in &batches {
            txn.log_rows(batch.keys, batch.lock.mode);
            txn.client.inner.releasing.wait(Some(batch.keys)).await;
        }
        let beginning = txn.beginning();
        let (requested, beginning) = tokio::join!(requests::request(txn, &mut batches), beginning);
        requested?;
        txn.begin_at(beginning?);
        for LockBatch { keys, lock, answers, .. } in &batches {
            for (key, answer) in keys.iter().zip(answers) {
                let before = txn.locks.prefetched.rows.get(key).map(|held| held.mode);
                let modes = before.into_iter().chain(txn.locks.rows.get(key).map(|grant| grant.mode));
                let mode = modes.fold(lock.mode, LockMode::with);
                let granted = match answer {
                    // The mode of a key that was skipped before is only what may be held.
                    Some(Answer::Granted(_))
                        if before.is_some() && txn.locks.prefetched.rows[key].granted.is_none() =>
                    {
                        None
                    }
                    Some(Answer::Granted(granted)) => Some(granted.clone()),
                    Some(Answer::Skipped) if notes_skipped && before.is_none() => None,
                    _ => continue,
                };
                if granted.is_some() {
                    txn.guard(key, lock.mode.table_mode());
                }
                txn.locks.prefetched.rows.insert(key.clone(), Held { mode, granted, is_confirmed: false });
            }
        }
        Ok(batches)
    }

    /// The committed value of a prefetched key, if it has one.
    pub fn value(&self, key: &Bytes) -> Option<&Bytes> {
        let newest = &self.0.locks.prefetched.rows.get(key)?.granted.as_ref()?.newest;
        newest.present.then_some(&newest.value)
    }

    /// Says that a prefetched key keeps its value for as long as another one is locked, which is prefetched too. Reads of its newest
    /// version are answered here then.
    pub fn confirm(&mut self, key: &Bytes, protected_by: &Bytes) {
        let prefetched = &mut self.0.locks.prefetched;
        if prefetched.answer(protected_by, LockMode::ForShare).is_some() {
            prefetched.rows.entry(key.clone()).and_modify(|held| held.is_confirmed = true);
        }
    }

    /// Says that a key which another one protects may have changed.
    pub fn forget(&mut self, key: &Bytes) {
        self.0.locks.prefetched.forget(key);
    }

    /// Takes a prefetched KEY SHARE lock. Its value may be outdated in all but the columns that this mode protects.
    pub fn share_key(&mut self, key: &Bytes) -> Result<Option<LockedRow>> {
        let Some(granted) = self.0.locks.prefetched.covering(key, LockMode::KeyShare).cloned() else { return Ok(None) };
        self.0.log_rows(std::slice::from_ref(key), LockMode::KeyShare);
        self.0.granted(key, granted, LockMode::KeyShare).map(Some)
    }

    /// Gives back what the transaction has not asked for, or has released again.
    pub async fn end(&mut self) {
        let txn = &mut *self.0;
        if txn.locks.prefetched.is_empty() {
            return;
        }
        txn.locks.prefetched.ends += 1;
        let unused = std::mem::take(&mut txn.locks.prefetched.rows).into_iter().filter_map(|(key, held)| {
            let used = txn.locks.rows.get(&key).map(|grant| grant.mode);
            used.is_none_or(|used| used.with(held.mode) != used).then_some((key, used))
        });
        let unused = PriorLocks::of_rows(unused.collect());
        Box::pin(txn.restore_locks(unused)).await;
    }
}

fn batch(keys: &[Bytes], mode: LockMode, until: Until) -> LockBatch<'_> {
    let lock = RowLock { mode, wait: WaitPolicy::Skip, timeout_ms: 0 };
    LockBatch { keys, lock, until, answers: vec![None; keys.len()] }
}

/// Tells a loop over rows when to prefetch, and for which. After a wait it begins small, so what is locked in vain is bounded by the
/// progress made.
pub struct Lookahead {
    /// The rows of the last prefetch.
    window: Range<usize>,
    /// How often prefetches had ended by then.
    ends: u64,
    /// Nothing was prefetched when it began. Otherwise the loop around it ends the prefetch.
    is_outermost: bool,
}

impl Lookahead {
    /// Before the first row.
    pub fn begin(txn: &Txn) -> Self {
        Self { window: 0..0, ends: txn.locks.prefetched.ends, is_outermost: txn.locks.prefetched.is_empty() }
    }

    /// The rows to prefetch for before the one at a position, of `count` in all.
    pub fn due(&mut self, txn: &Txn, at: usize, count: usize) -> Option<Range<usize>> {
        let has_ended = std::mem::replace(&mut self.ends, txn.locks.prefetched.ends) != txn.locks.prefetched.ends;
        if !has_ended && self.window.contains(&at) {
            return None;
        }
        let rows = if at == 0 { ROWS_MAX } else { (2 * (at - self.window.start)).clamp(ROWS_MIN, ROWS_MAX) };
        self.window = at..count.min(at + rows);
        Some(self.window.clone())
    }

    /// After the last row.
    pub async fn end(self, txn: &mut Txn) {
        if self.is_outermost {
            Prefetch(txn).end().await;
        }
    }
}
