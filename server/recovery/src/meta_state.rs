//! The state of the recovered meta group.
//!
//! The surviving member may lag behind the surviving shards, which then hold timestamps and identifiers that it has not heard of. So each
//! counter goes on above the highest value that any survivor shows, with a gap for those that cannot be seen from outside.

use std::collections::{BTreeMap, BTreeSet};

use proto::{
    Timestamp,
    meta::{Event, Job, Node, NodeState, RangeDescriptor, Snapshot},
};

use crate::{
    Report,
    plan::{Fate, Piece},
};

/// The longest window of timestamps that any release reserves.
const WINDOW_MS: u64 = 4000;
/// Object ids and catalog versions that are skipped: far more than a cluster uses while a member lags, and a two-thousandth of
/// all object ids.
const CATALOG_GAP: u64 = 1_000_000;

/// Whether a volume is given up. A shared one belongs to no node, and outlives them all.
pub(crate) fn is_lost(volume: &Node, survives: impl Fn(u64) -> bool) -> bool {
    volume.state() != NodeState::Gone && volume.shared.is_none() && !survives(volume.id)
}

/// The state that follows from that of the member on one volume. Its versions are the index of the new log's first entry.
pub(crate) fn recovered(member: u64, reports: &BTreeMap<u64, &Report>, pieces: &[Piece]) -> Snapshot {
    let survivor = reports[&member].meta.as_ref().expect("the volume has a member");
    let (old, index) = (&survivor.state, survivor.log.last.index + 1);
    let highest = |of: fn(&Report) -> u64| reports.values().map(|report| of(report)).max().unwrap_or(0);
    let ranges: Vec<_> =
        pieces.iter().map(|piece| RangeDescriptor { version: index, ..descriptor(piece, old) }).collect();
    let nodes = nodes(old, reports, &ranges);
    let voters = reports.values().flat_map(|report| &report.shards.replicas).flat_map(|replica| &replica.log);
    let named = voters.flat_map(|log| log.voters.iter().copied()).chain(nodes.iter().map(|node| node.id));
    let at_ms = highest(|report| report.at_ms);
    let newest_ms = Timestamp(old.window.max(highest(|report| report.shards.timestamp))).millis().max(at_ms);
    // Sums, so that plans from different sets of reports give clusters that refuse each other.
    let nonce = reports.values().fold(0, |sum: u64, report| sum.wrapping_add(report.nonce));
    Snapshot {
        cluster_id: format!("{at_ms:016x}{nonce:016x}"),
        next_node: named.map(|id| id + 1).fold(old.next_node, u64::max),
        events: old.events.iter().cloned().chain([event(old, reports, at_ms)]).collect(),
        nodes,
        ranges,
        window: Timestamp::from_millis(newest_ms + WINDOW_MS).0,
        catalog_version: old.catalog_version.max(highest(|report| report.shards.catalog_version)) + CATALOG_GAP,
        next_object_id: old.next_object_id.max(highest(|report| report.last_storage.into())) + CATALOG_GAP,
        ranges_version: index,
        nodes_version: index,
        settings_version: index,
        ..old.clone()
    }
}

/// The record of a shard, with what only the range map knows of its first key.
fn descriptor(piece: &Piece, old: &Snapshot) -> RangeDescriptor {
    let (range, span) = (&piece.range, piece.span());
    let known = &old.ranges[old.ranges.partition_point(|known| known.start <= span.start) - 1];
    let replicas = match &piece.fate {
        Fate::Shared => return known.clone(),
        Fate::Intact { voters } => voters.clone(),
        Fate::Salvaged { .. } | Fate::Lost => range.replicas.clone(),
    };
    RangeDescriptor {
        shard: range.shard,
        automatic: if known.start == span.start { known.automatic } else { range.automatic },
        start: span.start,
        end: span.end,
        epoch: range.epoch,
        replicas,
        state: "active".to_owned(),
        read_only: range.read_only,
        replication_factor: known.replication_factor,
        rule: known.rule.clone(),
        ..RangeDescriptor::default()
    }
}

/// Survivors are active. A lost volume is gone, or being decommissioned for as long as a shard names it.
fn nodes(old: &Snapshot, reports: &BTreeMap<u64, &Report>, ranges: &[RangeDescriptor]) -> Vec<Node> {
    let named: BTreeSet<u64> = ranges.iter().flat_map(|range| &range.replicas).copied().collect();
    let mut nodes: BTreeMap<u64, Node> = old.nodes.iter().map(|node| (node.id, node.clone())).collect();
    for node in nodes.values_mut().filter(|node| is_lost(node, |id| reports.contains_key(&id))) {
        node.set_state(if named.contains(&node.id) { NodeState::Decommissioning } else { NodeState::Gone });
    }
    for own in reports.values().map(|report| &report.identity) {
        // Its first heartbeat completes the record of one that has joined since.
        let node = nodes.entry(own.volume).or_default();
        (node.id, node.volume_of, node.gateway) = (own.volume, own.volume_of, own.gateway);
        (node.store, node.rpc_addr) = (own.store.clone(), own.rpc_addr.clone());
        node.set_state(NodeState::Active);
    }
    nodes.into_values().collect()
}

fn event(old: &Snapshot, reports: &BTreeMap<u64, &Report>, at_ms: u64) -> Event {
    let lost = old.nodes.iter().filter(|node| is_lost(node, |id| reports.contains_key(&id)));
    let job = Job {
        what: "recover cluster".to_owned(),
        state: "done".to_owned(),
        reason: "a majority was lost".to_owned(),
        from: lost.map(|node| node.id).collect(),
        to: reports.keys().copied().collect(),
        since_ms: at_ms,
        ..Job::default()
    };
    Event { id: old.events.last().map_or(0, |last| last.id) + 1, at_ms, job: Some(job) }
}
