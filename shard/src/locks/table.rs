//! Granting, queueing and releasing.

use std::{collections::BTreeMap, time::Duration};

use ahash::AHashSet;
use bytes::Bytes;
use parking_lot::Mutex;
use proto::{
    LockedObject, TableMode, TxnId, is_in_table,
    kv::{HeldLock, LockMode, LockWait},
    table_part,
};
use storage::Span;
use tokio::{sync::oneshot, time::Instant};

use super::{
    Mode,
    state::{Answer, IntentWait, Place, State, Tenure, Verdict},
    transfer::concerns,
};

/// All locks of a node.
#[derive(Default)]
pub(crate) struct LockTable {
    pub(super) state: Mutex<State>,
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

    /// Takes the copy of a fast-path lock. Its transaction holds that already, so it goes ahead of all who wait. Answers false if a
    /// holder is in the way.
    pub(crate) fn add_transferred(&self, txn: TxnId, key: &Bytes, mode: Mode) -> bool {
        let state = &mut *self.state.lock();
        let entry = state.keys.entry(key.clone()).or_default();
        let is_free = !entry.holders.conflict(txn, mode);
        if is_free && entry.add(txn, mode, state.tenure) {
            state.held.entry(txn).or_default().push(key.clone());
        }
        is_free
    }

    /// Takes row locks at once for as long as nothing is in the way, which may be what makes `is_clear` say no of a
    /// key. Answers the tenures of the keys that are done.
    pub(crate) fn grant_rows(
        &self,
        txn: TxnId,
        keys: &[Bytes],
        mode: LockMode,
        is_clear: impl Fn(&Bytes) -> bool,
    ) -> Vec<u64> {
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

    /// The tenure of a transaction's lock on a key.
    pub(crate) fn tenure_of(&self, txn: TxnId, key: &[u8]) -> Option<u64> {
        self.state.lock().holder(txn, key).map(|held| held.tenure.0)
    }

    /// Notes a request for locks before they are granted.
    pub(crate) fn note_request(&self, txn: TxnId, sequence: u64) {
        if sequence != 0 {
            let mut state = self.state.lock();
            // Listed as an owner, so that the entry goes even if no lock is granted and the coordinator dies.
            state.held.entry(txn).or_default();
            let newest = state.sequences.entry(txn).or_default();
            *newest = sequence.max(*newest);
        }
    }

    /// Releases locks, or leaves no more than `kept` of them, unless a later request than that of `sequence` has come: it may have
    /// been for these.
    pub(crate) fn give_back(&self, (txn, sequence): (TxnId, u64), keys: &[Bytes], kept: Option<Mode>) {
        let mut state = self.state.lock();
        if sequence != 0 && state.sequences.get(&txn).is_some_and(|newest| *newest > sequence) {
            return;
        }
        if let Some(mode) = kept {
            return keys.iter().for_each(|key| state.weaken(txn, key, mode));
        }
        let doomed: AHashSet<&Bytes> = keys.iter().collect();
        if let Some(held) = state.held.get_mut(&txn) {
            held.retain(|key| !doomed.contains(key));
        }
        keys.iter().for_each(|key| state.drop_holder(txn, key));
    }

    /// The locks on relations in a span that close the fast path, held or waited for; of one transaction, or of all.
    pub(crate) fn strong_locks(&self, span: &Span, of: Option<TxnId>) -> Vec<HeldLock> {
        let (state, mut found) = (self.state.lock(), Vec::new());
        let keys: Vec<&Bytes> = match of {
            Some(txn) => {
                state.held.get(&txn).into_iter().flatten().chain(state.waiting.get(&txn).map(|at| &at.key)).collect()
            }
            None => state.keys.keys().collect(),
        };
        for key in sorted(keys.into_iter().filter(|key| span.contains(key)).collect()) {
            let Some((object, entry)) = LockedObject::from_key(key).zip(state.keys.get(key)) else { continue };
            let holders = entry.holders.iter().map(|holder| (holder.txn, holder.mode));
            for (txn, mode) in holders.chain(entry.queue.iter().map(|waiter| (waiter.txn, waiter.mode))) {
                if of.is_none_or(|of| of == txn) && matches!(mode, Mode::Object(modes) if object.is_strong(modes)) {
                    found.push(HeldLock { key: key.clone(), txn: txn.0, mode: mode.code(), tenure: 0 });
                }
            }
        }
        found
    }

    /// Whether a row in a span is locked or waited for, or a table there is locked against writers.
    pub(crate) fn has_locks_in(&self, span: &Span) -> bool {
        self.state.lock().keys.iter().any(|(key, entry)| {
            concerns(span, key)
                && (is_in_table(key) || entry.holders.conflict(TxnId::default(), TableMode::Writing.into()))
        })
    }

    /// How many of the first keys other transactions hold against a mode.
    pub(crate) fn count_locked(&self, txn: TxnId, keys: &[Bytes], mode: LockMode) -> usize {
        let state = self.state.lock();
        let entries = keys.iter().map_while(|key| state.keys.get(key));
        entries.take_while(|entry| entry.holders.keep_out(txn, mode.into())).count()
    }

    /// For one who has waited for a row and holds it now: whether a holder before may have deleted it.
    pub(crate) fn had_key_writer(&self, key: &[u8]) -> bool {
        self.state.lock().keys.get(key).is_some_and(|entry| entry.had_key_writer)
    }

    /// How strongly a transaction has locked a key.
    pub(crate) fn mode_of(&self, txn: TxnId, key: &[u8]) -> Option<Mode> {
        self.state.lock().holder(txn, key).map(|held| held.mode)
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
            let lock = HeldLock { key: place.key.clone(), txn: waiter.txn.0, mode: waiter.mode.code(), tenure: 0 };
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
        if !keys.is_empty() {
            self.give_back((txn, 0), keys, None);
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

    /// Forgets the row locks of a span, granted or not: another node may have led there since. Who waits for one is told
    /// so. Table locks stay until their transactions end: other shards of the table may still be led here.
    pub(crate) fn forget_rows(&self, span: &Span) {
        let mut state = self.state.lock();
        let concerned = |key: &Bytes| is_in_table(key) && span.contains(key);
        let doomed = sorted(state.keys.keys().filter(|key| concerned(key)).cloned().collect());
        state.tenure = Tenure::default();
        state.forget(&doomed);
    }

    /// Sends away who waits for row locks of a span: this node does not lead there any more, or not now.
    pub(crate) fn dismiss(&self, span: &Span) {
        let mut state = self.state.lock();
        let State { keys, waiting, .. } = &mut *state;
        let awaited =
            keys.iter_mut().filter(|(key, entry)| !entry.queue.is_empty() && is_in_table(key) && span.contains(key));
        // In the order of the keys, so that a simulation can be repeated.
        for entry in awaited.collect::<BTreeMap<_, _>>().into_values() {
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
        if !over.is_empty() {
            state.tenure = Tenure::default();
        }
        over.iter().for_each(|txn| state.release_all(*txn));
        over.len()
    }

    /// Whether another transaction keeps everybody from locking the rows of a key's table in this mode.
    pub(crate) fn is_table_locked_against(&self, txn: TxnId, key: &[u8], wanted: LockMode) -> bool {
        let state = self.state.lock();
        let entry = state.keys.get(table_part(key));
        entry.is_some_and(|entry| entry.holders.conflict(txn, wanted.table_mode().into()))
    }

    /// How many requests wait for keys of a span.
    pub(crate) fn waiters_in(&self, span: &Span) -> usize {
        self.state.lock().waiting.values().filter(|place| span.contains(&place.key)).count()
    }

    /// Keys locked and requests waiting.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let state = self.state.lock();
        (state.keys.len(), state.waiting.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lock(table: &LockTable, txn: u64, key: &'static str, mode: LockMode) -> Option<u64> {
        table.grant_rows(TxnId(txn), &[Bytes::from(key)], mode, |_| true).pop()
    }

    #[test]
    fn a_lock_keeps_its_tenure_until_it_is_lost() {
        let losses: [fn(&LockTable); 2] = [
            |table| table.forget_rows(&Span::new("tab1", "tab2")),
            |table| assert_eq!(table.release_where(|txn| txn == TxnId(1)), 1),
        ];
        for lose in losses {
            let table = LockTable::default();
            let [first, other] =
                [(1, "tab1row1"), (2, "tab2row1")].map(|(txn, key)| lock(&table, txn, key, LockMode::KeyShare));
            lose(&table);
            assert_eq!(table.tenure_of(TxnId(1), b"tab1row1"), None);
            assert!(lock(&table, 1, "tab1row1", LockMode::KeyShare).is_some_and(|again| Some(again) != first));
            assert_eq!(lock(&table, 2, "tab2row1", LockMode::Update), other);
        }
    }

    #[test]
    fn a_release_that_a_request_has_overtaken_is_ignored() {
        let (table, keys) = (LockTable::default(), [Bytes::from("tab1row1")]);
        table.note_request(TxnId(1), 2);
        lock(&table, 1, "tab1row1", LockMode::Update);
        for kept in [Some(LockMode::KeyShare.into()), None] {
            table.give_back((TxnId(1), 1), &keys, kept);
            assert!(table.holds(TxnId(1), &keys[0], LockMode::Update));
        }
        table.give_back((TxnId(1), 2), &keys, None);
        assert!(lock(&table, 2, "tab1row1", LockMode::Update).is_some());
    }
}
