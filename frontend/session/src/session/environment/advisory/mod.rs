//! Advisory locks of a session.
//!
//! They are locks of a transaction of their own, which lives as long as the session has any: a lock of the session outlives
//! its transactions, and a session is never in its own way.
//!
//! # Invariants
//! * The transaction has each key as strongly as the strongest lock that the session has on it, and no other keys.
//! * A lock goes with the node that keeps it. Then a transaction of the session that has written something does not commit,
//!   and a session with a lock of its own ends: somebody else may have had the lock since.

mod held;

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use functions::{AdvisoryLock, Host};
use parking_lot::Mutex;
use pg_catalog::advisory_parts as parts;
use proto::kv::{LockMode, WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

pub(crate) use crate::session::environment::advisory::held::ShownLock;
use crate::{
    Engine, Signal,
    session::environment::{
        advisory::held::{Held, Key, mode},
        host::{SessionHost, wait},
    },
};

/// Keys that a session may have locked.
const KEYS_MAX: usize = 100_000;
/// How often a session with locks of its own looks whether it has them still.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct AdvisoryLocks {
    pub(crate) database: Oid,
    /// Process id of the session.
    pid: i32,
    /// Has the locks at the shards. Held while one is waited for.
    holder: tokio::sync::Mutex<Option<kv::Txn>>,
    held: Mutex<Held>,
    /// Somebody looks after the session's own locks.
    is_watched: AtomicBool,
    /// Ids of the transaction that has the locks, and of the session's open one; 0 for none.
    ids: [Arc<AtomicU64>; 2],
}

impl AdvisoryLocks {
    pub(crate) fn new(database: Oid, pid: i32) -> Self {
        let (holder, held, is_watched, ids) = Default::default();
        Self { database, pid, holder, held, is_watched, ids }
    }

    /// The session begins a transaction.
    pub(crate) fn begin(&self, txn: &mut kv::Txn) {
        txn.stand_beside(Arc::clone(&self.ids[0]));
        self.ids[1].store(txn.id().0, Ordering::Relaxed);
    }

    /// Ids of the transactions in whose name the session locks. One that has ended may not have released its locks yet, but
    /// nobody waits for the session because of them.
    pub(crate) fn txns(&self, is_in_transaction: bool) -> Vec<u64> {
        self.ids
            .iter()
            .take(1 + usize::from(is_in_transaction))
            .map(|id| id.load(Ordering::Relaxed))
            .filter(|id| *id != 0)
            .collect()
    }

    /// The transaction that has the locks.
    fn holder<'h>(&self, holder: &'h mut Option<kv::Txn>, client: &kv::Client) -> &'h mut kv::Txn {
        holder.get_or_insert_with(|| {
            let mut txn = client.begin(kv::TxnOptions::default());
            txn.stand_beside(Arc::clone(&self.ids[1]));
            self.ids[0].store(txn.id().0, Ordering::Relaxed);
            self.held.lock().txn = txn.id();
            txn
        })
    }

    /// What the shards lock.
    fn stored(&self, (key, pair): Key) -> Bytes {
        let (class, object) = parts(key);
        catalog_store::advisory_key(self.database, class, object, u32::from(pair))
    }

    pub(crate) fn holds_any(&self) -> bool {
        !self.held.lock().keys.is_empty()
    }

    /// Locks that the session has or waits for.
    pub(crate) fn shown(&self) -> Vec<ShownLock> {
        let held = self.held.lock();
        let mut shown = Vec::new();
        for ((key, pair), counts) in &held.keys {
            for (at, shared) in [false, true].into_iter().enumerate() {
                if counts.session[at] > 0 || counts.transaction[at] > 0 {
                    shown.push(ShownLock { lock: AdvisoryLock { key: *key, pair: *pair, shared }, granted: true });
                }
            }
        }
        shown.extend(held.awaited.map(|lock| ShownLock { lock, granted: false }));
        shown
    }

    /// How many locks the open transaction has.
    pub(crate) fn mark(&self) -> usize {
        self.held.lock().of_transaction.len()
    }

    /// Makes what the shards know follow what is held now, for keys that were held as strongly as this.
    async fn give_back(&self, before: Vec<(Key, LockMode)>) {
        let mut holder = self.holder.lock().await;
        let (mut gone, mut weaker) = (Vec::new(), Vec::new());
        let is_free = {
            let held = self.held.lock();
            for (key, mode) in before {
                match held.mode(key) {
                    None => gone.push(self.stored(key)),
                    Some(left) if left != mode => weaker.push(self.stored(key)),
                    Some(_) => {}
                }
            }
            held.keys.is_empty()
        };
        if is_free {
            // Its end frees also what nobody knows of.
            self.end_holder(&mut holder).await;
            return;
        }
        let Some(txn) = holder.as_mut() else { return };
        for (keys, keep_share) in [(gone, false), (weaker, true)] {
            if !keys.is_empty() {
                txn.give_back(&keys, keep_share).await;
            }
        }
    }

    /// Ends the open transaction's locks beyond the first so many.
    pub(crate) async fn end_transaction(&self, keep: usize) {
        let before = {
            let mut held = self.held.lock();
            let from = keep.min(held.of_transaction.len());
            let ended = held.of_transaction.split_off(from);
            let mut before = BTreeMap::new();
            for lock in ended {
                let key = (lock.key, lock.pair);
                before.entry(key).or_insert(held.mode(key).unwrap_or(LockMode::Update));
                held.discount(lock, true);
            }
            before
        };
        if !before.is_empty() {
            self.give_back(before.into_iter().collect()).await;
        }
    }

    /// Whether the open transaction may be prepared.
    pub(crate) fn check_may_prepare(&self) -> SqlResult<()> {
        let held = self.held.lock();
        if held.keys.values().any(|counts| counts.session != [0, 0] && counts.transaction != [0, 0]) {
            let message =
                "cannot PREPARE while holding both session-level and transaction-level locks on the same object";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        Ok(())
    }

    /// Leaves the open transaction's locks to the transaction itself, which is about to be prepared.
    pub(crate) async fn leave_to(&self, txn: &mut kv::Txn) -> SqlResult<()> {
        let mut holder = self.holder.lock().await;
        let owned: Vec<(Key, LockMode)> = {
            let held = self.held.lock();
            let of_transaction = held.keys.iter().filter(|(_, counts)| counts.transaction != [0, 0]);
            of_transaction.filter_map(|(key, counts)| Some((*key, counts.mode()?))).collect()
        };
        let from = holder.as_ref().map_or_else(Default::default, kv::Txn::id);
        for mode in [LockMode::Update, LockMode::Share] {
            let keys = owned.iter().filter(|(_, held)| *held == mode);
            let keys: Vec<Bytes> = keys.map(|(key, _)| self.stored(*key)).collect();
            if !keys.is_empty() {
                txn.inherit(from, &keys, mode).await?;
            }
        }
        let is_free = {
            let mut held = self.held.lock();
            held.changes += 1;
            held.of_transaction.clear();
            held.keys.retain(|key, _| owned.iter().all(|(owned, _)| owned != key));
            held.keys.is_empty()
        };
        if is_free {
            self.end_holder(&mut holder).await;
        }
        Ok(())
    }

    /// Frees everything, at the end of the session.
    pub(crate) async fn end(&self) {
        *self.held.lock() = Held::default();
        self.end_holder(&mut *self.holder.lock().await).await;
    }

    async fn end_holder(&self, holder: &mut Option<kv::Txn>) {
        if let Some(txn) = holder.take() {
            self.ids[0].store(0, Ordering::Relaxed);
            txn.rollback().await;
        }
    }

    /// Counts a lock that is held as strongly already; else notes that it is waited for.
    fn lock_again(&self, lock: AdvisoryLock, transaction: bool, waits: bool) -> SqlResult<bool> {
        let mut held = self.held.lock();
        if held.mode((lock.key, lock.pair)).is_some_and(|held| held >= mode(lock)) {
            held.count(lock, transaction);
            return Ok(true);
        }
        if held.keys.len() >= KEYS_MAX {
            return Err(SqlError::new(SqlState::OutOfMemory, "the session has too many advisory locks"));
        }
        held.awaited = waits.then_some(lock);
        Ok(false)
    }

    /// Whether a lock was lost.
    async fn is_lost(&self, client: &kv::Client) -> kv::Result<bool> {
        let (txn, keys, changes) = {
            let held = self.held.lock();
            let keys: Vec<(Key, Option<LockMode>)> = held.keys.iter().map(|(key, of)| (*key, of.mode())).collect();
            (held.txn, keys, held.changes)
        };
        for mode in [LockMode::Update, LockMode::Share] {
            let keys = keys.iter().filter(|(_, held)| *held == Some(mode));
            let keys: Vec<Bytes> = keys.map(|(key, _)| self.stored(*key)).collect();
            if !client.holds(txn, &keys, mode).await? {
                // One that was given back meanwhile is not lost.
                return Ok(self.held.lock().changes == changes);
            }
        }
        Ok(false)
    }

    /// Whether nobody has to look after the session's own locks any more.
    fn needs_no_watch(&self) -> bool {
        if self.held.lock().of_session() {
            return false;
        }
        self.is_watched.store(false, Ordering::SeqCst);
        // One may have come between the look and the word.
        !self.held.lock().of_session() || self.is_watched.swap(true, Ordering::SeqCst)
    }
}

/// Ends a session when it loses a lock of its own.
async fn watch(locks: Weak<AdvisoryLocks>, engine: Engine) {
    loop {
        tokio::time::sleep(LOOK_INTERVAL).await;
        let Some(locks) = locks.upgrade().filter(|locks| !locks.needs_no_watch()) else { return };
        // Without an answer nothing is known.
        if matches!(locks.is_lost(engine.client()).await, Ok(true)) {
            tracing::warn!(pid = locks.pid, "a session ends that has lost an advisory lock with the node that kept it");
            engine.signal_own(locks.pid, Signal::Terminate);
            return;
        }
    }
}

impl SessionHost {
    /// Takes a lock; waits for it if that is wanted.
    pub(crate) fn lock_advisory(&self, lock: AdvisoryLock, transaction: bool, waits: bool) -> SqlResult<bool> {
        let known = self.advisory.lock_again(lock, transaction, waits)?;
        let taken = if known { true } else { wait(self.take_advisory(lock, transaction, waits))? };
        if taken && !transaction && !self.advisory.is_watched.swap(true, Ordering::SeqCst) {
            tokio::spawn(watch(Arc::downgrade(&self.advisory), self.engine.clone()));
        }
        Ok(taken)
    }

    async fn take_advisory(&self, lock: AdvisoryLock, transaction: bool, waits: bool) -> SqlResult<bool> {
        let (timeout, timeout_ms) = {
            let settings = self.settings.lock();
            (settings.effective().statement_timeout, settings.effective().lock_timeout_ms)
        };
        let deadline = self.deadline(timeout);
        let (mode, policy) = (mode(lock), if waits { WaitPolicy::Block } else { WaitPolicy::Skip });
        let request = kv::RowLock { mode, wait: policy, timeout_ms };
        let key = (lock.key, lock.pair);
        let stored = self.advisory.stored(key);
        let taking = async {
            let mut holder = self.advisory.holder.lock().await;
            let txn = self.advisory.holder(&mut holder, self.engine.client());
            let rows = txn.lock(std::slice::from_ref(&stored), request).await?;
            let taken = rows.first().is_some_and(|row| row.locked);
            if taken {
                self.advisory.held.lock().count(lock, transaction);
            }
            Ok(taken)
        };
        let taken = self.cancel.guard(deadline, taking).await;
        self.advisory.held.lock().awaited = None;
        if taken.is_err() {
            // It may have been granted while the answer was under way.
            self.advisory.give_back(vec![(key, mode)]).await;
        }
        taken
    }

    /// Gives one lock of the session back, or all of them.
    pub(crate) fn unlock_advisory(&self, lock: Option<AdvisoryLock>) -> SqlResult<bool> {
        let before = {
            let mut held = self.advisory.held.lock();
            match lock {
                Some(lock) => {
                    let key = (lock.key, lock.pair);
                    let mode = held.mode(key);
                    let (Some(mode), Some(())) = (mode, held.discount(lock, false)) else {
                        drop(held);
                        self.warn_of_unlock(lock);
                        return Ok(false);
                    };
                    vec![(key, mode)]
                }
                None => {
                    held.changes += 1;
                    let before = held.keys.iter().filter_map(|(key, counts)| Some((*key, counts.mode()?))).collect();
                    held.keys.values_mut().for_each(|counts| counts.session = [0, 0]);
                    held.keys.retain(|_, counts| counts.mode().is_some());
                    before
                }
            }
        };
        let is_changed = |(key, mode): &(Key, LockMode)| self.advisory.held.lock().mode(*key) != Some(*mode);
        if before.iter().any(is_changed) {
            wait(self.advisory.give_back(before));
        }
        Ok(true)
    }

    fn warn_of_unlock(&self, lock: AdvisoryLock) {
        let kind = if lock.shared { "ShareLock" } else { "ExclusiveLock" };
        let message = format!("you don't own a lock of type {kind}");
        self.warn(SqlError::new(SqlState::Warning, message));
    }

    /// Fails if a lock was lost: what the transaction does may have met what somebody else does.
    pub(crate) async fn check_advisory(&self) -> SqlResult<()> {
        if self.advisory.held.lock().keys.is_empty() || !self.advisory.is_lost(self.engine.client()).await? {
            return Ok(());
        }
        let message = "could not serialize access because an advisory lock was lost with the node that kept it";
        Err(SqlError::new(SqlState::SerializationFailure, message))
    }
}
