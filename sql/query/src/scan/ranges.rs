//! Divides a large scan into as many partitions for each node as there are cores, whatever the number of its shards.

use std::collections::BTreeMap;

use bytes::Bytes;
use proto::{NodeId, kv as wire};

use super::parts::{Part, one_route};
use crate::context::Statement;

/// Blocks from which a scan is large whatever the estimate of its rows: about 8 MiB. The bytes of a block may be another table's.
const LARGE_BLOCKS: usize = 64;

/// Whether this node's replicas hold much of a scan. They know that right after a load, which the table's statistics do not.
pub(super) fn is_large_in_storage(statement: &Statement, parts: &[Part]) -> bool {
    let (fragments, map) = (&statement.queries.fragments, statement.queries.client.ranges());
    let blocks = |part: &Part| one_route(part, &map).map_or(0, |route| fragments.blocks(route.shard, &part[0]).len());
    parts.iter().map(blocks).sum::<usize>() >= LARGE_BLOCKS
}

/// The ascending spans of each node. Unless `in_any_order`, only those of adjacent shards are together.
pub(super) fn by_node(statement: &Statement, parts: &[Part], in_any_order: bool) -> Option<Vec<Vec<wire::Span>>> {
    let (map, mut groups) = (statement.queries.client.ranges(), Vec::<(NodeId, Vec<wire::Span>)>::new());
    for part in parts {
        let node = map.route(&part[0].first()?.start).node;
        match groups.iter_mut().rev().take(if in_any_order { usize::MAX } else { 1 }).find(|(own, _)| *own == node) {
            Some((_, spans)) => spans.extend_from_slice(&part[0]),
            None => groups.push((node, part[0].clone())),
        }
    }
    Some(groups.into_iter().map(|(_, spans)| spans).collect())
}

/// Keys that divide blocks into at most so many ranges of like size.
fn borders(blocks: Vec<(Bytes, u64)>, ranges: usize) -> Vec<Bytes> {
    let share = blocks.iter().map(|(_, bytes)| bytes).sum::<u64>() / ranges.max(1) as u64 + 1;
    let (mut borders, mut before) = (Vec::new(), 0);
    for (start, bytes) in blocks {
        if before >= share * (borders.len() as u64 + 1) {
            borders.push(start);
        }
        before += bytes;
    }
    borders
}

/// The ascending spans of each partition. A shard's are divided if this node has a replica of it, which knows their sizes.
pub(super) fn divide(statement: &Statement, parts: &[Part]) -> Option<Vec<Vec<wire::Span>>> {
    let (queries, cores) = (&statement.queries, statement.task().session_config().target_partitions());
    let map = queries.client.ranges();
    let mut turns: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut partitions: BTreeMap<(NodeId, usize), Vec<wire::Span>> = BTreeMap::new();
    for part in parts {
        let route = one_route(part, &map)?;
        let mut borders = borders(queries.fragments.blocks(route.shard, &part[0]), cores).into_iter().peekable();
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
