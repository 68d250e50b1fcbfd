//! Which keys of a shard have intents, in memory.
//!
//! Intents are few and go quickly, but each leaves a tombstone in the engine: whoever looked for them there would pass
//! over those of every transaction since the last compaction. A large transaction may have more than fit here; until the
//! last intent of the shard is gone, a filter tells most of the keys without one then, and the engine the others. So that a scan
//! in pieces does not pass over the same tombstones for each of them, where they were found to be all there is is remembered.
//!
//! # Invariants
//! * A key is here before its intent can be read, and until after the intent is removed. A reader that finds a key without
//!   an intent finds what became of it among the versions.
//! * Changed by applying commands only.

use std::{
    collections::BTreeSet,
    ops::Bound,
    sync::atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use parking_lot::RwLock;
use proto::kv;

use crate::bloom_filter::BloomFilter;

/// Keys kept for one shard: some megabytes.
const KEYS_MAX: usize = 1 << 16;

/// The keys with intents.
#[derive(Default)]
pub(crate) struct IntentKeys {
    count: AtomicU64,
    /// Odd while intents are written whose keys are here already; otherwise twice the number of such writes. Changed under the
    /// lock of `known`.
    writes: AtomicU64,
    known: RwLock<Known>,
}

/// What is known of them.
pub(crate) enum Known {
    All(BTreeSet<Bytes>),
    /// There were too many: those that have come, gone or not, and a span in which the engine has none.
    Many(BloomFilter, Option<kv::Span>),
}

impl Default for Known {
    fn default() -> Self {
        Self::All(BTreeSet::new())
    }
}

impl Known {
    fn agrees_with(&self, count: u64) -> bool {
        match self {
            Self::All(keys) => keys.len() as u64 == count,
            Self::Many(..) => true,
        }
    }

    pub(crate) fn add(&mut self, key: Bytes) {
        match self {
            Self::All(keys) if keys.len() < KEYS_MAX => {
                keys.insert(key);
            }
            Self::All(keys) => {
                let mut filter = BloomFilter::default();
                keys.iter().for_each(|key| filter.insert(key));
                filter.insert(&key);
                *self = Self::Many(filter, None);
            }
            Self::Many(filter, clear) => {
                filter.insert(&key);
                if clear.as_ref().is_some_and(|clear| contains(clear, &key)) {
                    *clear = None;
                }
            }
        }
    }
}

impl IntentKeys {
    /// Intents in the shard.
    pub(crate) fn count(&self) -> u64 {
        self.count.load(Ordering::SeqCst)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.count() == 0
    }

    /// False if the key has no intent.
    pub(crate) fn may_have(&self, key: &[u8]) -> bool {
        if self.is_empty() {
            return false;
        }
        match &*self.known.read() {
            Known::All(keys) => keys.contains(key),
            Known::Many(filter, _) => filter.may_contain(key),
        }
    }

    /// The first keys in a span, at most `max`; `None` if only the engine knows.
    pub(crate) fn first_in(&self, span: &kv::Span, max: usize) -> Option<Vec<Bytes>> {
        match &*self.known.read() {
            Known::All(_) if !span.end.is_empty() && span.end <= span.start => Some(Vec::new()),
            Known::All(keys) => {
                let end = if span.end.is_empty() { Bound::Unbounded } else { Bound::Excluded(&span.end[..]) };
                let inside = keys.range::<[u8], _>((Bound::Included(&span.start[..]), end));
                Some(inside.take(max).cloned().collect())
            }
            Known::Many(..) => None,
        }
    }

    /// To be asked before the engine is, to `note_clear`.
    pub(crate) fn writes(&self) -> u64 {
        self.writes.load(Ordering::SeqCst)
    }

    /// Remembers that the engine had no intent in a span, unless some were written since `writes`, or then.
    pub(crate) fn note_clear(&self, mut span: kv::Span, writes: u64) {
        let mut known = self.known.write();
        let Known::Many(_, clear) = &mut *known else { return };
        if writes % 2 == 1 || self.writes() != writes || (!span.end.is_empty() && span.end <= span.start) {
            return;
        }
        if let Some(before) = clear.take().filter(|before| contains(before, &span.start) || before.end == span.start) {
            span.start = before.start;
        }
        *clear = Some(span);
    }

    /// Where a span ends that begins at a key or before it and is known to have no intent; empty for the end of the key space.
    pub(crate) fn clear_until(&self, key: &[u8]) -> Option<Bytes> {
        match &*self.known.read() {
            Known::Many(_, Some(clear)) if contains(clear, key) => Some(clear.end.clone()),
            Known::Many(..) | Known::All(_) => None,
        }
    }

    /// Takes over what the engine holds.
    pub(crate) fn reset(&self, count: u64, known: Known) {
        let mut present = self.known.write();
        self.writes.fetch_add(2, Ordering::SeqCst);
        *present = known;
        self.count.store(count, Ordering::SeqCst);
    }

    /// Adds keys that had no intent and get one now. `written` says when they have it.
    pub(crate) fn add(&self, added: Vec<Bytes>) {
        let mut known = self.known.write();
        self.writes.fetch_add(1, Ordering::SeqCst);
        self.count.fetch_add(added.len() as u64, Ordering::SeqCst);
        added.into_iter().for_each(|key| known.add(key));
        debug_assert!(known.agrees_with(self.count()), "a key is added only while it has no intent");
    }

    /// Notes that the intents of the keys added last can be read.
    pub(crate) fn written(&self) {
        let _known = self.known.write();
        let before = self.writes.fetch_add(1, Ordering::SeqCst);
        assert!(!before.is_multiple_of(2), "a key is added before its intent is written");
    }

    /// Removes keys that had one.
    pub(crate) fn remove(&self, removed: &[Bytes]) {
        let mut known = self.known.write();
        let before = self.count.fetch_sub(removed.len() as u64, Ordering::SeqCst);
        assert!(before >= removed.len() as u64, "intents are counted");
        match &mut *known {
            Known::All(keys) => {
                for key in removed {
                    keys.remove(key);
                }
            }
            Known::Many(..) if before == removed.len() as u64 => *known = Known::default(),
            Known::Many(..) => {}
        }
        debug_assert!(known.agrees_with(self.count()), "a key is here until its intent is removed");
    }
}

fn contains(span: &kv::Span, key: &[u8]) -> bool {
    key >= &span.start[..] && (span.end.is_empty() || key < &span.end[..])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(range: std::ops::Range<u32>) -> Vec<Bytes> {
        range.map(|n| Bytes::copy_from_slice(&n.to_be_bytes())).collect()
    }

    #[test]
    fn too_many_keys_are_forgotten_until_all_are_gone() {
        let intents = IntentKeys::default();
        let whole = kv::Span::default();
        let many = KEYS_MAX as u32;
        intents.add(keys(0..many));
        assert!(intents.may_have(&5u32.to_be_bytes()) && !intents.may_have(&many.to_be_bytes()));
        assert_eq!(intents.first_in(&whole, 2), Some(keys(0..2)));
        intents.add(keys(many..many + 1));
        assert!(keys(0..many + 1).iter().all(|key| intents.may_have(key)) && intents.first_in(&whole, 2).is_none());
        assert!(!intents.may_have(b"another"));
        intents.remove(&keys(0..many));
        assert!(intents.may_have(&many.to_be_bytes()), "one is left");
        intents.remove(&keys(many..many + 1));
        assert!(intents.is_empty() && !intents.may_have(&many.to_be_bytes()));
        intents.add(keys(3..4));
        assert_eq!(intents.first_in(&kv::Span { start: keys(1..2).remove(0), end: Bytes::new() }, 9), Some(keys(3..4)));
    }

    #[test]
    fn a_span_without_intents_is_remembered_until_one_comes() {
        let intents = IntentKeys::default();
        let span = |range: std::ops::Range<u32>| {
            let bound = |at: u32| Bytes::copy_from_slice(&at.to_be_bytes());
            kv::Span { start: bound(range.start), end: bound(range.end) }
        };
        let clear_until = |at: u32| intents.clear_until(&at.to_be_bytes());
        intents.add(keys(0..KEYS_MAX as u32 + 1));
        intents.note_clear(span(5..10), intents.writes());
        assert_eq!(clear_until(5), None, "intents are being written");
        intents.written();
        let before = intents.writes();
        intents.note_clear(span(5..10), before);
        intents.note_clear(span(10..20), before);
        assert_eq!((clear_until(4), clear_until(5), clear_until(20)), (None, Some(span(5..20).end), None));
        intents.add(keys(30..31));
        intents.written();
        assert!(clear_until(5).is_some(), "the new one is elsewhere");
        intents.note_clear(span(20..40), before);
        assert_eq!(clear_until(30), None, "one was written since");
        intents.add(keys(7..8));
        assert_eq!(clear_until(5), None);
    }
}
