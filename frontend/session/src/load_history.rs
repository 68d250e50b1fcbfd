//! The recent load of this node, in memory, and that of the cluster put together from all nodes for `sharddb.load_history`.
//!
//! Intervals end at multiples of their length on the wall clock, so those of different nodes line up.

use std::collections::{BTreeMap, VecDeque};

use access::clock::micros_now;
use bytes::Bytes;
use parking_lot::Mutex;
use proto::{
    NodeId,
    kv::{LoadSample, NodeUsage, SpanLoad},
};

/// Seconds of an interval and for how long such intervals are kept: a close view of the present, and a coarse one of the past.
pub(crate) const TIERS: [(u64, u64); 2] = [(LoadHistory::INTERVAL_SECONDS, 15 * 60), (60, 6 * 3600)];
/// The busiest spans kept of an interval: about as many as a heat map has rows.
const SPANS_MAX: usize = 32;
/// Seconds after its end until every node has recorded an interval.
const SETTLE_SECONDS: u64 = 1;

/// The samples that a node knows.
#[derive(Debug, Default)]
pub struct LoadHistory {
    own: Mutex<[VecDeque<LoadSample>; TIERS.len()]>,
    /// What the others have answered, by node, length and end. A chart should not lose a node's past just when that node fails.
    others: Mutex<BTreeMap<(NodeId, u64, u64), LoadSample>>,
}

impl LoadHistory {
    /// The length of the intervals that are recorded.
    pub const INTERVAL_SECONDS: u64 = 5;

    /// Adds the interval that has just ended.
    pub fn record(&self, sample: &LoadSample) {
        for (kept, (seconds, retention)) in self.own.lock().iter_mut().zip(TIERS) {
            let end = sample.end.next_multiple_of(seconds);
            let begun = kept.pop_back_if(|last| last.end == end);
            let mut sum = begun.unwrap_or_else(|| LoadSample { end, seconds, ..LoadSample::default() });
            add(&mut sum, sample);
            sum.connections = sample.connections;
            // Later ones are from before the clock was set back.
            kept.retain(|earlier| earlier.end < end && earlier.end + retention > end);
            kept.push_back(sum);
        }
    }

    pub(crate) fn own(&self) -> Vec<LoadSample> {
        self.own.lock().iter().flatten().cloned().collect()
    }

    /// The intervals that have ended, summed over this node and the answers of others.
    pub(crate) fn of_cluster(&self, answers: Vec<(NodeId, Vec<LoadSample>)>) -> Vec<LoadSample> {
        self.sums(answers, (micros_now() / 1_000_000).unsigned_abs())
    }

    fn sums(&self, answers: Vec<(NodeId, Vec<LoadSample>)>, now: u64) -> Vec<LoadSample> {
        let is_shown = |sample: &LoadSample| {
            let is_kept =
                |(seconds, retention): &(u64, u64)| *seconds == sample.seconds && sample.end + retention > now;
            sample.end + SETTLE_SECONDS <= now && TIERS.iter().any(is_kept)
        };
        let (own, mut others) = (self.own(), self.others.lock());
        for (node, samples) in answers {
            others.extend(samples.into_iter().map(|sample| ((node, sample.seconds, sample.end), sample)));
        }
        others.retain(|_, sample| is_shown(sample));
        let mut sums = BTreeMap::new();
        for sample in own.iter().filter(|sample| is_shown(sample)).chain(others.values()) {
            let sum = sums.entry((sample.seconds, sample.end));
            sum.and_modify(|sum| add(sum, sample)).or_insert_with(|| sample.clone());
        }
        sums.into_values().collect()
    }
}

fn add(sum: &mut LoadSample, sample: &LoadSample) {
    telemetry::add_counts(&mut sum.statements, &sample.statements);
    sum.commits += sample.commits;
    sum.errors += sample.errors;
    sum.connections += sample.connections;
    sum.bytes = sample.bytes.or(sum.bytes);
    for usage in &sample.nodes {
        match sum.nodes.binary_search_by_key(&usage.node, |known| known.node) {
            Ok(at) => sum.nodes[at] = NodeUsage { cpu_ms: sum.nodes[at].cpu_ms + usage.cpu_ms, ..*usage },
            Err(at) => sum.nodes.insert(at, *usage),
        }
    }
    if sample.spans.is_empty() {
        return;
    }
    let mut spans: BTreeMap<(Bytes, Bytes), u64> = BTreeMap::new();
    for span in sum.spans.drain(..).chain(sample.spans.iter().cloned()) {
        *spans.entry((span.start, span.end)).or_default() += span.requests;
    }
    sum.spans = spans.into_iter().map(|((start, end), requests)| SpanLoad { start, end, requests }).collect();
    sum.spans.sort_by_key(|span| std::cmp::Reverse(span.requests));
    sum.spans.truncate(SPANS_MAX);
    sum.spans.shrink_to_fit();
}

#[cfg(test)]
mod tests {
    use super::*;

    fn busy_until(last: u64) -> LoadHistory {
        let history = LoadHistory::default();
        for end in (5..=last).step_by(5) {
            history.record(&LoadSample { end, seconds: 5, commits: 1, connections: 3, ..LoadSample::default() });
        }
        history
    }

    #[test]
    fn minutes_sum_their_intervals_and_outlive_a_node() {
        let (own, other) = (busy_until(130), busy_until(60));
        let minutes = |sums: Vec<LoadSample>| -> Vec<_> {
            sums.iter().filter(|sum| sum.seconds == 60).map(|sum| (sum.end, sum.commits, sum.connections)).collect()
        };
        assert_eq!(minutes(own.sums(vec![(NodeId(2), other.own())], 131)), [(60, 24, 6), (120, 12, 3)]);
        assert_eq!(minutes(own.sums(Vec::new(), 131)), [(60, 24, 6), (120, 12, 3)]);
        assert_eq!(own.sums(Vec::new(), 7 * 3600), []);
    }

    #[test]
    fn a_node_has_the_sum_of_its_processor_time_and_its_latest_memory() {
        let usage = |(node, cpu_ms, memory_bytes)| NodeUsage { node, cpu_ms, memory_bytes, ..NodeUsage::default() };
        let mut sum = LoadSample::default();
        for one in [(2, 10, 7), (1, 5, 3), (2, 20, 6)].map(usage) {
            add(&mut sum, &LoadSample { nodes: vec![one], ..LoadSample::default() });
        }
        assert_eq!(sum.nodes, [(1, 5, 3), (2, 30, 6)].map(usage));
    }

    #[test]
    fn old_intervals_are_dropped() {
        assert_eq!(busy_until(7 * 3600).own().len(), 180 + 360);
    }
}
