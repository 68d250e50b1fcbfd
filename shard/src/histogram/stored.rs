//! A replica's histogram in its engine, so that a restart need not read the replica to count it.
//!
//! The record names the position of the state machine up to which it has every version. It is written after the versions that it
//! describes, and a crash leaves the engine a prefix of its writes. So a replica that starts at that position gets an exact histogram,
//! and replaying the log keeps it so. At any other position, also after an older binary has run, the buckets are *unverified*.

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use proto::Timestamp;
use storage::{Batch, Cf, Span};

use super::{Bucket, Buckets, CHEAP_BYTES, versions_of};
use crate::{apply::Shared, local};

/// The first byte of the record. One with another is ignored.
const FORMAT: u8 = 1;

/// Looks after which a histogram that keeps changing is stored all the same.
const LOOKS_MAX: u32 = 20;

/// An outdated record is of no use if the engine's estimate of the shard's size has changed by more than one part in so many.
const DRIFT_SHARE: u64 = 4;

#[derive(Clone, PartialEq, Message)]
struct Record {
    #[prost(bytes = "vec", tag = "1")]
    position: Vec<u8>,
    /// The engine's, which tells later whether much was written meanwhile.
    #[prost(uint64, tag = "2")]
    estimate: u64,
    #[prost(message, repeated, tag = "3")]
    buckets: Vec<StoredBucket>,
    #[prost(bytes = "vec", tag = "4")]
    end: Vec<u8>,
}

/// The fields of a [`Bucket`]. Keys are copies, so that no bucket keeps the whole record in memory.
#[derive(Clone, PartialEq, Message)]
struct StoredBucket {
    #[prost(bytes = "vec", tag = "1")]
    start: Vec<u8>,
    #[prost(uint64, tag = "2")]
    bytes: u64,
    #[prost(uint64, tag = "3")]
    rows: u64,
    #[prost(uint64, tag = "4")]
    uncounted: u64,
    #[prost(uint64, tag = "5")]
    newest: u64,
    #[prost(bool, tag = "6")]
    is_guess: bool,
    #[prost(bool, tag = "7")]
    is_unverified: bool,
    #[prost(uint64, tag = "8")]
    versions: u64,
    #[prost(uint64, tag = "9")]
    dead: u64,
    #[prost(uint64, tag = "10")]
    dead_from: u64,
    #[prost(bytes = "vec", repeated, tag = "11")]
    samples: Vec<Vec<u8>>,
}

impl From<&Bucket> for StoredBucket {
    fn from(bucket: &Bucket) -> Self {
        let Bucket { bytes, rows, uncounted, is_guess, is_unverified, versions, dead, .. } = *bucket;
        let (start, newest, dead_from) = (bucket.start.to_vec(), bucket.newest.0, bucket.dead_from.0);
        let samples = bucket.samples.iter().map(|sample| sample.to_vec()).collect();
        Self { start, bytes, rows, uncounted, newest, is_guess, is_unverified, versions, dead, dead_from, samples }
    }
}

impl From<StoredBucket> for Bucket {
    fn from(stored: StoredBucket) -> Self {
        let StoredBucket { bytes, rows, uncounted, is_guess, is_unverified, versions, dead, .. } = stored;
        let (start, newest, dead_from) = (stored.start.into(), Timestamp(stored.newest), Timestamp(stored.dead_from));
        let samples = stored.samples.into_iter().map(Bytes::from).collect();
        Self { start, bytes, rows, uncounted, newest, is_guess, is_unverified, versions, dead, dead_from, samples }
    }
}

/// What the engine says of a replica apart from its histogram.
pub(super) struct State {
    pub(super) position: Vec<u8>,
    pub(super) estimate: u64,
}

impl State {
    fn of(shared: &Shared, position: Vec<u8>) -> Self {
        Self { position, estimate: shared.engine.approximate_size(Cf::Data, &shared.span()) }
    }
}

fn position(shared: &Shared) -> storage::Result<Vec<u8>> {
    Ok(shared.engine.get(Cf::Local, &local::position(shared.shard))?.unwrap_or_default())
}

impl Buckets {
    /// The state must have been read before the buckets were.
    pub(super) fn encode(mut self, State { position, estimate }: State) -> Vec<u8> {
        // The position may be that of the batch under way.
        if let Some(batch) = self.writing.take() {
            self.note(versions_of(&batch));
        }
        let buckets = self.list.iter().map(StoredBucket::from).collect();
        [&[FORMAT][..], &Record { position, estimate, buckets, end: self.end.to_vec() }.encode_to_vec()].concat()
    }

    /// The buckets of a record and whether they are exact; `None` if it says too little about the span.
    pub(super) fn decode(stored: &[u8], span: &Span, state: &State) -> Option<(Self, bool)> {
        let record = Record::decode(stored.strip_prefix(&[FORMAT])?).ok()?;
        let is_exact = !state.position.is_empty() && record.position == state.position;
        let is_close = record.estimate.abs_diff(state.estimate) <= record.estimate / DRIFT_SHARE;
        if record.buckets.first()?.start != span.start || record.end != span.end || !(is_exact || is_close) {
            return None;
        }
        let mut list: Vec<Bucket> = record.buckets.into_iter().map(Bucket::from).collect();
        for bucket in list.iter_mut().filter(|_| !is_exact) {
            (bucket.is_unverified, bucket.dead_from) = (true, Timestamp::ZERO);
        }
        Some((Self { list, end: record.end.into(), ..Self::default() }.summed(), is_exact))
    }
}

/// Differs whenever a new record would.
#[derive(PartialEq)]
struct Version {
    position: Vec<u8>,
    revision: u64,
}

/// Decides when one replica's histogram is stored.
#[derive(Default)]
pub(crate) struct StoredHistogram(Mutex<Progress>);

#[derive(Default)]
struct Progress {
    has_record: bool,
    /// What the record has.
    stored: Option<Version>,
    /// What the last look has found, if it was not stored.
    seen: Option<Version>,
    looks: u32,
}

impl StoredHistogram {
    /// Gives a replica that starts its stored histogram, or else a guess.
    pub(crate) fn load(shared: &Shared) -> storage::Result<()> {
        let Some(record) = shared.engine.get(Cf::Local, &local::histogram(shared.shard))? else {
            shared.histogram.reset(shared.guess_histogram());
            return Ok(());
        };
        let state = State::of(shared, position(shared)?);
        let (buckets, is_exact) =
            Buckets::decode(&record, &shared.span(), &state).unwrap_or_else(|| (shared.guess_histogram(), false));
        shared.histogram.reset(buckets);
        let stored =
            is_exact.then(|| Version { position: state.position, revision: shared.histogram.0.lock().revision });
        *shared.stored_histogram.0.lock() = Progress { has_record: true, stored, ..Progress::default() };
        Ok(())
    }

    /// Stores a histogram that has changed: once it has come to rest, after many looks, or at the last one. Answers whether it did.
    pub(crate) fn look(shared: &Shared, is_last: bool) -> storage::Result<bool> {
        let mut progress = shared.stored_histogram.0.lock();
        let is_cheap = !progress.has_record && shared.histogram.size().bytes <= CHEAP_BYTES;
        let Some(generation) = shared.generation().filter(|_| !is_cheap) else { return Ok(false) };
        let position = position(shared)?;
        let now = Version { position: position.clone(), revision: shared.histogram.0.lock().revision };
        if progress.stored.as_ref() == Some(&now) {
            return Ok(false);
        }
        progress.looks += 1;
        if !is_last && progress.looks < LOOKS_MAX && progress.seen.as_ref() != Some(&now) {
            progress.seen = Some(now);
            return Ok(false);
        }
        let state = State::of(shared, position);
        let buckets = shared.histogram.0.lock().clone();
        // A snapshot brings its position before it resets the histogram.
        if shared.generation() != Some(generation) {
            return Ok(false);
        }
        let mut batch = Batch::default();
        batch.put(Cf::Local, local::histogram(shared.shard), buckets.encode(state));
        let Some(()) = shared.unless_retired(|| shared.engine.write(&batch)).transpose()? else { return Ok(false) };
        *progress = Progress { has_record: true, stored: Some(now), ..Progress::default() };
        Ok(true)
    }
}
