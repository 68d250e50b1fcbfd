//! Keys that are being committed or prepared: their writes are in the log but not yet applied.
//!
//! # How a snapshot misses nothing
//! A writer takes the lock, picks a timestamp above `max_read_ts`, and enters its keys with it. A reader raises
//! `max_read_ts` to its snapshot, then takes the lock and looks for entries at or below the snapshot. Whoever takes the
//! lock second sees the other: either the writer's timestamp is above the snapshot, or the reader finds the entry and
//! waits until it is applied.
//!
//! A transaction may have two attempts to write a key under way, if it has not heard of the first. Each has its own timestamp
//! and its own mark: the first may still be applied, and its intent keeps the lower timestamp.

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
    max_read_ts: AtomicU64,
    /// The highest timestamp that a command has brought, whoever led: no later commit may get one below it.
    applied: AtomicU64,
    entered: Mutex<Entered>,
    changed: Notify,
}

/// Who writes, and the timestamp that this attempt got.
pub(crate) type Mark = (TxnId, Timestamp);

/// Keys from which on those of one writer stay together. They are looked for in each such list, so there must not be many.
const RUN_KEYS_MIN: usize = 256;

#[derive(Default)]
struct Entered {
    keys: BTreeMap<Bytes, Mark>,
    /// Further marks of keys that had one already. Another transaction has lost its lock and will be refused, but until then
    /// all of them count.
    contested: Vec<(Bytes, Mark)>,
    /// Marks with many keys, which are in order.
    runs: Vec<(Mark, Arc<[Bytes]>)>,
    /// Prepares that store locks or [read markers](crate::read_markers), with the keys of the latter. No reader waits for them.
    markers: Vec<(Mark, Arc<[Bytes]>)>,
    /// The last timestamp given. Two writers of a key must not get theirs out of order, however old the floor is that
    /// the second brings.
    last: Timestamp,
}

impl Entered {
    fn enter(&mut self, key: &Bytes, mark: Mark) {
        match self.keys.entry(key.clone()) {
            Entry::Occupied(_) => self.contested.push((key.clone(), mark)),
            Entry::Vacant(free) => drop(free.insert(mark)),
        }
    }

    fn leave(&mut self, key: &Bytes, mark: Mark) {
        if self.keys.get(key) == Some(&mark) {
            self.keys.remove(key);
        } else {
            self.contested.retain(|(other, contested)| other != key || *contested != mark);
        }
    }

    /// Removes a mark that has many keys. Answers false if it has not.
    fn leave_run(&mut self, mark: Mark) -> bool {
        let place = self.runs.iter().position(|(other, _)| *other == mark);
        place.map(|place| self.runs.swap_remove(place)).is_some()
    }

    /// The marks of one key.
    fn of(&self, key: &[u8]) -> impl Iterator<Item = Mark> {
        let contested = self.contested.iter().filter(move |(other, _)| other == key);
        let runs = self.runs.iter().filter(move |(_, keys)| keys.binary_search_by(|other| (**other).cmp(key)).is_ok());
        let single = self.keys.get(key).copied().into_iter().chain(contested.map(|(_, mark)| *mark));
        single.chain(runs.map(|(mark, _)| *mark))
    }

    /// The marks in a span.
    fn within(&self, span: &kv::Span) -> impl Iterator<Item = (&Bytes, TxnId, Timestamp)> {
        let inside = |key: &Bytes| *key >= span.start && (span.end.is_empty() || *key < span.end);
        let contested = self.contested.iter().filter(move |(key, _)| inside(key));
        let single = self.keys.range::<[u8], _>(bounds(span)).chain(contested.map(|(key, mark)| (key, mark)));
        let runs = self.runs.iter().flat_map(move |(mark, keys)| {
            let first = keys.partition_point(|key| *key < span.start);
            keys[first..].iter().take_while(move |key| inside(key)).map(move |key| (key, mark))
        });
        single.chain(runs).map(|(key, (txn, ts))| (key, *txn, *ts))
    }
}

impl Latches {
    /// Forgets every write under way, and takes everything at or below `ts` for read.
    pub(crate) fn reset(&self, ts: Timestamp) {
        self.raise_read_ts(ts);
        let mut entered = self.entered.lock();
        entered.keys.clear();
        entered.contested.clear();
        entered.runs.clear();
        entered.markers.clear();
        drop(entered);
        self.changed.notify_waiters();
    }

    /// Promises that no later commit on this shard has a timestamp at or below `ts`.
    pub(crate) fn raise_read_ts(&self, ts: Timestamp) {
        self.max_read_ts.fetch_max(ts.0, Ordering::SeqCst);
    }

    pub(crate) fn max_read_ts(&self) -> Timestamp {
        Timestamp(self.max_read_ts.load(Ordering::SeqCst))
    }

    /// Notes the timestamp of a command that is applied. The leader that made it may have been ahead of the oracle.
    pub(crate) fn note_applied(&self, ts: u64) {
        self.applied.fetch_max(ts, Ordering::SeqCst);
    }

    pub(crate) fn applied(&self) -> u64 {
        self.applied.load(Ordering::SeqCst)
    }

    /// Enters a transaction's keys and fixes its timestamp: above every read so far and above `floor`.
    pub(crate) fn enter(
        &self,
        txn: TxnId,
        keys: &Arc<[Bytes]>,
        markers: Option<Arc<[Bytes]>>,
        floor: Timestamp,
    ) -> Timestamp {
        let is_run = keys.len() >= RUN_KEYS_MIN && keys.is_sorted();
        let mut entered = self.entered.lock();
        let applied = Timestamp(self.applied.load(Ordering::SeqCst));
        let ts = self.max_read_ts().max(floor).max(entered.last).max(applied).next();
        entered.last = ts;
        entered.markers.extend(markers.map(|markers| ((txn, ts), markers)));
        match is_run {
            true => entered.runs.push(((txn, ts), Arc::clone(keys))),
            false => keys.iter().for_each(|key| entered.enter(key, (txn, ts))),
        }
        ts
    }

    /// Removes all keys of an attempt and wakes those that wait for them.
    pub(crate) fn leave<'k>(&self, mark: Mark, keys: impl Iterator<Item = &'k Bytes>) {
        let mut entered = self.entered.lock();
        entered.markers.retain(|(other, _)| *other != mark);
        let has_single = !entered.keys.is_empty() || !entered.contested.is_empty();
        if !entered.leave_run(mark) && has_single {
            keys.for_each(|key| entered.leave(key, mark));
        }
        drop(entered);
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
        self.entered.lock().of(key).any(|(_, mark)| mark <= ts)
    }

    /// Whether a write of this transaction to `key` is under way.
    pub(crate) fn holds(&self, txn: TxnId, key: &[u8]) -> bool {
        self.entered.lock().of(key).any(|(owner, _)| owner == txn)
    }

    /// Whether anything of this transaction is under way.
    pub(crate) fn has(&self, txn: TxnId) -> bool {
        let entered = self.entered.lock();
        entered.keys.values().any(|(owner, _)| *owner == txn)
            || entered.contested.iter().any(|(_, (owner, _))| *owner == txn)
            || entered.runs.iter().chain(&entered.markers).any(|((owner, _), _)| *owner == txn)
    }

    /// Whether a transaction is storing locks or read markers at or below `ts`.
    pub(crate) fn is_marking(&self, txn: TxnId, ts: Timestamp) -> bool {
        self.entered.lock().markers.iter().any(|((owner, at), _)| *owner == txn && *at <= ts)
    }

    /// A read marker that is being stored.
    pub(crate) fn find_marker(&self, matters: impl Fn(TxnId, &Bytes) -> bool) -> Option<(TxnId, Bytes)> {
        let entered = self.entered.lock();
        let mut all = entered.markers.iter().flat_map(|((txn, _), keys)| keys.iter().map(|key| (*txn, key)));
        all.find(|(txn, key)| matters(*txn, key)).map(|(txn, key)| (txn, key.clone()))
    }

    /// Whether a reader of `span` at `ts` has to wait.
    pub(crate) fn blocks_span(&self, span: &kv::Span, ts: Timestamp) -> bool {
        self.entered.lock().within(span).any(|(.., mark)| mark <= ts)
    }

    /// A key in the span that another transaction is writing.
    pub(crate) fn foreign_in_span(&self, txn: TxnId, span: &kv::Span) -> Option<Bytes> {
        self.entered.lock().within(span).find(|(_, owner, _)| *owner != txn).map(|(key, ..)| key.clone())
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
        let marks = Latches::default();
        marks.note_applied(20);
        marks.reset(Timestamp(10));
        let key = Bytes::from_static(b"k");
        assert_eq!(marks.enter(TxnId(1), &[key.clone()].into(), None, Timestamp(12)), Timestamp(21));
    }

    #[test]
    fn a_writer_commits_above_every_earlier_read_and_blocks_later_ones() {
        let marks = Latches::default();
        marks.reset(Timestamp(10));
        let key = Bytes::from_static(b"k");
        let ts = marks.enter(TxnId(1), &[key.clone()].into(), None, Timestamp(7));
        assert_eq!(ts, Timestamp(11));
        assert!(!marks.blocks_key(b"k", Timestamp(10)));
        assert!(marks.blocks_key(b"k", Timestamp(11)));
        let span = kv::Span { start: Bytes::from_static(b"a"), end: Bytes::new() };
        assert!(marks.blocks_span(&span, Timestamp(11)) && !marks.blocks_span(&span, Timestamp(10)));
        assert_eq!(marks.foreign_in_span(TxnId(1), &span), None);
        assert_eq!(marks.foreign_in_span(TxnId(2), &span), Some(key.clone()));
        marks.leave((TxnId(1), ts), [&key].into_iter());
        assert!(!marks.blocks_key(b"k", Timestamp::MAX));
    }

    #[test]
    fn a_second_attempt_does_not_hide_the_first() {
        let marks = Latches::default();
        let key = Bytes::from_static(b"k");
        let first = marks.enter(TxnId(1), &[key.clone()].into(), None, Timestamp(7));
        let snapshot = Timestamp(20);
        marks.raise_read_ts(snapshot);
        let second = marks.enter(TxnId(1), &[key.clone()].into(), None, Timestamp(7));
        assert!(second > snapshot && marks.blocks_key(b"k", snapshot), "the first may still be applied");
        marks.leave((TxnId(1), second), [&key].into_iter());
        assert!(marks.blocks_key(b"k", snapshot) && marks.has(TxnId(1)));
        marks.leave((TxnId(1), first), [&key].into_iter());
        assert!(!marks.blocks_key(b"k", Timestamp::MAX) && !marks.has(TxnId(1)));
    }

    #[test]
    fn a_writer_without_its_lock_does_not_hide_the_one_that_has_it() {
        let marks = Latches::default();
        let key = Bytes::from_static(b"k");
        let span = kv::Span { start: key.clone(), end: Bytes::new() };
        let first = marks.enter(TxnId(1), &[key.clone()].into(), None, Timestamp(7));
        let second = marks.enter(TxnId(2), &[key.clone()].into(), None, Timestamp(7));
        assert!(marks.holds(TxnId(2), b"k") && marks.foreign_in_span(TxnId(1), &span).is_some());
        marks.leave((TxnId(2), second), [&key].into_iter());
        assert!(marks.blocks_key(b"k", first) && marks.blocks_span(&span, first) && !marks.has(TxnId(2)));
        let third = marks.enter(TxnId(2), &[key.clone()].into(), None, Timestamp(7));
        marks.leave((TxnId(1), first), [&key].into_iter());
        assert!(marks.blocks_key(b"k", Timestamp::MAX), "the other's may be committed");
        marks.leave((TxnId(2), third), [&key].into_iter());
        assert!(!marks.blocks_key(b"k", Timestamp::MAX));
    }

    #[test]
    fn many_keys_of_one_writer_are_marked_like_single_ones() {
        let marks = Latches::default();
        let keys: Arc<[Bytes]> = (0..RUN_KEYS_MIN as u32).map(|at| (2 * at).to_be_bytes().to_vec().into()).collect();
        let ts = marks.enter(TxnId(1), &keys, None, Timestamp(7));
        let (inside, between) = (8_u32.to_be_bytes(), 9_u32.to_be_bytes());
        assert!(marks.blocks_key(&inside, ts) && !marks.blocks_key(&inside, ts.prev()));
        assert!(!marks.blocks_key(&between, ts) && marks.holds(TxnId(1), &inside) && marks.has(TxnId(1)));
        let span = |start: u32, end: u32| kv::Span {
            start: start.to_be_bytes().to_vec().into(),
            end: end.to_be_bytes().to_vec().into(),
        };
        assert!(marks.blocks_span(&span(8, 9), ts) && !marks.blocks_span(&span(9, 10), ts));
        assert_eq!(marks.foreign_in_span(TxnId(2), &span(7, 100)), Some(keys[4].clone()));
        let other = marks.enter(TxnId(2), &[keys[4].clone()].into(), None, Timestamp(7));
        marks.leave((TxnId(1), ts), keys.iter());
        assert!(!marks.has(TxnId(1)) && marks.blocks_key(&inside, other));
    }
}
