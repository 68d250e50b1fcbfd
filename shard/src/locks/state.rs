//! Who holds and who waits for which keys.
//!
//! # Invariants
//! * A key has an entry as long as somebody holds it or waits for it.
//! * Those who hold a key hold it in modes that do not conflict.
//! * A queued request is granted in its turn: it overtakes none that it conflicts with.

use std::collections::{BTreeSet, VecDeque, hash_map};

use ahash::AHashMap;
use bytes::Bytes;
use proto::{TxnId, kv::LockMode, table_part};
use smallvec::SmallVec;
use tokio::{sync::oneshot, time::Instant};

use super::{
    Mode,
    beside::Standstill,
    holders::{Holder, Holders},
};

#[derive(Default)]
pub(super) struct State {
    pub(super) keys: AHashMap<Bytes, Entry>,
    pub(super) held: AHashMap<TxnId, Vec<Bytes>>,
    /// What each waiting transaction waits for. A transaction runs one statement and so waits for one key; a request that was
    /// sent again may wait beside its first copy for a moment, and the later one counts.
    pub(super) waiting: AHashMap<TxnId, Place>,
    /// Transactions that wait for the end of another one.
    pub(super) behind_intents: AHashMap<TxnId, IntentWait>,
    /// Transactions that stand still while another one of their session waits.
    pub(super) beside: AHashMap<TxnId, Standstill>,
    /// The newest request for locks of each transaction in `held`, by its sequence number.
    pub(super) sequences: AHashMap<TxnId, u64>,
    pub(super) tenure: Tenure,
    pub(super) next_ticket: u64,
}

/// Random, so that no two tables or lives of a process have one in common. Never 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Tenure(pub(super) u64);

impl Default for Tenure {
    fn default() -> Self {
        Self(rand::random_range(1..=u64::MAX))
    }
}

#[derive(Default)]
pub(super) struct Entry {
    pub(super) holders: Holders,
    pub(super) queue: VecDeque<Waiter>,
    /// Since the entry was made, a holder has had the mode that deleting the row takes.
    pub(super) had_key_writer: bool,
}

impl Entry {
    /// Adds a holder or strengthens its lock. Answers whether it is new.
    pub(super) fn add(&mut self, txn: TxnId, mode: Mode, tenure: Tenure) -> bool {
        if mode == Mode::PROBE {
            return false;
        }
        self.had_key_writer |= mode == LockMode::Update.into();
        let known = self.holders.remove(txn);
        let holder = known.map_or(Holder { txn, mode, tenure }, |held| Holder { mode: held.mode.with(mode), ..held });
        debug_assert!(!self.holders.conflict(txn, holder.mode), "the holders of a key do not conflict");
        self.holders.insert(holder);
        known.is_none()
    }
}

/// A waiter's key and ticket.
pub(super) struct Place {
    pub(super) key: Bytes,
    pub(super) ticket: u64,
}

pub(super) struct Waiter {
    pub(super) ticket: u64,
    pub(super) txn: TxnId,
    pub(super) mode: Mode,
    pub(super) since: Instant,
    pub(super) verdict: oneshot::Sender<Verdict>,
}

/// How a wait ends, unless this node ceases to lead.
pub(super) enum Verdict {
    Granted,
    /// It was part of this cycle of waits over several nodes.
    Deadlock(Vec<TxnId>),
}

/// A transaction that waits until another one ends, whose intent stands where it wants to write.
pub(super) struct IntentWait {
    pub(super) owner: TxnId,
    pub(super) ticket: u64,
    pub(super) since: Instant,
    pub(super) verdict: oneshot::Sender<Verdict>,
}

/// Answer to a request.
pub(super) enum Answer {
    Granted,
    /// Wait until the receiver is told; `ticket` withdraws the request.
    Wait {
        ticket: u64,
        verdict: oneshot::Receiver<Verdict>,
    },
    /// The request would close this cycle of waits.
    Deadlock(Vec<TxnId>),
    /// `may_wait` was false and somebody holds a conflicting lock.
    Busy,
}

impl State {
    pub(super) fn request(&mut self, txn: TxnId, key: &Bytes, mode: Mode, may_wait: bool) -> Answer {
        let entry = self.keys.entry(key.clone()).or_default();
        let held = entry.holders.get(txn).map(|held| held.mode);
        if held.is_some_and(|held| held.covers(mode)) {
            return Answer::Granted;
        }
        let (mode, place) = match (held, mode) {
            (Some(held), Mode::Object(_)) => {
                (mode, entry.queue.iter().take_while(|waiter| !held.conflicts(waiter.mode)).count())
            }
            // Together two modes of a table can conflict with more than each does.
            (Some(held), Mode::Table(_)) => (held.with(mode), 0),
            (Some(_), _) | (_, Mode::PROBE) => (mode, 0),
            (None, _) => (mode, entry.queue.len()),
        };
        let blocked_by_holder = entry.holders.keep_out(txn, mode);
        let behind = || !mode.skips_queue() && entry.queue.range(..place).any(|waiter| waiter.mode.precedes(mode));
        if blocked_by_holder || behind() {
            return if may_wait { self.queue(txn, key, mode, place) } else { Answer::Busy };
        }
        if entry.add(txn, mode, self.tenure) {
            self.held.entry(txn).or_default().push(key.clone());
        } else if entry.holders.is_empty() && entry.queue.is_empty() {
            self.keys.remove(key);
        }
        Answer::Granted
    }

    /// Takes the lock on a row's table that precedes a row lock, unless that means a wait.
    pub(super) fn enter_table(&mut self, txn: TxnId, key: &Bytes, mode: LockMode) -> bool {
        matches!(self.request(txn, &proto::table_prefix(key), mode.table_mode().into(), false), Answer::Granted)
    }

    /// Grants row locks, and shared locks on their tables, as long as nothing is in the way: a conflicting lock or request, or what
    /// makes `is_clear` say no of a key. Answers the tenures of the keys that are done.
    pub(super) fn grant_rows(
        &mut self,
        txn: TxnId,
        keys: &[Bytes],
        mode: LockMode,
        is_clear: impl Fn(&Bytes) -> bool,
    ) -> Vec<u64> {
        let (mut table, mut tenures) = (None, Vec::with_capacity(keys.len()));
        // Without locks of its own that are older, all have the present tenure.
        let is_known = self.held.get(&txn).is_some_and(|held| !held.is_empty());
        for key in keys {
            let prefix = table_part(key);
            let has_table = table == Some(prefix) || self.enter_table(txn, key, mode);
            if !has_table || !is_clear(key) || !matches!(self.request(txn, key, mode.into(), false), Answer::Granted) {
                break;
            }
            table = Some(prefix);
            let held = is_known.then(|| self.holder(txn, key)).flatten();
            tenures.push(held.map_or(self.tenure, |held| held.tenure).0);
        }
        tenures
    }

    pub(super) fn holder(&self, txn: TxnId, key: &[u8]) -> Option<Holder> {
        self.keys.get(key)?.holders.get(txn)
    }

    /// Locks keys that nobody has locked or waits for, without noting whose they are, and shares their tables for good. Answers
    /// how many keys are done.
    pub(super) fn lend_rows(&mut self, txn: TxnId, keys: &[Bytes]) -> usize {
        let mut table = None;
        for (done, key) in keys.iter().enumerate() {
            let prefix = table_part(key);
            if table != Some(prefix) && !self.enter_table(txn, key, LockMode::Update) {
                return done;
            }
            table = Some(prefix);
            match self.keys.entry(key.clone()) {
                hash_map::Entry::Occupied(_) => return done,
                hash_map::Entry::Vacant(free) => {
                    free.insert(Entry::default()).add(txn, LockMode::Update.into(), self.tenure)
                }
            };
        }
        keys.len()
    }

    fn queue(&mut self, txn: TxnId, key: &Bytes, mode: Mode, place: usize) -> Answer {
        self.next_ticket += 1;
        let ticket = self.next_ticket;
        let (verdict, receiver) = oneshot::channel();
        let entry = self.keys.get_mut(key).expect("a requested key has an entry");
        entry.queue.insert(place, Waiter { ticket, txn, mode, since: Instant::now(), verdict });
        self.waiting.insert(txn, Place { key: key.clone(), ticket });
        if let Some(cycle) = self.find_deadlock(txn) {
            self.waiting.remove(&txn);
            let entry = self.keys.get_mut(key).expect("a requested key has an entry");
            entry.queue.retain(|waiter| waiter.ticket != ticket);
            return Answer::Deadlock(cycle);
        }
        Answer::Wait { ticket, verdict: receiver }
    }

    /// Notes that a request waits no longer.
    pub(super) fn stop_waiting(&mut self, txn: TxnId, ticket: u64) {
        if self.waiting.get(&txn).is_some_and(|place| place.ticket == ticket) {
            self.waiting.remove(&txn);
        }
    }

    /// Forgets who holds and who waits for some keys.
    pub(super) fn forget(&mut self, keys: &[Bytes]) {
        let mut holders = BTreeSet::new();
        for entry in keys.iter().filter_map(|key| self.keys.remove(key)).collect::<Vec<_>>() {
            holders.extend(entry.holders.iter().map(|holder| holder.txn));
            for waiter in entry.queue {
                self.stop_waiting(waiter.txn, waiter.ticket);
            }
        }
        let Self { held, keys, .. } = self;
        for holder in holders {
            if let Some(held) = held.get_mut(&holder) {
                held.retain(|key| keys.contains_key(key));
            }
        }
    }

    /// Makes a transaction's lock no stronger than `mode`.
    pub(super) fn weaken(&mut self, txn: TxnId, key: &Bytes, mode: Mode) {
        let Some(entry) = self.keys.get_mut(key) else { return };
        entry.holders.update(txn, |holder| {
            let mode = match (holder.mode, mode) {
                (Mode::Object(held), Mode::Object(kept)) => Mode::Object(held.without(held.without(kept))),
                (held, _) if held.covers(mode) => mode,
                (held, _) => held,
            };
            Holder { mode, ..holder }
        });
        self.grant_next(key);
    }

    /// Makes a transaction's lock on a row another one's, with a share of the table.
    pub(super) fn reassign(&mut self, from: TxnId, new_owner: TxnId, key: &Bytes) {
        if !self.enter_table(new_owner, key, LockMode::Update) {
            return;
        }
        let Some(entry) = self.keys.get_mut(key) else { return };
        let Some(Holder { mode, tenure, .. }) = entry.holders.remove(from) else { return };
        entry.add(new_owner, mode, tenure);
        if let Some(held) = self.held.get_mut(&from) {
            held.retain(|held| held != key);
        }
        self.held.entry(new_owner).or_default().push(key.clone());
    }

    pub(super) fn release_all(&mut self, txn: TxnId) {
        self.sequences.remove(&txn);
        for key in self.held.remove(&txn).unwrap_or_default() {
            self.drop_holder(txn, &key);
        }
    }

    pub(super) fn drop_holder(&mut self, txn: TxnId, key: &Bytes) {
        let Some(entry) = self.keys.get_mut(key) else { return };
        entry.holders.remove(txn);
        if !entry.queue.is_empty() {
            self.grant_next(key);
        } else if entry.holders.is_empty() {
            self.keys.remove(key);
        }
    }

    /// Grants the requests that conflict neither with a holder nor with an earlier request.
    pub(super) fn grant_next(&mut self, key: &Bytes) {
        let (mut at, mut passed) = (0, SmallVec::<Mode, 4>::new());
        loop {
            let Some(entry) = self.keys.get_mut(key) else { return };
            while let Some(Waiter { txn, mode, .. }) = entry.queue.get(at)
                && (passed.iter().any(|earlier| earlier.precedes(*mode)) || entry.holders.keep_out(*txn, *mode))
            {
                if !passed.contains(mode) {
                    passed.push(*mode);
                }
                at += 1;
            }
            let Some(waiter) = entry.queue.remove(at) else {
                if entry.holders.is_empty() {
                    assert!(entry.queue.is_empty(), "a key without holders has no waiters");
                    self.keys.remove(key);
                }
                return;
            };
            let (txn, mode) = (waiter.txn, waiter.mode);
            if entry.add(txn, mode, self.tenure) {
                self.held.entry(txn).or_default().push(key.clone());
            }
            self.stop_waiting(txn, waiter.ticket);
            // The waiter may have gone away meanwhile; its transaction releases the lock at its end.
            let _gone = waiter.verdict.send(Verdict::Granted);
        }
    }
}
