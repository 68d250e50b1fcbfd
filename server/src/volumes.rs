//! The volumes of a node, one for each data directory.
//!
//! Each is a member of the cluster with an id, an engine and a log of its own, so that Raft never sees a member that has lost only a
//! part of what it knew. They share the process and its RPC address. Sessions use the client of the first one.

use std::{path::PathBuf, sync::Arc, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use proto::{
    ClusterVersion,
    meta::{Node, NodeState},
};
use raft::log::{LogError, LogOptions};
use storage::RocksOptions;
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use crate::{
    Config, DataDirectory, DirectoryError, IdentityError, InstanceError, StartError, Volume, VolumeOptions,
    cluster::{Addresses, Membership, Served, random_id},
    identity::NodeIdentity,
    volume::Opened,
};

/// Looks at the cluster version before a new volume is refused. An upgrade raises it within seconds.
const VERSION_LOOKS: u32 = 40;
/// Pause between looks at the cluster while volumes start.
const PAUSE: Duration = Duration::from_millis(250);

/// Why data directories do not make one node.
#[derive(Debug, thiserror::Error)]
pub enum VolumesError {
    /// They belong to different nodes, or to the same volume.
    #[error(
        "the data directories \"{}\" and \"{}\" are not two volumes of one node; a further --data must be new or this node's own",
        one.display(),
        other.display()
    )]
    Mismatch {
        /// One directory.
        one: PathBuf,
        /// The other.
        other: PathBuf,
    },
    /// The first one would found or join a cluster as another node.
    #[error("the first data directory is new, and \"{}\" is not: name that one first", .0.display())]
    FirstIsNew(PathBuf),
    /// Older binaries would take a volume for a node.
    #[error("a node can have several data directories only once every node of the cluster is upgraded")]
    ClusterTooOld,
}

/// A locked data directory with the identity that it has so far.
pub(crate) struct Claimed {
    pub(crate) directory: DataDirectory,
    identity: NodeIdentity,
}

impl Claimed {
    /// Locks the configured directories. A further one that cannot be read is left out, unless the node is new.
    pub(crate) fn all(config: &Config) -> Result<(Self, Vec<Self>), InstanceError> {
        let claim = |path: &PathBuf| -> Result<Self, InstanceError> {
            let directory = DataDirectory::open(path)?;
            Ok(Self { identity: NodeIdentity::begin(path, random_id)?, directory })
        };
        let (first, mut further) = (claim(&config.data)?, Vec::<Self>::new());
        for path in &config.further_data {
            match claim(path) {
                Ok(claimed) => {
                    claimed.check_beside(&first)?;
                    further.iter().filter(|other| !other.is_new()).try_for_each(|other| claimed.check_beside(other))?;
                    further.push(claimed);
                }
                Err(error) if first.is_new() => return Err(error),
                Err(error) => leave_out(path, error)?,
            }
        }
        Ok((first, further))
    }

    fn is_new(&self) -> bool {
        self.identity.node == 0
    }

    fn check_beside(&self, earlier: &Self) -> Result<(), VolumesError> {
        let (own, other, path) = (&self.identity, &earlier.identity, self.directory.path().to_owned());
        match () {
            () if self.is_new() => Ok(()),
            () if earlier.is_new() => Err(VolumesError::FirstIsNew(path)),
            () if own.cluster_id == other.cluster_id && own.owner() == other.owner() && own.node != other.node => {
                Ok(())
            }
            () => Err(VolumesError::Mismatch { one: earlier.directory.path().to_owned(), other: path }),
        }
    }
}

/// Goes on without a further volume whose disk has failed. Any other error is the operator's to mend, and ends the start.
fn leave_out(path: &std::path::Path, error: InstanceError) -> Result<(), InstanceError> {
    match error {
        InstanceError::Directory(DirectoryError::Io { .. })
        | InstanceError::Identity(IdentityError::Io { .. } | IdentityError::Damaged { .. })
        | InstanceError::Token(_)
        | InstanceError::Volume(
            StartError::Io { .. } | StartError::Storage(_) | StartError::Log(_) | StartError::Node(_),
        ) => {
            tracing::error!(path = %path.display(), %error, "a volume is offline, and the node starts without it");
            Ok(())
        }
        error => Err(error),
    }
}

/// The running volumes of a node.
pub(crate) struct Volumes {
    /// With their directories, the first volume first.
    running: Vec<(Volume, DataDirectory)>,
    /// What answers the calls of other nodes, in the same order.
    served: Vec<Arc<Served>>,
    rpc: Mutex<Option<rpc::Server>>,
}

/// What the volumes of a node share while they start.
struct Start<'a> {
    config: &'a Config,
    addresses: &'a Addresses,
    rpc: rpc::Server,
    served: Vec<Arc<Served>>,
}

impl Start<'_> {
    /// Opens a further volume and lets other nodes reach it; `None` if its disk has failed.
    async fn open(&mut self, claimed: &Claimed) -> Result<Option<Opened>, InstanceError> {
        let (Claimed { directory, identity }, first) = (claimed, &self.served[0].peers);
        let membership = Membership::of_further(directory, identity.clone(), first, self.config, self.addresses).await;
        let opened = match membership.and_then(|membership| Ok(open(directory, self.config, membership)?)) {
            Ok(opened) => opened,
            Err(error) => return leave_out(directory.path(), error).map(|()| None),
        };
        let new = &opened.served;
        for known in &self.served {
            known.peers.add_sibling(new.peers.nodes.own().0);
            new.peers.add_sibling(known.peers.nodes.own().0);
        }
        self.rpc.add(new.peers.nodes.clone(), Arc::clone(new) as Arc<dyn rpc::Service>);
        self.served.push(Arc::clone(new));
        Ok(Some(opened))
    }
}

/// A further volume whose layers start in a task of their own.
struct Starting {
    served: Arc<Served>,
    task: AbortOnDropHandle<Result<Volume, StartError>>,
    directory: DataDirectory,
}

impl Starting {
    fn new(opened: Opened, directory: DataDirectory) -> Self {
        Self {
            served: Arc::clone(&opened.served),
            task: AbortOnDropHandle::new(tokio::spawn(opened.start())),
            directory,
        }
    }

    /// Waits for the volume. One that was decommissioned would wait for ever, since no node lets it in. The looks for that
    /// end with the start, which like a node's waits for as long as the meta group has no majority.
    async fn finish(self, first: &Volume) -> Result<Option<(Volume, DataDirectory)>, InstanceError> {
        let (id, path) = (self.served.peers.nodes.own().0, self.directory.path());
        let has_left = |node: &Node| node.id == id && node.state() == NodeState::Gone;
        let is_gone = async {
            loop {
                match first.meta().nodes().await {
                    Ok(nodes) if nodes.nodes.iter().flat_map(|report| &report.node).any(has_left) => return,
                    Ok(_) => {}
                    Err(error) => tracing::warn!(path = %path.display(), %error, "a volume is still waiting to start"),
                }
                tokio::time::sleep(PAUSE).await;
            }
        };
        let started = tokio::select! {
            biased;
            () = is_gone => None,
            started = self.task => Some(started.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))),
        };
        match started {
            Some(Ok(volume)) => return Ok(Some((volume, self.directory))),
            Some(Err(error)) => leave_out(path, error.into())?,
            None => tracing::warn!(path = %path.display(), "a volume was decommissioned, and is not used"),
        }
        self.served.hub.raft_host().shutdown().await;
        Ok(None)
    }
}

impl Volumes {
    /// Starts the volumes. Those that the node had before start together, since any of them may hold the meta group.
    pub(crate) async fn start(
        (first, further): (Claimed, Vec<Claimed>),
        config: &Config,
        listener: TcpListener,
        addresses: &Addresses,
    ) -> Result<Self, InstanceError> {
        let is_new = first.is_new();
        let membership = Membership::establish(&first.directory, first.identity, config, addresses).await?;
        let opened = open(&first.directory, config, membership)?;
        let served = Arc::clone(&opened.served);
        let rpc =
            rpc::Server::start(listener, served.peers.nodes.clone(), Arc::clone(&served) as Arc<dyn rpc::Service>);
        let mut start = Start { config, addresses, rpc: rpc.map_err(StartError::from)?, served: vec![served] };
        let (new, known): (Vec<Claimed>, Vec<Claimed>) = further.into_iter().partition(Claimed::is_new);
        let mut starting = Vec::new();
        for claimed in known {
            starting.extend(start.open(&claimed).await?.map(|opened| Starting::new(opened, claimed.directory)));
        }
        let volume = opened.start().await?;
        if is_new {
            start.served[0].peers.await_introduction().await;
        }
        for claimed in new {
            await_version(&volume).await?;
            starting.extend(start.open(&claimed).await?.map(|opened| Starting::new(opened, claimed.directory)));
        }
        let mut running = Vec::new();
        for further in starting {
            running.extend(further.finish(&volume).await?);
        }
        running.insert(0, (volume, first.directory));
        Ok(Self { running, served: start.served, rpc: Mutex::new(Some(start.rpc)) })
    }

    /// The volume whose client the sessions use.
    pub(crate) fn first(&self) -> &Volume {
        &self.running[0].0
    }

    /// Its directory, which has the node's socket, access rules and temporary files.
    pub(crate) fn first_directory(&self) -> &DataDirectory {
        &self.running[0].1
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = &Volume> {
        self.running.iter().map(|(volume, _)| volume)
    }

    /// Whether freeing room is urgent on any disk that works.
    pub(crate) fn is_short(&self) -> bool {
        self.running.iter().any(|(volume, directory)| volume.failure().is_none() && directory.space().is_short())
    }

    /// Begins to decide, by the catalog's roles, about nodes that ask to join without a certificate or token.
    pub(crate) fn admit_by_roles(&self, engine: &session::Engine) {
        self.served[0].engine.get_or_init(|| engine.clone());
    }

    pub(crate) fn reload_certificates(&self) -> Result<(), rpc::SecurityError> {
        self.served.iter().try_for_each(|served| served.peers.nodes.reload_certificates())
    }

    /// A failure, once every volume has had one.
    pub(crate) fn failure(&self) -> Option<LogError> {
        self.iter().map(Volume::failure).reduce(Option::and)?
    }

    /// Takes volumes offline as they fail. Returns once the last one has.
    pub(crate) async fn failed(&self) -> LogError {
        join_all(self.running.iter().map(|(volume, directory)| async {
            let (failure, path) = (volume.failed().await, directory.path().display());
            if self.failure().is_none() {
                tracing::error!(volume = volume.id(), %path, %failure, "a volume has failed, and is offline until a restart");
                volume.go_offline().await;
            }
        }))
        .await;
        self.first().failed().await
    }

    /// Stops in order: log entries are applied and flushed, so that the next start replays nothing.
    pub(crate) async fn shutdown(&self) {
        self.iter().for_each(Volume::end_tasks);
        let server = self.rpc.lock().take();
        if let Some(server) = server {
            server.stop().await;
        }
        join_all(self.iter().map(Volume::shutdown)).await;
    }
}

/// Opens a volume with its share of the cache.
fn open(directory: &DataDirectory, config: &Config, membership: Membership) -> Result<Opened, StartError> {
    let cache_bytes = config.cache_bytes / (1 + config.further_data.len());
    let newest_bytes = cache_bytes / 4;
    let engine = RocksOptions {
        block_cache_bytes: cache_bytes - newest_bytes,
        newest_bytes,
        tuning: config.engine,
        ..RocksOptions::default()
    };
    let options = VolumeOptions { directory: directory.path().to_owned(), engine, log: LogOptions::default() };
    Opened::new(options, Arc::clone(directory.space()), membership)
}

async fn await_version(first: &Volume) -> Result<(), VolumesError> {
    for _ in 0..VERSION_LOOKS {
        if first.client().cluster_version() >= ClusterVersion::SELF_SHARDING {
            return Ok(());
        }
        tokio::time::sleep(PAUSE).await;
    }
    Err(VolumesError::ClusterTooOld)
}
