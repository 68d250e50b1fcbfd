//! The newest rows of spans that short scans have read, so that the next such scan needs no cursor of the engine.
//!
//! A cursor merges every level of the engine and steps over old versions, which takes most of the time of a scan of a hundred rows.
//!
//! # Invariants
//! * A run holds what the versions in its span show at every timestamp from its `since` on. Runs do not overlap.
//! * A write changes the runs before the engine: a reader that finds an intent gone must find its version here.
//! * What was read while a write was under way is not kept.
//!
//! A full cache takes nothing in, so a miss stays cheap. The periodic sweep makes room.

use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Included, Unbounded},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
};

use bytes::{Bytes, BytesMut};
use parking_lot::RwLock;
use proto::{Timestamp, kv};
use storage::{Batch, Cf, Operation};

use crate::mvcc::{decode_version, split_version};

/// Most rows that a scan may ask for to use the cache. Readers of whole tables ask for more.
pub(crate) const SHORT_ROWS_MAX: u32 = 256;
/// Of all shards of a volume.
const BYTES_MAX: usize = 64 << 20;
/// Of one run, with the rows that were replaced in it, whose memory it may still hold.
const RUN_BYTES_MAX: usize = 128 << 10;
/// Runs that a scan crosses. Where there are more, as before the head of a queue, it misses, and what it reads replaces them.
const SCANNED_RUNS_MAX: usize = 16;
/// What a run takes beside its rows and bounds.
const RUN_OVERHEAD: usize = 256;

pub(crate) struct RangeCache {
    state: RwLock<State>,
    /// Bytes of all caches of the volume.
    used: Arc<AtomicUsize>,
}

#[derive(Default)]
struct State {
    /// By the start of their spans.
    runs: BTreeMap<Bytes, Run>,
    /// Beginnings and ends of writes: odd while one is under way.
    writes: u64,
}

struct Run {
    end: Bytes,
    rows: Vec<kv::KeyValue>,
    since: Timestamp,
    was_read: AtomicBool,
    bytes: usize,
    used: Arc<AtomicUsize>,
}

/// Taken before the engine is read, to [keep](RangeCache::keep) what is found.
pub(crate) struct Watch {
    writes: u64,
    /// The scan has run off the end of what is cached, so the next one is likely to go further still.
    pub(crate) is_sequential: bool,
}

fn size(row: &kv::KeyValue) -> usize {
    size_of::<kv::KeyValue>() + row.key.len() + row.value.len()
}

fn between<'r>(rows: &'r [kv::KeyValue], start: &[u8], end: &[u8]) -> &'r [kv::KeyValue] {
    &rows[rows.partition_point(|row| row.key < start)..rows.partition_point(|row| row.key < end)]
}

impl Run {
    /// Copies the rows into one allocation, so that it holds no memory that it does not count.
    fn new(rows: &[kv::KeyValue], end: &[u8], since: Timestamp, used: &Arc<AtomicUsize>) -> Self {
        let mut memory = BytesMut::with_capacity(rows.iter().map(|row| row.key.len() + row.value.len()).sum());
        let mut copy = |bytes: &[u8]| {
            memory.extend_from_slice(bytes);
            memory.split().freeze()
        };
        let bytes = RUN_OVERHEAD + 2 * end.len() + rows.iter().map(size).sum::<usize>();
        let rows = rows
            .iter()
            .map(|row| kv::KeyValue { key: copy(&row.key), value: copy(&row.value), commit_ts: row.commit_ts })
            .collect();
        used.fetch_add(bytes, Relaxed);
        Self { end: Bytes::copy_from_slice(end), rows, since, was_read: false.into(), bytes, used: Arc::clone(used) }
    }

    /// Takes a version in. Answers false if the run has to go instead.
    fn apply(&mut self, key: &[u8], ts: Timestamp, value: Option<&[u8]>) -> bool {
        let place = self.rows.binary_search_by(|row| row.key[..].cmp(key));
        // A key without a row may have been deleted as late as `since`.
        let is_newest = ts.0 > place.map_or(self.since.0, |at| self.rows[at].commit_ts);
        let bytes = value.map_or(0, |value| size_of::<kv::KeyValue>() + key.len() + value.len());
        if !is_newest || self.bytes + bytes > RUN_BYTES_MAX || self.used.load(Relaxed) + bytes > BYTES_MAX {
            return false;
        }
        let row = |value| kv::KeyValue {
            key: Bytes::copy_from_slice(key),
            value: Bytes::copy_from_slice(value),
            commit_ts: ts.0,
        };
        self.rows.splice(place.map_or_else(|at| at..at, |at| at..at + 1), value.map(row));
        self.used.fetch_add(bytes, Relaxed);
        (self.bytes, self.since) = (self.bytes + bytes, self.since.max(ts));
        true
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        self.used.fetch_sub(self.bytes, Relaxed);
    }
}

impl State {
    /// The runs that overlap a span which is not empty, in order.
    fn overlapping(&self, span: &kv::Span) -> impl Iterator<Item = (&Bytes, &Run)> {
        let first = self.runs.range::<[u8], _>((Unbounded, Included(&span.start[..]))).next_back();
        let others = self.runs.range::<[u8], _>((Excluded(&span.start[..]), Excluded(&span.end[..])));
        first.filter(|(_, run)| run.end > span.start).into_iter().chain(others)
    }

    fn apply(&mut self, operation: Operation<'_>) {
        match operation {
            Operation::Put(Cf::Data, version, stored) => {
                let Some(((key, ts), value)) = split_version(version).zip(decode_version(stored)) else {
                    return self.runs.clear();
                };
                if let Some((start, run)) = self.runs.range_mut::<[u8], _>((Unbounded, Included(key))).next_back()
                    && run.end > key
                    && !run.apply(key, ts, value)
                {
                    let start = start.clone();
                    self.runs.remove(&start);
                }
            }
            Operation::Delete(Cf::Data, _) | Operation::DeleteRange(Cf::Data, ..) => self.runs.clear(),
            Operation::Put(..) | Operation::Delete(..) | Operation::DeleteRange(..) => {}
        }
    }
}

impl RangeCache {
    pub(crate) fn new(used: Arc<AtomicUsize>) -> Self {
        Self { state: RwLock::default(), used }
    }

    /// The first rows of a span that is bounded and not empty, if they are all known at this timestamp. Otherwise a watch, if there
    /// is room for them.
    pub(crate) fn scan(
        &self,
        span: &kv::Span,
        ts: Timestamp,
        rows_max: usize,
    ) -> Result<Vec<kv::KeyValue>, Option<Watch>> {
        let state = self.state.read();
        let (mut parts, mut reached, mut left) = (Vec::new(), &span.start, rows_max);
        for (start, run) in state.overlapping(span).take(SCANNED_RUNS_MAX) {
            if start > reached || run.since > ts {
                break;
            }
            run.was_read.store(true, Relaxed);
            let rows = between(&run.rows, &span.start, &span.end);
            parts.push(&rows[..rows.len().min(left)]);
            (reached, left) = (&run.end, left.saturating_sub(rows.len()));
            if left == 0 || *reached >= span.end {
                return Ok(parts.concat());
            }
        }
        // The last eighth is for writes.
        Err((state.writes.is_multiple_of(2) && self.used.load(Relaxed) < BYTES_MAX / 8 * 7)
            .then_some(Watch { writes: state.writes, is_sequential: !parts.is_empty() }))
    }

    /// Keeps all rows of such a span, as read at a timestamp above which it has no version.
    pub(crate) fn keep(&self, watch: &Watch, span: &kv::Span, ts: Timestamp, rows: &[kv::KeyValue]) {
        let mut state = self.state.write();
        if state.writes != watch.writes || rows.iter().map(size).sum::<usize>() > RUN_BYTES_MAX {
            return;
        }
        assert!(state.writes.is_multiple_of(2), "what was read beside a write is not kept");
        if state.overlapping(span).nth(SCANNED_RUNS_MAX / 2).is_some() {
            let inside = state.overlapping(span).filter(|(start, run)| **start >= span.start && run.end <= span.end);
            for start in inside.map(|(start, _)| start.clone()).collect::<Vec<_>>() {
                state.runs.remove(&start);
            }
        }
        let (mut new, mut reached) = (Vec::new(), &span.start);
        for (start, end) in
            state.overlapping(span).map(|(start, run)| (start, &run.end)).chain([(&span.end, &span.end)])
        {
            if reached < start {
                new.push((
                    Bytes::copy_from_slice(reached),
                    Run::new(between(rows, reached, start), start, ts, &self.used),
                ));
            }
            reached = end;
        }
        state.runs.extend(new);
        let mut pairs = state.overlapping(span).zip(state.overlapping(span).skip(1));
        debug_assert!(pairs.all(|((_, run), (next, _))| run.end <= *next), "runs do not overlap");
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
        // Restoring a snapshot sets the range in the middle of its write.
        let step = u64::from(state.writes.is_multiple_of(2));
        state.writes += step;
        change(&mut state);
        drop(state);
        let outcome = write();
        self.state.write().writes += step;
        outcome
    }

    /// If room is short, drops the runs that were not read since the last time.
    pub(crate) fn sweep(&self) {
        if self.used.load(Relaxed) > BYTES_MAX / 4 * 3 {
            self.state.write().runs.retain(|_, run| run.was_read.swap(false, Relaxed));
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::{Rng, SeedableRng, rngs::StdRng};

    use super::*;
    use crate::mvcc::{stored_value, version_suffix};

    fn span(start: u8, end: u8) -> kv::Span {
        kv::Span { start: vec![start].into(), end: vec![end].into() }
    }

    #[test]
    fn hits_equal_a_model_under_writes_and_at_older_timestamps() {
        let (mut random, used, mut hits) = (StdRng::seed_from_u64(1), Arc::<AtomicUsize>::default(), 0);
        let (cache, mut states) = (RangeCache::new(Arc::clone(&used)), vec![BTreeMap::new()]);
        for now in 1..5000_u64 {
            let (key, value) = (random.random_range(0..100_u8), random.random_bool(0.7).then(|| now.to_be_bytes()));
            let (mut batch, mut state) = (Batch::default(), states[states.len() - 1].clone());
            batch.put_parts(
                Cf::Data,
                [&[key], &version_suffix(Timestamp(now))],
                stored_value(value.as_ref().map(|value| &value[..])),
            );
            state.insert(
                key,
                value.map(|value| kv::KeyValue { key: vec![key].into(), value: value.to_vec().into(), commit_ts: now }),
            );
            states.push(state);
            if now % 200 == 0 {
                cache.write_anything(|| ())
            } else {
                cache.write(&batch, || ())
            }

            let (start, ts, limit) =
                (random.random_range(0..100), now - random.random_range(0..2), random.random_range(1..20));
            let end = start + random.random_range(1..20);
            let rows: Vec<_> = states[ts as usize].range(start..end).filter_map(|(_, row)| row.clone()).collect();
            match cache.scan(&span(start, end), Timestamp(ts), limit) {
                Ok(found) => {
                    assert_eq!(found, rows[..rows.len().min(limit)]);
                    hits += 1;
                }
                Err(watch) if ts == now => cache.keep(&watch.unwrap(), &span(start, end), Timestamp(ts), &rows),
                Err(_) => {}
            }
        }
        assert!(hits > 2500, "{hits}");
        drop(cache);
        assert_eq!(used.load(Relaxed), 0);
    }

    #[test]
    fn runs_do_not_pile_up_before_the_head_of_a_queue() {
        let cache = RangeCache::new(Arc::default());
        for end in 1..=u8::MAX {
            let scan = || cache.scan(&span(0, end), Timestamp(5), 10);
            cache.keep(&scan().err().flatten().unwrap(), &span(0, end), Timestamp(5), &[]);
            assert!(scan().is_ok() && cache.state.read().runs.len() <= SCANNED_RUNS_MAX);
        }
    }

    #[test]
    fn what_was_read_beside_a_write_is_not_kept() {
        let cache = RangeCache::new(Arc::default());
        let scan = || cache.scan(&span(1, 9), Timestamp(5), 10);
        let before = scan().err().flatten().unwrap();
        cache.write_anything(|| cache.write_anything(|| assert!(matches!(scan(), Err(None)))));
        cache.keep(&before, &span(1, 9), Timestamp(5), &[]);
        assert!(scan().is_err());
    }
}
