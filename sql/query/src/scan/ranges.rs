//! Divides a large scan into as many partitions for each node as there are cores, whatever the number of its shards.

use std::collections::BTreeMap;

use proto::{NodeId, kv as wire};

use super::parts::{Part, one_route};
use crate::context::Statement;

/// Buckets of histograms from which a scan is large whatever the estimate of its rows: about 8 MiB.
const LARGE_BUCKETS: usize = 64;

/// Whether this node's replicas hold much of a scan. They know that right after a load, which the table's statistics do not.
pub(super) fn is_large_in_storage(statement: &Statement, parts: &[Part]) -> bool {
    let (fragments, map) = (&statement.queries.fragments, statement.queries.client.ranges());
    // Buckets are not divided, so asking for more ranges than there are buckets counts these.
    let buckets = |part: &Part| {
        one_route(part, &map).map_or(0, |route| fragments.range_borders(route.shard, &part[0], 2 * LARGE_BUCKETS).len())
    };
    parts.iter().map(buckets).sum::<usize>() >= LARGE_BUCKETS
}

/// The ascending spans of each partition. A shard's are divided if this node has a replica of it, which knows their sizes.
pub(super) fn divide(statement: &Statement, parts: &[Part]) -> Option<Vec<Vec<wire::Span>>> {
    let (queries, cores) = (&statement.queries, statement.task.session_config().target_partitions());
    let map = queries.client.ranges();
    let mut turns: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut partitions: BTreeMap<(NodeId, usize), Vec<wire::Span>> = BTreeMap::new();
    for part in parts {
        let route = one_route(part, &map)?;
        let mut borders = queries.fragments.range_borders(route.shard, &part[0], cores).into_iter().peekable();
        let turn = turns.entry(route.node).or_default();
        for wire::Span { mut start, end } in part[0].iter().cloned() {
            while let Some(border) = borders.next_if(|border| *border < end) {
                if start < border {
                    let before = wire::Span { start: std::mem::replace(&mut start, border.clone()), end: border };
                    partitions.entry((route.node, *turn % cores)).or_default().push(before);
                }
                *turn += 1;
            }
            partitions.entry((route.node, *turn % cores)).or_default().push(wire::Span { start, end });
        }
        *turn += 1;
    }
    Some(partitions.into_values().collect())
}
