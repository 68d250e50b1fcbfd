//! The requests that a shard serves: how many per second, and a sample of their keys by which it can be split.

use std::{
    collections::VecDeque,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use bytes::Bytes;
use parking_lot::Mutex;
use proto::{
    kv::{self, request::Body},
    meta::{Hotspot, RequestRates},
};
use tokio::time::Instant;

use crate::affinity;

/// The load from which a shard counts as busy.
const BUSY_LOAD: u64 = 250;

/// Measurements in a row that must find it so. A burst is no reason to split.
const BUSY_MEASUREMENTS: u32 = 3;

/// The weight of the newest measurement in a rate.
const SMOOTHING: f64 = 0.3;

/// One request in 2⁴ is sampled.
const SAMPLING_BITS: u32 = 4;

/// Samples that are kept, and that it takes to judge by them.
const SAMPLES_MAX: usize = 128;
const SAMPLES_MIN: usize = 48;

/// Longest key that is sampled.
const KEY_BYTES_MAX: usize = 1024;

/// The traffic of one replica.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    reads: AtomicU64,
    writes: AtomicU64,
    prepares: AtomicU64,
    decisions: AtomicU64,
    lock_waits: AtomicU64,
    /// The oldest first.
    samples: Mutex<VecDeque<Sample>>,
    meter: Mutex<Option<Meter>>,
}

/// The least and the greatest key of a request, and the node that sent it.
#[derive(Clone, Debug)]
pub(crate) struct Sample {
    pub(crate) first: Bytes,
    pub(crate) last: Bytes,
    pub(crate) sender: u64,
    pub(crate) is_write: bool,
}

#[derive(Debug)]
struct Meter {
    /// Term and epoch. Rates of an earlier leadership or range say nothing.
    of: (u64, u64),
    at: Instant,
    counts: [u64; 5],
    rates: Option<[f64; 5]>,
    busy: u32,
}

/// What the samples say about splitting a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Verdict {
    pub(crate) hotspot: Hotspot,
    /// The key that divides the requests best, or the middle one.
    pub(crate) key: Bytes,
    /// If there are any, the shard is split at these instead: they separate ranges that are each used by one node.
    pub(crate) affinity_borders: Vec<Bytes>,
    /// The writes that a split would spread, in tens of percent rounded up, so that it wavers little.
    pub(crate) spread_percent: u32,
}

impl Verdict {
    /// The keys at which to split, if that helps.
    pub(crate) fn split_keys(self) -> Vec<Bytes> {
        match self.hotspot {
            Hotspot::Divisible if self.affinity_borders.is_empty() => vec![self.key],
            _ => self.affinity_borders,
        }
    }
}

impl Traffic {
    /// Counts a request.
    pub(crate) fn note(&self, sender: u64, body: &Body) {
        let counter = match body {
            Body::Get(_) | Body::Scan(_) | Body::ScanSpans(_) | Body::Rank(_) | Body::Lock(_) => &self.reads,
            Body::Commit(_) | Body::WriteIntents(_) | Body::Load(_) => &self.writes,
            Body::Prepare(prepare) => {
                self.prepares.fetch_add(1, Relaxed);
                self.decisions.fetch_add(prepare.is_primary.into(), Relaxed);
                &self.writes
            }
            _ => return,
        };
        // Hashed, so that a client that repeats a pattern of requests has all of them sampled.
        let hash = counter.fetch_add(1, Relaxed).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        if hash.leading_zeros() >= SAMPLING_BITS
            && let Some((one, other)) = ends(body).filter(|(one, other)| one.len().max(other.len()) <= KEY_BYTES_MAX)
        {
            // Copied, or the sample would keep the whole request in memory.
            let (first, last) = (Bytes::copy_from_slice(one.min(other)), Bytes::copy_from_slice(one.max(other)));
            let mut samples = self.samples.lock();
            if samples.len() == SAMPLES_MAX {
                samples.pop_front();
            }
            samples.push_back(Sample { first, last, sender, is_write: std::ptr::eq(counter, &self.writes) });
        }
    }

    /// Counts a request for a row's lock that has to wait.
    pub(crate) fn note_lock_wait(&self) {
        self.lock_waits.fetch_add(1, Relaxed);
    }

    /// Counts a fragment. It reads spans, so it says nothing about where to split.
    pub(crate) fn note_fragment(&self) {
        self.reads.fetch_add(1, Relaxed);
    }

    /// Updates the rates, about once a second. Answers them, once they are known, and whether the shard is busy.
    pub(crate) fn measure(&self, term: u64, epoch: u64) -> (Option<RequestRates>, bool) {
        let counters = [&self.reads, &self.writes, &self.prepares, &self.decisions, &self.lock_waits];
        let (at, counts) = (Instant::now(), counters.map(|counter| counter.load(Relaxed)));
        let mut meter = self.meter.lock();
        let Some(meter) = meter.as_mut().filter(|meter| meter.of == (term, epoch)) else {
            *meter = Some(Meter { of: (term, epoch), at, counts, rates: None, busy: 0 });
            *self.samples.lock() = VecDeque::new();
            return (None, false);
        };
        let seconds = (at - meter.at).as_secs_f64().max(0.001);
        let rates = std::array::from_fn(|kind| {
            let now = (counts[kind] - meter.counts[kind]) as f64 / seconds;
            meter.rates.map_or(now, |rates| rates[kind] + SMOOTHING * (now - rates[kind]))
        });
        (meter.at, meter.counts, meter.rates) = (at, counts, Some(rates));
        let rates = RequestRates::from_array(rates.map(|rate| rate.round() as u64));
        meter.busy = if rates.load() >= BUSY_LOAD { meter.busy.saturating_add(1) } else { 0 };
        if rates.load() == 0 {
            *self.samples.lock() = VecDeque::new();
        }
        (Some(rates), meter.busy >= BUSY_MEASUREMENTS)
    }

    /// Whether and where a split would divide the requests; `None` without enough samples.
    pub(crate) fn judge(&self) -> Option<Verdict> {
        let samples: Vec<Sample> = self.samples.lock().iter().cloned().collect();
        (samples.len() >= SAMPLES_MIN).then(|| judge(&samples))
    }
}

fn ends(body: &Body) -> Option<(&Bytes, &Bytes)> {
    match body {
        Body::Get(kv::Get { keys, .. }) | Body::Lock(kv::Lock { keys, .. }) => keys.first().zip(keys.last()),
        Body::Commit(kv::Commit { writes, .. })
        | Body::Prepare(kv::Prepare { writes, .. })
        | Body::WriteIntents(kv::WriteIntents { writes, .. }) => Some((&writes.first()?.key, &writes.last()?.key)),
        Body::Scan(scan) => scan.span.as_ref().map(|span| (&span.start, &span.start)),
        Body::Rank(rank) => {
            let starts = rank.lists.iter().flat_map(|list| &list.span).map(|span| &span.start);
            starts.clone().min().zip(starts.max())
        }
        Body::ScanSpans(scans) => Some((&scans.spans.first()?.start, &scans.spans.last()?.start)),
        _ => None,
    }
}

/// Takes candidates from the older half of the samples and tries them on the newer half, as the future would.
fn judge(samples: &[Sample]) -> Verdict {
    let (older, newer) = samples.split_at(samples.len() / 2);
    let mut keys: Vec<&Bytes> = older.iter().map(|sample| &sample.first).collect();
    keys.sort_unstable();
    let count = |is_so: &dyn Fn(&Sample) -> bool| newer.iter().filter(|sample| is_so(sample)).count();
    let middle = keys[keys.len() / 2];
    let straddling = |key: &Bytes| count(&|sample| sample.first < *key && sample.last >= *key);
    let score = |key: &Bytes| {
        let (left, right) = (count(&|sample| sample.last < *key), count(&|sample| sample.first >= *key));
        let divides = left.min(right) * 5 >= left + right && straddling(key) * 2 <= newer.len();
        divides.then(|| 2 * left.min(right) + newer.len() - straddling(key))
    };
    let candidates = (1..8).map(|eighth| keys[keys.len() * eighth / 8]);
    let best = candidates.filter_map(|key| Some((score(key)?, key))).max();
    let sent_by = |sender| samples.iter().filter(|sample| sample.sender == sender).count();
    let hotspot = match best {
        Some(_) if samples.iter().any(|sample| sent_by(sample.sender) * 4 > samples.len() * 3) => Hotspot::OneClient,
        Some(_) => Hotspot::Divisible,
        None if count(&|sample| sample.first > *keys[keys.len() - 1]) * 2 > newer.len() => Hotspot::Ascending,
        None if straddling(keys[keys.len() * 3 / 4]) * 2 > newer.len() => Hotspot::Straddled,
        None => Hotspot::OneKey,
    };
    let key = best.map_or(middle, |(_, key)| key);
    let affinity_borders = if hotspot == Hotspot::Divisible { affinity::borders(samples) } else { Vec::new() };
    let borders = if affinity_borders.is_empty() { std::slice::from_ref(key) } else { &affinity_borders[..] };
    let writes = || samples.iter().filter(|sample| sample.is_write);
    let spread = writes().filter(|sample| borders.iter().any(|key| sample.first < *key && sample.last >= *key)).count();
    let spread_percent = 10 * (10 * spread).div_ceil(writes().count().max(1)) as u32;
    Verdict { hotspot, key: key.clone(), affinity_borders, spread_percent }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(senders: u64, keys: impl Fn(u16) -> (u16, u16)) -> (Hotspot, u16) {
        let key = |number: u16| Bytes::copy_from_slice(&number.to_be_bytes());
        let sample = |at: u16| Sample {
            first: key(keys(at).0),
            last: key(keys(at).1),
            sender: u64::from(at) % senders,
            is_write: false,
        };
        let verdict = judge(&(0..128).map(sample).collect::<Vec<_>>());
        (verdict.hotspot, u16::from_be_bytes([verdict.key[0], verdict.key[1]]))
    }

    #[test]
    fn a_split_is_proposed_only_where_it_divides_the_requests() {
        let scattered = |at: u16| at * 37 % 100;
        let (hotspot, key) = verdict(3, |at| (scattered(at), scattered(at)));
        assert!(hotspot == Hotspot::Divisible && (40..60).contains(&key), "{hotspot:?} at {key}");
        assert_eq!(verdict(1, |at| (scattered(at), scattered(at))).0, Hotspot::OneClient);
        assert_eq!(verdict(3, |at| (at, at)).0, Hotspot::Ascending);
        assert_eq!(verdict(3, |_| (7, 7)), (Hotspot::OneKey, 7));
        assert_eq!(verdict(3, |at| (scattered(at), 1000 + scattered(at))).0, Hotspot::Straddled);
    }

    #[test]
    fn commits_that_a_split_would_spread_are_counted_apart_from_reads() {
        let spread = |last_written: Option<u8>| {
            let sample = |at: u16| {
                let (row, is_write) = ((at * 37 % 100) as u8, at.is_multiple_of(5));
                let last = last_written.filter(|_| is_write).unwrap_or(row);
                Sample { first: vec![row].into(), last: vec![last].into(), sender: u64::from(at % 3), is_write }
            };
            let verdict = judge(&(0..128).map(sample).collect::<Vec<_>>());
            (verdict.hotspot, verdict.spread_percent)
        };
        assert_eq!(spread(None), (Hotspot::Divisible, 0));
        assert!(matches!(spread(Some(200)), (Hotspot::Divisible, 40..=70)), "{:?}", spread(Some(200)));
    }
}
