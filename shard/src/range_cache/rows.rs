//! Runs of rows, which serve short scans and take writes in.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use bytes::{Bytes, BytesMut};
use proto::{Timestamp, kv};

use super::{Contents, RUN_OVERHEAD, RangeCache, Watch};

/// Most rows that a scan may ask for to use the cache. Readers of whole tables ask for more.
pub(crate) const SHORT_ROWS_MAX: u32 = 256;
/// Of all shards of a volume.
const BYTES_MAX: usize = 64 << 20;
/// Of one run, with the rows that were replaced in it, whose memory it may still hold.
const RUN_BYTES_MAX: usize = 128 << 10;
/// Runs that a scan crosses. Where there are more, as before the head of a queue, it misses, and what it reads replaces them.
const SCANNED_RUNS_MAX: usize = 16;

pub(super) struct Rows {
    rows: Vec<kv::KeyValue>,
    bytes: usize,
    used: Arc<AtomicUsize>,
}

fn size(row: &kv::KeyValue) -> usize {
    size_of::<kv::KeyValue>() + row.key.len() + row.value.len()
}

fn between<'r>(rows: &'r [kv::KeyValue], start: &[u8], end: &[u8]) -> &'r [kv::KeyValue] {
    &rows[rows.partition_point(|row| row.key < start)..rows.partition_point(|row| row.key < end)]
}

impl Rows {
    /// Copies the rows into one allocation, so that it holds no memory that it does not count.
    fn new(rows: &[kv::KeyValue], end: &[u8], used: &Arc<AtomicUsize>) -> Self {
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
        Self { rows, bytes, used: Arc::clone(used) }
    }

    /// Takes a version in, unless it is not the newest or does not fit.
    pub(super) fn apply(&mut self, key: &[u8], (ts, since): (Timestamp, Timestamp), value: Option<&[u8]>) -> bool {
        let place = self.rows.binary_search_by(|row| row.key[..].cmp(key));
        // A key without a row may have been deleted as late as `since`.
        let is_newest = ts.0 > place.map_or(since.0, |at| self.rows[at].commit_ts);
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
        self.bytes += bytes;
        true
    }
}

impl Drop for Rows {
    fn drop(&mut self) {
        self.used.fetch_sub(self.bytes, Relaxed);
    }
}

impl RangeCache {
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
            let Contents::Rows(Rows { rows, .. }) = &run.contents else { return Err(None) };
            if start > reached || run.since > ts {
                break;
            }
            run.was_read.store(true, Relaxed);
            let rows = between(rows, &span.start, &span.end);
            parts.push(&rows[..rows.len().min(left)]);
            (reached, left) = (&run.end, left.saturating_sub(rows.len()));
            if left == 0 || *reached >= span.end {
                return Ok(parts.concat());
            }
        }
        // The last eighth is for writes.
        Err((state.writing == 0 && self.row_bytes.load(Relaxed) < BYTES_MAX / 8 * 7)
            .then_some(Watch { written: state.written, is_sequential: !parts.is_empty() }))
    }

    /// Keeps all rows of such a span, as read at a timestamp above which it has no version.
    pub(crate) fn keep_rows(&self, watch: &Watch, span: &kv::Span, ts: Timestamp, rows: &[kv::KeyValue]) {
        let mut state = self.state.write();
        if !state.is_unchanged(watch) || rows.iter().map(size).sum::<usize>() > RUN_BYTES_MAX {
            return;
        }
        if state.overlapping(span).nth(SCANNED_RUNS_MAX / 2).is_some() {
            state.remove_overlapping(span, |start, run| *start >= span.start && run.end <= span.end);
        }
        let (mut gaps, mut reached) = (Vec::new(), &span.start);
        for (start, end) in
            state.overlapping(span).map(|(start, run)| (start, &run.end)).chain([(&span.end, &span.end)])
        {
            if reached < start {
                gaps.push((reached.clone(), start.clone()));
            }
            reached = end;
        }
        for (start, end) in gaps {
            let rows = Rows::new(between(rows, &start, &end), &end, &self.row_bytes);
            state.insert((&start, &end), ts, Contents::Rows(rows));
        }
    }

    pub(super) fn is_short_of_rows(&self) -> bool {
        self.row_bytes.load(Relaxed) > BYTES_MAX / 4 * 3
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use storage::{Batch, Cf};

    use super::*;
    use crate::mvcc::{stored_value, version_suffix};

    fn span(start: u8, end: u8) -> kv::Span {
        kv::Span { start: vec![start].into(), end: vec![end].into() }
    }

    #[test]
    fn hits_equal_a_model_under_writes_and_at_older_timestamps() {
        let (mut random, used, mut hits) = (StdRng::seed_from_u64(1), Arc::<AtomicUsize>::default(), 0);
        let (cache, mut states) = (RangeCache::new(Arc::clone(&used), Arc::default()), vec![BTreeMap::new()]);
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
                Err(watch) if ts == now => cache.keep_rows(&watch.unwrap(), &span(start, end), Timestamp(ts), &rows),
                Err(_) => {}
            }
        }
        assert!(hits > 2500, "{hits}");
        drop(cache);
        assert_eq!(used.load(Relaxed), 0);
    }

    #[test]
    fn runs_do_not_pile_up_before_the_head_of_a_queue() {
        let cache = RangeCache::new(Arc::default(), Arc::default());
        for end in 1..=u8::MAX {
            let scan = || cache.scan(&span(0, end), Timestamp(5), 10);
            cache.keep_rows(&scan().err().flatten().unwrap(), &span(0, end), Timestamp(5), &[]);
            assert!(scan().is_ok() && cache.state.read().runs.len() <= SCANNED_RUNS_MAX);
        }
    }

    #[test]
    fn what_was_read_beside_a_write_is_not_kept() {
        let cache = RangeCache::new(Arc::default(), Arc::default());
        let scan = || cache.scan(&span(1, 9), Timestamp(5), 10);
        let before = scan().err().flatten().unwrap();
        cache.write_anything(|| cache.write_anything(|| assert!(matches!(scan(), Err(None)))));
        cache.keep_rows(&before, &span(1, 9), Timestamp(5), &[]);
        assert!(scan().is_err());
    }
}
