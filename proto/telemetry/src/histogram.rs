//! A histogram of durations. prometheus-client's own takes a mutex for each observation and cannot be read back.

use std::{
    fmt,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use prometheus_client::encoding::{MetricEncoder, NoLabelSet};

use crate::counter::{PARTS, part};

/// Upper bounds of the buckets in microseconds, from a point read to a backup. Nodes exchange counts by position, so these stay.
#[rustfmt::skip]
const BOUNDS: [u64; 23] = [
    25, 50, 100, 250, 500,
    1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
    1_000_000, 2_500_000, 5_000_000, 10_000_000, 30_000_000, 60_000_000, 300_000_000, 900_000_000, 3_600_000_000,
];
/// The last one has no bound.
const BUCKETS: usize = BOUNDS.len() + 1;

/// Counts durations. Like a [`Counter`](crate::Counter), it has a part for every few threads.
#[derive(Debug)]
pub struct Histogram([Part; PARTS]);

#[derive(Debug)]
#[repr(align(128))]
struct Part {
    micros: AtomicU64,
    counts: [AtomicU64; BUCKETS],
}

impl Histogram {
    pub(crate) const fn new() -> Self {
        Self([const { Part { micros: AtomicU64::new(0), counts: [const { AtomicU64::new(0) }; BUCKETS] } }; PARTS])
    }

    pub fn observe(&self, duration: Duration) {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        let part = &self.0[part()];
        part.micros.fetch_add(micros, Ordering::Relaxed);
        part.counts[BOUNDS.iter().take_while(|bound| micros > **bound).count()].fetch_add(1, Ordering::Relaxed);
    }

    /// Observes the time until the answer is dropped.
    #[allow(clippy::disallowed_methods, reason = "no state depends on a metric")]
    pub fn time(&'static self) -> Timer {
        Timer { histogram: self, began: Instant::now() }
    }

    /// Observations so far in each bucket.
    pub fn counts(&self) -> [u64; BUCKETS] {
        std::array::from_fn(|at| self.0.iter().map(|part| part.counts[at].load(Ordering::Relaxed)).sum())
    }

    pub(crate) fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let counts = self.counts();
        let sum = self.0.iter().map(|part| seconds(part.micros.load(Ordering::Relaxed))).sum();
        let buckets: Vec<_> = BOUNDS.into_iter().map(seconds).chain([f64::INFINITY]).zip(counts).collect();
        encoder.encode_histogram::<NoLabelSet>(sum, counts.iter().sum(), &buckets, None)
    }
}

/// A running observation.
#[must_use]
pub struct Timer {
    histogram: &'static Histogram,
    began: Instant,
}

impl Drop for Timer {
    fn drop(&mut self) {
        self.histogram.observe(self.began.elapsed());
    }
}

fn seconds(micros: u64) -> f64 {
    micros as f64 / 1e6
}

/// Adds the counts of buckets to others.
pub fn add_counts(sums: &mut Vec<u64>, counts: &[u64]) {
    sums.resize(sums.len().max(counts.len()), 0);
    sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
}

/// A quantile in seconds, interpolated within its bucket as Prometheus does. `None` without observations.
pub fn quantile(counts: &[u64], quantile: f64) -> Option<f64> {
    let mut rank = quantile * counts.iter().sum::<u64>() as f64;
    let bound = |at: usize| seconds(BOUNDS[at.min(BOUNDS.len() - 1)]);
    for (at, count) in counts.iter().map(|count| *count as f64).enumerate() {
        if count > 0.0 && rank <= count {
            let lower = at.checked_sub(1).map_or(0.0, bound);
            return Some(lower + (bound(at) - lower) * rank / count);
        }
        rank -= count;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_lie_in_the_buckets_of_their_observations() {
        let histogram = Histogram::new();
        assert_eq!(quantile(&histogram.counts(), 0.5), None);
        [1, 1, 4, 100_000].into_iter().for_each(|seconds| histogram.observe(Duration::from_secs(seconds)));
        let found = [0.25, 0.5, 0.75, 1.0].map(|part| quantile(&histogram.counts(), part));
        assert_eq!(found, [0.75, 1.0, 5.0, 3600.0].map(Some));
    }
}
