//! What writes, scans and changes of the range make of the buckets.

use super::*;

fn tally(start: &'static str, bytes: u64) -> Tally {
    Tally { start: start.into(), bytes, rows: 1, newest: Timestamp(5), versions: 100, ..Tally::default() }
}

/// Clean buckets of 100 bytes at a, g, m and t.
fn counted() -> Histogram {
    let histogram = Histogram::default();
    histogram.reset(Buckets::guess(&Span::new("a", "z"), 7));
    assert!(histogram.wants_count());
    let scan = histogram.plan(Purpose::Count);
    assert!(!histogram.finish(&scan, vec![["a", "g", "m", "t"].map(|start| tally(start, 100)).into()]));
    histogram
}

fn dirty(histogram: &Histogram) -> Vec<Span> {
    histogram.plan(Purpose::Collect).runs.into_iter().map(|run| run.span).collect()
}

fn write(histogram: &Histogram, key: &str) {
    histogram.note([(key.as_bytes(), Timestamp(9), 10)].into_iter());
}

#[test]
fn garbage_is_looked_for_only_where_something_was_written() {
    let histogram = counted();
    assert_eq!(dirty(&histogram), []);
    ["u", "b", "m"].into_iter().for_each(|key| write(&histogram, key));
    assert_eq!(dirty(&histogram), [Span::new("a", "g"), Span::new("m", "z")]);
    assert_eq!(histogram.size(), Size { bytes: 430, rows: 4 });
    let written_after = |ts| histogram.written_after(&Span::new("c", "v"), Timestamp(ts));
    assert_eq!(written_after(4), [Span::new("c", "v")]);
    assert_eq!(written_after(5), [Span::new("c", "g"), Span::new("m", "v")]);
    assert_eq!(written_after(9), []);
}

#[test]
fn periodic_collection_waits_until_the_safe_point_has_reached_a_write() {
    let histogram = counted();
    write(&histogram, "b");
    assert_eq!([8, 9].map(|safe| histogram.plan(Purpose::CollectPaced(Timestamp(safe))).runs.len()), [0, 1]);
}

#[test]
fn a_large_write_can_be_divided_before_it_is_counted() {
    let (histogram, value) = (counted(), vec![0; BUCKET_BYTES as usize]);
    let version = |at| (crate::mvcc::version_key(&[b'h', at], Timestamp(9)), value.clone());
    histogram.write(&Arc::new(Batch::of_entries(Cf::Data, (0..9).map(version))), || ());
    let table = proto::kv::Span { start: "h".into(), end: "i".into() };
    let starts = |table| histogram.blocks(&[table]).iter().map(|(start, _)| start[1]).collect::<Vec<_>>();
    assert_eq!(starts(table.clone()), [0, 1, 2, 3, 4, 5, 6, 7, 8]);
    for at in 9..17 {
        let small = (crate::mvcc::version_key(&[b'h', at], Timestamp(9)), vec![0; BUCKET_BYTES as usize / 4]);
        histogram.write(&Arc::new(Batch::of_entries(Cf::Data, [small])), || ());
    }
    assert_eq!(starts(table)[9..], [12, 16]);
}

#[test]
fn a_very_large_write_is_split_by_its_samples_and_counted_later() {
    let (histogram, key) = (counted(), |at: u16| [&b"h"[..], &at.to_be_bytes()].concat());
    for at in 0..1000 {
        let version = (crate::mvcc::version_key(&key(at), Timestamp(9)), vec![0; BUCKET_BYTES as usize]);
        histogram.write(&Arc::new(Batch::of_entries(Cf::Data, [version])), || ());
    }
    assert!(histogram.plan(Purpose::Refine).runs.is_empty() && histogram.sizes().len() > 1000);
    let right = histogram.split_off(&key(600).into());
    assert_eq!([histogram.size(), right.size].map(|size| size.bytes / BUCKET_BYTES / 10), [60, 40]);
    assert_eq!([(); 5].map(|()| histogram.wants_count()), [false, false, false, true, false]);
    assert_eq!(histogram.written_after(&Span::new(key(5), key(6)), Timestamp(8)).len(), 1);
}

#[test]
fn a_search_in_a_journal_skips_old_entries_and_misses_no_late_one() {
    let key = |rest: &[u32]| [&[100], rest].concat().into_iter().flat_map(u32::to_be_bytes).collect::<Vec<u8>>();
    let entry = |number: u32| key(&[proto::JOURNAL_INDEX, number]);
    let (histogram, journal) = (counted(), Span::new(key(&[proto::JOURNAL_INDEX]), key(&[u32::MAX])));
    histogram.reset(Buckets::guess(&Span::new("", ""), 0));
    histogram.finish(&histogram.plan(Purpose::Count), vec![vec![tally("", 100)]]);
    let write = |number, ts| histogram.note([(&entry(number)[..], Timestamp(ts), 10)].into_iter());
    let start = |since| histogram.written_after(&journal, Timestamp(since)).first().map(|part| part.start.clone());
    (0..3200).for_each(|number| write(number, 10 + u64::from(number)));
    assert_eq!([start(3209), start(3200), start(20)], [None, Some(entry(3168)), Some(journal.start.clone())]);

    let mut batch = Batch::default();
    let late = crate::mvcc::version_key(&entry(7), Timestamp(4000));
    batch.put(Cf::Data, late.clone(), [2]);
    histogram.write(&Arc::new(batch), || assert_eq!(start(3209), Some(late.clone())));
    assert_eq!(start(3209), Some(late));
    histogram.clear(&Span::new("x", "y"));
    assert_eq!(start(3209), Some(journal.start.clone()));
}

#[test]
fn a_search_for_changes_finds_a_write_as_soon_as_the_engine_may_have_it() {
    let (histogram, mut batch) = (counted(), Batch::default());
    batch.put(Cf::Data, crate::mvcc::version_key(b"h", Timestamp(9)), [2]);
    let changed = || histogram.written_after(&Span::new("a", "z"), Timestamp(5));
    histogram.write(&Arc::new(batch), || {
        assert_eq!(changed(), [Span::new("g", "m")]);
        histogram.finish(&histogram.plan(Purpose::Collect), Vec::new());
        assert_eq!(changed(), [Span::new("g", "m")]);
    });
    assert_eq!(changed(), [Span::new("g", "m")]);
}

#[test]
fn periodic_collection_takes_dense_garbage_at_once_and_sparse_garbage_in_turns() {
    let histogram = counted();
    let starts: Vec<_> = "a b c d e f g h i j k l".split(' ').collect();
    histogram.replace(&Span::new("a", "z"), starts.iter().map(|start| tally(start, 100)).collect());
    starts.into_iter().chain(["l"; 6]).for_each(|key| write(&histogram, key));
    let round = || {
        let scan = histogram.plan(Purpose::CollectPaced(Timestamp::MAX));
        let clean = |run: &Run| vec![Tally { start: run.span.start.clone().into(), ..tally("", 100) }];
        let is_dirty = histogram.finish(&scan, scan.runs.iter().map(clean).collect());
        (scan.runs.into_iter().map(|run| run.span).collect::<Vec<_>>(), is_dirty)
    };
    assert_eq!(round(), (vec![Span::new("a", "i"), Span::new("l", "z")], true));
    assert_eq!(round(), (vec![Span::new("i", "l")], false));
}

#[test]
fn a_write_during_a_scan_leaves_its_bucket_dirty() {
    let histogram = counted();
    ["b", "u"].into_iter().for_each(|key| write(&histogram, key));
    let scan = histogram.plan(Purpose::Collect);
    write(&histogram, "v");
    assert!(histogram.finish(&scan, vec![vec![tally("a", 50)], vec![tally("t", 50)]]));
    assert_eq!(dirty(&histogram), [Span::new("t", "z")]);
    assert_eq!(histogram.size().bytes, 310);
}

#[test]
fn a_split_voids_a_scan_and_a_merge_restores_the_whole() {
    let (histogram, right) = (counted(), Histogram::default());
    write(&histogram, "u");
    let scan = histogram.plan(Purpose::Collect);
    right.reset(histogram.split_off(&"m".into()));
    histogram.finish(&scan, vec![vec![tally("t", 0)]]);
    assert_eq!((histogram.size().bytes, right.size().bytes), (200, 210));
    histogram.append(&right);
    assert_eq!((histogram.size().bytes, dirty(&histogram)), (410, vec![Span::new("t", "z")]));
}

#[test]
fn clearing_a_span_leaves_its_edges_to_be_counted() {
    let histogram = counted();
    histogram.clear(&Span::new("c", "t"));
    assert_eq!((histogram.size().bytes, dirty(&histogram)), (150, vec![Span::new("a", "c")]));
    assert!(histogram.wants_count());
}

#[test]
fn rows_are_counted_once_when_writes_pause() {
    let histogram = counted();
    write(&histogram, "b");
    assert_eq!([(); 3].map(|()| histogram.wants_count()), [false, true, false]);
}

#[test]
fn the_garbage_of_a_large_write_is_collected_in_steps_that_outlast_a_split() {
    let (histogram, value) = (counted(), vec![0; BUCKET_BYTES as usize]);
    let version = |at| (crate::mvcc::version_key(&[b'h', at], Timestamp(9)), value.clone());
    histogram.write(&Arc::new(Batch::of_entries(Cf::Data, (0..63).map(version))), || ());
    let steps = histogram.plan(Purpose::CollectPaced(Timestamp(9))).steps(15 * BUCKET_BYTES);
    assert_eq!(steps.iter().map(Vec::len).collect::<Vec<_>>(), [2; 4]);
    let scan = histogram.plan_step(&steps[0]);
    let clean = |run: &Run| vec![Tally { start: run.span.start.clone().into(), ..tally("", 100) }];
    assert!(histogram.finish(&scan, scan.runs.iter().map(clean).collect()));
    histogram.split_off(&steps[3][0].start.clone().into());
    assert_eq!(dirty(&histogram), steps[1..3].concat());
    assert!(histogram.plan_step(&steps[3]).runs.is_empty());
}

/// So many clean buckets of the usual size.
fn large(buckets: u16) -> Histogram {
    let histogram = Histogram::default();
    histogram.reset(Buckets::guess(&Span::new("a", "z"), 7));
    let start = |at: u16| [&b"a"[..], &at.to_be_bytes()].concat().into();
    let tallies = (0..buckets).map(|at| Tally { start: start(at), ..tally("", BUCKET_BYTES) });
    histogram.replace(&Span::new("a", "z"), tallies.collect());
    histogram
}

#[test]
fn histograms_stay_within_their_budget_and_miss_no_write() {
    let (one, other, budget) = (large(8000), large(800), HistogramBudget::default());
    write(&one, "a\x01\x01");
    let sizes = [one.size(), other.size()];
    budget.set(100_000);
    budget.enforce(&[&one, &other]);
    assert!((25_000..=100_000).contains(&(one.memory_bytes() + other.memory_bytes())));
    assert_eq!([one.size(), other.size()], sizes);
    assert!(one.bucket_bytes() > BUCKET_BYTES && other.bucket_bytes() == one.bucket_bytes());
    let written = one.written_after(&Span::new("a", "z"), Timestamp(5));
    assert!(written.len() == 1 && written[0].contains(b"a\x01\x01") && !written[0].contains(b"a\x02\x01"));
    assert_eq!(dirty(&one), written);

    other.clear(&Span::new("a", "z"));
    (0..20).for_each(|_| budget.enforce(&[&other]));
    assert_eq!(other.bucket_bytes(), BUCKET_BYTES);
}

#[test]
fn samples_count_for_the_budget() {
    let (histogram, budget) = (counted(), HistogramBudget::default());
    for at in 0..1000_u16 {
        let key = crate::mvcc::version_key(&[&b"h"[..], &at.to_be_bytes(), &[0; 500]].concat(), Timestamp(9));
        histogram.write(&Arc::new(Batch::of_entries(Cf::Data, [(key, vec![0; BUCKET_BYTES as usize])])), || ());
    }
    assert!(histogram.memory_bytes() > 500_000);
    budget.set(100_000);
    budget.enforce(&[&histogram]);
    assert!(histogram.memory_bytes() <= 100_000);
    let blocks = histogram.blocks(&[proto::kv::Span { start: "h".into(), end: "i".into() }]);
    assert!(blocks.len() > 50, "a query can still divide it");
}

/// A histogram that was stored at position 1 with an estimate of 1000, after a start in another state.
fn restarted(histogram: &Histogram, span: &Span, position: u8, estimate: u64) -> Option<Histogram> {
    let record = histogram.0.lock().clone().encode(stored::State { position: vec![1], estimate: 1000 });
    let (buckets, _) = Buckets::decode(&record, span, &stored::State { position: vec![position], estimate })?;
    Some(Histogram(Mutex::new(buckets)))
}

#[test]
fn a_stored_histogram_is_exact_at_its_position_and_has_the_write_under_way() {
    let (histogram, span) = (counted(), Span::new("a", "z"));
    let batch = Arc::new(Batch::of_entries(Cf::Data, [(crate::mvcc::version_key(b"h", Timestamp(9)), vec![0])]));
    let again = histogram.write(&batch, || restarted(&histogram, &span, 1, 5000)).expect("the same position");
    assert_eq!(again.size(), histogram.size());
    assert_eq!(again.written_after(&span, Timestamp(5)), [Span::new("g", "m")]);
    assert_eq!(dirty(&again), [Span::new("g", "m")]);
    assert!(restarted(&histogram, &Span::new("a", "y"), 1, 1000).is_none());
    assert!(restarted(&histogram, &Span::new("b", "z"), 1, 1000).is_none());
}

#[test]
fn an_outdated_histogram_gives_the_size_and_hides_no_write() {
    let (histogram, span) = (large(6400), Span::new("a", "z"));
    assert!(restarted(&histogram, &span, 2, 2000).is_none());
    let again = restarted(&histogram, &span, 2, 1100).expect("little was written");
    assert_eq!(again.size(), histogram.size());
    assert!(!again.wants_count());
    let buckets = |scan: Scan| scan.runs.iter().map(|run| run.buckets.len()).sum::<usize>();
    assert_eq!(buckets(again.plan(Purpose::CollectPaced(Timestamp(1)))), 6400 / ROUNDS_PER_PASS);
    assert_eq!(buckets(again.plan(Purpose::Collect)), 6400);
    let still = restarted(&again, &span, 1, 1000).expect("the same position");
    assert_eq!(still.written_after(&span, Timestamp::MAX), [span]);

    let asked = Span::new("a\x01\x01", "a\x01\x03");
    assert_eq!(again.written_after(&asked, Timestamp::MAX), [asked]);
    assert!(again.wants_count());
    assert_eq!(buckets(again.plan(Purpose::Count)), 2, "what a search for changes had to read is counted");
}
