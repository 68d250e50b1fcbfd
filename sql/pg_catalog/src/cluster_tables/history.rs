//! `sharddb.load_history`.

use std::collections::BTreeMap;

use proto::{
    kv::{LoadSample, NodeUsage, SpanLoad},
    meta::RangeDescriptor,
};
use types::Datum;

use super::{Rows, ids, number, time};

/// Shards over which the load of one former shard is spread. A table may have been split into thousands since.
const SPREAD_MAX: usize = 64;

/// A row for each sample. `ranges` are today's, in key order.
pub fn load_history(samples: &[LoadSample], ranges: &[RangeDescriptor]) -> Rows {
    let row = |sample: &LoadSample| {
        let latency = |part| {
            telemetry::quantile(&sample.statements, part)
                .map_or(Datum::Null, |it| Datum::Float8((it * 1e6).round() / 1e3))
        };
        let (shards, requests): (Vec<u64>, Vec<u64>) = by_shard(&sample.spans, ranges).into_iter().unzip();
        let of_nodes = |field: fn(&NodeUsage) -> u64| ids(&sample.nodes.iter().map(field).collect::<Vec<_>>());
        vec![
            time(sample.end * 1000),
            number(sample.seconds),
            number(sample.statements.iter().sum()),
            number(sample.commits),
            number(sample.errors),
            latency(0.5),
            latency(0.95),
            latency(0.99),
            number(sample.connections),
            sample.bytes.map_or(Datum::Null, number),
            ids(&shards),
            ids(&requests),
            of_nodes(|usage| usage.node),
            of_nodes(|usage| usage.cpu_ms),
            of_nodes(|usage| usage.memory_bytes),
            of_nodes(|usage| usage.disk_room_bytes),
            of_nodes(|usage| usage.backlog_bytes),
        ]
    };
    samples.iter().map(row).collect()
}

/// Divides each span's requests evenly among the shards that hold its keys now. So no key is shown, and a place in the key
/// space keeps its past through splits and merges.
fn by_shard(spans: &[SpanLoad], ranges: &[RangeDescriptor]) -> BTreeMap<u64, u64> {
    let mut requests = BTreeMap::new();
    for span in spans {
        let from = &ranges[ranges.partition_point(|range| range.start <= span.start).saturating_sub(1)..];
        let count = from.partition_point(|range| span.end.is_empty() || range.start < span.end);
        let holders = from[..count].iter().step_by(count.div_ceil(SPREAD_MAX).max(1));
        let share = span.requests / holders.len().max(1) as u64;
        holders.for_each(|range| *requests.entry(range.shard).or_default() += share);
    }
    requests
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_follows_its_keys_through_splits_and_merges() {
        let range =
            |(shard, start): (u64, &'static str)| RangeDescriptor { shard, start: start.into(), ..Default::default() };
        let span = |(start, end, requests): (&'static str, &'static str, u64)| SpanLoad {
            start: start.into(),
            end: end.into(),
            requests,
        };
        let (spans, ranges) = ([("", "b", 1), ("b", "c", 2), ("c", "", 10)], [(1, ""), (7, "c"), (4, "x")]);
        assert_eq!(by_shard(&spans.map(span), &ranges.map(range)), [(1, 3), (7, 5), (4, 5)].into());
    }
}
