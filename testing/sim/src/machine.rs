//! One node: what outlives its processes, and its process if one runs.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use disk::Disk;
use fragment::FragmentTransport;
use kv::Client;
use meta::RemoteMeta;
use node::{FIRST_NODE, Hub, Layers, Place, StartError};
use parking_lot::Mutex;
use proto::meta::Node as NodeRecord;
use raft::{
    Blocking, Env, RaftHost,
    log::{Execution, LogError, LogOptions, SharedLog},
};
use tokio::{sync::watch, task::AbortHandle};
use tokio_util::sync::CancellationToken;

use crate::{
    clock::Clocks,
    endpoint::{Endpoint, Identity, Ways},
    engine::DiskEngine,
    network::{Network, Port},
};

/// Segments are small, so that a simulation sees them rotate and go.
const LOG: LogOptions = LogOptions { segment_bytes: 100_000, segments_max: 4 };

/// The columnar cache of a node.
pub const COLUMNAR_BYTES: usize = 16 << 20;

/// A node of the simulated cluster.
pub(crate) struct Machine {
    pub(crate) id: u64,
    /// Its record in the meta group. A further volume of a node still crashes and is cut off alone, which is harsher than life.
    record: Mutex<NodeRecord>,
    pub(crate) clocks: Arc<Clocks>,
    pub(crate) identity: Arc<Mutex<Identity>>,
    network: Network,
    directory: PathBuf,
    state: Mutex<State>,
}

struct State {
    disk: Disk,
    engine: Arc<DiskEngine>,
    life: Option<Life>,
}

/// A process.
struct Life {
    endpoint: Endpoint,
    over: CancellationToken,
    started: watch::Receiver<Option<Started>>,
    start: AbortHandle,
}

/// A client of a running process, and what tells of its end.
pub struct Session {
    /// The process's transactional client.
    pub client: Client,
    /// Its way to the fragments of all nodes.
    pub fragments: Arc<dyn FragmentTransport>,
    /// Cancelled when it ends.
    pub over: CancellationToken,
}

/// A process that has started.
#[derive(Clone)]
struct Started {
    layers: Arc<Layers>,
    fragments: Arc<dyn FragmentTransport>,
}

/// What a process needs to start, which the task that starts it takes along.
struct Start {
    files: Disk,
    surroundings: Env,
    round: Duration,
    place: Place,
    endpoint: Endpoint,
    started: watch::Sender<Option<Started>>,
}

/// Why a process ended by itself.
#[derive(Debug)]
pub(crate) enum Ended {
    /// The log could not be opened.
    Log(LogError),
    /// A layer did not start.
    Start(StartError),
    /// The storage failed later.
    Failed(LogError),
}

impl Machine {
    pub(crate) fn new(
        id: u64,
        (volume_of, locality): (u64, String),
        clocks: Arc<Clocks>,
        network: Network,
        directory: PathBuf,
    ) -> Self {
        let state = State { disk: Disk::default(), engine: Arc::default(), life: None };
        let (rpc_addr, store) = (format!("node{id}"), format!("store{id}"));
        let record = Mutex::new(NodeRecord { id, volume_of, locality, rpc_addr, store, ..NodeRecord::default() });
        Self { id, record, clocks, identity: Arc::default(), network, directory, state: Mutex::new(state) }
    }

    /// Makes a machine that never ran the successor of a damaged one.
    pub(crate) fn succeed(&self, damaged: &Self, record: NodeRecord) {
        let mut identity = Identity { incarnation: 0, ..damaged.identity.lock().clone() };
        identity.known.retain(|other| *other != self.id);
        identity.known.push(damaged.id);
        *self.identity.lock() = identity;
        *self.record.lock() = record;
    }

    /// Starts the node's process. `round` is how long its disk takes for a sync; `ended` hears if it ends by itself.
    pub(crate) fn start(&self, seed: u64, round: Duration, ended: impl FnOnce(Ended) + Send + 'static) {
        let mut state = self.state.lock();
        assert!(state.life.is_none(), "a node runs once at a time");
        let over = CancellationToken::new();
        let (sender, started) = watch::channel(None);
        let endpoint = self.endpoint(over.clone());
        let surroundings = Env {
            transport: Arc::new(endpoint.clone()),
            clock: Arc::clone(&self.clocks) as Arc<dyn raft::MonotonicClock>,
            seed,
            snapshots: self.directory.join(endpoint.incarnation.to_string()),
            blocking: Blocking::Inline,
        };
        let place = self.place(&endpoint, Arc::clone(&state.engine));
        let files = state.disk.clone();
        let start = Start { files, surroundings, round, place, endpoint: endpoint.clone(), started: sender };
        let start = tokio::spawn(async move {
            if let Some(reason) = start.run().await {
                ended(reason);
            }
        });
        state.life = Some(Life { endpoint, over, started, start: start.abort_handle() });
    }

    fn endpoint(&self, life: CancellationToken) -> Endpoint {
        let incarnation = {
            let mut identity = self.identity.lock();
            identity.incarnation += 1;
            identity.incarnation
        };
        let (network, identity) = (self.network.clone(), Arc::clone(&self.identity));
        Endpoint { node: self.id, incarnation, life, network, identity }
    }

    /// Its record in the meta group.
    pub(crate) fn record(&self) -> NodeRecord {
        self.record.lock().clone()
    }

    fn place(&self, endpoint: &Endpoint, engine: Arc<DiskEngine>) -> Place {
        let identity = self.identity.lock().clone();
        Place {
            record: self.record(),
            incarnation: endpoint.incarnation,
            founds: self.id == FIRST_NODE && identity.known.is_empty(),
            version: identity.version(),
            cluster_id: identity.cluster_id,
            meta_members: identity.meta_members,
            holds_version: false,
            engine,
            clock: Arc::clone(&self.clocks) as Arc<dyn meta::Clock>,
            meta: Arc::new(endpoint.clone()),
            peers: Some(Arc::new(endpoint.clone())),
        }
    }

    /// Ends the process as a power failure does: what was not synced or flushed is gone, but for as many of the engine's
    /// unflushed writes as `keep` says of how many. Nothing happens if none runs.
    pub(crate) fn crash(&self, keep: impl FnOnce(usize) -> usize) {
        let mut state = self.state.lock();
        let Some(life) = state.life.take() else { return };
        life.over.cancel();
        self.network.pull_out(self.id);
        life.start.abort();
        state.disk = state.disk.crashed();
        state.engine = state.engine.crashed(keep);
        let snapshots = |incarnation: u64| self.directory.join(incarnation.to_string());
        let incarnation = self.identity.lock().incarnation;
        copy_snapshots(&snapshots(incarnation), &snapshots(incarnation + 1)).expect("snapshots can be copied");
        // What the process still does, it does to a disk that nobody looks at any more.
        if let Some(Started { layers, .. }) = life.started.borrow().clone() {
            assert_eq!(layers.meta().cluster_version(), self.identity.lock().version(), "the version in use is stored");
            layers.end_tasks();
            tokio::spawn(async move { layers.halt().await });
        }
    }

    /// Ends the process in order.
    pub(crate) async fn stop(&self) {
        if let Some(layers) = self.layers() {
            layers.hand_over().await;
            layers.shutdown().await;
        }
        self.crash(|unflushed| unflushed);
    }

    /// Has the next sync of the log torn, and the disk fail from then on. The volume goes offline unless a crash follows.
    pub(crate) fn arm(&self, seed: u64) -> CancellationToken {
        self.state.lock().disk.arm(seed)
    }

    /// Takes that back, if the sync has not come.
    pub(crate) fn disarm(&self) {
        self.state.lock().disk.disarm();
    }

    /// The layers, once the process has started.
    pub(crate) fn layers(&self) -> Option<Arc<Layers>> {
        Some(Arc::clone(&self.state.lock().life.as_ref()?.started.borrow().as_ref()?.layers))
    }

    /// Whether its process goes on without its storage.
    pub(crate) fn is_offline(&self) -> bool {
        self.layers().is_some_and(|layers| layers.failure().is_some())
    }

    pub(crate) fn runs(&self) -> bool {
        self.state.lock().life.is_some()
    }

    pub(crate) fn session(&self) -> Option<Session> {
        let state = self.state.lock();
        let life = state.life.as_ref()?;
        let Started { layers, fragments } = life.started.borrow().clone()?;
        Some(Session { client: layers.client().clone(), fragments, over: life.over.clone() })
    }

    /// Its process's way to the meta group, also if its layers have not started, and what tells of that process's end.
    pub(crate) fn meta(&self) -> Option<(RemoteMeta, CancellationToken)> {
        let state = self.state.lock();
        let life = state.life.as_ref()?;
        let own = life.started.borrow().as_ref().map(|started| started.layers.meta().clone());
        let others =
            || RemoteMeta::new(self.id, None, self.identity.lock().known.clone(), Arc::new(life.endpoint.clone()));
        Some((own.unwrap_or_else(others), life.over.clone()))
    }

    pub(crate) fn engine(&self) -> Arc<DiskEngine> {
        Arc::clone(&self.state.lock().engine)
    }

    pub(crate) fn has_lost_power(&self) -> bool {
        self.state.lock().disk.is_dead()
    }
}

/// Leaves the next process the snapshots that this one was sent, whatever becomes of them here.
fn copy_snapshots(from: &Path, to: &Path) -> io::Result<()> {
    if !from.exists() {
        return Ok(());
    }
    for snapshot in fs::read_dir(from)? {
        let snapshot = snapshot?;
        let copy = to.join(snapshot.file_name());
        fs::create_dir_all(&copy)?;
        for file in fs::read_dir(snapshot.path())? {
            let file = file?;
            fs::copy(file.path(), copy.join(file.file_name()))?;
        }
    }
    Ok(())
}

impl Start {
    /// Runs the process; answers why it ended by itself.
    async fn run(self) -> Option<Ended> {
        // Beside the directories of its incarnations, so that the next one finds the files.
        let directory = self.surroundings.snapshots.with_file_name("columns");
        fs::create_dir_all(&directory).expect("a directory can be made");
        let execution = Execution::Task { round: self.round };
        let log = match SharedLog::open_with(self.files.files(), LOG, execution) {
            Ok(log) => Arc::new(log),
            Err(error) => return Some(Ended::Log(error)),
        };
        let Endpoint { node, incarnation, life, network, .. } = self.endpoint.clone();
        let hub = Hub::new(Arc::new(RaftHost::connected(node, log, self.surroundings).with_one_engine()));
        network.plug_in(Port { node, incarnation, hub: hub.clone(), life: life.clone() });
        let far = self.endpoint;
        let layers = Layers::start(&hub, self.place, |near| Arc::new(Ways { near: near.clone(), far: far.clone() }));
        let layers = match layers.await {
            Ok(layers) => Arc::new(layers),
            Err(error) => return Some(Ended::Start(error)),
        };
        network.trace.note(format_args!("node {node} has started for the {incarnation}. time"));
        let fragments: Arc<dyn FragmentTransport> = Arc::new(Ways { near: layers.node().clone(), far });
        layers.node().set_exchange(&fragments);
        layers.node().set_columnar_memory(COLUMNAR_BYTES);
        layers.node().set_columnar_disk(shard::ColumnarDisk {
            directory,
            bytes_max: COLUMNAR_BYTES as u64,
            space: None,
        });
        // Somebody who waits for it is gone only with the process.
        let _gone = self.started.send(Some(Started { layers: Arc::clone(&layers), fragments }));
        tokio::select! {
            biased;
            () = life.cancelled() => None,
            failure = layers.failed() => {
                layers.go_offline().await;
                Some(Ended::Failed(failure))
            }
        }
    }
}
