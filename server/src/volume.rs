//! A volume put together: engine, Raft log, meta group, shards, client.

use std::{
    fs::File,
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicBool},
};

use encryption::SpillDirectory;
use engines::{EngineKind, EngineOptions, VolumeEngine};
use fragment::{FragmentTransport, QueryMemory};
use kv::Client;
use meta::RemoteMeta;
use node::{FIRST_NODE, Hub, Layers, LocalTransport, NobodyElse, Place};
use proto::{ClusterVersion, meta::Node as NodeRecord};
use raft::{
    Blocking, Env, RaftHost,
    log::{Execution, Files, LogError, LogOptions, LogStatistics, RealFiles, SharedLog},
};
use rpc::NearAndFar;
use shard::{ColumnarDisk, Node, OpenError};
use shared_volume::EpochLink;
use storage::{DiskSpace, Engine};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    Config,
    clock::{BootClock, SystemClock},
    cluster::{DoubleError, JoinError, Membership, Peers, Search, Served},
    extent::ExtentFile,
    identity::IdentityError,
    local::LocalFragments,
    setup::Setup,
    shared::Fenced,
    space::{self, Reserved},
};

/// Directory of snapshots on their way between nodes.
const SNAPSHOTS: &str = "snapshots";
/// Directory of the columnar cache's files.
const COLUMNS: &str = "columns";
/// The directories that hold the replicas: of engine, log and snapshots.
pub(crate) const PARTS: [&str; 3] = ["data", "raft", SNAPSHOTS];

/// Smallest memtable and log segment.
const FILE_BYTES_MIN: u64 = 1 << 20;

/// Largest memtable and file of a large volume. Each byte of a memtable is replayed from the log after a crash.
const FILE_BYTES_MAX: u64 = 256 << 20;
/// A memtable grows beyond its usual size from where the volume has so many times as much, if the memory allows.
const MEMTABLES_OF_VOLUME: u64 = 4096;
/// Files grow beyond a memtable's size so that a full volume has no more than these.
const FILES_OF_VOLUME: u64 = 8192;
/// An engine keeps a file open for so many bytes of its cache, since an open file has a part of its index in memory.
const CACHE_BYTES_OF_FILE: usize = 8 << 10;
/// RocksDB cannot work with fewer.
const OPEN_FILES_MIN: usize = 64;

/// Threads for the flushes and compactions of a volume. More would only wait for its disk.
const BACKGROUND_JOBS_MAX: i32 = 8;

/// How a volume is opened.
pub(crate) struct VolumeOptions {
    kind: EngineKind,
    engine: EngineOptions,
    pub(crate) log: LogOptions,
    /// Apart from that of statements, so that these cannot starve the fragments that they wait for, here or at other nodes.
    fragment_memory: QueryMemory,
    columnar_bytes: usize,
    columnar_disk_bytes: Option<usize>,
    holds_version: bool,
    histogram_bytes: usize,
    processors: usize,
    /// With a shared volume.
    pub(crate) link: Option<EpochLink>,
}

impl VolumeOptions {
    /// With one volume's share of the node's memory.
    pub(crate) fn new(config: &Config, setup: &Setup, spill: &SpillDirectory) -> sql_error::SqlResult<Self> {
        Ok(Self {
            kind: setup.engine,
            engine: engine_options(config, setup),
            log: LogOptions::default(),
            fragment_memory: QueryMemory::new(share(config, config.query_bytes / 2), Some(spill))?,
            columnar_bytes: share(config, config.columnar_bytes),
            columnar_disk_bytes: config.columnar_disk_bytes,
            holds_version: config.hold_cluster_version,
            histogram_bytes: share(config, config.histogram_bytes),
            processors: config.processors,
            link: None,
        })
    }
}

/// The bound on a volume's columns: as configured, or a tenth of its disk up to a terabyte.
pub(crate) fn columnar_disk_bytes(configured: Option<usize>, space: &DiskSpace) -> u64 {
    configured.map_or_else(|| space.share(10, 0..=1 << 40), |bytes| bytes as u64)
}

fn share(config: &Config, bytes: usize) -> usize {
    bytes / (1 + config.further_data.len() + config.storage.shared_volumes.len())
}

pub(crate) fn engine_options(config: &Config, setup: &Setup) -> EngineOptions {
    let (cache_bytes, usual) = (share(config, config.cache_bytes), EngineOptions::default());
    // Clients may take three quarters, and the log, other nodes and temporary files need some too.
    let descriptors = share(config, crate::system::file_limit() / 8);
    EngineOptions {
        block_cache_bytes: cache_bytes - cache_bytes / 4,
        newest_bytes: cache_bytes / 4,
        memtable_bytes: share(config, config.memtable_bytes).clamp(FILE_BYTES_MIN as usize, FILE_BYTES_MAX as usize),
        open_files: (cache_bytes / CACHE_BYTES_OF_FILE).max(usual.open_files).min(descriptors).max(OPEN_FILES_MIN),
        background_jobs: (share(config, config.processors / 2) as i32)
            .clamp(usual.background_jobs, BACKGROUND_JOBS_MAX),
        tuning: config.storage.tuning,
        encryption: setup.encryption.clone(),
        ..usual
    }
}

/// Fits the sizes that the memory allows to a disk of so many bytes, or of an unknown size.
fn fit_to_disk(engine: &mut EngineOptions, disk_bytes: Option<u64>) {
    let usual = EngineOptions::default().memtable_bytes as u64;
    // On a small disk, flushes and compactions must still fit into the reserve.
    let suitable =
        disk_bytes.map_or(usual, |bytes| (bytes / 64).clamp(FILE_BYTES_MIN, usual).max(bytes / MEMTABLES_OF_VOLUME));
    engine.memtable_bytes = (engine.memtable_bytes as u64).min(suitable) as usize;
    engine.file_bytes_min = disk_bytes.map_or(0, |bytes| (bytes / FILES_OF_VOLUME).min(FILE_BYTES_MAX)) as usize;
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

impl StartError {
    /// Whether the volume's files are not what was written.
    pub(crate) fn is_damage(&self) -> bool {
        use node::StartError::{Meta, Shard};
        let sqlstate = match self {
            Self::Storage(error) | Self::Node(Shard(OpenError::Storage(error))) => error.sqlstate(),
            Self::Log(error) => error.sqlstate(),
            Self::Node(Meta(meta::Error::Raft(error)) | Shard(OpenError::Raft(error))) => error.sqlstate(),
            Self::Node(Meta(meta::Error::Fatal(error)) | Shard(OpenError::Fatal(error))) => error.sqlstate(),
            _ => return false,
        };
        crate::integrity::is_damage(sqlstate)
    }
}

/// Makes the directories of engine, log and snapshots. What is synced within them is durable only if they are.
fn make_parts(directory: &Path) -> std::io::Result<[PathBuf; 3]> {
    let parts = PARTS.map(|name| directory.join(name));
    parts.iter().try_for_each(std::fs::create_dir_all)?;
    File::open(directory)?.sync_all()?;
    Ok(parts)
}

/// What a server's volume has beside its layers.
pub(crate) struct Disk {
    pub(crate) directory: PathBuf,
    pub(crate) engine: Arc<dyn VolumeEngine>,
    pub(crate) space: Arc<DiskSpace>,
    pub(crate) served: Arc<Served>,
    /// As the scrubber has found it.
    pub(crate) is_damaged: AtomicBool,
}

/// A volume whose files are open, and whose groups do not run yet.
pub(crate) struct Opened {
    pub(crate) disk: Disk,
    place: Place,
    options: VolumeOptions,
    join: Vec<String>,
}

impl Opened {
    /// Opens engine and log, unless they are not those that the volume has had.
    pub(crate) fn new(
        mut options: VolumeOptions,
        space: Arc<DiskSpace>,
        membership: Membership,
    ) -> Result<Self, StartError> {
        // Standbys and former primaries have a shared volume's files open, so none of them may be overwritten in place.
        let extent = options.link.is_none().then(|| ExtentFile::open(&membership, options.kind, Arc::clone(&space)));
        let extent = extent.transpose()?.map(Arc::new);
        let [data, raft, _] =
            make_parts(&membership.directory).map_err(|source| io("create the data directory", source))?;
        fit_to_disk(&mut options.engine, space.total());
        // On a small disk, the log's last segment must still fit into the reserve.
        options.log.segment_bytes = space.share(32, FILE_BYTES_MIN..=options.log.segment_bytes);
        options.engine.space = Some(Arc::clone(&space));
        let engine = options.kind.open(&data, &options.engine)?;
        let files = RealFiles::open(&raft).map_err(|source| io("open the Raft log", source))?;
        let files = Reserved { inner: files, space: Arc::clone(&space) };
        let files: Arc<dyn Files> = match options.link.clone() {
            Some(link) => Arc::new(Fenced { inner: files, link }),
            None => Arc::new(files),
        };
        let log = match extent {
            Some(extent) => {
                extent.check_engine(&*engine)?;
                let log = SharedLog::open_recorded(files, options.log, Execution::Thread, Arc::clone(&extent) as _)?;
                extent.stamp_engine(&*engine, &log)?;
                log
            }
            None => SharedLog::open(files, options.log)?,
        };
        let log = Arc::new(log.with_encryption(engine.encryption()));
        let host = RaftHost::connected(membership.identity.node, log, surroundings(&membership)).with_one_engine();
        if let Some(link) = options.link.clone() {
            host.set_fence(move || link.is_fenced());
        }
        let hub = Hub::new(Arc::new(host.with_table_format(options.kind.table_format())));
        let Membership { identity, nodes, record, directory, join, token, version, .. } = membership;
        let peers = Arc::new(Peers::new(nodes, directory.clone(), identity, token));
        let place = place(record, version, Arc::clone(&engine) as Arc<dyn Engine>, Some(&peers));
        let place = Place { holds_version: options.holds_version, ..place };
        let served = Arc::new(Served { hub, peers, engine: Arc::default() });
        let disk = Disk { directory, engine, space, served, is_damaged: AtomicBool::new(false) };
        Ok(Self { disk, place, options, join })
    }

    /// Replays the log and starts the layers. In a cluster that waits for a majority, so other nodes must reach the volume by now.
    pub(crate) async fn start(self) -> Result<Volume, StartError> {
        let Self { disk, place, options, join } = self;
        let Disk { engine, space, served, .. } = &disk;
        let search = Search::start(Arc::clone(&served.peers), join);
        let volume = Volume::start(&served.hub, place, |node| {
            node.set_columnar_memory(options.columnar_bytes);
            // A shared volume's directory changes with each primary, and its size is paid for.
            if options.link.is_none() {
                let (directory, bytes_max) =
                    (disk.directory.join(COLUMNS), columnar_disk_bytes(options.columnar_disk_bytes, space));
                node.set_columnar_disk(ColumnarDisk { directory, bytes_max, space: Some(Arc::clone(space)) });
            }
            node.set_processors(options.processors);
            node.set_histogram_memory(options.histogram_bytes);
            node.set_fragment_memory(options.fragment_memory);
            ways(node, Some(&served.peers))
        });
        let volume = volume.await?;
        storage::blocking(|| space.measure(engine.unflushed_bytes()));
        let raft = Arc::clone(volume.layers.raft());
        raft.watch_space(Arc::clone(space));
        let watching = AbortOnDropHandle::new(tokio::spawn(space::watch(Arc::clone(space), Arc::clone(engine), raft)));
        Ok(Volume { _search: Some(search), disk: Some((disk, watching)), ..volume })
    }
}

/// A running volume.
pub struct Volume {
    layers: Layers,
    fragments: Arc<dyn FragmentTransport>,
    _search: Option<Search>,
    /// With the task that watches its space.
    disk: Option<(Disk, AbortOnDropHandle<()>)>,
}

impl Volume {
    /// Puts the layers of a node that stands alone together over an engine and a log's files.
    #[boxed::future]
    pub async fn assemble(engine: Arc<dyn Engine>, files: Arc<dyn Files>, log: LogOptions) -> Result<Self, StartError> {
        let record = NodeRecord { id: FIRST_NODE, ..NodeRecord::default() };
        let hub =
            Hub::new(Arc::new(RaftHost::new(FIRST_NODE, Arc::new(SharedLog::open(files, log)?)).with_one_engine()));
        Self::start(&hub, place(record, ClusterVersion::NEWEST, engine, None), |node| ways(node, None)).await
    }

    async fn start(hub: &Hub, place: Place, ways: impl FnOnce(&Node) -> Ways) -> Result<Self, StartError> {
        let mut fragments: Option<Arc<dyn FragmentTransport>> = None;
        let layers = Layers::start(hub, place, |node| {
            let ways = ways(node);
            fragments = Some(ways.fragments);
            ways.requests
        });
        let layers = layers.await?;
        let fragments = fragments.expect("a node that has started was given its ways");
        Ok(Self { layers, fragments, _search: None, disk: None })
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

    pub(crate) fn disk(&self) -> &Disk {
        &self.disk.as_ref().expect("only tests assemble a volume without a disk").0
    }

    pub(crate) fn raft(&self) -> &RaftHost {
        self.layers.raft()
    }

    /// The meta group.
    pub fn meta(&self) -> &RemoteMeta {
        self.layers.meta()
    }

    /// Whether this node leads the meta group.
    pub fn leads_meta(&self) -> bool {
        self.layers.leads_meta()
    }

    pub(crate) fn is_catching_up(&self) -> bool {
        self.layers.is_catching_up()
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
    #[boxed::future]
    pub async fn failed(&self) -> LogError {
        self.layers.failed().await
    }

    /// Gives up its replicas after it has failed.
    pub(crate) async fn go_offline(&self) {
        self.disk.iter().for_each(|(_, watching)| watching.abort());
        self.layers.go_offline().await;
    }

    /// Leaves what is led here to other nodes.
    pub(crate) async fn hand_over(&self) {
        self.layers.hand_over().await;
    }

    /// Stops in order: log entries are applied and flushed, so that the next start replays nothing.
    #[boxed::future]
    pub async fn shutdown(&self) {
        self.end_tasks();
        self.layers.shutdown().await;
    }

    /// Stops without flushing anything, as a crash would.
    #[boxed::future]
    pub async fn halt(self) {
        self.end_tasks();
        self.layers.halt().await;
    }

    pub(crate) fn end_tasks(&self) {
        self.layers.end_tasks();
        self.disk.iter().for_each(|(_, watching)| watching.abort());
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
        let (incarnation, founds, holds_version, peers) = (1, true, false, None);
        let meta = Arc::new(NobodyElse);
        return Place {
            record,
            incarnation,
            founds,
            cluster_id,
            meta_members,
            version,
            holds_version,
            engine,
            clock,
            meta,
            peers,
        };
    };
    let identity = peers.identity.lock().clone();
    Place {
        incarnation: identity.incarnation,
        founds: record.id == FIRST_NODE && identity.nodes.is_empty(),
        cluster_id: identity.cluster_id,
        meta_members: identity.meta_members,
        version,
        holds_version: false,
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memtables_and_files_follow_the_disk_within_the_memory() {
        let megabytes = |memtable_mb: usize, disk_gb: Option<u64>| {
            let mut engine = EngineOptions { memtable_bytes: memtable_mb << 20, ..EngineOptions::default() };
            fit_to_disk(&mut engine, disk_gb.map(|gb| gb << 30));
            (engine.memtable_bytes >> 20, engine.file_bytes() >> 20)
        };
        let disks = [None, Some(1), Some(100), Some(512), Some(4096)];
        assert_eq!(disks.map(|disk| megabytes(256, disk)), [(64, 64), (16, 16), (64, 64), (128, 128), (256, 256)]);
        assert_eq!(disks.map(|disk| megabytes(16, disk)), [(16, 16), (16, 16), (16, 16), (16, 64), (16, 256)]);
    }
}
