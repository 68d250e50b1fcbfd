//! What a run has measured.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;

/// The result of a run.
#[derive(Debug, Serialize)]
pub struct Report {
    pub seconds: f64,
    pub total: Figures,
    pub transactions: Vec<Figures>,
    /// Attempts that ended in a serialization failure or a deadlock.
    pub retries: u64,
    /// Transactions that were given up, or whose connection was lost.
    pub failures: u64,
    pub checks: Vec<Check>,
}

/// Rate and latency of one kind of transaction. A latency includes the retries.
#[derive(Debug, Serialize)]
pub struct Figures {
    pub name: &'static str,
    pub count: u64,
    pub per_second: f64,
    pub p50_ms: f64,
    pub p95_ms: f64,
    pub p99_ms: f64,
    pub max_ms: f64,
}

/// A consistency condition.
#[derive(Debug, Serialize)]
pub struct Check {
    pub condition: &'static str,
    pub violations: u64,
}

/// The counts of one connection.
pub(crate) struct Tally {
    /// Microseconds, for each kind of transaction.
    latencies: Vec<Histogram<u64>>,
    pub(crate) retries: u64,
    pub(crate) failures: u64,
}

/// Exact to one percent, from a microsecond to an hour.
fn histogram() -> Histogram<u64> {
    Histogram::new_with_max(3_600_000_000, 2).expect("the bounds are valid")
}

impl Tally {
    pub(crate) fn new(kinds: usize) -> Self {
        Self { latencies: vec![histogram(); kinds], retries: 0, failures: 0 }
    }

    pub(crate) fn record(&mut self, kind: usize, latency: Duration) {
        self.latencies[kind].saturating_record(latency.as_micros().try_into().unwrap_or(u64::MAX));
    }
}

impl Report {
    pub(crate) fn new(names: &[&'static str], tallies: &[Tally], time: Duration) -> Self {
        let seconds = time.as_secs_f64();
        let of_kind = |(kind, name): (usize, &&'static str)| {
            Figures::new(name, tallies.iter().map(|tally| &tally.latencies[kind]), seconds)
        };
        Self {
            seconds,
            total: Figures::new("total", tallies.iter().flat_map(|tally| &tally.latencies), seconds),
            transactions: names.iter().enumerate().map(of_kind).collect(),
            retries: tallies.iter().map(|tally| tally.retries).sum(),
            failures: tallies.iter().map(|tally| tally.failures).sum(),
            checks: Vec::new(),
        }
    }
}

impl Figures {
    fn new<'a>(name: &'static str, parts: impl Iterator<Item = &'a Histogram<u64>>, seconds: f64) -> Self {
        let mut sum = histogram();
        parts.for_each(|part| sum += part);
        let [p50_ms, p95_ms, p99_ms, max_ms] = [0.5, 0.95, 0.99, 1.0].map(|at| sum.value_at_quantile(at) as f64 / 1e3);
        Self { name, count: sum.len(), per_second: sum.len() as f64 / seconds, p50_ms, p95_ms, p99_ms, max_ms }
    }
}
