//! What this node tells the meta group of itself, and what it does about the answers.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroU64,
    sync::Arc,
    time::Duration,
};

use kv::Client;
use meta::placement::region_of;
use meta::{HeartbeatSource, RemoteMeta};
use parking_lot::Mutex;
use proto::{
    ClusterVersion, NodeId,
    meta::{HeartbeatAnswer, Node as NodeRecord, NodeState, NodeStatistics, Nodes, RangeDescriptor, ShardLoad},
};
use raft::RaftHost;
use shard::Node;
use tokio::time::{Instant, timeout};

use crate::{Peers, catch_up::CatchUp};

/// A node as the meta group hears of it.
#[derive(Clone)]
pub(crate) struct NodeHeartbeat {
    pub(crate) record: NodeRecord,
    pub(crate) meta: RemoteMeta,
    pub(crate) node: Node,
    pub(crate) client: Client,
    pub(crate) raft: Arc<RaftHost>,
    /// None for a node that stands alone.
    pub(crate) peers: Option<Arc<dyn Peers>>,
    pub(crate) heard: Arc<Mutex<Heard>>,
    pub(crate) catch_up: Arc<CatchUp>,
    pub(crate) holds_version: bool,
    /// When it started, and for which time.
    pub(crate) since: Instant,
    pub(crate) life: u64,
}

/// No version: whoever has it asks again at the next heartbeat.
const UNHEARD: u64 = 0;

/// What was heard of last: versions, and who is in the meta group.
#[derive(Default)]
pub(crate) struct Heard {
    nodes: u64,
    ranges: u64,
    meta_members: Vec<u64>,
    /// Where the nodes are could not be learnt the last time.
    misses_nodes: bool,
}

impl HeartbeatSource for NodeHeartbeat {
    fn node(&self) -> NodeRecord {
        self.record.clone()
    }

    fn statistics(&self) -> NodeStatistics {
        let node = self.node.statistics();
        let (disk_free, disk_total) = self.peers.as_ref().map_or((0, 0), |peers| peers.disk());
        NodeStatistics {
            replicas: node.shards as u64,
            leaders: node.served as u64,
            bytes: 0,
            disk_free,
            disk_total,
            uptime_ms: u64::try_from(self.since.elapsed().as_millis()).unwrap_or(u64::MAX),
            starts: self.life,
            idle_percent: self.peers.as_ref().map_or(0, |peers| peers.idle_percent()),
            clock_offset_ms: self.meta.clock_offset_ms(),
            stopping: self.raft.is_stopping(),
            catching_up: self.catch_up.is_under_way(),
            holds_version: self.holds_version,
            ..NodeStatistics::default()
        }
    }

    fn leads(&self) -> BTreeSet<u64> {
        self.node.served()
    }

    fn users(&self) -> BTreeMap<u64, u64> {
        self.node.users()
    }

    fn loads(&self) -> Vec<ShardLoad> {
        self.node.measure_loads()
    }

    fn ranges_version(&self) -> u64 {
        self.node.ranges_version()
    }

    fn ranges(&self) -> Vec<RangeDescriptor> {
        self.node.descriptors()
    }

    fn failure(&self) -> Option<String> {
        self.raft.failure().map(|failure| failure.to_string())
    }

    fn join_token(&self) -> String {
        self.peers.as_ref().map(|peers| peers.join_token()).unwrap_or_default()
    }

    fn heard(&self, answer: &HeartbeatAnswer) {
        if let Err(error) = self.follow_upgrade(answer) {
            tracing::warn!(%error, "could not store the cluster version or join token; the next heartbeat tries again");
        }
        self.node.set_shard_max_bytes(answer.shard_max_bytes);
        NonZeroU64::new(answer.shard_move_rate).into_iter().for_each(|rate| self.raft.throttle_snapshots(rate));
        if answer.dead_node_after_ms != 0 {
            self.raft.wait_for_absent_nodes(Duration::from_millis(answer.dead_node_after_ms));
        }
        refresh_unleased_leaders(&self.client);
        // A revocation might reach the next primary of a shared volume, while this one still reads.
        let takes_automatic = answer.automatic_read_leases && self.record.shared.is_none();
        kv::ReadLeases::renew(&self.client, NodeId(self.record.id), takes_automatic);
        let mut heard = self.heard.lock();
        if heard.ranges != answer.ranges_version {
            heard.ranges = answer.ranges_version;
            tokio::spawn(refresh(self.client.clone(), Arc::clone(&self.heard)));
        }
        // A node that starts again asks the members it has noted, so it has to note others in time.
        if (heard.nodes != answer.nodes_version || heard.meta_members != answer.meta_members)
            && let Some(peers) = &self.peers
        {
            heard.nodes = answer.nodes_version;
            heard.meta_members.clone_from(&answer.meta_members);
            tokio::spawn(find_nodes(self.clone(), Arc::clone(peers)));
        }
    }
}

/// No lease is asked of a leader that seems to be in this region. If it has left, only the next read would find that out.
fn refresh_unleased_leaders(client: &Client) {
    if !client.regions().are_several() {
        return;
    }
    let map = client.ranges();
    for route in map.all().filter(|route| route.has_read_leases && client.read_leases().replica(route).is_none()) {
        let (client, shard) = (client.clone(), route.shard);
        // After a failure the next heartbeat asks again.
        tokio::spawn(timeout(
            proto::kv::ReadLeaseKind::Declared.time(),
            async move { client.shard_at_leader(shard).await },
        ));
    }
}

impl NodeHeartbeat {
    /// Adopts the cluster's join token and version. The data directory names a version before any layer uses it.
    fn follow_upgrade(&self, answer: &HeartbeatAnswer) -> std::io::Result<()> {
        let version = ClusterVersion::from_wire(answer.cluster_version);
        if let Some(peers) = &self.peers {
            if !answer.join_token.is_empty() && answer.join_token != peers.join_token() {
                peers.adopt_join_token(&answer.join_token)?;
            }
            if version > self.meta.cluster_version() {
                peers.adopt_version(version)?;
            }
        }
        self.meta.adopt_version(version);
        Ok(())
    }
}

/// Learns where the other nodes are. As long as that fails it is tried at every heartbeat, and said once.
async fn find_nodes(source: NodeHeartbeat, peers: Arc<dyn Peers>) {
    let found = source.meta.nodes().await;
    let mut heard = source.heard.lock();
    let failed_before = std::mem::replace(&mut heard.misses_nodes, found.is_err());
    match found {
        Ok(nodes) => {
            drop(heard);
            learn(nodes, &source, &*peers);
        }
        Err(error) => {
            heard.nodes = UNHEARD;
            if !failed_before {
                tracing::warn!(%error, "could not learn where the other nodes are");
            }
        }
    }
}

async fn refresh(client: Client, heard: Arc<Mutex<Heard>>) {
    if let Err(error) = client.refresh_ranges().await {
        tracing::debug!(%error, "could not read the range map");
        heard.lock().ranges = UNHEARD;
    }
}

fn learn(nodes: Nodes, source: &NodeHeartbeat, peers: &dyn Peers) {
    let (locality, client) = (source.record.locality.as_str(), &source.client);
    let records: Vec<NodeRecord> = nodes.nodes.into_iter().filter_map(|report| report.node).collect();
    let near = |node: &&NodeRecord| !locality.is_empty() && node.locality == locality;
    client.set_neighbours(records.iter().filter(near).map(|node| NodeId(node.id)).collect());
    let members = records.iter().filter(|node| node.state() != NodeState::Gone);
    client.regions().learn(members.map(|node| (NodeId(node.id), region_of(&node.locality))), region_of(locality));
    client.note_members(records.iter().filter(|node| node.state() != NodeState::Gone).map(|node| NodeId(node.id)));
    source.meta.note_nodes(&records);
    peers.learn(records, nodes.meta_members);
}
