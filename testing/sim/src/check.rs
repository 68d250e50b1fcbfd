//! What must hold once nothing goes wrong any more: every shard has its replicas, they are equal, nothing is left over.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use meta::placement::META;
use proto::{
    ShardId,
    kv::{self, Span, request, response},
    meta::RangeDescriptor,
};
use storage::Cf;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;

/// Longest time until nothing is left of transactions. Coordinators that are gone are waited for ten seconds, which take
/// twice as long while timestamps wait for a clock that was set back.
const LEFT_MAX: Duration = Duration::from_secs(40);
/// Longest time until a leader has corrected the range map. It looks every ten seconds, and acts at the third look.
const CORRECTED_MAX: Duration = Duration::from_secs(60);
/// Longest time until replicas are equal.
const EQUAL_MAX: Duration = Duration::from_secs(60);
/// Time between looks.
const LOOK: Duration = Duration::from_millis(500);
/// Time in which a change of members is in the range map.
const PUBLISHED: Duration = Duration::from_secs(2);
/// Tags of versions that are deletions.
const TOMBSTONES: [u8; 2] = [2, 4];

type Entries = Vec<(Vec<u8>, Vec<u8>)>;

/// Waits until the cluster is quiet, and notes what is not as it must be then.
pub(crate) async fn quiet(cluster: &Cluster) {
    cluster.within(LEFT_MAX, "locks, waits and intents are gone", || left_over(cluster).is_empty()).await;
    for (node, what) in left_over(cluster) {
        cluster.violation(format!("node {node} still has {what}"));
    }
    // Placement goes on moving replicas; each look is at where they are then.
    let begun = Instant::now();
    loop {
        let ranges = ranges(cluster).await;
        let differing = ranges.iter().flat_map(|range| differences(cluster, range));
        let found: Vec<String> = differing.chain(unfinished(cluster, &ranges)).collect();
        if found.is_empty() {
            return;
        }
        if begun.elapsed() > EQUAL_MAX {
            return found.into_iter().for_each(|difference| cluster.violation(difference));
        }
        sleep(LOOK).await;
    }
}

/// The shards that have a replica with a log now, each with its node.
pub(crate) fn replicas(cluster: &Cluster) -> Vec<(u64, ShardId)> {
    let running = cluster.ids().into_iter().filter_map(|id| Some((id, cluster.machine(id).layers()?)));
    let groups =
        running.flat_map(|(id, layers)| layers.raft().known_groups().into_iter().map(move |group| (id, group.0)));
    groups.filter(|(_, group)| *group != META).map(|(id, group)| (id, ShardId(group))).collect()
}

/// No node forgets that it had a replica, whether that has moved away, was merged or is still there.
pub(crate) fn remembered(cluster: &Cluster, replicas: &[(u64, ShardId)]) {
    for &(id, shard) in replicas {
        if cluster.machine(id).layers().is_some_and(|layers| matches!(layers.node().never_had(shard), Ok(true))) {
            cluster.violation(format!("node {id} has forgotten that it had a replica of {shard}"));
        }
    }
}

/// A request to delete a replica may come late, from a move that was overtaken. No voter obeys it.
pub(crate) async fn voters_stay(cluster: &Cluster) {
    let before = voters(cluster).await;
    let mut obeyed = BTreeSet::new();
    for &(shard, id) in before.iter().filter(|(_, id)| !cluster.machine(*id).is_offline()) {
        let header = Some(kv::Header { shard, ..kv::Header::default() });
        let delete = kv::Request { header, body: Some(request::Body::DeleteReplica(kv::DeleteReplica {})) };
        let answer = cluster.network.call((id, 0), id, "delete", move |hub| hub.request(delete)).await;
        if answer.is_ok_and(|answer| matches!(answer.body, Some(response::Body::Done(_)))) {
            obeyed.insert((shard, id));
        }
    }
    // A move that was under way has reached the range map by then.
    sleep(PUBLISHED).await;
    for (shard, id) in obeyed.intersection(&voters(cluster).await) {
        cluster.violation(format!("node {id} has deleted its voter of group {shard}"));
    }
}

/// A late report may leave the range map without any of a shard's replicas. Its leader corrects that.
pub(crate) async fn map_is_corrected(cluster: &Cluster) {
    let mut layers = cluster.members().filter_map(|machine| machine.layers());
    let (Some(range), Some(layers)) = (ranges(cluster).await.pop(), layers.next()) else { return };
    let (client, start) = (layers.client(), range.start.clone());
    let put = client.meta().put_ranges(vec![RangeDescriptor { replicas: Vec::new(), ..range }]).await;
    // It is refused if the shard was split meanwhile.
    if put.is_ok() && client.refresh_ranges().await.is_ok() {
        let is_named = || !client.ranges().route(&start).replicas.is_empty();
        cluster.within(CORRECTED_MAX, "the range map names a shard's replicas again", is_named).await;
    }
}

/// The voters of the meta group and of the first shard, as pairs of group and node.
async fn voters(cluster: &Cluster) -> BTreeSet<(u64, u64)> {
    let ranges = ranges(cluster).await;
    let mut voters: BTreeSet<(u64, u64)> =
        ranges.iter().take(1).flat_map(|range| range.replicas.iter().map(|id| (range.shard, *id))).collect();
    for layers in cluster.ids().into_iter().filter_map(|id| cluster.machine(id).layers()) {
        if let Ok(nodes) = layers.meta().nodes().await {
            voters.extend(nodes.meta_members.into_iter().map(|id| (META, id)));
            break;
        }
    }
    voters
}

/// Replicas that are in the middle of a merge, and those of shards that were merged away.
fn unfinished(cluster: &Cluster, ranges: &[RangeDescriptor]) -> Vec<String> {
    let mut found = Vec::new();
    for (id, layers) in cluster.ids().into_iter().filter_map(|id| Some((id, cluster.machine(id).layers()?))) {
        let is_known = |shard: u64| ranges.iter().any(|range| range.shard == shard);
        let left = layers
            .node()
            .ranges()
            .into_iter()
            .filter(|range| range.frozen || range.merge.is_some() || !is_known(range.shard));
        found.extend(left.map(|range| format!("node {id} still has {range:?}")));
    }
    found
}

fn left_over(cluster: &Cluster) -> BTreeMap<u64, String> {
    let left = |id: u64| {
        let layers = cluster.machine(id).layers()?;
        let found = layers.node().statistics();
        let any = found.locked_keys > 0 || found.lock_waiters > 0 || found.intents > 0;
        any.then(|| {
            let (keys, waiters, intents) = (found.locked_keys, found.lock_waiters, found.intents);
            (id, format!("{keys} locked keys, {waiters} waiters, {intents} intents"))
        })
    };
    cluster.ids().into_iter().filter_map(left).collect()
}

async fn ranges(cluster: &Cluster) -> Vec<RangeDescriptor> {
    for id in cluster.ids() {
        if let Some(layers) = cluster.machine(id).layers()
            && let Ok(ranges) = layers.meta().ranges().await
        {
            return ranges;
        }
    }
    cluster.violation("nobody knows the range map".to_owned());
    Vec::new()
}

/// In what the replicas of a shard differ from its first one.
fn differences(cluster: &Cluster, range: &RangeDescriptor) -> Vec<String> {
    if let Some(id) =
        range.replicas.iter().find(|id| cluster.machine(**id).is_offline() || !cluster.machine(**id).runs())
    {
        return vec![format!("shard {} still has a replica on volume {id}, which has failed", range.shard)];
    }
    let span = Span { start: range.start.clone(), end: range.end.clone() };
    let mut replicas = range.replicas.iter().map(|id| (*id, contents(cluster, *id, &span)));
    let Some((first, wanted)) = replicas.next() else {
        return vec![format!("shard {} has no replica", range.shard)];
    };
    let differing = replicas.filter(|(_, found)| *found != wanted);
    let describe = |(id, found): (u64, [Entries; 2])| {
        let (of_first, of_other) = (only_in(&wanted, &found), only_in(&found, &wanted));
        let shard = range.shard;
        format!("shard {shard}: only node {first} has {of_first:02x?}, only node {id} has {of_other:02x?}")
    };
    differing.map(describe).collect()
}

/// The newest versions and the intents of a span at a node. Each replica collects older versions when it likes.
fn contents(cluster: &Cluster, id: u64, span: &Span) -> [Entries; 2] {
    let engine = cluster.machine(id).engine();
    let inside = |key: &[u8]| key >= &span.start[..] && (span.end.is_empty() || key < &span.end[..]);
    let [mut versions, intents] = [Cf::Data, Cf::Intents]
        .map(|cf| engine.contents(cf).into_iter().filter(|(key, _)| inside(key)).collect::<Entries>());
    let key = |version: &[u8]| version[..version.len() - Cf::VERSION_SUFFIX].to_vec();
    versions.dedup_by_key(|(version, _)| key(version));
    versions.retain(|(_, value)| value.first().is_none_or(|tag| !TOMBSTONES.contains(tag)));
    [versions, intents]
}

/// The first few entries that one has and another has not.
fn only_in(one: &[Entries; 2], other: &[Entries; 2]) -> Entries {
    let missing = one.iter().zip(other).flat_map(|(one, other)| one.iter().filter(|entry| !other.contains(entry)));
    missing.take(3).cloned().collect()
}
