//! Scans that skip empty spans, compared with plain scans of the same engine.

use std::{ops::Range, sync::Arc};

use proptest::prelude::*;
use proto::Timestamp;
use storage::{Batch, Cf, Engine, MemoryEngine, Span};

use super::{ENTRIES_MAX, EmptySpans, verify};
use crate::mvcc::{Direction, GapFinder, SpanScans, VersionCursor, collect, find_gaps, stored_value, version_key};

/// Key and commit timestamp of each row of a scan.
type Rows = Vec<(u8, u64)>;

const KEYS: u8 = 48;

struct Fixture {
    engine: Arc<dyn Engine>,
    cache: Arc<EmptySpans>,
    /// Timestamp of the last write.
    now: u64,
}

impl Fixture {
    fn new() -> Self {
        let engine: Arc<dyn Engine> = Arc::new(MemoryEngine::default());
        let cache = Arc::new(EmptySpans::new(Arc::clone(&engine), Span::default()));
        Self { engine, cache, now: 0 }
    }

    /// Keys 0 to 39 are put at 1, and all but the last are deleted at 2.
    fn queue() -> Self {
        let mut fixture = Self::new();
        fixture.write(0..40, true);
        fixture.write(0..39, false);
        fixture
    }

    fn batch(&mut self, keys: Range<u8>, is_put: bool) -> Batch {
        self.now += 1;
        let mut batch = Batch::default();
        for key in keys {
            let value = stored_value(is_put.then_some(&b"v"[..])).concat();
            batch.put(Cf::Data, version_key(&[key], Timestamp(self.now)), value);
        }
        batch
    }

    fn write(&mut self, keys: Range<u8>, is_put: bool) {
        let batch = self.batch(keys, is_put);
        self.cache.write(&batch, || self.engine.write(&batch)).expect("memory takes every write");
    }

    fn plain(&self, span: &Span, ts: u64, direction: Direction) -> Rows {
        rows(VersionCursor::open(self.engine.as_ref(), span, Timestamp(ts), direction).expect("opens"))
    }

    fn scan(&self, span: &Span, ts: u64, direction: Direction) -> Rows {
        let found = rows(self.cache.scan(span.clone(), Timestamp(ts), direction).expect("opens"));
        assert_eq!(found, self.plain(span, ts, direction));
        found
    }

    fn scan_newest(&self) -> Rows {
        self.scan(&Span::default(), self.now, Direction::Forward)
    }

    /// The keys whose versions a reader does not look at.
    fn skipped(&self, ts: u64) -> Vec<u8> {
        let view = self.cache.view(&Span::default(), Timestamp(ts));
        (0..KEYS).filter(|key| view.empty.iter().any(|span| span.contains(&[*key]))).collect()
    }

    fn collect(&self, safe: u64) {
        let gaps = GapFinder::new(Arc::clone(&self.cache), Span::default(), Direction::Forward);
        collect(self.engine.as_ref(), &Span::default(), Timestamp(safe), u64::MAX, Some(gaps)).expect("collects");
    }
}

fn rows(mut cursor: VersionCursor) -> Rows {
    let mut rows = Vec::new();
    while cursor.advance().expect("moves") {
        rows.push((cursor.key()[0], cursor.commit_ts().0));
    }
    rows
}

fn span(keys: &Range<u8>) -> Span {
    Span::new([keys.start], [keys.end])
}

#[test]
fn long_gaps_of_a_large_deletion_are_known_before_any_scan() {
    let mut fixture = Fixture::new();
    fixture.write(0..40, true);
    [0..3, 6..27].into_iter().for_each(|keys| fixture.write(keys, false));
    find_gaps(&fixture.cache, &[0, 8, 16, 24, 32].map(|key| vec![key]), &[40]).expect("reads");
    assert_eq!(fixture.skipped(fixture.now), Vec::from_iter(8..27));
    assert_eq!(fixture.scan_newest().len(), 16);
}

#[test]
fn a_scan_in_either_direction_spares_later_ones_the_deleted_keys() {
    for direction in [Direction::Forward, Direction::Reverse] {
        let fixture = Fixture::queue();
        assert_eq!(fixture.scan(&Span::default(), 2, direction), [(39, 1)]);
        assert_eq!(fixture.skipped(2), Vec::from_iter(0..39));
        // Written behind the cache's back, a key shows whether the span is read.
        let hidden =
            Batch::of_entries(Cf::Data, [(version_key(&[7], Timestamp(3)), stored_value(Some(b"v")).concat())]);
        fixture.engine.write(&hidden).expect("memory takes every write");
        assert_eq!(rows(fixture.cache.scan(Span::default(), Timestamp(3), direction).expect("opens")), [(39, 1)]);
    }
}

#[test]
fn an_older_snapshot_still_reads_the_deleted_rows() {
    let mut fixture = Fixture::queue();
    fixture.scan_newest();
    assert_eq!(fixture.scan(&Span::default(), 1, Direction::Forward).len(), 40);
    fixture.write(39..47, false);
    fixture.scan_newest();
    assert_eq!(fixture.skipped(2), Vec::from_iter(0..39), "later deletions are an entry of their own");
    assert_eq!(fixture.scan(&Span::default(), 2, Direction::Forward), [(39, 1)]);
}

#[test]
fn a_write_takes_only_its_key_out_of_a_span() {
    let mut fixture = Fixture::queue();
    fixture.scan_newest();
    fixture.write(20..21, true);
    assert_eq!(fixture.skipped(3), Vec::from_iter((0..20).chain(21..39)));
    assert_eq!(fixture.scan_newest(), [(20, 3), (39, 1)]);
}

#[test]
fn a_write_during_a_verification_is_cut_out_of_its_result() {
    let mut fixture = Fixture::queue();
    let unknown = fixture.cache.state.write().begin_verifying(&span(&(0..39))).expect("nothing is under way");
    let mut found = Vec::new();
    verify(fixture.engine.as_ref(), unknown, &mut found).expect("reads");
    fixture.write(20..21, true);
    assert!(fixture.cache.state.write().end_verifying(found, &[vec![5], vec![30]]));
    assert_eq!(fixture.skipped(3), Vec::from_iter(0..20));
    assert_eq!(fixture.scan_newest(), [(20, 3), (39, 1)]);
}

#[test]
fn nothing_is_added_while_a_write_is_on_its_way_to_the_engine() {
    let mut fixture = Fixture::queue();
    let batch = fixture.batch(20..21, true);
    fixture.cache.write_within(&span(&(20..21)), || {
        assert_eq!(fixture.scan_newest(), [(39, 1)]);
        fixture.engine.write(&batch).expect("memory takes every write");
    });
    assert!(fixture.skipped(3).is_empty());
}

#[test]
fn a_gap_in_an_old_view_does_not_hide_a_later_write() {
    let mut fixture = Fixture::queue();
    let view = fixture.cache.view(&Span::default(), Timestamp(2));
    fixture.write(20..21, true);
    assert_eq!(rows(view.scan(Span::default(), Direction::Forward).expect("opens")), [(39, 1)]);
    assert_eq!(fixture.scan_newest(), [(20, 3), (39, 1)]);
}

#[test]
fn keys_that_a_split_gave_away_are_never_skipped() {
    let fixture = Fixture::queue();
    fixture.scan_newest();
    fixture.cache.set_range(span(&(0..10)));
    assert!(fixture.skipped(2).is_empty());
    fixture.scan_newest();
    assert_eq!(fixture.skipped(2), Vec::from_iter(0..10));
}

#[test]
fn a_span_that_ends_among_the_versions_of_a_key_brings_none_of_them_back() {
    let fixture = Fixture::queue();
    fixture.scan(&Span::new([0_u8], version_key(&[30], Timestamp(1))), 2, Direction::Forward);
    assert_eq!(fixture.scan_newest(), [(39, 1)]);
}

#[test]
fn garbage_collection_reports_the_keys_that_it_drops() {
    let fixture = Fixture::queue();
    fixture.collect(2);
    assert_eq!(fixture.skipped(2), Vec::from_iter(0..39));
}

#[derive(Clone, Debug)]
enum Step {
    Write(Range<u8>, bool),
    /// Puts keys without a batch passing through the cache.
    Load(Range<u8>),
    DeleteRange(Range<u8>),
    /// With a safe point this far in the past.
    Collect(u64),
    /// At a timestamp this far in the past.
    Scan(Range<u8>, u64, Direction),
    /// Takes a view this far in the past, which is read after all other steps.
    View(u64, Direction),
}

fn keys(count_max: u8) -> impl Strategy<Value = Range<u8>> {
    (0..KEYS, 1..=count_max).prop_map(|(start, count)| start..KEYS.min(start + count))
}

fn directions() -> impl Strategy<Value = Direction> {
    any::<bool>().prop_map(|forward| if forward { Direction::Forward } else { Direction::Reverse })
}

fn steps() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => keys(3).prop_map(|keys| Step::Write(keys, true)),
        4 => keys(20).prop_map(|keys| Step::Write(keys, false)),
        1 => keys(3).prop_map(Step::Load),
        1 => keys(6).prop_map(Step::DeleteRange),
        1 => (0_u64..6).prop_map(Step::Collect),
        8 => (keys(KEYS), 0_u64..4, directions()).prop_map(|(keys, age, direction)| Step::Scan(keys, age, direction)),
        1 => (0_u64..4, directions()).prop_map(|(age, direction)| Step::View(age, direction)),
    ]
}

fn run(steps: Vec<Step>) {
    let (mut fixture, whole) = (Fixture::new(), Span::default());
    let mut views = Vec::new();
    for step in steps {
        match step {
            Step::Write(keys, is_put) => fixture.write(keys, is_put),
            Step::Load(keys) => {
                let batch = fixture.batch(keys.clone(), true);
                let from = Span::new([keys.start], "");
                fixture.cache.write_within(&from, || fixture.engine.write(&batch)).expect("memory takes every write");
            }
            Step::DeleteRange(keys) => {
                let mut batch = Batch::default();
                batch.delete_range(Cf::Data, span(&keys));
                fixture.cache.write(&batch, || fixture.engine.write(&batch)).expect("memory takes every write");
            }
            Step::Collect(age) => fixture.collect(fixture.now.saturating_sub(age)),
            Step::Scan(keys, age, direction) => {
                fixture.scan(&span(&keys), fixture.now.saturating_sub(age), direction);
            }
            Step::View(age, direction) => {
                let ts = fixture.now.saturating_sub(age);
                views.push((
                    fixture.cache.view(&whole, Timestamp(ts)),
                    direction,
                    fixture.plain(&whole, ts, direction),
                ));
            }
        }
        let state = fixture.cache.state.read();
        assert!(state.entries.len() <= ENTRIES_MAX);
        assert!(state.entries.is_sorted_by(|a, b| a.span.end <= b.span.start));
    }
    for (view, direction, expected) in views {
        assert_eq!(rows(view.scan(Span::default(), direction).expect("opens")), expected);
    }
    for ts in 0..=fixture.now {
        fixture.scan(&whole, ts, Direction::Forward);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn scans_agree_with_plain_ones_whatever_is_written(history in prop::collection::vec(steps(), 1..80)) {
        run(history);
    }

    #[test]
    fn scans_that_share_a_cursor_agree_with_plain_ones(
        writes in prop::collection::vec((0..KEYS, 1..6u8, prop::bool::weighted(0.7)), 1..30),
        mut scans in prop::collection::vec((0..KEYS, 1..8u8, 1..6usize), 1..16),
        (is_sorted, is_reverse, is_cached) in any::<(bool, bool, bool)>(),
    ) {
        let mut fixture = Fixture::new();
        writes.into_iter().for_each(|(key, count, is_put)| fixture.write(key..key + count, is_put));
        if is_cached {
            fixture.scan_newest();
        }
        let direction = if is_reverse { Direction::Reverse } else { Direction::Forward };
        if is_sorted {
            scans.sort_by_key(|(key, ..)| if is_reverse { KEYS - key } else { *key });
        }
        for ts in [fixture.now, fixture.now / 2] {
            let mut shared = SpanScans::new(&fixture.cache, Span::default(), Timestamp(ts), direction);
            for (key, count, wanted) in &scans {
                let span = span(&(*key..key + count));
                if shared.has_passed(&span.start, &span.end) {
                    prop_assert_eq!(fixture.plain(&span, ts, direction), Rows::new());
                    continue;
                }
                let (cursor, mut found) = (shared.start(span.clone()).expect("starts"), Rows::new());
                while found.len() < *wanted && cursor.advance().expect("moves") {
                    found.push((cursor.key()[0], cursor.commit_ts().0));
                }
                let expected: Rows = fixture.plain(&span, ts, direction).into_iter().take(*wanted).collect();
                prop_assert_eq!(found, expected);
            }
        }
    }
}
