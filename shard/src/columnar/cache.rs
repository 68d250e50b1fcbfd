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
//! * A region has a record only while that holds all of its changes. Both change under one lock.

use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Included, Unbounded},
    sync::{Arc, Once, OnceLock},
    time::Duration,
};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use proto::{ShardId, Timestamp, kv};
use storage::{Batch, Cf, Engine, Operation, Span};
use tokio::time::Instant;

use super::{
    ColumnFiles, ColumnarMemory, SEGMENT_ROWS, Segment,
    manifest::{Manifest, Recorded},
    memory::Charge,
    warming::Warming,
};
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
/// Checkpoints without a write after which a changed region is recorded again.
const QUIET_CHECKPOINTS: u32 = 15;
/// Bytes of records that one checkpoint writes. Apply waits for it.
const CHECKPOINT_BYTES: usize = 1 << 20;

pub(crate) struct ColumnarCache {
    pub(super) shard: ShardId,
    pub(crate) memory: Arc<ColumnarMemory>,
    pub(super) warming: Warming,
    files: Arc<ColumnFiles>,
    manifest: Manifest,
    registered: Once,
    state: Mutex<State>,
}

/// A point in the order of a replica's writes and readers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket(u64);

#[derive(Default)]
struct State {
    /// Of the shard. Every region lies within it.
    range: Span,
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
    record: Option<Recorded>,
    /// Checkpoints since the last write.
    quiet: u32,
    /// The newest version that a recovered region began with. Replay may write an older one again and skip its successor.
    recovered_ts: Timestamp,
}

/// What gives way, if it is idle.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Eviction {
    /// The memory of stored columns, and regions that are not stored.
    Columns,
    ChangedRegions,
    Regions,
}

pub(crate) type Changes = BTreeMap<Bytes, Change>;

/// The newest version of a key.
#[derive(Clone)]
pub(crate) struct Change {
    /// `Timestamp::MAX` if the version is not known.
    pub(crate) ts: Timestamp,
    pub(crate) value: Option<Bytes>,
    /// The key's position in its region's segment, which every scan needs and the first one finds.
    pub(crate) position: OnceLock<(usize, bool)>,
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
    /// With the segments that the replica's manifest names.
    pub(crate) fn open(
        shard: ShardId,
        range: Span,
        engine: &dyn Engine,
        memory: Arc<ColumnarMemory>,
        files: Arc<ColumnFiles>,
    ) -> storage::Result<Arc<Self>> {
        let (manifest, state) = (Manifest::new(shard), Mutex::new(State { range, ..State::default() }));
        let (warming, registered) = (Warming::default(), Once::new());
        let cache = Arc::new(Self { shard, memory, warming, files, manifest, registered, state });
        for ((span, segment, changes), record) in cache.manifest.read(engine, &cache.files)? {
            cache.register();
            let mut state = cache.state.lock();
            if holds(&state.range, &span.start, &span.end) {
                let known = changes.values().map(|change| change.ts).filter(|ts| *ts != Timestamp::MAX);
                let (recovered_ts, charge) =
                    (known.fold(segment.ts, Ord::max), cache.memory.charge(segment.header_bytes()));
                let (segment, region) =
                    (Some((Arc::new(segment), charge)), cache.region(span.end, changes, Default::default()));
                state.regions.insert(span.start, Region { segment, record: Some(record), recovered_ts, ..region });
            }
        }
        debug_assert!(cache.state.lock().is_disjoint(), "a record is deleted before another covers its keys");
        cache.manifest.write(engine)?;
        Ok(cache)
    }

    /// Makes it known to eviction and maintenance.
    fn register(self: &Arc<Self>) {
        self.registered.call_once(|| self.memory.register(self));
    }

    /// Takes note of the leader's announcement.
    pub(crate) fn want(self: &Arc<Self>, announcement: kv::BuildColumns) {
        self.register();
        self.warming.want(announcement);
    }

    /// Runs the write of a batch to the engine.
    pub(crate) fn write<E: From<storage::Error>>(
        &self,
        engine: &dyn Engine,
        batch: &Arc<Batch>,
        write: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        let mut state = self.state.lock();
        state.note_batch(batch, &self.memory);
        let earlier = state.writing.replace(Arc::clone(batch));
        assert!(earlier.is_none(), "one batch at a time is noted and written");
        let outcome =
            MutexGuard::unlocked(&mut state, || self.manifest.write(engine).map_err(E::from).and_then(|()| write()));
        state.writing = None;
        outcome
    }

    /// Runs something that changes versions within a span in another way.
    pub(crate) fn write_within<E: From<storage::Error>>(
        &self,
        engine: &dyn Engine,
        span: &Span,
        write: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        self.warming.cancel(span);
        let mut state = self.state.lock();
        state.remove(span);
        state.bulk_writes += 1;
        let outcome =
            MutexGuard::unlocked(&mut state, || self.manifest.write(engine).map_err(E::from).and_then(|()| write()));
        state.bulk_writes -= 1;
        outcome
    }

    /// Drops what lies outside the shard's new range.
    pub(crate) fn set_range(&self, range: Span) {
        let mut state = self.state.lock();
        state.regions.retain(|start, region| holds(&range, start, &region.end));
        state.range = range;
    }

    /// Begins to note the writes in spans of a table's rows, for a reader that takes its snapshot afterwards.
    pub(crate) fn track(self: &Arc<Self>, spans: &[(Vec<u8>, Vec<u8>)]) -> Ticket {
        self.register();
        self.warming.note_scan();
        let has_room = self.has_room();
        let mut state = self.state.lock();
        state.now.0 += 1;
        if has_room && state.bulk_writes == 0 {
            let own = spans.iter().filter(|(start, end)| holds(&state.range, start, end));
            for gap in own.flat_map(|(start, end)| state.gaps(start, end)).collect::<Vec<_>>() {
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

    /// Whether another segment could be kept.
    pub(crate) fn has_room(&self) -> bool {
        if self.files.has_room() { self.memory.has_room_for_region() } else { self.memory.has_room_for_column(0) }
    }

    /// Whether more columns would go to a file, and so take no memory until they are read.
    pub(crate) fn has_room_in_files(&self) -> bool {
        self.files.has_room()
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
        segment.keep(&self.files, &self.memory);
        let mut state = self.state.lock();
        let fits = |region: &Region| span.end <= region.end && region.complete_since <= ticket;
        let start = state.at(&span.start).filter(|(_, region)| fits(region)).map(|(start, _)| start.clone());
        let Some((start, old)) = start.and_then(|start| state.regions.remove_entry(&start)) else { return };
        drop(old.record);
        let mut before = Arc::unwrap_or_clone(old.changes);
        let (after, mut inside) = (before.split_off(&span.end[..]), before.split_off(&span.start[..]));
        for (start, end, changes) in [(start, span.start.clone(), before), (span.end.clone(), old.end, after)] {
            if start < end {
                state.regions.insert(start, self.region(end, changes, (old.tracked_since, old.complete_since)));
            }
        }
        inside.retain(|_, change| change.noted >= ticket);
        for key in newer {
            inside.entry(key).or_insert_with(Change::unknown);
        }
        if inside.len() <= SEGMENT_CHANGES_MAX {
            inside.values_mut().for_each(|change| change.position = OnceLock::new());
            self.warming.note_build();
            let (charge, region) = (
                self.memory.charge(segment.header_bytes()),
                self.region(span.end, inside, (old.tracked_since, ticket)),
            );
            state.regions.insert(span.start, Region { segment: Some((segment, charge)), ..region });
        }
        debug_assert!(state.is_disjoint(), "a segment replaces what its region had");
    }

    /// Drops the region at a key, whose files cannot be read.
    pub(crate) fn discard(&self, key: &[u8]) {
        let mut state = self.state.lock();
        if let Some(start) = state.at(key).map(|(start, _)| start.clone()) {
            state.regions.remove(&start);
        }
    }

    /// Drops what nobody has read for some time.
    pub(super) fn evict(&self, eviction: Eviction, idle: Duration) {
        let now = Instant::now();
        self.state.lock().regions.retain(|_, region| {
            region.segment.iter().for_each(|(segment, _)| segment.unload(now, idle));
            let is_spared = match eviction {
                Eviction::Columns => region.stored().is_some(),
                Eviction::ChangedRegions => region.changes.is_empty(),
                Eviction::Regions => false,
            };
            is_spared || now - region.used < idle
        });
    }

    /// Records some stored regions that are unchanged or quiet; `at_shutdown`, also others. Answers whether there were any.
    pub(super) fn checkpoint(&self, engine: &dyn Engine, at_shutdown: bool) -> storage::Result<bool> {
        self.state.lock().regions.retain(|_, region| region.record.is_some() || !region.is_emptied());
        let mut bytes = 0;
        for (start, region) in self.state.lock().regions.iter_mut().filter(|(_, region)| region.record.is_none()) {
            region.quiet = region.quiet.saturating_add(1);
            let is_due = at_shutdown || region.changes.is_empty() || region.quiet > QUIET_CHECKPOINTS;
            if let Some(segment) = region.stored().filter(|_| is_due && bytes < CHECKPOINT_BYTES) {
                bytes += region.charge.bytes();
                region.record =
                    Some(self.manifest.put(Span::new(&start[..], &region.end[..]), segment, &region.changes));
            }
        }
        self.manifest.write(engine).map(|()| bytes > 0)
    }

    /// The segments that were read within some time, in key order.
    pub(super) fn recent_segments(&self, time: Duration) -> Vec<(Span, Arc<Segment>)> {
        let (state, now) = (self.state.lock(), Instant::now());
        let recent = state.regions.iter().filter(|(_, region)| now - region.used < time);
        recent
            .filter_map(|(start, region)| Some((Span::new(&start[..], &region.end[..]), Arc::clone(region.stored()?))))
            .collect()
    }

    /// The memory of its segments.
    pub(crate) fn bytes(&self) -> usize {
        let bytes = |(segment, header): &(Arc<Segment>, Charge)| segment.resident_bytes() + header.bytes();
        self.state.lock().regions.values().filter_map(|region| region.segment.as_ref()).map(bytes).sum()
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
            record: None,
            quiet: 0,
            recovered_ts: Timestamp::ZERO,
        }
    }
}

fn holds(range: &Span, start: &[u8], end: &[u8]) -> bool {
    range.contains(start) && (range.end.is_empty() || *end <= *range.end)
}

impl Region {
    /// Whether it has lost as many rows as its segment has. A small segment never reaches [`SEGMENT_CHANGES_MAX`].
    fn is_emptied(&self) -> bool {
        let deletions = self.changes.values().filter(|change| change.value.is_none());
        self.stored().is_some_and(|segment| deletions.count() >= segment.rows())
    }

    fn stored(&self) -> Option<&Arc<Segment>> {
        self.segment.as_ref().map(|(segment, _)| segment).filter(|segment| segment.is_stored())
    }
}

impl Change {
    pub(super) fn new(ts: Timestamp, value: Option<Bytes>) -> Self {
        Self { ts, value, position: OnceLock::new(), noted: Ticket::default() }
    }

    /// One that readers look up.
    fn unknown() -> Self {
        Self::new(Timestamp::MAX, None)
    }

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
        (region.record, region.quiet) = (None, 0);
        // The row lock orders the writers of a key, so this version is its newest.
        let stored = stored.filter(|stored| stored.len() <= VALUE_BYTES_MAX && ts > region.recovered_ts);
        let change = stored.and_then(decode_version).map(|value| Change::new(ts, value.map(Bytes::copy_from_slice)));
        let change = Change { noted, ..change.unwrap_or_else(Change::unknown) };
        let bytes = region.charge.bytes() + change.bytes(key);
        let replaced = Arc::make_mut(&mut region.changes).insert(Bytes::copy_from_slice(key), change);
        region.charge.resize(bytes - replaced.map_or(0, |old| old.bytes(key)));
    }
}
