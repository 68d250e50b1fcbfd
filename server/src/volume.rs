//! A volume put together: engine, Raft log, meta group, shards, client.

use std::{
    fs::File,
    path::{Path, PathBuf},
    sync::Arc,
};

use fragment::FragmentTransport;
use kv::Client;
use meta::RemoteMeta;
use node::{FIRST_NODE, Hub, Layers, LocalTransport, NobodyElse, Place};
use proto::{ClusterVersion, meta::Node as NodeRecord};
use raft::{
    Blocking, Env, RaftHost,
    log::{Files, LogError, LogOptions, LogStatistics, RealFiles, SharedLog},
};
use rpc::NearAndFar;
use shard::Node;
use storage::{DiskSpace, Engine, RocksEngine, RocksOptions};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    clock::{BootClock, SystemClock},
    cluster::{DoubleError, JoinError, Membership, Peers, Search, Served},
    identity::IdentityError,
    local::LocalFragments,
    space::{self, Reserved},
};

/// Directory of snapshots on their way between nodes.
const SNAPSHOTS: &str = "snapshots";

/// Smallest memtable and log segment.
const FILE_BYTES_MIN: u64 = 1 << 20;

/// Where and how a volume is opened.
#[derive(Clone, Debug)]
pub struct VolumeOptions {
    /// Its directory.
    pub directory: PathBuf,
    /// Sizes of the engine.
    pub engine: RocksOptions,
    /// Sizes of the Raft log.
    pub log: LogOptions,
}

/// Why a volume did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A file or directory.
    #[error("could not {action}: {source}")]
    Io {
        /// What was tried.
        action: String,
        /// Why it failed.
        #[source]
        source: std::io::Error,
    },
    /// Who this node is.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The cluster did not let it in.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// Its data directory is not its own.
    #[error(transparent)]
    Double(#[from] DoubleError),
    /// The calls between nodes.
    #[error(transparent)]
    Rpc(#[from] rpc::ServerError),
    /// The engine.
    #[error(transparent)]
    Storage(#[from] storage::Error),
    /// The Raft log.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The layers.
    #[error(transparent)]
    Node(#[from] node::StartError),
}

/// Makes the directories of engine, log and snapshots. What is synced within them is durable only if they are.
fn make_parts(directory: &Path) -> std::io::Result<[PathBuf; 3]> {
    let parts = ["data", "raft", SNAPSHOTS].map(|name| directory.join(name));
    parts.iter().try_for_each(std::fs::create_dir_all)?;
    File::open(directory)?.sync_all()?;
    Ok(parts)
}

/// A volume whose files are open, and whose groups do not run yet.
pub(crate) struct Opened {
    pub(crate) served: Arc<Served>,
    place: Place,
    engine: Arc<RocksEngine>,
    space: Arc<DiskSpace>,
    join: Vec<String>,
}

impl Opened {
    /// Opens engine and log.
    pub(crate) fn new(
        mut options: VolumeOptions,
        space: Arc<DiskSpace>,
        membership: Membership,
    ) -> Result<Self, StartError> {
        let [data, raft, _] =
            make_parts(&options.directory).map_err(|source| io("create the data directory", source))?;
        // On a small disk, flushes, compactions and the log's last segment must still fit into the reserve.
        options.engine.memtable_bytes = space.share(64, FILE_BYTES_MIN..=options.engine.memtable_bytes as u64) as usize;
        options.log.segment_bytes = space.share(32, FILE_BYTES_MIN..=options.log.segment_bytes);
        options.engine.space = Some(Arc::clone(&space));
        let engine = Arc::new(RocksEngine::open(&data, &options.engine)?);
        let files = RealFiles::open(&raft).map_err(|source| io("open the Raft log", source))?;
        let files = Arc::new(Reserved { inner: files, space: Arc::clone(&space) });
        let hub = hub(membership.identity.node, files, options.log, surroundings(&membership))?;
        let Membership { identity, nodes, record, directory, join, token, version } = membership;
        let peers = Arc::new(Peers::new(nodes, directory, identity, token));
        let place = place(record, version, Arc::clone(&engine) as Arc<dyn Engine>, Some(&peers));
        Ok(Self { served: Arc::new(Served { hub, peers, engine: Arc::default() }), place, engine, space, join })
    }

    /// Replays the log and starts the layers. In a cluster that waits for a majority, so other nodes must reach the volume by now.
    pub(crate) async fn start(self) -> Result<Volume, StartError> {
        let Self { served, place, engine, space, join } = self;
        let search = Search::start(Arc::clone(&served.peers), join);
        let volume = Volume::start(&served.hub, place, Some(&served.peers)).await?;
        storage::blocking(|| space.measure(engine.unflushed_bytes()));
        let raft = Arc::clone(volume.layers.raft());
        raft.watch_space(Arc::clone(&space));
        let watching = AbortOnDropHandle::new(tokio::spawn(space::watch(Arc::clone(&space), engine, raft)));
        Ok(Volume { _search: Some(search), space: Some((space, watching)), ..volume })
    }
}

fn hub(id: u64, files: Arc<dyn Files>, log: LogOptions, surroundings: Env) -> Result<Hub, LogError> {
    let log = Arc::new(SharedLog::open(files, log)?);
    Ok(Hub::new(Arc::new(RaftHost::connected(id, log, surroundings).with_one_engine())))
}

/// A running volume.
pub struct Volume {
    layers: Layers,
    fragments: Arc<dyn FragmentTransport>,
    _search: Option<Search>,
    /// The space on its disk, and the task that watches it.
    space: Option<(Arc<DiskSpace>, AbortOnDropHandle<()>)>,
}

impl Volume {
    /// Puts the layers of a node that stands alone together over an engine and a log's files.
    pub async fn assemble(engine: Arc<dyn Engine>, files: Arc<dyn Files>, log: LogOptions) -> Result<Self, StartError> {
        let record = NodeRecord { id: FIRST_NODE, ..NodeRecord::default() };
        let hub = hub(FIRST_NODE, files, log, Env::alone())?;
        Self::start(&hub, place(record, ClusterVersion::NEWEST, engine, None), None).await
    }

    async fn start(hub: &Hub, place: Place, peers: Option<&Peers>) -> Result<Self, StartError> {
        let mut fragments: Option<Arc<dyn FragmentTransport>> = None;
        let layers = Layers::start(hub, place, |node| {
            let ways = ways(node, peers);
            fragments = Some(ways.fragments);
            ways.requests
        });
        let layers = layers.await?;
        let fragments = fragments.expect("a node that has started was given its ways");
        Ok(Self { layers, fragments, _search: None, space: None })
    }

    /// Its number in the cluster.
    pub(crate) fn id(&self) -> u64 {
        self.layers.raft().node()
    }

    /// The transactional client of this process.
    pub fn client(&self) -> &Client {
        self.layers.client()
    }

    /// Where the executor sends fragments.
    pub fn fragments(&self) -> Arc<dyn FragmentTransport> {
        Arc::clone(&self.fragments)
    }

    /// The space on its disk, if it is on one.
    pub(crate) fn space(&self) -> Option<&DiskSpace> {
        self.space.as_ref().map(|(space, _)| &**space)
    }

    /// The meta group.
    pub fn meta(&self) -> &RemoteMeta {
        self.layers.meta()
    }

    /// Whether this node leads the meta group.
    pub fn leads_meta(&self) -> bool {
        self.layers.leads_meta()
    }

    /// The shards.
    pub fn node(&self) -> &Node {
        self.layers.node()
    }

    /// The failure that stopped the node, if one did: it no longer accepts writes.
    pub fn failure(&self) -> Option<LogError> {
        self.layers.failure()
    }

    /// What the Raft log has done since it was opened.
    pub fn log_statistics(&self) -> LogStatistics {
        self.layers.log_statistics()
    }

    /// Messages that Raft groups have sent to other nodes.
    pub fn raft_messages(&self) -> u64 {
        self.layers.raft().messages()
    }

    /// Returns once a failure of the Raft log or of a state machine has stopped the node. Only a restart helps.
    pub async fn failed(&self) -> LogError {
        self.layers.failed().await
    }

    /// Gives up its replicas after it has failed.
    pub(crate) async fn go_offline(&self) {
        self.space.iter().for_each(|(_, watching)| watching.abort());
        self.layers.go_offline().await;
    }

    /// Stops in order: log entries are applied and flushed, so that the next start replays nothing.
    pub async fn shutdown(&self) {
        self.end_tasks();
        self.layers.shutdown().await;
    }

    /// Stops without flushing anything, as a crash would.
    pub async fn halt(self) {
        self.end_tasks();
        self.layers.halt().await;
    }

    pub(crate) fn end_tasks(&self) {
        self.layers.end_tasks();
        self.space.iter().for_each(|(_, watching)| watching.abort());
    }
}

fn io(action: &str, source: std::io::Error) -> StartError {
    StartError::Io { action: action.to_owned(), source }
}

fn surroundings(membership: &Membership) -> Env {
    Env {
        transport: Arc::new(membership.nodes.clone()),
        clock: Arc::new(BootClock),
        seed: rand::random(),
        snapshots: membership.directory.join(SNAPSHOTS),
        blocking: Blocking::Threads,
    }
}

/// What the layers are given.
fn place(record: NodeRecord, version: ClusterVersion, engine: Arc<dyn Engine>, peers: Option<&Arc<Peers>>) -> Place {
    let clock = Arc::new(SystemClock::new());
    let Some(peers) = peers else {
        let cluster_id = format!("{:032x}", rand::random::<u128>());
        let meta_members = vec![record.id];
        let (incarnation, founds, peers) = (1, true, None);
        let meta = Arc::new(NobodyElse);
        return Place { record, incarnation, founds, cluster_id, meta_members, version, engine, clock, meta, peers };
    };
    let identity = peers.identity.lock().clone();
    Place {
        incarnation: identity.incarnation,
        founds: record.id == FIRST_NODE && identity.nodes.is_empty(),
        cluster_id: identity.cluster_id,
        meta_members: identity.meta_members,
        version,
        record,
        engine,
        clock,
        meta: Arc::new(peers.nodes.clone()),
        peers: Some(Arc::clone(peers) as Arc<dyn node::Peers>),
    }
}

/// The ways to shards, here and elsewhere.
struct Ways {
    requests: Arc<dyn kv::Transport>,
    fragments: Arc<dyn FragmentTransport>,
}

fn ways(node: &Node, peers: Option<&Peers>) -> Ways {
    let near: Arc<dyn kv::Transport> = Arc::new(LocalTransport(node.clone()));
    let fragments: Arc<dyn FragmentTransport> = Arc::new(LocalFragments(node.clone()));
    let ways = match peers {
        None => Ways { requests: near, fragments },
        Some(peers) => {
            let both = Arc::new(NearAndFar::new(near, fragments, peers.nodes.clone()));
            Ways { requests: Arc::clone(&both) as Arc<dyn kv::Transport>, fragments: both }
        }
    };
    node.set_exchange(&ways.fragments);
    ways
}
