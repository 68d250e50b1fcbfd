//! A cache of spans in which every key is deleted, so that scans need not step over their tombstones.
//!
//! The head of a queue lies behind all rows that have gone through it. Their versions stay for older snapshots, and after
//! garbage collection the engine's own tombstones stay until a compaction. A scan that has crossed many of them reports the
//! [gap](super::gaps). The cache verifies it against the newest state, and later scans read only what lies around it.
//!
//! # Invariants
//! * At every moment, the newest version of each key in an entry's span is a tombstone at or below the entry's `since`. So a
//!   reader at or above `since` finds no value there, and an older reader ignores the entry.
//! * A write takes its keys out of the entries, and out of the span being verified, before it reaches the engine. No
//!   verification starts while a write is under way. So a write is either seen by the verification or cut out of its result.
//! * A reader copies the entries and takes its snapshot of the engine under one lock, so they hold for that snapshot for good.
//! * Entries lie within the shard's range, whose versions only this replica adds. Garbage collection need not tell the cache:
//!   it drops a tombstone only after the versions that it hides.
//!
//! Does not: know of intents, which readers lay over the versions; change storage; outlive the process.

use std::{collections::VecDeque, sync::Arc};

use parking_lot::RwLock;
use proto::{Timestamp, after_prefix};
use storage::{Batch, Cf, Engine, Operation, Result, Snapshot, Span};

use super::{Direction, VersionCursor, gaps::GapFinder, key::split_version};

/// Entries of one shard: enough for the indexes of some queues, and few enough to search for every written key.
const ENTRIES_MAX: usize = if cfg!(test) { 6 } else { 64 };
/// Entries that begin where another ends and are not merged with it. Merged, they would have the later `since`, and a
/// statement that began just before the latest deletions could skip nothing.
const ADJACENT_MAX: usize = if cfg!(test) { 2 } else { 16 };
/// Samples of one entry: enough to tell on which side of a written key the tombstones lie.
const SAMPLES_MAX: usize = 16;
/// Stands in for the end of the key space, so that every entry has an end. No storage id is that high.
const LAST_KEY: [u8; 4] = [0xff; 4];

/// The empty spans of one replica.
pub(crate) struct EmptySpans {
    engine: Arc<dyn Engine>,
    state: RwLock<State>,
}

#[derive(Default)]
struct State {
    /// The shard's range.
    range: Span,
    /// Disjoint and in key order.
    entries: Vec<Entry>,
    /// The span being verified. It ends before the first key that was written since the verification began.
    verifying: Option<Span>,
    /// Writes under way.
    writes: usize,
    /// How many verifications have ended.
    verified: u64,
}

struct Entry {
    span: Span,
    /// No tombstone in the span is newer.
    since: Timestamp,
    /// Some of the deleted keys, in order. When a write splits the entry, a part without any is not worth keeping.
    samples: Vec<Vec<u8>>,
    /// Number of the verification that added it; the lowest is evicted first.
    added: u64,
}

/// A snapshot of the engine for a reader at one timestamp, with the spans in which that reader finds no value.
pub(crate) struct ReadView {
    snapshot: Arc<dyn Snapshot>,
    ts: Timestamp,
    /// Disjoint and in key order.
    empty: Vec<Span>,
    /// Where gaps are reported.
    cache: Option<Arc<EmptySpans>>,
}

impl EmptySpans {
    pub(crate) fn new(engine: Arc<dyn Engine>, range: Span) -> Self {
        Self { engine, state: RwLock::new(State { range, ..State::default() }) }
    }

    pub(super) fn engine(&self) -> &dyn Engine {
        self.engine.as_ref()
    }

    /// Whether a reader at `ts` can skip a part of the span.
    pub(super) fn has_within(&self, span: &Span, ts: Timestamp) -> bool {
        self.state.read().overlapping(span).any(|entry| entry.since <= ts)
    }

    /// Starts a scan of the engine as it is now.
    pub(crate) fn scan(self: &Arc<Self>, span: Span, ts: Timestamp, direction: Direction) -> Result<VersionCursor> {
        if self.has_within(&span, ts) {
            return self.view(&span, ts).scan(span, direction);
        }
        let cursor = VersionCursor::open(self.engine.as_ref(), &span, ts, direction)?;
        Ok(cursor.reporting(GapFinder::new(Arc::clone(self), span, direction)))
    }

    /// The engine as it is now, for scans that skip the empty spans `within` a span.
    pub(crate) fn view(self: &Arc<Self>, within: &Span, ts: Timestamp) -> ReadView {
        let state = self.state.read();
        let usable = state.overlapping(within).filter(|entry| entry.since <= ts);
        let empty: Vec<Span> = usable.map(|entry| entry.span.clone()).collect();
        let _held = (!empty.is_empty()).then_some(state);
        ReadView { snapshot: Arc::from(self.engine.snapshot()), ts, empty, cache: Some(Arc::clone(self)) }
    }

    /// Runs the write of a batch to the engine.
    pub(crate) fn write<T>(&self, batch: &Batch, write: impl FnOnce() -> T) -> T {
        self.change(|state| state.remove_written(batch), write)
    }

    /// Runs something that changes versions within a span in another way.
    pub(crate) fn write_within<T>(&self, span: &Span, write: impl FnOnce() -> T) -> T {
        self.change(|state| state.remove(span), write)
    }

    /// Forgets everything: other replicas write what is no longer in the range.
    pub(crate) fn set_range(&self, range: Span) {
        let mut state = self.state.write();
        state.remove(&Span::default());
        state.range = range;
    }

    fn change<T>(&self, invalidate: impl FnOnce(&mut State), write: impl FnOnce() -> T) -> T {
        let mut state = self.state.write();
        state.writes += 1;
        invalidate(&mut state);
        drop(state);
        let outcome = write();
        self.state.write().writes -= 1;
        outcome
    }

    /// Adds a gap as far as it is empty now; answers whether an entry was added. Beside a write or another verification it does
    /// nothing: the next scan reports the gap again.
    pub(super) fn add(&self, gap: &Span, samples: &[Vec<u8>]) -> Result<bool> {
        let Some(unknown) = self.state.write().begin_verifying(gap) else { return Ok(false) };
        let mut found = Vec::new();
        let outcome = verify(self.engine.as_ref(), unknown, &mut found);
        let added = self.state.write().end_verifying(found, samples);
        outcome.map(|()| added)
    }
}

/// Reads spans up to the first key that has a value. Collects what lies before that key, with the newest tombstone of each span.
fn verify(engine: &dyn Engine, spans: VecDeque<Span>, found: &mut Vec<(Span, Timestamp)>) -> Result<()> {
    for mut span in spans {
        let mut cursor = VersionCursor::open(engine, &span, Timestamp::MAX, Direction::Forward)?;
        let (has_value, since) = cursor.skip_tombstones()?;
        // A span that ended among the versions of a key would hide its tombstone and show what that has deleted.
        if has_value || (!cursor.key().is_empty() && span.end.starts_with(cursor.key())) {
            span.end = cursor.key().to_vec();
        }
        found.push((span, since));
        if has_value {
            break;
        }
    }
    Ok(())
}

impl State {
    fn overlapping<'s>(&'s self, span: &'s Span) -> impl Iterator<Item = &'s Entry> {
        let first = self.entries.partition_point(|entry| entry.span.end <= span.start);
        self.entries[first..].iter().take_while(move |entry| is_before(&entry.span.start, &span.end))
    }

    /// Answers the parts of a gap that no entry covers, unless it cannot be verified now.
    fn begin_verifying(&mut self, gap: &Span) -> Option<VecDeque<Span>> {
        if self.writes > 0 || self.verifying.is_some() {
            return None;
        }
        let ends = [&gap.end, &self.range.end].into_iter().filter(|end| !end.is_empty());
        let end = ends.min().cloned().unwrap_or_else(|| LAST_KEY.to_vec());
        let span = Span::new(std::cmp::max(&gap.start, &self.range.start).clone(), end);
        let unknown = subtract(&span, self.overlapping(&span).map(|entry| &entry.span));
        self.verifying = Some(span);
        Some(unknown)
    }

    fn end_verifying(&mut self, found: Vec<(Span, Timestamp)>, samples: &[Vec<u8>]) -> bool {
        let unwritten = self.verifying.take().expect("a verification ends once");
        self.verified += 1;
        let mut added = false;
        for (span, since) in found {
            let span = Span::new(span.start, span.end.min(unwritten.end.clone()));
            if span.start < span.end {
                let samples = samples_in(samples, &span);
                added |= self.insert(Entry { span, since, samples, added: self.verified });
            }
        }
        self.merge_adjacent();
        self.evict();
        self.assert_entries();
        added
    }

    /// A wrong entry would hide rows, and there are few.
    fn assert_entries(&self) {
        let is_ordered = self.entries.is_sorted_by(|one, next| one.span.end <= next.span.start);
        assert!(is_ordered, "entries are disjoint and in key order");
        let Span { start, end } = &self.range;
        let is_inside = |entry: &Entry| entry.span.start >= *start && (end.is_empty() || entry.span.end <= *end);
        assert!(self.entries.iter().all(is_inside), "entries lie within the shard's range");
    }

    /// Adds an entry if it spares scans some tombstones, or the cursor for a small span beside another entry.
    fn insert(&mut self, entry: Entry) -> bool {
        let is_adjacent = |other: &Entry| other.span.end == entry.span.start || other.span.start == entry.span.end;
        let is_useful = !entry.samples.is_empty() || self.entries.iter().any(is_adjacent);
        if is_useful {
            let at = self.entries.partition_point(|other| other.span.start < entry.span.start);
            self.entries.insert(at, entry);
        }
        is_useful
    }

    /// Merges those with the oldest tombstones first.
    fn merge_adjacent(&mut self) {
        loop {
            let entries = &self.entries;
            let adjacent = (1..entries.len()).filter(|at| entries[at - 1].span.end == entries[*at].span.start);
            let oldest = adjacent.clone().min_by_key(|at| entries[at - 1].since.max(entries[*at].since));
            let Some(at) = oldest.filter(|_| adjacent.count() > ADJACENT_MAX) else { return };
            let next = self.entries.remove(at);
            self.entries[at - 1].append(next);
        }
    }

    fn evict(&mut self) {
        while self.entries.len() > ENTRIES_MAX
            && let Some(oldest) = (0..self.entries.len()).min_by_key(|at| self.entries[*at].added)
        {
            self.entries.remove(oldest);
        }
    }

    fn remove_written(&mut self, batch: &Batch) {
        if self.entries.is_empty() && self.verifying.is_none() {
            return;
        }
        for operation in batch.operations() {
            match operation {
                Operation::Put(Cf::Data, version, _) | Operation::Delete(Cf::Data, version) => {
                    self.remove_key(split_version(version).map_or(version, |(key, _)| key));
                }
                Operation::DeleteRange(Cf::Data, start, end) => self.remove(&Span::new(start, end)),
                Operation::Put(..) | Operation::Delete(..) | Operation::DeleteRange(..) => {}
            }
        }
    }

    /// Allocates nothing for a key outside all spans, as most are.
    fn remove_key(&mut self, key: &[u8]) {
        let has_versions = |span: &Span| key < &span.end[..] && (&span.start[..] <= key || span.start.starts_with(key));
        let next = self.entries.get(self.entries.partition_point(|entry| &entry.span.end[..] <= key));
        if next.is_some_and(|entry| has_versions(&entry.span)) || self.verifying.as_ref().is_some_and(has_versions) {
            self.remove(&Span::new(key, after_prefix(key).to_vec()));
        }
    }

    fn remove(&mut self, written: &Span) {
        if let Some(span) = &mut self.verifying
            && written.start < span.end
            && is_before(&span.start, &written.end)
        {
            span.end.clone_from(&written.start);
        }
        if !is_before(&written.start, &written.end) {
            return;
        }
        let first = self.entries.partition_point(|entry| entry.span.end <= written.start);
        let hit = first..first + self.overlapping(written).count();
        let left: Vec<Entry> = self.entries[hit.clone()].iter().flat_map(|entry| entry.without(written)).collect();
        self.entries.splice(hit, left);
        assert!(self.overlapping(written).next().is_none(), "a write takes its keys out of the entries");
        self.evict();
    }
}

impl Entry {
    /// The parts before and after a span that overlaps it, if they are worth keeping.
    fn without(&self, written: &Span) -> Vec<Self> {
        let parts = subtract(&self.span, std::iter::once(written)).into_iter();
        let part =
            |span: Span| Self { samples: samples_in(&self.samples, &span), span, since: self.since, added: self.added };
        parts.map(part).filter(|part| !part.samples.is_empty()).collect()
    }

    /// Takes in the entry that begins where this one ends.
    fn append(&mut self, next: Self) {
        self.span.end = next.span.end;
        self.since = self.since.max(next.since);
        self.added = self.added.max(next.added);
        self.samples.extend(next.samples);
        self.samples = samples_in(&self.samples, &self.span);
    }
}

impl ReadView {
    /// One that skips nothing.
    pub(crate) fn plain(snapshot: Box<dyn Snapshot>, ts: Timestamp) -> Self {
        Self { snapshot: Arc::from(snapshot), ts, empty: Vec::new(), cache: None }
    }

    pub(crate) fn ts(&self) -> Timestamp {
        self.ts
    }

    /// The value of one key.
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<bytes::Bytes>> {
        let mut cursor = self.scan(Span::new(key, after_prefix(key)), Direction::Forward)?;
        Ok(cursor.advance()?.then(|| cursor.detach_value().into()))
    }

    pub(crate) fn snapshot(&self) -> &dyn Snapshot {
        self.snapshot.as_ref()
    }

    pub(crate) fn scan(&self, span: Span, direction: Direction) -> Result<VersionCursor> {
        let first = self.empty.partition_point(|empty| empty.end <= span.start);
        let mut empty = self.empty[first..].iter().take_while(|empty| is_before(&empty.start, &span.end)).peekable();
        let cursor = if empty.peek().is_none() {
            VersionCursor::over(self.snapshot.cursor(Cf::Data, &span)?, self.ts, direction)?
        } else {
            let mut parts = subtract(&span, empty);
            if parts.is_empty() {
                // Only a span with an end can be covered, so this one has no keys.
                parts.push_back(Span::new(span.end.clone(), span.end.clone()));
            }
            VersionCursor::over_parts(Arc::clone(&self.snapshot), parts, self.ts, direction)?
        };
        Ok(match &self.cache {
            Some(cache) => cursor.reporting(GapFinder::new(Arc::clone(cache), span, direction)),
            None => cursor,
        })
    }
}

/// Whether a key lies before the end of a span.
pub(super) fn is_before(key: &[u8], end: &[u8]) -> bool {
    end.is_empty() || key < end
}

/// What is left of a span without others that overlap it, which are disjoint and in key order.
fn subtract<'s>(span: &'s Span, others: impl Iterator<Item = &'s Span>) -> VecDeque<Span> {
    let mut parts = VecDeque::new();
    let mut start = &span.start;
    for other in others {
        if *start < other.start {
            parts.push_back(Span::new(start.clone(), other.start.clone()));
        }
        if other.end.is_empty() {
            return parts;
        }
        start = &other.end;
    }
    if is_before(start, &span.end) {
        parts.push_back(Span::new(start.clone(), span.end.clone()));
    }
    parts
}

/// Evenly spaced ones of the samples that lie in a span.
fn samples_in(samples: &[Vec<u8>], span: &Span) -> Vec<Vec<u8>> {
    let inside: Vec<&Vec<u8>> = samples.iter().filter(|key| span.contains(key)).collect();
    let step = inside.len().div_ceil(SAMPLES_MAX).max(1);
    inside.into_iter().step_by(step).cloned().collect()
}

#[cfg(test)]
mod tests;
