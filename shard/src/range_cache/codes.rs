//! Runs of a vector index's entries, with their codes back to back. A write drops the run that it touches.

use std::sync::{Arc, atomic::Ordering::Relaxed};

use bytes::Bytes;
use proto::{Timestamp, kv};

use super::{Contents, RUN_OVERHEAD, RangeCache, Run, Watch};

/// Entries of one run: a write costs the next search at most so many.
pub(crate) const RUN_ENTRIES_MAX: u32 = 512;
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

impl Run {
    fn entries(&self) -> Option<&Arc<Entries>> {
        match &self.contents {
            Contents::Codes { entries, .. } => Some(entries),
            Contents::Rows(_) => None,
        }
    }
}

impl RangeCache {
    /// The beginning of a span that is bounded and not empty, up to where a run of codes ends or the next one begins.
    pub(crate) fn first_piece(&self, span: &kv::Span) -> kv::Span {
        let state = self.state.read();
        let first = state.overlapping(span).find(|(_, run)| run.entries().is_some());
        let end = first.map(|(start, run)| if *start <= span.start { &run.end } else { start });
        kv::Span { start: span.start.clone(), end: end.map_or(&span.end, |end| end.min(&span.end)).clone() }
    }

    /// The entries of a span, if it is that of a run.
    pub(crate) fn codes(&self, span: &kv::Span, ts: Timestamp) -> Result<Arc<Entries>, Watch> {
        let state = self.state.read();
        let run = state.runs.get(&span.start).filter(|run| run.end == span.end && run.since <= ts);
        let missed = Watch { written: state.written, is_sequential: false };
        let (run, entries) = run.zip(run.and_then(Run::entries)).ok_or(missed)?;
        run.was_read.store(true, Relaxed);
        Ok(Arc::clone(entries))
    }

    /// Keeps all entries of a span, as read at a timestamp above which it has no version.
    pub(crate) fn keep_codes(&self, watch: &Watch, span: &kv::Span, since: Timestamp, entries: &Arc<Entries>) {
        let bytes = entries.codes.len() + entries.row_keys.len() + size_of::<u32>() * entries.offsets.capacity();
        let bytes = bytes + span.start.len() + span.end.len() + RUN_OVERHEAD;
        if span.start >= span.end || !self.code_memory.has_room_for_column(bytes) {
            return;
        }
        let mut state = self.state.write();
        if state.is_unchanged(watch) && state.overlapping(span).all(|(_, run)| run.entries().is_none()) {
            state.remove_overlapping(span, |_, _| true);
            let contents = Contents::Codes { entries: Arc::clone(entries), _charge: self.code_memory.charge(bytes) };
            state.insert((&span.start, &span.end), since, contents);
        }
    }

    pub(super) fn is_short_of_codes(&self) -> bool {
        !self.code_memory.has_room_for_column(HEADROOM_BYTES)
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
        let (cache, entries) =
            (RangeCache::new(Arc::default(), Arc::default()), Arc::new(Entries::new(&[], 0..1).unwrap()));
        let (run, ts) = (span("c", "f"), Timestamp(5));
        let miss = || cache.codes(&run, ts).err().expect("nothing is kept");
        let before = miss();
        let during = cache.write_anything(|| {
            cache.keep_codes(&before, &run, ts, &entries);
            miss()
        });
        [before, during].iter().for_each(|watch| cache.keep_codes(watch, &run, ts, &entries));
        let after = miss();
        cache.keep_codes(&after, &run, ts, &entries);
        assert!(cache.codes(&run, ts).is_ok() && cache.codes(&run, Timestamp(4)).is_err());
        cache.keep_codes(&after, &span("a", "d"), ts, &entries);
        assert_eq!(["a", "c", "f"].map(|start| cache.first_piece(&span(start, "z")).end), ["c", "f", "z"]);
    }

    #[test]
    fn codes_take_the_place_of_rows_and_are_never_scanned() {
        let (cache, ts) = (RangeCache::new(Arc::default(), Arc::default()), Timestamp(5));
        let (wide, list) = (span("a", "z"), span("c", "f"));
        cache.keep_rows(&cache.scan(&wide, ts, 10).err().flatten().unwrap(), &wide, ts, &[]);
        assert!(cache.scan(&list, ts, 10).is_ok() && cache.first_piece(&list) == list);
        let watch = cache.codes(&list, ts).err().unwrap();
        cache.keep_codes(&watch, &list, ts, &Arc::new(Entries::new(&[], 0..1).unwrap()));
        cache.keep_rows(&watch, &wide, ts, &[]);
        assert!(cache.codes(&list, ts).is_ok() && cache.scan(&wide, ts, 10).is_err());
        assert!(cache.scan(&span("f", "z"), ts, 10).is_ok());
    }
}
