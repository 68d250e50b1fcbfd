//! Keys that are being committed or prepared: their writes are in the log but not yet applied.
//!
//! # How a snapshot misses nothing
//! A writer takes the lock, picks a timestamp above the timestamp cache, and latches its keys with it. A reader raises
//! the cache to its snapshot, then takes the lock and looks for latches at or below the snapshot. Whoever takes the
//! lock second sees the other: either the writer's timestamp is above the snapshot, or the reader finds the latch and
//! waits until it is applied.
//!
//! A transaction may have two attempts to write a key under way, if it has not heard of the first. Each has its own timestamp
//! and its own latch: the first may still be applied, and its intent keeps the lower timestamp.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    ops::Bound,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use parking_lot::Mutex;
use proto::{Timestamp, TxnId, kv};
use tokio::sync::Notify;

/// The writes in flight of one shard, and the highest timestamp read there.
#[derive(Default)]
pub(crate) struct Latches {
    timestamp_cache: AtomicU64,
    /// The highest timestamp that a command has brought, whoever led: no later commit may get one below it.
    applied: AtomicU64,
    held: Mutex<Held>,
    changed: Notify,
}

/// Who writes, and the timestamp that this attempt got.
pub(crate) type Latch = (TxnId, Timestamp);

/// Keys from which on those of one writer stay together. They are looked for in each such list, so there must not be many.
const RUN_KEYS_MIN: usize = 256;

#[derive(Default)]
struct Held {
    keys: BTreeMap<Bytes, Latch>,
    /// Further latches of keys that had one already. Another transaction has lost its lock and will be refused, but until then
    /// all of them count.
    contested: Vec<(Bytes, Latch)>,
    /// Latches with many keys, which are in order.
    runs: Vec<(Latch, Arc<[Bytes]>)>,
    /// Prepares that store locks or [read markers](crate::read_markers), with the keys of the latter. No reader waits for them.
    markers: Vec<(Latch, Arc<[Bytes]>)>,
    /// The last timestamp given. Two writers of a key must not get theirs out of order, however old the floor is that
    /// the second brings.
    last: Timestamp,
}

impl Held {
    fn acquire(&mut self, key: &Bytes, latch: Latch) {
        match self.keys.entry(key.clone()) {
            Entry::Occupied(_) => self.contested.push((key.clone(), latch)),
            Entry::Vacant(free) => drop(free.insert(latch)),
        }
    }

    fn release(&mut self, key: &Bytes, latch: Latch) {
        if self.keys.get(key) == Some(&latch) {
            self.keys.remove(key);
        } else {
            self.contested.retain(|(other, contested)| other != key || *contested != latch);
        }
    }

    /// Removes a latch that has many keys. Answers false if it has not.
    fn release_run(&mut self, latch: Latch) -> bool {
        let place = self.runs.iter().position(|(other, _)| *other == latch);
        place.map(|place| self.runs.swap_remove(place)).is_some()
    }

    /// The latches of one key.
    fn of(&self, key: &[u8]) -> impl Iterator<Item = Latch> {
        let contested = self.contested.iter().filter(move |(other, _)| other == key);
        let runs = self.runs.iter().filter(move |(_, keys)| keys.binary_search_by(|other| (**other).cmp(key)).is_ok());
        let single = self.keys.get(key).copied().into_iter().chain(contested.map(|(_, latch)| *latch));
        single.chain(runs.map(|(latch, _)| *latch))
    }

    /// The latches in a span.
    fn within(&self, span: &kv::Span) -> impl Iterator<Item = (&Bytes, TxnId, Timestamp)> {
        let inside = |key: &Bytes| *key >= span.start && (span.end.is_empty() || *key < span.end);
        let contested = self.contested.iter().filter(move |(key, _)| inside(key));
        let single = self.keys.range::<[u8], _>(bounds(span)).chain(contested.map(|(key, latch)| (key, latch)));
        let runs = self.runs.iter().flat_map(move |(latch, keys)| {
            let first = keys.partition_point(|key| *key < span.start);
            keys[first..].iter().take_while(move |key| inside(key)).map(move |key| (key, latch))
        });
        single.chain(runs).map(|(key, (txn, ts))| (key, *txn, *ts))
    }
}

impl Latches {
    /// Forgets every write under way, and takes everything at or below `ts` for read.
    pub(crate) fn reset(&self, ts: Timestamp) {
        self.raise_timestamp_cache(ts);
        let mut held = self.held.lock();
        held.keys.clear();
        held.contested.clear();
        held.runs.clear();
        held.markers.clear();
        drop(held);
        self.changed.notify_waiters();
    }

    /// Ensures that no later commit on this shard has a timestamp at or below `ts`.
    pub(crate) fn raise_timestamp_cache(&self, ts: Timestamp) {
        self.timestamp_cache.fetch_max(ts.0, Ordering::SeqCst);
    }

    pub(crate) fn timestamp_cache(&self) -> Timestamp {
        Timestamp(self.timestamp_cache.load(Ordering::SeqCst))
    }

    /// Notes the timestamp of a command that is applied. The leader that made it may have been ahead of the oracle.
    pub(crate) fn note_applied(&self, ts: u64) {
        self.applied.fetch_max(ts, Ordering::SeqCst);
    }

    pub(crate) fn applied(&self) -> u64 {
        self.applied.load(Ordering::SeqCst)
    }

    /// Latches a transaction's keys and fixes its timestamp: above every read so far and above `floor`.
    pub(crate) fn acquire(
        &self,
        txn: TxnId,
        keys: &Arc<[Bytes]>,
        markers: Option<Arc<[Bytes]>>,
        floor: Timestamp,
    ) -> Timestamp {
        let is_run = keys.len() >= RUN_KEYS_MIN && keys.is_sorted();
        let mut held = self.held.lock();
        let applied = Timestamp(self.applied.load(Ordering::SeqCst));
        let ts = self.timestamp_cache().max(floor).max(held.last).max(applied).next();
        held.last = ts;
        held.markers.extend(markers.map(|markers| ((txn, ts), markers)));
        match is_run {
            true => held.runs.push(((txn, ts), Arc::clone(keys))),
            false => keys.iter().for_each(|key| held.acquire(key, (txn, ts))),
        }
        ts
    }

    /// Releases all keys of an attempt and wakes those that wait for them.
    pub(crate) fn release<'k>(&self, latch: Latch, keys: impl Iterator<Item = &'k Bytes>) {
        let mut held = self.held.lock();
        held.markers.retain(|(other, _)| *other != latch);
        let has_single = !held.keys.is_empty() || !held.contested.is_empty();
        if !held.release_run(latch) && has_single {
            keys.for_each(|key| held.release(key, latch));
        }
        drop(held);
        self.changed.notify_waiters();
    }

    /// Tells those that wait in `changed` to look again.
    pub(crate) fn wake(&self) {
        self.changed.notify_waiters();
    }

    /// Completes when keys were removed after this call.
    pub(crate) fn changed(&self) -> tokio::sync::futures::Notified<'_> {
        self.changed.notified()
    }

    /// Whether a reader of `key` at `ts` has to wait.
    pub(crate) fn blocks_key(&self, key: &[u8], ts: Timestamp) -> bool {
        self.held.lock().of(key).any(|(_, at)| at <= ts)
    }

    /// Whether a write of this transaction to `key` is under way.
    pub(crate) fn holds(&self, txn: TxnId, key: &[u8]) -> bool {
        self.held.lock().of(key).any(|(owner, _)| owner == txn)
    }

    /// Whether anything of this transaction is under way.
    pub(crate) fn has(&self, txn: TxnId) -> bool {
        let held = self.held.lock();
        held.keys.values().any(|(owner, _)| *owner == txn)
            || held.contested.iter().any(|(_, (owner, _))| *owner == txn)
            || held.runs.iter().chain(&held.markers).any(|((owner, _), _)| *owner == txn)
    }

    /// Whether a transaction is storing locks or read markers at or below `ts`.
    pub(crate) fn is_marking(&self, txn: TxnId, ts: Timestamp) -> bool {
        self.held.lock().markers.iter().any(|((owner, at), _)| *owner == txn && *at <= ts)
    }

    /// A read marker that is being stored.
    pub(crate) fn find_marker(&self, matters: impl Fn(TxnId, &Bytes) -> bool) -> Option<(TxnId, Bytes)> {
        let held = self.held.lock();
        let mut all = held.markers.iter().flat_map(|((txn, _), keys)| keys.iter().map(|key| (*txn, key)));
        all.find(|(txn, key)| matters(*txn, key)).map(|(txn, key)| (txn, key.clone()))
    }

    /// Whether a reader of `span` at `ts` has to wait.
    pub(crate) fn blocks_span(&self, span: &kv::Span, ts: Timestamp) -> bool {
        self.held.lock().within(span).any(|(.., at)| at <= ts)
    }

    /// A key in the span that another transaction is writing.
    pub(crate) fn foreign_in_span(&self, txn: TxnId, span: &kv::Span) -> Option<Bytes> {
        self.held.lock().within(span).find(|(_, owner, _)| *owner != txn).map(|(key, ..)| key.clone())
    }
}

fn bounds(span: &kv::Span) -> (Bound<&[u8]>, Bound<&[u8]>) {
    if !span.end.is_empty() && span.end <= span.start {
        return (Bound::Included(&span.start), Bound::Excluded(&span.start));
    }
    let end = if span.end.is_empty() { Bound::Unbounded } else { Bound::Excluded(&span.end[..]) };
    (Bound::Included(&span.start), end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_leader_commits_above_what_an_earlier_one_has_committed_ahead_of_the_oracle() {
        let latches = Latches::default();
        latches.note_applied(20);
        latches.reset(Timestamp(10));
        let key = Bytes::from_static(b"k");
        assert_eq!(latches.acquire(TxnId(1), &[key.clone()].into(), None, Timestamp(12)), Timestamp(21));
    }

    #[test]
    fn a_writer_commits_above_every_earlier_read_and_blocks_later_ones() {
        let latches = Latches::default();
        latches.reset(Timestamp(10));
        let key = Bytes::from_static(b"k");
        let ts = latches.acquire(TxnId(1), &[key.clone()].into(), None, Timestamp(7));
        assert_eq!(ts, Timestamp(11));
        assert!(!latches.blocks_key(b"k", Timestamp(10)));
        assert!(latches.blocks_key(b"k", Timestamp(11)));
        let span = kv::Span { start: Bytes::from_static(b"a"), end: Bytes::new() };
        assert!(latches.blocks_span(&span, Timestamp(11)) && !latches.blocks_span(&span, Timestamp(10)));
        assert_eq!(latches.foreign_in_span(TxnId(1), &span), None);
        assert_eq!(latches.foreign_in_span(TxnId(2), &span), Some(key.clone()));
        latches.release((TxnId(1), ts), [&key].into_iter());
        assert!(!latches.blocks_key(b"k", Timestamp::MAX));
    }

    #[test]
    fn a_second_attempt_does_not_hide_the_first() {
        let latches = Latches::default();
        let key = Bytes::from_static(b"k");
        let first = latches.acquire(TxnId(1), &[key.clone()].into(), None, Timestamp(7));
        let snapshot = Timestamp(20);
        latches.raise_timestamp_cache(snapshot);
        let second = latches.acquire(TxnId(1), &[key.clone()].into(), None, Timestamp(7));
        assert!(second > snapshot && latches.blocks_key(b"k", snapshot), "the first may still be applied");
        latches.release((TxnId(1), second), [&key].into_iter());
        assert!(latches.blocks_key(b"k", snapshot) && latches.has(TxnId(1)));
        latches.release((TxnId(1), first), [&key].into_iter());
        assert!(!latches.blocks_key(b"k", Timestamp::MAX) && !latches.has(TxnId(1)));
    }

    #[test]
    fn a_writer_without_its_lock_does_not_hide_the_one_that_has_it() {
        let latches = Latches::default();
        let key = Bytes::from_static(b"k");
        let span = kv::Span { start: key.clone(), end: Bytes::new() };
        let first = latches.acquire(TxnId(1), &[key.clone()].into(), None, Timestamp(7));
        let second = latches.acquire(TxnId(2), &[key.clone()].into(), None, Timestamp(7));
        assert!(latches.holds(TxnId(2), b"k") && latches.foreign_in_span(TxnId(1), &span).is_some());
        latches.release((TxnId(2), second), [&key].into_iter());
        assert!(latches.blocks_key(b"k", first) && latches.blocks_span(&span, first) && !latches.has(TxnId(2)));
        let third = latches.acquire(TxnId(2), &[key.clone()].into(), None, Timestamp(7));
        latches.release((TxnId(1), first), [&key].into_iter());
        assert!(latches.blocks_key(b"k", Timestamp::MAX), "the other's may be committed");
        latches.release((TxnId(2), third), [&key].into_iter());
        assert!(!latches.blocks_key(b"k", Timestamp::MAX));
    }

    #[test]
    fn many_keys_of_one_writer_are_latched_like_single_ones() {
        let latches = Latches::default();
        let keys: Arc<[Bytes]> = (0..RUN_KEYS_MIN as u32).map(|at| (2 * at).to_be_bytes().to_vec().into()).collect();
        let ts = latches.acquire(TxnId(1), &keys, None, Timestamp(7));
        let (inside, between) = (8_u32.to_be_bytes(), 9_u32.to_be_bytes());
        assert!(latches.blocks_key(&inside, ts) && !latches.blocks_key(&inside, ts.prev()));
        assert!(!latches.blocks_key(&between, ts) && latches.holds(TxnId(1), &inside) && latches.has(TxnId(1)));
        let span = |start: u32, end: u32| kv::Span {
            start: start.to_be_bytes().to_vec().into(),
            end: end.to_be_bytes().to_vec().into(),
        };
        assert!(latches.blocks_span(&span(8, 9), ts) && !latches.blocks_span(&span(9, 10), ts));
        assert_eq!(latches.foreign_in_span(TxnId(2), &span(7, 100)), Some(keys[4].clone()));
        let other = latches.acquire(TxnId(2), &[keys[4].clone()].into(), None, Timestamp(7));
        latches.release((TxnId(1), ts), keys.iter());
        assert!(!latches.has(TxnId(1)) && latches.blocks_key(&inside, other));
    }
}
