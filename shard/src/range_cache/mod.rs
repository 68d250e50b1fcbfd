//! The newest contents of spans that were read, so that the next such read needs no cursor of the engine: [rows] for short scans,
//! and [codes] for searches of a vector index.
//!
//! A cursor merges every level of the engine and steps over old versions, which takes most of the time of a scan of a hundred rows.
//!
//! # Invariants
//! * A run holds what the versions in its span show at every timestamp from its `since` on. Runs do not overlap.
//! * A write changes or drops the runs before the engine has it: a reader that finds an intent gone must not find an older state here.
//! * What was read while a write was under way is not kept.
//!
//! A full cache takes nothing in, so a miss stays cheap. The periodic sweep makes room.

mod codes;
mod rows;

use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Included, Unbounded},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
};

use bytes::Bytes;
pub(crate) use codes::{Entries, RUN_ENTRIES_MAX};
use parking_lot::RwLock;
use proto::{Timestamp, kv};
pub(crate) use rows::SHORT_ROWS_MAX;
use storage::{Batch, Cf, Operation};

use crate::{
    columnar::{Charge, ColumnarMemory},
    mvcc::{decode_version, split_version},
};

/// What a run takes beside its contents and bounds.
const RUN_OVERHEAD: usize = 256;

pub(crate) struct RangeCache {
    state: RwLock<State>,
    /// Bytes of rows in all caches of the volume.
    row_bytes: Arc<AtomicUsize>,
    /// Codes count against this, since an index has far more of them than short scans have rows.
    code_memory: Arc<ColumnarMemory>,
}

#[derive(Default)]
struct State {
    /// By the start of their spans.
    runs: BTreeMap<Bytes, Run>,
    /// Writes that are under way. Restoring a snapshot sets the range in the middle of its write.
    writing: u32,
    /// Writes that have ended.
    written: u64,
}

struct Run {
    end: Bytes,
    contents: Contents,
    since: Timestamp,
    was_read: AtomicBool,
}

enum Contents {
    Rows(rows::Rows),
    Codes { entries: Arc<Entries>, _charge: Charge },
}

/// Taken before the engine is read, to keep what is found.
pub(crate) struct Watch {
    written: u64,
    /// The scan has run off the end of what is cached, so the next one is likely to go further still.
    pub(crate) is_sequential: bool,
}

impl Run {
    /// Takes a version in. Answers false if the run has to go instead.
    fn apply(&mut self, key: &[u8], ts: Timestamp, value: Option<&[u8]>) -> bool {
        let Contents::Rows(rows) = &mut self.contents else { return false };
        let is_applied = rows.apply(key, (ts, self.since), value);
        self.since = self.since.max(ts);
        is_applied
    }
}

impl State {
    /// The runs that overlap a span which is not empty, in order.
    fn overlapping(&self, span: &kv::Span) -> impl Iterator<Item = (&Bytes, &Run)> {
        let first = self.runs.range::<[u8], _>((Unbounded, Included(&span.start[..]))).next_back();
        let others = || self.runs.range::<[u8], _>((Excluded(&span.start[..]), Excluded(&span.end[..])));
        first.filter(|(_, run)| run.end > span.start).into_iter().chain(std::iter::once_with(others).flatten())
    }

    fn remove_overlapping(&mut self, span: &kv::Span, is_doomed: impl Fn(&Bytes, &Run) -> bool) {
        let doomed = self.overlapping(span).filter(|(start, run)| is_doomed(start, run));
        for start in doomed.map(|(start, _)| start.clone()).collect::<Vec<_>>() {
            self.runs.remove(&start);
        }
    }

    /// Whether no write has begun or ended since a watch was taken.
    fn is_unchanged(&self, watch: &Watch) -> bool {
        self.writing == 0 && self.written == watch.written
    }

    fn insert(&mut self, (start, end): (&[u8], &[u8]), since: Timestamp, contents: Contents) {
        // Copies, or the bounds would hold on to their request.
        let span = kv::Span { start: Bytes::copy_from_slice(start), end: Bytes::copy_from_slice(end) };
        assert!(self.writing == 0, "what was read beside a write is not kept");
        debug_assert!(self.overlapping(&span).next().is_none(), "runs do not overlap");
        // Codes cost much more to read again, so they outlast their first sweep.
        let was_read = matches!(contents, Contents::Codes { .. }).into();
        self.runs.insert(span.start, Run { end: span.end, contents, since, was_read });
    }

    fn apply(&mut self, operation: Operation<'_>) {
        let (version, stored) = match operation {
            Operation::Put(Cf::Data, version, stored) => (version, Some(stored)),
            Operation::Delete(Cf::Data, version) => (version, None),
            Operation::DeleteRange(Cf::Data, ..) => return self.runs.clear(),
            Operation::Put(..) | Operation::Delete(..) | Operation::DeleteRange(..) => return,
        };
        let Some((key, ts)) = split_version(version) else { return self.runs.clear() };
        if let Some((start, run)) = self.runs.range_mut::<[u8], _>((Unbounded, Included(key))).next_back()
            && run.end > key
            && !stored.and_then(decode_version).is_some_and(|value| run.apply(key, ts, value))
        {
            let start = start.clone();
            self.runs.remove(&start);
        }
    }
}

impl RangeCache {
    pub(crate) fn new(row_bytes: Arc<AtomicUsize>, code_memory: Arc<ColumnarMemory>) -> Self {
        Self { state: RwLock::default(), row_bytes, code_memory }
    }

    /// Runs the write of a batch.
    pub(crate) fn write<T>(&self, batch: &Batch, write: impl FnOnce() -> T) -> T {
        self.around(write, |state| {
            if !state.runs.is_empty() {
                batch.operations().for_each(|operation| state.apply(operation));
            }
        })
    }

    /// Runs any other change of the versions, or of the shard's range.
    pub(crate) fn write_anything<T>(&self, write: impl FnOnce() -> T) -> T {
        self.around(write, |state| state.runs.clear())
    }

    fn around<T>(&self, write: impl FnOnce() -> T, change: impl FnOnce(&mut State)) -> T {
        let mut state = self.state.write();
        state.writing += 1;
        change(&mut state);
        drop(state);
        let outcome = write();
        let mut state = self.state.write();
        (state.writing, state.written) = (state.writing - 1, state.written + 1);
        outcome
    }

    /// Drops the runs that were not read since the last time, of each kind whose memory is short.
    pub(crate) fn sweep(&self) {
        let has_codes = self.state.read().runs.values().any(|run| matches!(run.contents, Contents::Codes { .. }));
        let (sweeps_rows, sweeps_codes) = (self.is_short_of_rows(), has_codes && self.is_short_of_codes());
        if sweeps_rows || sweeps_codes {
            self.state.write().runs.retain(|_, run| {
                let is_swept = if matches!(run.contents, Contents::Rows(_)) { sweeps_rows } else { sweeps_codes };
                !is_swept || run.was_read.swap(false, Relaxed)
            });
        }
    }
}
