//! How a replica's versions are distributed over its keys: buckets of [`BUCKET_BYTES`], or larger ones if their [`budget`] needs it.
//!
//! Writes add to their buckets, and a scan counts a bucket anew. That gives a shard's size and its split keys without reading it,
//! and lets garbage collection, and a search for changes, visit only the buckets that were written.
//!
//! # Invariants
//! * A write is noted after the engine has it, and a scan is planned before its cursor opens. So a write is either seen by the
//!   scan or leaves its bucket dirty.
//! * Until then, a search for changes looks at the write itself. A reader that has seen an intent go must find its version.
//! * One scan at a time is under way.

mod budget;
mod stored;

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use bytes::Bytes;
use parking_lot::Mutex;
use proto::Timestamp;
use storage::{Batch, Cf, Operation, Span};

pub(crate) use self::{budget::HistogramBudget, stored::StoredHistogram};
use crate::{
    journal_tails::JournalTails,
    mvcc::{Tally, split_version},
};

/// A written key costs garbage collection at most one bucket, and a bucket costs about a thousandth of its size in memory.
pub(crate) const BUCKET_BYTES: u64 = 128 << 10;

/// Adjacent buckets that are scanned together. A write during the scan leaves all of them dirty.
const RUN_BUCKETS_MAX: usize = 8;

/// Bytes that are counted anew whenever writes pause. More are only if an eighth of them is new.
const CHEAP_BYTES: u64 = 1 << 20;

/// New bytes for each call of `wants_count` that writes must have paused. The scan so stays out of the way of the queries that follow
/// a large write, and garbage collection often does its work first.
const PAUSE_BYTES: u64 = 32 << 20;

/// Samples from which a bucket is divided by them, without a scan.
const SAMPLES_MIN: usize = 512;

/// Samples from which garbage collection divides a bucket by them, in order to read it in steps or on several threads.
const DIVIDING_SAMPLES_MIN: usize = 16;

/// Periodic garbage collection reads a bucket once one in so many of its versions may be dead. Otherwise a few scattered writes
/// would have it read a whole table in each round.
const DEAD_SHARE: u64 = 16;

/// Of the other dirty buckets, a round reads one for so many buckets of the shard, and [`CHEAP_BYTES`] at least.
const ROUNDS_PER_PASS: usize = 64;

/// The histogram of one replica.
#[derive(Debug, Default)]
pub(crate) struct Histogram(Mutex<Buckets>);

/// Buckets that cover a span.
#[derive(Clone, Debug, Default)]
pub(crate) struct Buckets {
    /// In key order; the first starts with the span.
    list: Vec<Bucket>,
    end: Bytes,
    /// Sums over the list.
    size: Size,
    guesses: usize,
    unverified: usize,
    memory_bytes: usize,
    /// New buckets are larger than [`BUCKET_BYTES`] by so many doublings.
    doublings: u32,
    /// Grows with every change other than by a write.
    revision: u64,
    /// Bytes written since the last sample. It carries over between batches, so that every byte is as likely to be sampled.
    unsampled: u64,
    /// Changes with the span, which voids a scan under way.
    generation: u64,
    /// The bytes at the last call of `wants_count`, and whether they were considered since they last changed.
    seen: (u64, bool),
    /// Calls since then.
    paused: u64,
    /// The batch that the engine may have already, and that is not noted yet. Apply writes one at a time.
    writing: Option<Arc<Batch>>,
    /// Begun by the first entry of a journal while every bucket's `newest` is known, and dropped whenever versions come other than by `note`.
    tails: Option<JournalTails>,
}

#[derive(Clone, Debug, Default)]
struct Bucket {
    start: Bytes,
    bytes: u64,
    /// As of the last scan.
    rows: u64,
    /// Those of the bytes that were written since.
    uncounted: u64,
    /// No version is newer, unless it is a guess or unverified.
    newest: Timestamp,
    /// Its numbers are an estimate.
    is_guess: bool,
    /// It was stored some writes ago, so its numbers are close but it may hold any version. Garbage collection reads it in its turn.
    is_unverified: bool,
    /// As of the last scan.
    versions: u64,
    /// About how many versions are garbage, now or at a later safe point: what the last scan has left, and one for each write since.
    dead: u64,
    /// None of them is garbage at an earlier safe point.
    dead_from: Timestamp,
    /// A key for each bucket's worth of bytes that batches have written since the last scan.
    samples: Vec<Bytes>,
}

impl Bucket {
    fn is_dirty(&self) -> bool {
        self.is_guess || self.is_unverified || self.dead > 0
    }

    fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.start.len() + self.samples.iter().map(|sample| sample_bytes(sample)).sum::<usize>()
    }

    /// Takes in its right neighbour.
    fn absorb(&mut self, right: &mut Self) {
        let may_be_dead = |bucket: &Self| bucket.is_dirty().then_some(bucket.dead_from);
        self.dead_from = may_be_dead(self).into_iter().chain(may_be_dead(right)).min().unwrap_or_default();
        self.newest = self.newest.max(right.newest);
        self.is_guess |= right.is_guess;
        self.is_unverified |= right.is_unverified;
        self.bytes += right.bytes;
        self.rows += right.rows;
        self.uncounted += right.uncounted;
        self.versions += right.versions;
        self.dead += right.dead;
        self.samples.append(&mut right.samples);
    }

    /// Whether many samples stand for nearly all of its bytes.
    fn is_well_sampled(&self, bucket_bytes: u64) -> bool {
        self.samples.len() >= SAMPLES_MIN && self.is_covered_by_samples(bucket_bytes)
    }

    fn is_covered_by_samples(&self, bucket_bytes: u64) -> bool {
        !self.is_guess && self.samples.len() as u64 * bucket_bytes >= self.bytes / 8 * 7
    }

    /// Equal parts that start at its samples.
    fn divided(mut self) -> impl Iterator<Item = Self> {
        let mut starts = std::mem::take(&mut self.samples);
        starts.retain(|start| *start > self.start);
        starts.push(self.start.clone());
        starts.sort();
        starts.dedup();
        let parts = starts.len() as u64;
        for count in [&mut self.bytes, &mut self.rows, &mut self.uncounted, &mut self.versions, &mut self.dead] {
            *count = count.div_ceil(parts);
        }
        starts.into_iter().map(move |start| Self { start, ..self.clone() })
    }

    /// The share of it that some of its samples stand for.
    fn part(&self, start: Bytes, samples: Vec<Bytes>) -> Self {
        let fraction = samples.len() as f64 / self.samples.len() as f64;
        let share = |count: u64| (count as f64 * fraction) as u64;
        // Without samples it may still have rows, so it stays to be counted.
        let (bytes, uncounted) = (share(self.bytes).max(1), share(self.uncounted).max(1));
        Self { start, bytes, uncounted, rows: share(self.rows), samples, ..*self }
    }

    fn is_worth_collecting(&self) -> bool {
        self.is_guess || self.dead * DEAD_SHARE > self.versions
    }
}

fn sample_bytes(sample: &[u8]) -> usize {
    size_of::<Bytes>() + sample.len()
}

impl From<Tally> for Bucket {
    fn from(Tally { start, bytes, rows, newest, versions, dead, dead_from }: Tally) -> Self {
        Self { start, bytes, rows, newest, versions, dead, dead_from, ..Self::default() }
    }
}

/// The size of a shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) bytes: u64,
    pub(crate) rows: u64,
}

/// Which buckets a scan is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Those that may hold garbage.
    Collect,
    /// Those that may hold much garbage at a safe point, and a few of those that may hold some.
    CollectPaced(Timestamp),
    /// Those whose rows are not known.
    Count,
    /// Those too coarse to choose a split key by.
    Refine,
}

/// The spans that a scan reads.
pub(crate) struct Scan {
    generation: u64,
    pub(crate) runs: Vec<Run>,
}

impl Scan {
    /// Its spans, in groups that end once they have so many bytes.
    pub(crate) fn steps(self, step_bytes: u64) -> Vec<Vec<Span>> {
        let (mut steps, mut step, mut bytes) = (Vec::new(), Vec::new(), 0);
        for run in self.runs {
            if bytes >= step_bytes {
                steps.push(std::mem::take(&mut step));
                bytes = 0;
            }
            bytes += run.bytes;
            step.push(run.span);
        }
        steps.push(step);
        steps
    }
}

/// Adjacent buckets of a scan.
pub(crate) struct Run {
    pub(crate) span: Span,
    buckets: Range<usize>,
    /// When the scan was planned.
    bytes: u64,
    /// Likewise.
    dead: u64,
}

impl Buckets {
    /// One bucket, of which only a rough size is known.
    pub(crate) fn guess(span: &Span, bytes: u64) -> Self {
        let bucket = Bucket { start: span.start.clone().into(), bytes, is_guess: true, ..Bucket::default() };
        Self { list: vec![bucket], end: span.end.clone().into(), ..Self::default() }.summed()
    }

    fn summed(mut self) -> Self {
        let sum = |of: fn(&Bucket) -> u64| self.list.iter().map(of).sum();
        self.size = Size { bytes: sum(|bucket| bucket.bytes), rows: sum(|bucket| bucket.rows) };
        self.guesses = self.list.iter().filter(|bucket| bucket.is_guess).count();
        self.unverified = self.list.iter().filter(|bucket| bucket.is_unverified).count();
        self.memory_bytes = self.list.iter().map(Bucket::memory_bytes).sum();
        self
    }

    fn bucket_bytes(&self) -> u64 {
        BUCKET_BYTES << self.doublings
    }

    /// Has the unverified ones of some buckets counted soon, because somebody needs to know what is new in them.
    fn verify_soon(&mut self, positions: Range<usize>) {
        for bucket in self.list[positions].iter_mut().filter(|bucket| bucket.is_unverified) {
            self.guesses += usize::from(!bucket.is_guess);
            self.unverified -= 1;
            (bucket.is_guess, bucket.is_unverified) = (true, false);
        }
    }

    fn position(&self, key: &[u8]) -> usize {
        self.list.partition_point(|bucket| bucket.start[..] <= *key).saturating_sub(1)
    }

    fn end_of(&self, position: usize) -> &Bytes {
        self.list.get(position + 1).map_or(&self.end, |next| &next.start)
    }

    /// Positions of the slightly dirty buckets whose turn it is: those written longest ago.
    fn due(&self) -> BTreeSet<usize> {
        let is_waiting = |at: &usize| self.list[*at].is_dirty() && !self.list[*at].is_worth_collecting();
        let mut waiting: Vec<usize> = (0..self.list.len()).filter(is_waiting).collect();
        waiting.sort_by_key(|at| self.list[*at].newest);
        waiting
            .into_iter()
            .take((self.list.len() / ROUNDS_PER_PASS).max(CHEAP_BYTES.div_ceil(self.bucket_bytes()) as usize))
            .collect()
    }

    fn note<'k>(&mut self, versions: impl Iterator<Item = (&'k [u8], Timestamp, usize)>) {
        let mut position = 0;
        for (key, ts, bytes) in versions {
            if self.unverified > 0 && proto::is_journal(key) {
                self.verify_soon(0..self.list.len());
            }
            if proto::is_journal(key) && (self.tails.is_some() || self.guesses == 0) {
                let newest = || self.list.iter().map(|bucket| bucket.newest).max().unwrap_or_default();
                self.tails.get_or_insert_with(|| JournalTails::after(newest())).note(key, ts);
            }
            let end = self.end_of(position);
            if *key < self.list[position].start[..] || (!end.is_empty() && *key >= end[..]) {
                position = self.position(key);
            }
            let bucket = &mut self.list[position];
            bucket.bytes += bytes as u64;
            bucket.uncounted += bytes as u64;
            bucket.dead_from = if bucket.dead == 0 { ts } else { bucket.dead_from.min(ts) };
            bucket.dead += 1;
            bucket.newest = bucket.newest.max(ts);
            self.size.bytes += bytes as u64;
        }
    }

    /// Lets the first query after a large write divide its work, long before a scan has divided the bucket.
    fn sample(&mut self, batch: &Batch) {
        for (version, _, bytes) in versions_of(batch) {
            self.unsampled += bytes as u64;
            if self.unsampled >= self.bucket_bytes() {
                self.unsampled %= self.bucket_bytes();
                let (key, position) = (&version[..version.len() - Cf::VERSION_SUFFIX], self.position(version));
                self.list[position].samples.push(Bytes::copy_from_slice(key));
                self.memory_bytes += sample_bytes(key);
            }
        }
    }

    /// Ascending keys in a span, each with about the bytes up to the next.
    fn pieces(&self, span: &proto::kv::Span) -> Vec<(&Bytes, u64)> {
        let mut pieces = Vec::new();
        for bucket in self.list.iter().skip(self.position(&span.start)).take_while(|bucket| bucket.start < span.end) {
            let bytes = bucket.bytes / (1 + bucket.samples.len() as u64);
            let keys = std::iter::once(&bucket.start).chain(&bucket.samples);
            pieces.extend(keys.filter(|key| (&span.start..&span.end).contains(key)).map(|key| (key, bytes)));
        }
        pieces.sort_by_key(|(key, _)| *key);
        pieces.dedup_by_key(|(key, _)| *key);
        pieces
    }

    /// Positions of the buckets to which the write under way adds a version after a timestamp.
    fn being_written(&self, since: Timestamp) -> BTreeSet<usize> {
        let newer = self.writing.iter().flat_map(|batch| versions_of(batch)).filter(|(_, ts, _)| *ts > since);
        newer.map(|(key, ..)| self.position(key)).collect()
    }

    /// A span without what is known to be no newer than a timestamp at its start; `None` if nothing is left.
    fn tail_of(&self, span: &Span, since: Timestamp) -> Option<Span> {
        let place = proto::table_part(&span.start);
        // The index after the journal's is where its span ends.
        let is_one_journal = proto::is_journal(&span.start)
            && span.end[..] <= [place, &(proto::JOURNAL_INDEX + 1).to_be_bytes()].concat()[..]
            && !span.end.is_empty();
        let bounds = self.tails.as_ref().filter(|_| is_one_journal).and_then(|tails| tails.lower_bounds(place, since));
        let Some(bounds) = bounds else { return Some(span.clone()) };
        let writing = self.writing.iter().flat_map(|batch| versions_of(batch));
        let writing = writing.filter(|(key, ts, _)| *ts > since && span.contains(key)).map(|(key, ..)| key);
        let start = bounds.chain(writing).min()?.max(&span.start[..]);
        (start < &span.end[..]).then(|| Span::new(start, &span.end[..]))
    }

    fn divide_sampled(&mut self) {
        for bucket in std::mem::take(&mut self.list) {
            if bucket.samples.len() >= DIVIDING_SAMPLES_MIN && bucket.is_covered_by_samples(self.bucket_bytes()) {
                self.list.extend(bucket.divided());
            } else {
                self.list.push(bucket);
            }
        }
        *self = std::mem::take(self).summed();
    }

    fn scan_of(&self, is_wanted: impl Fn(&(usize, &Bucket)) -> bool) -> Scan {
        let mut runs: Vec<Run> = Vec::new();
        for (position, bucket) in self.list.iter().enumerate().filter(is_wanted) {
            let end = self.end_of(position).to_vec();
            match runs.last_mut().filter(|run| run.buckets.end == position && run.buckets.len() < RUN_BUCKETS_MAX) {
                Some(run) => {
                    (run.span.end, run.buckets.end) = (end, position + 1);
                    (run.bytes, run.dead) = (run.bytes + bucket.bytes, run.dead + bucket.dead);
                }
                None => {
                    let span = Span::new(bucket.start.to_vec(), end);
                    runs.push(Run { span, buckets: position..position + 1, bytes: bucket.bytes, dead: bucket.dead });
                }
            }
        }
        Scan { generation: self.generation, runs }
    }

    /// Makes a bucket start at a key inside the span; answers its position.
    fn cut(&mut self, key: &[u8]) -> usize {
        let (position, bucket_bytes) = (self.position(key), self.bucket_bytes());
        let bucket = &mut self.list[position];
        if bucket.start[..] >= *key {
            return position;
        }
        if bucket.is_well_sampled(bucket_bytes) {
            let (before, after) = bucket.samples.iter().cloned().partition(|sample| sample[..] < *key);
            let parts = [bucket.part(bucket.start.clone(), before), bucket.part(Bytes::copy_from_slice(key), after)];
            self.list.splice(position..=position, parts);
            return position + 1;
        }
        let (bytes, rows) = (bucket.bytes / 2, bucket.rows / 2);
        if bucket.bytes > 0 {
            *bucket = Bucket { bytes, rows, uncounted: 0, is_guess: true, samples: Vec::new(), ..bucket.clone() };
        }
        let second = Bucket { start: Bytes::copy_from_slice(key), ..bucket.clone() };
        self.list.insert(position + 1, second);
        position + 1
    }
}

/// The key, timestamp and bytes of each version that a batch adds.
fn versions_of(batch: &Batch) -> impl Iterator<Item = (&[u8], Timestamp, usize)> {
    batch.operations().filter_map(|operation| match operation {
        Operation::Put(Cf::Data, key, value) => split_version(key).map(|(_, ts)| (key, ts, key.len() + value.len())),
        _ => None,
    })
}

impl Histogram {
    /// Replaces everything.
    pub(crate) fn reset(&self, buckets: Buckets) {
        self.rearrange(|known| *known = Buckets { doublings: known.doublings, ..buckets });
    }

    fn rearrange<T>(&self, change: impl FnOnce(&mut Buckets) -> T) -> T {
        let mut buckets = self.0.lock();
        let (generation, revision) = (buckets.generation + 1, buckets.revision + 1);
        let outcome = change(&mut buckets);
        *buckets = Buckets { generation, revision, tails: None, ..std::mem::take(&mut *buckets).summed() };
        outcome
    }

    /// Takes out the buckets from a key on, for a shard that is split off.
    pub(crate) fn split_off(&self, key: &Bytes) -> Buckets {
        self.rearrange(|buckets| {
            let position = buckets.cut(key);
            let (list, end) = (buckets.list.split_off(position), std::mem::replace(&mut buckets.end, key.clone()));
            Buckets { list, end, ..Buckets::default() }.summed()
        })
    }

    /// Appends the buckets of the right neighbour.
    pub(crate) fn append(&self, right: &Self) {
        let right = right.0.lock().clone();
        self.rearrange(|buckets| {
            buckets.list.extend(right.list);
            buckets.end = right.end;
        });
    }

    /// Notes that every version in a part of the span is gone.
    pub(crate) fn clear(&self, span: &Span) {
        self.replace(span, vec![Tally::default()]);
    }

    /// Notes all that a part of the span holds, as one or more tallies.
    pub(crate) fn replace(&self, span: &Span, mut tallies: Vec<Tally>) {
        self.rearrange(|buckets| {
            let first = buckets.cut(&span.start);
            let is_to_end = span.end.is_empty() || (!buckets.end.is_empty() && span.end[..] >= buckets.end[..]);
            let behind = if is_to_end { buckets.list.len() } else { buckets.cut(&span.end) };
            if first < behind {
                tallies[0].start = buckets.list[first].start.clone();
                buckets.list.splice(first..behind, tallies.into_iter().map(Bucket::from));
            }
        });
    }

    /// Notes versions that were loaded, which nobody reads yet: the key, timestamp and bytes of each.
    pub(crate) fn note<'k>(&self, versions: impl Iterator<Item = (&'k [u8], Timestamp, usize)>) {
        self.0.lock().note(versions);
    }

    /// Runs the write of a batch to the engine, and notes its versions.
    pub(crate) fn write<T>(&self, batch: &Arc<Batch>, write: impl FnOnce() -> T) -> T {
        let before = self.0.lock().writing.replace(Arc::clone(batch));
        assert!(before.is_none(), "a replica writes one batch at a time");
        let outcome = write();
        let mut buckets = self.0.lock();
        buckets.note(versions_of(batch));
        buckets.sample(batch);
        buckets.writing = None;
        outcome
    }

    pub(crate) fn size(&self) -> Size {
        self.0.lock().size
    }

    /// The bytes at which a scan is to begin a new bucket.
    pub(crate) fn bucket_bytes(&self) -> u64 {
        self.0.lock().bucket_bytes()
    }

    fn set_bucket_bytes(&self, bytes: u64) {
        self.0.lock().doublings = (bytes / BUCKET_BYTES).ilog2();
    }

    fn memory_bytes(&self) -> usize {
        self.0.lock().memory_bytes
    }

    /// Merges buckets up to a size, and keeps a sample for as many bytes.
    fn coarsen(&self, bucket_bytes: u64) {
        self.rearrange(|buckets| {
            buckets.list.dedup_by(|right, left| {
                let fits = left.bytes + right.bytes / 2 <= bucket_bytes;
                if fits {
                    left.absorb(right);
                }
                fits
            });
            buckets.list.shrink_to_fit();
            for bucket in buckets.list.iter_mut().filter(|bucket| !bucket.samples.is_empty()) {
                let (had, kept) = (bucket.samples.len(), bucket.bytes.div_ceil(bucket_bytes) as usize);
                if kept < had {
                    bucket.samples.sort();
                    bucket.samples = (0..kept).map(|at| bucket.samples[at * had / kept].clone()).collect();
                }
            }
        });
    }

    /// Whether a scan to count is due: the size is a guess, or writes have paused since the last call and it is worth it.
    pub(crate) fn wants_count(&self) -> bool {
        let mut buckets = self.0.lock();
        let is_quiet = buckets.seen.0 == buckets.size.bytes;
        let was_considered = buckets.seen.1;
        buckets.seen = (buckets.size.bytes, is_quiet);
        buckets.paused = if is_quiet { buckets.paused + 1 } else { 0 };
        if buckets.guesses > 0 || !is_quiet || was_considered {
            return buckets.guesses > 0;
        }
        let written = || buckets.list.iter().filter(|bucket| bucket.uncounted > 0);
        let (bytes, new): (u64, u64) = (written().map(|of| of.bytes).sum(), written().map(|of| of.uncounted).sum());
        buckets.seen.1 = buckets.paused > new / PAUSE_BYTES;
        buckets.seen.1 && new > 0 && (bytes <= CHEAP_BYTES || new * 8 >= bytes)
    }

    /// Ascending keys from the first on, each with the bytes up to the next.
    pub(crate) fn sizes(&self) -> Vec<(Bytes, u64)> {
        let (mut sizes, bucket_bytes) = (Vec::new(), self.bucket_bytes());
        for bucket in &self.0.lock().list {
            let samples = if bucket.is_well_sampled(bucket_bytes) { &bucket.samples[..] } else { &[] };
            let bytes = bucket.bytes / (1 + samples.len() as u64);
            sizes.extend(std::iter::once(&bucket.start).chain(samples).map(|key| (key.clone(), bytes)));
        }
        sizes.sort();
        sizes
    }

    /// Keys in ascending spans, each with about the bytes up to the next.
    pub(crate) fn blocks(&self, spans: &[proto::kv::Span]) -> Vec<(Bytes, u64)> {
        let buckets = self.0.lock();
        spans.iter().flat_map(|span| buckets.pieces(span)).map(|(start, bytes)| (start.clone(), bytes)).collect()
    }

    /// The parts of a span that may have versions after a timestamp.
    pub(crate) fn written_after(&self, span: &Span, since: Timestamp) -> Vec<Span> {
        let mut buckets = self.0.lock();
        let Some(span) = &buckets.tail_of(span, since) else { return Vec::new() };
        if buckets.unverified > 0 {
            let first = buckets.position(&span.start);
            let behind = buckets.list.partition_point(|bucket| span.end.is_empty() || bucket.start[..] < span.end[..]);
            buckets.verify_soon(first..behind.max(first));
        }
        let onward = buckets.list.iter().enumerate().skip(buckets.position(&span.start));
        let inside = onward.take_while(|(_, bucket)| span.end.is_empty() || bucket.start[..] < span.end[..]);
        let mut parts: Vec<Span> = Vec::new();
        let writing = buckets.being_written(since);
        let is_newer =
            |(at, bucket): &(usize, &Bucket)| bucket.is_guess || bucket.newest > since || writing.contains(at);
        for (position, bucket) in inside.filter(is_newer) {
            let end = &buckets.end_of(position)[..];
            let end = if !end.is_empty() && span.contains(end) { end } else { &span.end };
            match parts.last_mut().filter(|part| part.end == bucket.start) {
                Some(part) => part.end = end.to_vec(),
                None => parts.push(Span::new(bucket.start.as_ref().max(&span.start[..]), end)),
            }
        }
        parts
    }

    /// Plans a scan, while no other is under way.
    pub(crate) fn plan(&self, purpose: Purpose) -> Scan {
        let mut buckets = self.0.lock();
        if matches!(purpose, Purpose::Collect | Purpose::CollectPaced(_)) {
            buckets.divide_sampled();
        }
        let due = if matches!(purpose, Purpose::CollectPaced(_)) { buckets.due() } else { BTreeSet::new() };
        let size = buckets.bucket_bytes();
        let is_wanted = |(position, bucket): &(usize, &Bucket)| match purpose {
            Purpose::Collect => bucket.is_dirty(),
            Purpose::CollectPaced(safe) if !bucket.is_guess && bucket.dead_from > safe => false,
            Purpose::CollectPaced(_) => bucket.is_worth_collecting() || due.contains(position),
            Purpose::Count => bucket.is_guess || bucket.uncounted > 0,
            Purpose::Refine => bucket.is_guess || (bucket.uncounted > 2 * size && !bucket.is_well_sampled(size)),
        };
        buckets.scan_of(is_wanted)
    }

    /// Plans a scan of the dirty buckets that start in ascending spans.
    pub(crate) fn plan_step(&self, spans: &[Span]) -> Scan {
        self.0.lock().scan_of(|(_, bucket)| {
            let before = &spans[..spans.partition_point(|span| span.start[..] <= bucket.start[..])];
            bucket.is_dirty() && before.last().is_some_and(|span| span.contains(&bucket.start))
        })
    }

    /// Takes over what a scan has found in each of its runs. Answers whether any bucket is dirty.
    pub(crate) fn finish(&self, scan: &Scan, found: Vec<Vec<Tally>>) -> bool {
        let mut buckets = self.0.lock();
        if buckets.generation != scan.generation {
            return true;
        }
        let (mut list, mut next) = (Vec::with_capacity(buckets.list.len()), 0);
        for (run, tallies) in scan.runs.iter().zip(found) {
            list.extend_from_slice(&buckets.list[next..run.buckets.start]);
            next = run.buckets.end;
            let old = &buckets.list[run.buckets.clone()];
            assert!(old[0].start == run.span.start, "one scan at a time rearranges the buckets");
            let meanwhile = old.iter().map(|bucket| bucket.bytes).sum::<u64>() - run.bytes;
            let missed = old.iter().map(|bucket| bucket.newest).max().filter(|_| meanwhile > 0).unwrap_or_default();
            // Where those went is not known, and the scan may have seen some of them.
            let share = meanwhile.div_ceil(tallies.len() as u64);
            let written = (old.iter().map(|bucket| bucket.dead).sum::<u64>() - run.dead).div_ceil(tallies.len() as u64);
            list.extend(tallies.into_iter().map(Bucket::from).map(|counted| Bucket {
                newest: counted.newest.max(missed),
                bytes: counted.bytes + share,
                uncounted: share,
                dead: counted.dead + written,
                dead_from: if written > 0 { Timestamp::ZERO } else { counted.dead_from },
                ..counted
            }));
        }
        list.extend_from_slice(&buckets.list[next..]);
        list.dedup_by(|bucket, _| bucket.bytes == 0 && !bucket.is_dirty());
        let revision = buckets.revision + u64::from(!scan.runs.is_empty());
        *buckets = Buckets { list, revision, ..std::mem::take(&mut *buckets) }.summed();
        buckets.list.iter().any(Bucket::is_dirty)
    }
}

#[cfg(test)]
mod tests;
