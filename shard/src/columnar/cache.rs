//! The segments of one replica, and the keys that were written since each was built.
//!
//! # Invariants
//! * A write is noted before it reaches the engine, and again for each reader that arrives meanwhile. So whoever has seen it in
//!   the engine finds it here, and nobody waits for the engine.
//! * A key of a region that is not among its changes has no version above the segment's timestamp, and the segment has its row.
//! * A reader has its spans tracked before it takes its snapshot of the engine. What that snapshot lacks is among the changes,
//!   so the reader can build segments from it.
//! * Whatever changes versions in another way drops the regions that it touches. Garbage collection need not: it changes
//!   nothing that a reader may see.

use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Included, Unbounded},
    sync::{Arc, Once},
    time::Duration,
};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use proto::Timestamp;
use storage::{Batch, Cf, Operation, Span};
use tokio::time::Instant;

use super::{ColumnarMemory, SEGMENT_ROWS, Segment, memory::Charge};
use crate::mvcc::{decode_version, split_version};

/// Changes from which a segment is dropped: merging them would cost about as much as reading its rows.
const SEGMENT_CHANGES_MAX: usize = SEGMENT_ROWS / 4;
/// The same for a span that waits for its segments.
const PENDING_CHANGES_MAX: usize = 1 << 16;
/// Changed rows that scans merge, in all, before one rebuilds the segment. Both cost about the same.
const MERGED_ROWS_MAX: usize = 4 * SEGMENT_ROWS;
/// A larger row is not copied: readers look it up.
const VALUE_BYTES_MAX: usize = 2048;
/// About what a change and a region take beside their keys and values.
const OVERHEAD_BYTES: usize = 160;

pub(crate) struct ColumnarCache {
    memory: Arc<ColumnarMemory>,
    registered: Once,
    state: Mutex<State>,
}

/// A point in the order of a replica's writes and readers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket(u64);

#[derive(Default)]
struct State {
    /// Disjoint, by their first key.
    regions: BTreeMap<Vec<u8>, Region>,
    /// Of the latest reader.
    now: Ticket,
    /// Loads, range deletions and restores under way. Meanwhile no region is added.
    bulk_writes: usize,
    /// The batch under way. Apply writes one at a time.
    writing: Option<Arc<Batch>>,
}

/// A span whose writes are noted.
struct Region {
    end: Vec<u8>,
    segment: Option<(Arc<Segment>, Charge)>,
    changes: Arc<Changes>,
    /// For all but the segment.
    charge: Charge,
    /// Earlier readers may have a snapshot from before a range deletion or load.
    tracked_since: Ticket,
    /// Every write since then is among the changes.
    complete_since: Ticket,
    used: Instant,
    merged_rows: usize,
}

pub(crate) type Changes = BTreeMap<Bytes, Change>;

/// The newest version of a key.
#[derive(Clone)]
pub(crate) struct Change {
    /// `Timestamp::MAX` if the version is not known.
    pub(crate) ts: Timestamp,
    pub(crate) value: Option<Bytes>,
    /// The key's [position](Segment::position) in its region's segment, if there is one, which every scan needs.
    pub(crate) position: (usize, bool),
    noted: Ticket,
}

/// What the cache has at a key.
#[derive(Default)]
pub(crate) struct Found {
    /// For which this holds. Its end is empty if nothing is tracked behind the key.
    pub(crate) span: Span,
    pub(crate) segment: Option<(Arc<Segment>, Arc<Changes>)>,
    /// Whether a segment that the reader builds there would be kept.
    pub(crate) may_build: bool,
    /// Whether rebuilding the segment pays.
    pub(crate) is_stale: bool,
}

impl ColumnarCache {
    pub(crate) fn new(memory: Arc<ColumnarMemory>) -> Arc<Self> {
        Arc::new(Self { memory, registered: Once::new(), state: Mutex::default() })
    }

    /// Runs the write of a batch to the engine.
    pub(crate) fn write<T>(&self, batch: &Arc<Batch>, write: impl FnOnce() -> T) -> T {
        let mut state = self.state.lock();
        state.note_batch(batch, &self.memory);
        let earlier = state.writing.replace(Arc::clone(batch));
        assert!(earlier.is_none(), "one batch at a time is noted and written");
        let outcome = MutexGuard::unlocked(&mut state, write);
        state.writing = None;
        outcome
    }

    /// Runs something that changes versions within a span in another way.
    pub(crate) fn write_within<T>(&self, span: &Span, write: impl FnOnce() -> T) -> T {
        let mut state = self.state.lock();
        state.remove(span);
        state.bulk_writes += 1;
        let outcome = MutexGuard::unlocked(&mut state, write);
        state.bulk_writes -= 1;
        outcome
    }

    /// Drops what lies outside the shard's new range, and what other replicas may have written: all that was outside the old one.
    pub(crate) fn keep_within(&self, old: &Span, new: &Span) {
        let holds = |range: &Span, start: &[u8], end: &[u8]| {
            range.contains(start) && (range.end.is_empty() || *end <= *range.end)
        };
        self.state
            .lock()
            .regions
            .retain(|start, region| holds(old, start, &region.end) && holds(new, start, &region.end));
    }

    /// Begins to note the writes in spans of a table's rows, for a reader that takes its snapshot afterwards.
    pub(crate) fn track(self: &Arc<Self>, spans: &[(Vec<u8>, Vec<u8>)]) -> Ticket {
        self.registered.call_once(|| self.memory.register(self));
        let has_room = self.memory.make_room();
        let mut state = self.state.lock();
        state.now.0 += 1;
        if has_room && state.bulk_writes == 0 {
            for gap in spans.iter().flat_map(|(start, end)| state.gaps(start, end)).collect::<Vec<_>>() {
                let region = self.region(gap.end, Changes::new(), (state.now, state.now));
                state.regions.insert(gap.start, region);
            }
        }
        if let Some(batch) = state.writing.clone() {
            state.note_batch(&batch, &self.memory);
        }
        debug_assert!(state.is_disjoint(), "a key is tracked in one region");
        state.now
    }

    pub(crate) fn has_room(&self) -> bool {
        self.memory.make_room()
    }

    /// What a reader at a timestamp can use at a key.
    pub(crate) fn find(&self, key: &[u8], ticket: Ticket, ts: Timestamp) -> Found {
        let mut state = self.state.lock();
        let Some((start, region)) = state.at(key) else {
            let next = state.regions.range::<[u8], _>((Excluded(key), Unbounded)).next();
            return Found { span: Span::new(key, next.map_or(&[][..], |(start, _)| start)), ..Found::default() };
        };
        let span = Span::new(start.clone(), region.end.clone());
        if ticket < region.tracked_since || region.segment.as_ref().is_some_and(|(segment, _)| ts < segment.ts) {
            return Found { span, ..Found::default() };
        }
        region.used = Instant::now();
        region.merged_rows += region.changes.len();
        Found {
            span,
            segment: region.segment.as_ref().map(|(segment, _)| (Arc::clone(segment), Arc::clone(&region.changes))),
            may_build: region.complete_since <= ticket,
            is_stale: region.merged_rows > MERGED_ROWS_MAX,
        }
    }

    /// Keeps a segment that a reader has built from its snapshot, in which the keys `newer` have versions above the segment.
    pub(crate) fn insert(&self, span: Span, segment: Arc<Segment>, newer: Vec<Bytes>, ticket: Ticket) {
        let mut state = self.state.lock();
        let fits = |region: &Region| span.end <= region.end && region.complete_since <= ticket;
        let start = state.at(&span.start).filter(|(_, region)| fits(region)).map(|(start, _)| start.clone());
        let Some((start, old)) = start.and_then(|start| state.regions.remove_entry(&start)) else { return };
        let mut before = Arc::unwrap_or_clone(old.changes);
        let (after, mut inside) = (before.split_off(&span.end[..]), before.split_off(&span.start[..]));
        for (start, end, changes) in [(start, span.start.clone(), before), (span.end.clone(), old.end, after)] {
            if start < end {
                state.regions.insert(start, self.region(end, changes, (old.tracked_since, old.complete_since)));
            }
        }
        inside.retain(|_, change| change.noted >= ticket);
        for key in newer {
            inside.entry(key).or_insert(Change {
                ts: Timestamp::MAX,
                value: None,
                position: (0, false),
                noted: Ticket::default(),
            });
        }
        if inside.len() <= SEGMENT_CHANGES_MAX {
            inside.iter_mut().for_each(|(key, change)| change.position = segment.position(key));
            let (charge, region) =
                (self.memory.charge(segment.bytes()), self.region(span.end, inside, (old.tracked_since, ticket)));
            state.regions.insert(span.start, Region { segment: Some((segment, charge)), ..region });
        }
        debug_assert!(state.is_disjoint(), "a segment replaces what its region had");
    }

    /// Drops the regions that nobody has read for some time.
    pub(super) fn evict(&self, idle: Duration) {
        let now = Instant::now();
        self.state.lock().regions.retain(|_, region| now.duration_since(region.used) < idle);
    }

    /// The memory of its segments.
    pub(crate) fn bytes(&self) -> usize {
        self.state.lock().regions.values().filter_map(|region| Some(region.segment.as_ref()?.1.bytes())).sum()
    }

    fn region(&self, end: Vec<u8>, changes: Changes, (tracked_since, complete_since): (Ticket, Ticket)) -> Region {
        let bytes: usize = changes.iter().map(|(key, change)| change.bytes(key)).sum();
        let (charge, changes) = (self.memory.charge(OVERHEAD_BYTES + 2 * end.len() + bytes), Arc::new(changes));
        Region {
            end,
            segment: None,
            changes,
            charge,
            tracked_since,
            complete_since,
            used: Instant::now(),
            merged_rows: 0,
        }
    }
}

impl Change {
    fn bytes(&self, key: &[u8]) -> usize {
        OVERHEAD_BYTES + key.len() + self.value.as_ref().map_or(0, Bytes::len)
    }
}

impl State {
    fn is_disjoint(&self) -> bool {
        self.regions.iter().is_sorted_by(|(_, region), (next, _)| region.end <= **next)
    }

    fn at(&mut self, key: &[u8]) -> Option<(&Vec<u8>, &mut Region)> {
        self.regions
            .range_mut::<[u8], _>((Unbounded, Included(key)))
            .next_back()
            .filter(|(_, region)| *key < *region.end)
    }

    /// The parts of a span that are in no region.
    fn gaps<'k>(&'k self, start: &[u8], mut end: &'k [u8]) -> Vec<Span> {
        let mut gaps = Vec::new();
        let before = self.regions.range::<[u8], _>((Unbounded, Excluded(end))).rev();
        for (first, region) in before.take_while(|(_, region)| *start < *region.end) {
            gaps.extend((*region.end < *end).then(|| Span::new(region.end.clone(), end)));
            end = first;
        }
        gaps.extend((start < end).then(|| Span::new(start, end)));
        gaps
    }

    fn remove(&mut self, span: &Span) {
        self.regions.retain(|start, region| region.end <= span.start || (!span.end.is_empty() && span.end <= *start));
    }

    fn note_batch(&mut self, batch: &Batch, memory: &ColumnarMemory) {
        if self.regions.is_empty() {
            return;
        }
        for operation in batch.operations() {
            match operation {
                Operation::Put(Cf::Data, version, stored) => self.note(version, Some(stored), memory),
                Operation::Delete(Cf::Data, version) => self.note(version, None, memory),
                Operation::DeleteRange(Cf::Data, start, end) => self.remove(&Span::new(start, end)),
                Operation::Put(..) | Operation::Delete(..) | Operation::DeleteRange(..) => {}
            }
        }
    }

    /// Notes that a version is written, or without `stored` removed.
    fn note(&mut self, version: &[u8], stored: Option<&[u8]>, memory: &ColumnarMemory) {
        let ((key, ts), noted) = (split_version(version).unwrap_or((version, Timestamp::MAX)), self.now);
        let Some((start, region)) = self.at(key) else { return };
        let changes_max = if region.segment.is_some() { SEGMENT_CHANGES_MAX } else { PENDING_CHANGES_MAX };
        if region.changes.len() >= changes_max || memory.is_exceeded() {
            let start = start.clone();
            self.regions.remove(&start);
            return;
        }
        let position = region.segment.as_ref().map(|(segment, _)| segment.position(key)).unwrap_or_default();
        // The row lock orders the writers of a key, so this version is its newest.
        let change = match stored.filter(|stored| stored.len() <= VALUE_BYTES_MAX).and_then(decode_version) {
            Some(value) => Change { ts, value: value.map(Bytes::copy_from_slice), position, noted },
            None => Change { ts: Timestamp::MAX, value: None, position, noted },
        };
        let bytes = region.charge.bytes() + change.bytes(key);
        let replaced = Arc::make_mut(&mut region.changes).insert(Bytes::copy_from_slice(key), change);
        region.charge.resize(bytes - replaced.map_or(0, |old| old.bytes(key)));
    }
}
