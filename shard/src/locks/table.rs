//! Granting, queueing and releasing.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use ahash::AHashSet;
use bytes::Bytes;
use parking_lot::Mutex;
use proto::{
    TableMode, TxnId, is_in_table,
    kv::{HeldLock, LockMode, LockWait},
    table_part,
};
use storage::Span;
use tokio::{sync::oneshot, time::Instant};

use super::{
    Mode,
    state::{Answer, IntentWait, Place, State, Verdict},
};

/// All locks of a node.
#[derive(Default)]
pub(crate) struct LockTable {
    pub(super) state: Mutex<State>,
    /// How often locks were taken away; changed under the lock of `state`.
    seizures: AtomicU64,
}

/// A wait that has lasted for a while.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LongWait {
    /// Distinguishes the waits of a node.
    pub id: u64,
    /// Who waits.
    pub waiter: TxnId,
    /// For whom.
    pub holders: Vec<TxnId>,
    /// It need not wait if that closes a cycle.
    pub may_pass: bool,
}

/// What came out of a hash map, in an order that is the same whenever it happens again.
fn sorted<T: Ord>(mut found: Vec<T>) -> Vec<T> {
    found.sort_unstable();
    found
}

impl LockTable {
    /// Asks for a lock.
    pub(super) fn request(&self, txn: TxnId, key: &Bytes, mode: Mode, may_wait: bool) -> Answer {
        self.state.lock().request(txn, key, mode, may_wait)
    }

    /// Takes row locks at once for as long as nothing is in the way, which may be what makes `is_clear` say no of a locked
    /// key. Answers how many keys are done.
    pub(crate) fn grant_rows(
        &self,
        txn: TxnId,
        keys: &[Bytes],
        mode: LockMode,
        is_clear: impl Fn(&Bytes) -> bool,
    ) -> usize {
        self.state.lock().grant_rows(txn, keys, mode, is_clear)
    }

    /// Takes back a request that was not granted yet.
    pub(super) fn withdraw(&self, txn: TxnId, key: &Bytes, ticket: u64) {
        let mut state = self.state.lock();
        state.stop_waiting(txn, ticket);
        if let Some(entry) = state.keys.get_mut(key) {
            entry.queue.retain(|waiter| waiter.ticket != ticket);
        }
        state.grant_next(key);
    }

    /// Whether the transaction holds the key in this mode or a stronger one.
    pub(crate) fn holds(&self, txn: TxnId, key: &[u8], least: impl Into<Mode>) -> bool {
        self.mode_of(txn, key).is_some_and(|mode| mode.covers(least.into()))
    }

    /// How many of the first keys other transactions hold against a mode.
    pub(crate) fn count_locked(&self, txn: TxnId, keys: &[Bytes], mode: LockMode) -> usize {
        let state = self.state.lock();
        let keeps_out = |(holder, held): &(TxnId, Mode)| *holder != txn && held.keeps_out(mode.into());
        keys.iter().map_while(|key| state.keys.get(key)).take_while(|entry| entry.holders.iter().any(keeps_out)).count()
    }

    /// For one who has waited for a row and holds it now: whether a holder before may have deleted it.
    pub(crate) fn had_key_writer(&self, key: &[u8]) -> bool {
        self.state.lock().keys.get(key).is_some_and(|entry| entry.had_key_writer)
    }

    /// How strongly a transaction has locked a key.
    pub(super) fn mode_of(&self, txn: TxnId, key: &[u8]) -> Option<Mode> {
        let state = self.state.lock();
        let holders = &state.keys.get(key)?.holders;
        holders.iter().find(|(holder, _)| *holder == txn).map(|(_, mode)| *mode)
    }

    /// Locks held on such keys.
    pub(super) fn held_where(&self, wanted: impl Fn(&Bytes) -> bool) -> Vec<(Bytes, TxnId, Mode)> {
        let state = self.state.lock();
        let entries = state.keys.iter().filter(|(key, _)| wanted(key));
        let held = entries.flat_map(|(key, entry)| entry.holders.iter().map(|(txn, mode)| (key.clone(), *txn, *mode)));
        let mut held: Vec<(Bytes, TxnId, Mode)> = held.collect();
        held.sort_unstable_by(|a, b| (&a.0, a.1).cmp(&(&b.0, b.1)));
        held
    }

    /// Every transaction that holds a lock.
    pub(crate) fn owners(&self) -> Vec<TxnId> {
        sorted(self.state.lock().held.keys().copied().collect())
    }

    /// Notes that a transaction waits until `owner` ends. The wait counts for cycles until it is withdrawn.
    pub(super) fn wait_behind(&self, txn: TxnId, owner: TxnId) -> Answer {
        let mut state = self.state.lock();
        state.next_ticket += 1;
        let ticket = state.next_ticket;
        let (verdict, receiver) = oneshot::channel();
        state.behind_intents.insert(txn, IntentWait { owner, ticket, since: Instant::now(), verdict });
        match state.find_deadlock(txn) {
            Some(cycle) => {
                state.behind_intents.remove(&txn);
                Answer::Deadlock(cycle)
            }
            None => Answer::Wait { ticket, verdict: receiver },
        }
    }

    /// Takes back a wait behind an intent.
    pub(super) fn withdraw_behind(&self, txn: TxnId, ticket: u64) {
        let mut state = self.state.lock();
        if state.behind_intents.get(&txn).is_some_and(|wait| wait.ticket == ticket) {
            state.behind_intents.remove(&txn);
        }
    }

    /// Waits that have lasted for at least `age`, for the search for deadlocks over several nodes.
    pub(crate) fn waits(&self, age: Duration) -> Vec<LongWait> {
        let state = self.state.lock();
        let old = |since: Instant| since.elapsed() >= age;
        let queued = state.waiting.iter().filter_map(|(txn, place)| {
            let waiter = state.keys.get(&place.key)?.queue.iter().find(|waiter| waiter.ticket == place.ticket)?;
            old(waiter.since).then(|| LongWait {
                id: waiter.ticket,
                waiter: *txn,
                holders: state.blockers(*txn),
                may_pass: state.may_pass(*txn),
            })
        });
        let behind = state.behind_intents.iter().filter(|(_, wait)| old(wait.since));
        let plain = |id, waiter, holder| LongWait { id, waiter, holders: vec![holder], may_pass: false };
        let behind = behind.map(|(txn, wait)| plain(wait.ticket, *txn, wait.owner));
        let still = state.beside.iter().filter(|(_, still)| old(still.since));
        let still = still.map(|(txn, still)| plain(still.ticket, *txn, still.waiter));
        let mut waits: Vec<LongWait> = queued.chain(behind).chain(still).collect();
        waits.sort_unstable_by_key(|wait| wait.id);
        waits
    }

    /// The requests that wait now, for `pg_locks` and `pg_blocking_pids`.
    pub(crate) fn shown_waits(&self) -> Vec<LockWait> {
        let state = self.state.lock();
        let queued = state.waiting.iter().map(|(txn, place)| (*txn, Some(place)));
        let behind = state.behind_intents.keys().map(|txn| (*txn, None));
        let object = |place: &Place| {
            let waiter = state.keys.get(&place.key)?.queue.iter().find(|waiter| waiter.ticket == place.ticket)?;
            let lock = HeldLock { key: place.key.clone(), txn: waiter.txn.0, mode: waiter.mode.code() };
            matches!(waiter.mode, Mode::Object(_)).then_some(lock)
        };
        let shown = |(txn, place): (TxnId, Option<&Place>)| {
            let blockers = state.blockers(txn).into_iter().map(|blocker| blocker.0).collect();
            let for_table = place.is_some_and(|place| !is_in_table(&place.key));
            LockWait { waiter: txn.0, blockers, for_table, object: place.and_then(object) }
        };
        queued.chain(behind).map(shown).collect()
    }

    /// Ends a wait that closes a cycle of waits over several nodes, if it lasts still.
    pub(crate) fn end_wait(&self, id: u64, txn: TxnId, cycle: Vec<TxnId>) {
        let mut state = self.state.lock();
        let (id, txn) = state.wait_of(id, txn);
        if state.behind_intents.get(&txn).is_some_and(|wait| wait.ticket == id) {
            if let Some(wait) = state.behind_intents.remove(&txn) {
                let _gone = wait.verdict.send(Verdict::Deadlock(cycle));
            }
            return;
        }
        if state.waiting.get(&txn).is_some_and(|place| place.ticket == id) && state.let_pass(txn) {
            return;
        }
        let Some(key) = state.waiting.get(&txn).map(|place| place.key.clone()) else { return };
        let Some(entry) = state.keys.get_mut(&key) else { return };
        let Some(position) = entry.queue.iter().position(|waiter| waiter.ticket == id) else { return };
        if let Some(waiter) = entry.queue.remove(position) {
            let _gone = waiter.verdict.send(Verdict::Deadlock(cycle));
        }
        state.stop_waiting(txn, id);
        state.grant_next(&key);
    }

    /// Releases some of a transaction's locks.
    pub(crate) fn release(&self, txn: TxnId, keys: &[Bytes]) {
        let mut state = self.state.lock();
        let doomed: AHashSet<&Bytes> = keys.iter().collect();
        if let Some(held) = state.held.get_mut(&txn) {
            held.retain(|key| !doomed.contains(key));
        }
        for key in keys {
            state.drop_holder(txn, key);
        }
    }

    /// Leaves a transaction no more than `mode` on keys that it has locked.
    pub(crate) fn weaken(&self, txn: TxnId, keys: &[Bytes], mode: Mode) {
        let mut state = self.state.lock();
        for key in keys {
            state.weaken(txn, key, mode);
        }
    }

    /// Lets those pass again who are in a table that this transaction locks exclusively.
    pub(crate) fn reopen(&self, txn: TxnId, table: &Bytes) {
        self.state.lock().weaken(txn, table, TableMode::Closing.into());
    }

    /// Leaves row locks of a transaction to another one, which has none on these keys.
    pub(crate) fn reassign(&self, from: TxnId, new_owner: TxnId, keys: &[Bytes]) {
        let mut state = self.state.lock();
        for key in keys {
            state.reassign(from, new_owner, key);
        }
    }

    /// Releases every lock of a transaction.
    pub(crate) fn release_all(&self, txn: TxnId) {
        self.state.lock().release_all(txn);
    }

    /// Forgets the row locks of a span, granted or not: this node does not lead there any more. Who waits for one is told
    /// so. Table locks stay until their transactions end: other shards of the table may still be led here.
    pub(crate) fn forget_rows(&self, span: &Span) {
        let mut state = self.state.lock();
        let concerned = |key: &Bytes| is_in_table(key) && span.contains(key);
        let doomed = sorted(state.keys.keys().filter(|key| concerned(key)).cloned().collect());
        self.seizures.fetch_add(u64::from(!doomed.is_empty()), Ordering::SeqCst);
        state.forget(&doomed);
    }

    /// Sends away who waits for row locks of a span: this node does not lead there any more, or not now.
    pub(crate) fn dismiss(&self, span: &Span) {
        let mut state = self.state.lock();
        let State { keys, waiting, .. } = &mut *state;
        for (_, entry) in keys.iter_mut().filter(|(key, _)| is_in_table(key) && span.contains(key)) {
            for waiter in entry.queue.drain(..) {
                if waiting.get(&waiter.txn).is_some_and(|place| place.ticket == waiter.ticket) {
                    waiting.remove(&waiter.txn);
                }
            }
        }
    }

    /// Releases the locks of transactions for which `is_over` holds. Answers how many there were.
    ///
    /// Nothing is locked or looked up meanwhile. So when it answers no for a transaction whose commit is under way, a commit
    /// that sets out afterwards misses its locks.
    pub(crate) fn release_where(&self, is_over: impl Fn(TxnId) -> bool) -> usize {
        let mut state = self.state.lock();
        let over = sorted(state.held.keys().copied().filter(|txn| is_over(*txn)).collect());
        self.seizures.fetch_add(u64::from(!over.is_empty()), Ordering::SeqCst);
        over.iter().for_each(|txn| state.release_all(*txn));
        over.len()
    }

    /// Has every lock that was granted so far checked at its commit, as if it might have been taken away.
    pub(crate) fn end_tenure(&self) {
        let _state = self.state.lock();
        self.seizures.fetch_add(1, Ordering::SeqCst);
    }

    /// How often locks were taken away from transactions, which may not know and come back. Read before a lock is asked
    /// for, the same number later says that it was held since, if it is held then.
    pub(crate) fn seizures(&self) -> u64 {
        self.seizures.load(Ordering::SeqCst)
    }

    /// Whether another transaction keeps everybody from locking the rows of a key's table in this mode.
    pub(crate) fn is_table_locked_against(&self, txn: TxnId, key: &[u8], wanted: LockMode) -> bool {
        let state = self.state.lock();
        let entry = state.keys.get(table_part(key));
        entry.is_some_and(|entry| {
            entry.holders.iter().any(|(holder, mode)| *holder != txn && mode.conflicts(wanted.table_mode().into()))
        })
    }

    /// Keys locked and requests waiting.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let state = self.state.lock();
        (state.keys.len(), state.waiting.len())
    }
}
