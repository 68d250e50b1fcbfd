//! The entries of vector indexes that searches have read, with their codes back to back. It shares the columnar cache's memory.
//!
//! # Invariants
//! * A run holds what the versions in its span show at every timestamp from its `since` on. Runs do not overlap.
//! * A write drops the runs that it touches before the engine has it, and what was read while one was under way is not kept.

use std::{
    collections::BTreeSet,
    ops::Bound::{Excluded, Included, Unbounded},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use ahash::AHashMap;
use bytes::Bytes;
use parking_lot::RwLock;
use proto::{Timestamp, kv};
use storage::{Batch, Cf, Operation};

use crate::{
    columnar::{Charge, ColumnarMemory},
    mvcc::split_version,
};

/// Entries of one run: a write costs the next search at most so many.
pub(crate) const RUN_ENTRIES_MAX: u32 = 512;
/// What a run takes beside its entries and bounds.
const RUN_OVERHEAD: usize = 256;
/// Memory counts as short once there is no room for this much.
const HEADROOM_BYTES: usize = 4 << 20;

/// Entries of one list.
pub(crate) struct Entries {
    pub(crate) codes: Vec<u8>,
    row_keys: Bytes,
    /// Where each row's key begins, and where the last one ends.
    offsets: Vec<u32>,
}

impl Entries {
    /// `None` if a key has no code in that place.
    pub(crate) fn new(rows: &[kv::KeyValue], code: std::ops::Range<usize>) -> Option<Self> {
        let (mut codes, mut row_keys, mut offsets) = (Vec::with_capacity(rows.len() * code.len()), Vec::new(), vec![0]);
        for row in rows {
            codes.extend_from_slice(row.key.get(code.clone())?);
            row_keys.extend_from_slice(&row.value);
            offsets.push(row_keys.len().try_into().ok()?);
        }
        Some(Self { codes, row_keys: row_keys.into_boxed_slice().into(), offsets })
    }

    pub(crate) fn count(&self) -> usize {
        self.offsets.len() - 1
    }

    pub(crate) fn row_key(&self, at: usize) -> Bytes {
        self.row_keys.slice(self.offsets[at] as usize..self.offsets[at + 1] as usize)
    }
}

pub(crate) struct CodeCache {
    state: RwLock<State>,
    memory: Arc<ColumnarMemory>,
}

#[derive(Default)]
struct State {
    /// By the start of their spans.
    runs: AHashMap<Bytes, Run>,
    /// The keys of `runs` in order, which only writes and misses need.
    starts: BTreeSet<Bytes>,
    /// Writes that are under way, and those that have ended.
    writing: u32,
    written: u64,
}

struct Run {
    end: Bytes,
    entries: Arc<Entries>,
    since: Timestamp,
    was_read: AtomicBool,
    _charge: Charge,
}

/// Taken before the engine is read, to [keep](CodeCache::keep) what is found.
pub(crate) struct Watch(u64);

impl State {
    fn containing(&self, key: &[u8]) -> Option<(&Bytes, &Run)> {
        let before = || self.runs.get_key_value(self.starts.range::<[u8], _>((Unbounded, Included(key))).next_back()?);
        self.runs.get_key_value(key).or_else(before).filter(|(_, run)| run.end > key)
    }

    fn next_start(&self, key: &[u8]) -> Option<&Bytes> {
        self.starts.range::<[u8], _>((Excluded(key), Unbounded)).next()
    }

    fn clear(&mut self) {
        (self.runs, self.starts) = Default::default();
    }

    fn invalidate(&mut self, operation: Operation<'_>) {
        match operation {
            Operation::Put(Cf::Data, version, _) | Operation::Delete(Cf::Data, version) => {
                let Some((key, _)) = split_version(version) else { return self.clear() };
                if let Some(start) = self.containing(key).map(|(start, _)| start.clone()) {
                    self.runs.remove(&start);
                    self.starts.remove(&start);
                }
            }
            Operation::DeleteRange(Cf::Data, ..) => self.clear(),
            Operation::Put(..) | Operation::Delete(..) | Operation::DeleteRange(..) => {}
        }
    }
}

impl CodeCache {
    pub(crate) fn new(memory: Arc<ColumnarMemory>) -> Self {
        Self { state: RwLock::default(), memory }
    }

    /// The beginning of a bounded span, up to where a run ends or the next one begins.
    pub(crate) fn first_piece(&self, span: &kv::Span) -> kv::Span {
        let state = self.state.read();
        let end = state.containing(&span.start).map(|(_, run)| &run.end).or_else(|| state.next_start(&span.start));
        kv::Span { start: span.start.clone(), end: end.map_or(&span.end, |end| end.min(&span.end)).clone() }
    }

    /// The entries of a span, if it is that of a run.
    pub(crate) fn get(&self, span: &kv::Span, ts: Timestamp) -> Result<Arc<Entries>, Watch> {
        let state = self.state.read();
        let run = state
            .runs
            .get(&span.start)
            .filter(|run| run.end == span.end && run.since <= ts)
            .ok_or(Watch(state.written))?;
        run.was_read.store(true, Relaxed);
        Ok(Arc::clone(&run.entries))
    }

    /// Keeps all entries of a span, as read at a timestamp above which it has no version.
    pub(crate) fn keep(&self, watch: &Watch, span: &kv::Span, since: Timestamp, entries: &Arc<Entries>) {
        let bytes = entries.codes.len() + entries.row_keys.len() + size_of::<u32>() * entries.offsets.capacity();
        let bytes = bytes + span.start.len() + span.end.len() + RUN_OVERHEAD;
        if !self.memory.has_room_for_column(bytes) {
            return;
        }
        let mut state = self.state.write();
        let is_free = state.containing(&span.start).is_none()
            && state.next_start(&span.start).is_none_or(|next| *next >= span.end);
        if is_free && state.writing == 0 && state.written == watch.0 {
            // Copies, or the bounds would hold on to their request.
            let (start, end) = (Bytes::copy_from_slice(&span.start), Bytes::copy_from_slice(&span.end));
            let run = Run {
                end,
                entries: Arc::clone(entries),
                since,
                was_read: true.into(),
                _charge: self.memory.charge(bytes),
            };
            state.starts.insert(start.clone());
            state.runs.insert(start, run);
            assert_eq!(state.starts.len(), state.runs.len());
        }
    }

    /// Runs the write of a batch.
    pub(crate) fn write<T>(&self, batch: &Batch, write: impl FnOnce() -> T) -> T {
        self.around(write, |state| {
            if !state.runs.is_empty() {
                batch.operations().for_each(|operation| state.invalidate(operation));
            }
        })
    }

    /// Runs any other change of the versions, or of the shard's range.
    pub(crate) fn write_anything<T>(&self, write: impl FnOnce() -> T) -> T {
        self.around(write, State::clear)
    }

    fn around<T>(&self, write: impl FnOnce() -> T, invalidate: impl FnOnce(&mut State)) -> T {
        let mut state = self.state.write();
        state.writing += 1;
        invalidate(&mut state);
        drop(state);
        let outcome = write();
        let mut state = self.state.write();
        (state.writing, state.written) = (state.writing - 1, state.written + 1);
        outcome
    }

    /// If memory is short, drops the runs that were not read since the last time.
    pub(crate) fn sweep(&self) {
        let is_used = !self.state.read().runs.is_empty();
        if is_used && !self.memory.has_room_for_column(HEADROOM_BYTES) {
            let State { runs, starts, .. } = &mut *self.state.write();
            runs.retain(|_, run| run.was_read.swap(false, Relaxed));
            starts.retain(|start| runs.contains_key(start));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(start: &'static str, end: &'static str) -> kv::Span {
        kv::Span { start: start.into(), end: end.into() }
    }

    #[test]
    fn a_run_is_kept_only_without_a_write_beside_its_read_and_serves_no_older_snapshot() {
        let (cache, entries) = (CodeCache::new(Arc::default()), Arc::new(Entries::new(&[], 0..1).unwrap()));
        let (run, ts) = (span("c", "f"), Timestamp(5));
        let miss = || cache.get(&run, ts).err().expect("nothing is kept");
        let before = miss();
        let during = cache.write_anything(|| {
            cache.keep(&before, &run, ts, &entries);
            miss()
        });
        [before, during].iter().for_each(|watch| cache.keep(watch, &run, ts, &entries));
        let after = miss();
        cache.keep(&after, &run, ts, &entries);
        assert!(cache.get(&run, ts).is_ok() && cache.get(&run, Timestamp(4)).is_err());
        cache.keep(&after, &span("a", "d"), ts, &entries);
        assert_eq!(["a", "c", "f"].map(|start| cache.first_piece(&span(start, "z")).end), ["c", "f", "z"]);
    }
}
