//! The layers of a running node.

use std::{sync::Arc, time::Duration};

use kv::Client;
use meta::{Clock, GROUP, Meta, MetaTransport, RemoteMeta};
use proto::{ClusterVersion, Coordinator, NodeId, kv as wire, meta::Node as NodeRecord};
use raft::{
    RaftHost,
    log::{GroupId, LogError, LogStatistics},
};
use shard::{Environment, Node};
use storage::Engine;
use tokio::{task::AbortHandle, time::Instant};

use crate::{
    Hub, Peers,
    catch_up::CatchUp,
    empty_shards::EmptyShards,
    heartbeat::NodeHeartbeat,
    local::{MetaOracle, ShardsByClient},
    merge_recovery::recover_merges,
    meta_member::MetaMember,
    missing::Missing,
    mover::{ClusterMover, transfer_meta_lead},
    orphaned_locks::OrphanedLocks,
    replica_gc::ReplicaGc,
    unpublished::Unpublished,
    waits::NodeWaits,
};

/// The node that founds a cluster.
pub const FIRST_NODE: u64 = 1;
/// The shard that covers a new cluster's whole key space.
const FIRST_SHARD: u64 = 1;
/// Time between flushes that let the Raft log go. Bounds what a restart replays.
const COMPACTION_INTERVAL: Duration = Duration::from_secs(60);
/// Time between attempts to read the range map while most of the cluster is not there.
const CLUSTER_PAUSE: Duration = Duration::from_millis(200);
/// How long a node that stops tries to hand over what it leads.
const HANDOVER_TIME_MAX: Duration = Duration::from_secs(3);

/// Why a node did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The meta group.
    #[error(transparent)]
    Meta(#[from] meta::Error),
    /// The shards.
    #[error(transparent)]
    Shard(#[from] shard::OpenError),
    /// The client.
    #[error(transparent)]
    Client(#[from] kv::Error),
}

/// What a node is given.
pub struct Place {
    /// Its record.
    pub record: NodeRecord,
    /// How often it has started.
    pub incarnation: u64,
    /// It founds its cluster, unless it has done so before.
    pub founds: bool,
    /// Of the cluster that it founds.
    pub cluster_id: String,
    /// Nodes that had a member of the meta group when they were heard of last.
    pub meta_members: Vec<u64>,
    /// The cluster version that it heard of last, or that of the cluster that it founds.
    pub version: ClusterVersion,
    /// Whether it keeps the version from rising until an operator finalizes the upgrade.
    pub holds_version: bool,
    /// The state of all groups.
    pub engine: Arc<dyn Engine>,
    /// What timestamps follow.
    pub clock: Arc<dyn Clock>,
    /// The way to the meta group.
    pub meta: Arc<dyn MetaTransport>,
    /// None for a node that stands alone.
    pub peers: Option<Arc<dyn Peers>>,
}

/// A running node.
pub struct Layers {
    raft: Arc<RaftHost>,
    meta: RemoteMeta,
    node: Node,
    client: Client,
    peers: Option<Arc<dyn Peers>>,
    catch_up: Arc<CatchUp>,
    tasks: Vec<AbortHandle>,
    /// Tasks that make, publish, maintain and remove replicas.
    replica_tasks: Vec<AbortHandle>,
}

impl Layers {
    /// Starts what lies above a hub's Raft host, which has none of the groups yet. `ways` makes the way to all nodes, this
    /// one among them.
    pub async fn start(
        hub: &Hub,
        place: Place,
        ways: impl FnOnce(&Node) -> Arc<dyn kv::Transport>,
    ) -> Result<Self, StartError> {
        let raft = Arc::clone(hub.raft_host());
        let id = raft.node();
        // Until a heartbeat tells the setting.
        raft.wait_for_absent_nodes(Duration::from_secs(meta::placement::DEAD_NODE_AFTER_S));
        let meta = start_meta(&raft, &place).await?;
        meta.adopt_version(place.version);
        hub.serve_meta(meta.clone());
        let Place { record, incarnation, cluster_id, holds_version, engine, clock, peers, .. } = place;
        let oracle = Arc::new(MetaOracle(meta.clone()));
        let node = Node::open(Environment::new(Arc::clone(&engine), Arc::clone(&raft), oracle)).await?;
        found(&raft, &meta, &node, &record, cluster_id).await?;
        let requests = ways(&node);
        let mover =
            Arc::new(ClusterMover::new(Arc::clone(&raft), Arc::clone(&engine), Arc::clone(&requests), meta.clone()));
        let member = MetaMember::new(Arc::clone(&raft), engine, clock, meta.clone(), Arc::clone(&mover));
        hub.serve_node(node.clone(), member);
        let client = open_client(&requests, &meta, Coordinator::new(NodeId(id), incarnation), peers.is_some()).await?;
        hub.serve_client(client.clone());
        mover.set_client(client.clone());
        node.set_other_shards(Arc::new(ShardsByClient(client.clone(), NodeId(id))));
        let (own, for_others) = (NodeId(id), peers.clone());
        let bereaved =
            OrphanedLocks { node: node.clone(), client: client.clone(), own, incarnation, peers: for_others };
        let missing = peers.as_ref().map(|_| Missing {
            node: node.clone(),
            client: client.clone(),
            raft: Arc::clone(&raft),
            own: NodeId(id),
        });
        let unpublished = peers.as_ref().map(|_| Unpublished { node: node.clone(), client: client.clone(), own });
        let replica_gc =
            peers.as_ref().map(|_| ReplicaGc { node: node.clone(), client: client.clone(), own: NodeId(id) });
        let empty =
            peers.as_ref().map(|_| EmptyShards { node: node.clone(), client: client.clone(), meta: meta.clone(), own });
        let catch_up = Arc::new(CatchUp::new(Arc::clone(&raft), client.clone()));
        let heartbeat = NodeHeartbeat {
            record,
            meta: meta.clone(),
            node: node.clone(),
            client: client.clone(),
            raft: Arc::clone(&raft),
            peers: peers.clone(),
            heard: Default::default(),
            catch_up: Arc::clone(&catch_up),
            holds_version,
            since: Instant::now(),
            life: incarnation,
        };
        let tasks = vec![
            tokio::spawn(keep_house(Arc::clone(&raft), node.clone(), client.clone())).abort_handle(),
            tokio::spawn(bereaved.release()).abort_handle(),
            tokio::spawn(Arc::clone(&catch_up).watch()).abort_handle(),
            meta.keep_heartbeat(Arc::new(heartbeat)).abort_handle(),
            meta.keep_reporting_waits(Arc::new(NodeWaits(node.clone()))).abort_handle(),
        ];
        let mut replica_tasks = vec![tokio::spawn(recover_merges(node.clone(), client.clone())).abort_handle()];
        let shards = node.clone();
        replica_tasks.push(tokio::spawn(async move { shards.maintain_columns().await }).abort_handle());
        replica_tasks.extend(missing.map(|missing| tokio::spawn(missing.make()).abort_handle()));
        replica_tasks.extend(unpublished.map(|unpublished| tokio::spawn(unpublished.publish()).abort_handle()));
        replica_tasks.extend(replica_gc.map(|gc| tokio::spawn(gc.remove()).abort_handle()));
        replica_tasks.extend(empty.map(|empty| tokio::spawn(empty.found()).abort_handle()));
        Ok(Self { raft, meta, node, client, peers, catch_up, tasks, replica_tasks })
    }

    /// The transactional client of this process.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// The meta group.
    pub fn meta(&self) -> &RemoteMeta {
        &self.meta
    }

    /// Whether this node leads the meta group.
    pub fn leads_meta(&self) -> bool {
        self.raft.group(GROUP).is_some_and(|group| group.has_lease())
    }

    /// Whether its replicas are still catching up with what they have missed before the start.
    pub fn is_catching_up(&self) -> bool {
        self.catch_up.is_under_way()
    }

    /// The shards.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// The Raft groups.
    pub fn raft(&self) -> &Arc<RaftHost> {
        &self.raft
    }

    /// The failure that stopped the node, if one did: it no longer accepts writes.
    pub fn failure(&self) -> Option<LogError> {
        self.raft.failure()
    }

    /// What the Raft log has done since it was opened.
    pub fn log_statistics(&self) -> LogStatistics {
        self.raft.log_statistics()
    }

    /// Returns once a failure of the Raft log or of a state machine has stopped the node. Only a restart helps.
    #[boxed::future]
    pub async fn failed(&self) -> LogError {
        self.raft.failed().await
    }

    /// Gives up the replicas of a volume that has [failed](Self::failed). Its client goes on working through other volumes, and its
    /// heartbeats tell the meta group of the failure.
    #[boxed::future]
    pub async fn go_offline(&self) {
        self.replica_tasks.iter().for_each(AbortHandle::abort);
        self.meta.set_local(None);
        self.node.abandon();
        self.raft.shutdown().await;
    }

    /// Leaves what is led here to other nodes, with the locks, before an orderly stop. No lead is handed to this node any more.
    #[boxed::future]
    pub async fn hand_over(&self) {
        self.raft.begin_stopping();
        let Some(peers) = &self.peers else { return };
        let may_lead = |node| {
            !self.client.is_near(NodeId(node)) && peers.heard_of(NodeId(node)).is_some_and(|(_, is_heard)| is_heard)
        };
        let handovers = async {
            // First, since placement would give this node shards to lead again.
            if let Some(group) = self.raft.group(GROUP) {
                for voter in group.members().voters.into_iter().filter(|voter| group.has_lease() && may_lead(*voter)) {
                    if let Err(error) = self.transfer_meta_lead(voter).await {
                        tracing::debug!(%error, voter, "the lead of the meta group was not handed over");
                    }
                }
            }
            self.node.hand_over_all(&may_lead).await;
        };
        let (handed_over, ()) =
            tokio::join!(tokio::time::timeout(HANDOVER_TIME_MAX, handovers), self.client.read_leases().stop());
        if handed_over.is_err() {
            tracing::warn!("not every shard was handed over: transactions with locks there may have to be retried");
        }
    }

    /// Hands the lead of the meta group to another member.
    pub async fn transfer_meta_lead(&self, to: u64) -> Result<(), String> {
        transfer_meta_lead(&self.meta, self.raft.group(GROUP).ok_or("this node has no member of the meta group")?, to)
            .await
    }

    /// Ends what the node does by itself.
    pub fn end_tasks(&self) {
        self.tasks.iter().chain(&self.replica_tasks).for_each(AbortHandle::abort);
    }

    /// Stops in order: log entries are applied and flushed, so that the next start replays nothing.
    #[boxed::future]
    pub async fn shutdown(&self) {
        self.end_tasks();
        let stop = async {
            compact(&self.raft).await;
            // A closed log counts as failed.
            let is_sound = self.failure().is_none();
            self.raft.shutdown().await;
            is_sound
        };
        let is_sound = match self.meta.local() {
            Some(member) => member.resign(stop).await,
            None => stop.await,
        };
        if is_sound {
            self.node.close_columns();
            self.node.close_histograms();
        }
    }

    /// Stops without flushing anything, as a crash would.
    #[boxed::future]
    pub async fn halt(&self) {
        self.end_tasks();
        self.raft.shutdown().await;
    }
}

/// The meta group: with a member here, if the volume has one or founds the cluster.
async fn start_meta(raft: &RaftHost, place: &Place) -> Result<RemoteMeta, StartError> {
    let (engine, clock) = (Arc::clone(&place.engine), Arc::clone(&place.clock));
    let local = if place.founds {
        Some(Meta::found(raft, engine, clock).await?)
    } else if raft.known_groups().contains(&GROUP) {
        Some(Meta::start(raft, engine, clock).await?)
    } else {
        None
    };
    let meta = RemoteMeta::new(raft.node(), local, place.meta_members.clone(), Arc::clone(&place.meta));
    meta.hold_lease(raft.clock(), Arc::clone(&place.clock));
    Ok(meta)
}

/// Gives a new cluster its first shard, node and ranges.
async fn found(
    raft: &RaftHost,
    meta: &RemoteMeta,
    node: &Node,
    record: &NodeRecord,
    cluster_id: String,
) -> Result<(), StartError> {
    let is_new = meta.local().is_some_and(|local| local.leads() && local.cluster_id().is_empty());
    // An engine that was lost finds its shards again in the log.
    let is_lost = node.ranges().is_empty() && raft.known_groups().contains(&GroupId(FIRST_SHARD));
    if (is_new && node.ranges().is_empty()) || is_lost {
        node.create_shard(first_range()).await?;
    }
    if let Some(local) = meta.local().filter(|_| is_new) {
        local.bootstrap(cluster_id, record.clone(), node.descriptors()).await?;
        local.raise_version(meta.cluster_version()).await?;
    }
    Ok(())
}

fn first_range() -> wire::Range {
    let span = Some(wire::Span::default());
    wire::Range { shard: FIRST_SHARD, span, epoch: 1, replicas: vec![FIRST_NODE], ..wire::Range::default() }
}

/// Reads the range map; a node among others waits until enough of them are there.
async fn open_client(
    requests: &Arc<dyn kv::Transport>,
    meta: &RemoteMeta,
    coordinator: Coordinator,
    patient: bool,
) -> Result<Client, StartError> {
    loop {
        match Client::open(Arc::clone(requests), Arc::new(meta.clone()), coordinator).await {
            Ok(client) => return Ok(client),
            Err(error) if !patient => return Err(error.into()),
            Err(error) => tracing::info!(%error, "waiting for the rest of the cluster"),
        }
        tokio::time::sleep(CLUSTER_PAUSE).await;
    }
}

/// Now and then: garbage below the oldest snapshot goes, and the Raft log with what is flushed.
async fn keep_house(raft: Arc<RaftHost>, node: Node, client: Client) {
    // A round of garbage collection can take minutes. Neither the log nor the report of this node's snapshots waits for it.
    let (safe_points, mut raised) = tokio::sync::watch::channel(proto::Timestamp::ZERO);
    let collecting = async {
        while raised.changed().await.is_ok() {
            let safe = *raised.borrow_and_update();
            node.collect_garbage(safe).await;
        }
    };
    let reporting = async {
        loop {
            tokio::time::sleep(COMPACTION_INTERVAL).await;
            match client.report_safe_point().await {
                Ok(safe) => safe_points.send_modify(|known| *known = safe),
                Err(error) => tracing::warn!(%error, "could not raise the safe point"),
            }
            compact(&raft).await;
        }
    };
    let ((), ()) = tokio::join!(collecting, reporting);
}

async fn compact(raft: &RaftHost) {
    if let Err(error) = raft.compact().await {
        tracing::warn!(%error, "could not compact the Raft log");
    }
}
