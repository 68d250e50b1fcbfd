//! The volumes of a node, one for each data directory.
//!
//! Each is a member of the cluster with an id, an engine and a log of its own, so that Raft never sees a member that has lost only a
//! part of what it knew. They share the process and its RPC address. Sessions use the client of the first one.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use encryption::SpillDirectory;
use futures::future::join_all;
use parking_lot::Mutex;
use proto::{
    ClusterVersion,
    meta::{Node, NodeState},
};
use raft::log::LogError;
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use crate::{
    Config, DataDirectory, InstanceError, StartError, Volume, VolumesError,
    claimed::{Claimed, leave_out},
    cluster::{Addresses, Membership, Served, await_forgotten_member, founding},
    integrity::{DamageReporter, Integrity, is_damage},
    volume::{Opened, VolumeOptions},
};

/// Looks at the cluster version before a new volume is refused. An upgrade raises it within seconds.
const VERSION_LOOKS: u32 = 40;
/// Pause between looks at the cluster while volumes start.
const PAUSE: Duration = Duration::from_millis(250);

/// The running volumes of a node.
pub(crate) struct Volumes {
    /// With their directories, the first volume first.
    running: Vec<(Arc<Volume>, DataDirectory)>,
    /// The shared volumes whose primary this node is now, by id.
    pub(crate) shared: Mutex<BTreeMap<u64, Arc<Volume>>>,
    /// Until the node stops.
    pub(crate) rpc: Mutex<Option<rpc::Server>>,
    pub(crate) spill: SpillDirectory,
    pub(crate) integrity: Arc<Integrity>,
}

/// What the volumes of a node share while they start.
struct Start<'a> {
    config: &'a Config,
    addresses: &'a Addresses,
    spill: &'a SpillDirectory,
    integrity: &'a Integrity,
    rpc: rpc::Server,
    served: Vec<Arc<Served>>,
}

impl Start<'_> {
    /// Opens a further volume, lets other nodes reach it and starts its layers; `None` if its disk has failed.
    async fn open(&mut self, claimed: Claimed) -> Result<Option<Starting>, InstanceError> {
        let path = claimed.directory.path();
        let membership =
            match Membership::of_further(&claimed, &self.served[0].peers, self.config, self.addresses).await {
                Ok(membership) => membership,
                Err(error) => return leave_out(path, error).map(|()| None),
            };
        let reporter = DamageReporter::before_start(&membership);
        let opened = match open(&claimed, self.config, self.spill, membership) {
            Ok(opened) => opened,
            Err(error) => return leave_out(path, self.integrity.note_failed_start(&reporter, error)).map(|()| None),
        };
        let new = &Arc::clone(&opened.disk.served);
        for known in &self.served {
            known.peers.add_sibling(new.peers.nodes.own().0);
            new.peers.add_sibling(known.peers.nodes.own().0);
        }
        self.rpc.add(new.peers.nodes.clone(), Arc::clone(new) as Arc<dyn rpc::Service>);
        self.served.push(Arc::clone(new));
        let task = AbortOnDropHandle::new(tokio::spawn(opened.start()));
        Ok(Some(Starting { served: Arc::clone(new), task, directory: claimed.directory, reporter }))
    }
}

/// A further volume whose layers start in a task of their own.
struct Starting {
    served: Arc<Served>,
    task: AbortOnDropHandle<Result<Volume, StartError>>,
    directory: DataDirectory,
    reporter: Option<DamageReporter>,
}

impl Starting {
    /// Waits for the volume. One that was decommissioned would wait for ever, since no node lets it in. The looks for that
    /// end with the start, which like a node's waits for as long as the meta group has no majority.
    async fn finish(
        self,
        first: &Volume,
        integrity: &Integrity,
    ) -> Result<Option<(Arc<Volume>, DataDirectory)>, InstanceError> {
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
            Some(Ok(volume)) => return Ok(Some((Arc::new(volume), self.directory))),
            Some(Err(error)) => leave_out(path, integrity.note_failed_start(&self.reporter, error.into()))?,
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
        integrity: &Arc<Integrity>,
    ) -> Result<Self, InstanceError> {
        let is_new = first.is_new();
        let spill =
            SpillDirectory { path: first.directory.temporary()?, is_encrypted: config.storage.key_file.is_some() };
        let membership = Membership::establish(&first, config, addresses, &listener).await?;
        let reporter = DamageReporter::before_start(&membership);
        let failed = |error| integrity.note_failed_start(&reporter, error);
        let opened = open(&first, config, &spill, membership).map_err(failed)?;
        let served = Arc::clone(&opened.disk.served);
        let rpc =
            rpc::Server::start(listener, served.peers.nodes.clone(), Arc::clone(&served) as Arc<dyn rpc::Service>);
        let mut start = Start {
            config,
            addresses,
            spill: &spill,
            integrity,
            rpc: rpc.map_err(StartError::from)?,
            served: vec![served],
        };
        let (new, known): (Vec<Claimed>, Vec<Claimed>) = further.into_iter().partition(Claimed::is_new);
        let mut starting = Vec::new();
        for claimed in known {
            starting.extend(start.open(claimed).await?);
        }
        let volume = opened.start().await.map_err(|error| failed(error.into()))?;
        if is_new {
            start.served[0].peers.await_introduction().await;
        }
        for claimed in new {
            await_version(&volume).await?;
            starting.extend(start.open(claimed).await?);
        }
        let mut running = Vec::new();
        for further in starting {
            running.extend(further.finish(&volume, integrity).await?);
        }
        running.insert(0, (Arc::new(volume), first.directory));
        running.iter().for_each(|(volume, _)| integrity.watch(Arc::clone(volume)));
        watch_callers(running.iter().map(|(volume, _)| Arc::clone(volume)).collect(), is_new, config, integrity);
        let rpc = Mutex::new(Some(start.rpc));
        Ok(Self { running, shared: Mutex::default(), rpc, spill, integrity: Arc::clone(integrity) })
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
        self.running.iter().map(|(volume, _)| &**volume)
    }

    /// Its own volumes, and the shared ones that it runs now.
    pub(crate) fn with_shared(&self) -> Vec<Arc<Volume>> {
        self.running.iter().map(|(volume, _)| volume).chain(self.shared.lock().values()).cloned().collect()
    }

    /// Whether freeing room is urgent on any disk that works.
    pub(crate) fn is_short(&self) -> bool {
        self.with_shared().iter().any(|volume| volume.failure().is_none() && volume.disk().space.is_short())
    }

    /// Begins to decide, by the catalog's roles, about nodes that ask to join without a certificate or token.
    pub(crate) fn admit_by_roles(&self, engine: &session::Engine) {
        self.first().disk().served.engine.get_or_init(|| engine.clone());
    }

    pub(crate) fn reload_certificates(&self) -> Result<(), rpc::SecurityError> {
        self.with_shared().iter().try_for_each(|volume| volume.disk().served.peers.nodes.reload_certificates())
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
            } else if is_damage(failure.sqlstate()) && !volume.disk().served.peers.addresses().is_empty() {
                volume.go_offline().await;
                self.integrity.await_replacement().await;
            }
        }))
        .await;
        self.first().failed().await
    }

    /// Leaves what is led here to other nodes, and takes no lead from them any more.
    pub(crate) async fn hand_over(&self) {
        join_all(self.iter().map(Volume::hand_over)).await;
    }

    /// Stops in order: log entries are applied and flushed, so that the next start replays nothing.
    pub(crate) async fn shutdown(&self) {
        self.integrity.stop();
        // An election or a split may have brought further leads since the sessions began to end.
        self.hand_over().await;
        self.iter().for_each(Volume::end_tasks);
        let server = self.rpc.lock().take();
        if let Some(server) = server {
            server.stop().await;
        }
        join_all(self.iter().map(Volume::shutdown)).await;
    }
}

/// A node that knows no other learns only from their calls that it has lost its place among them.
fn watch_callers(volumes: Vec<Arc<Volume>>, is_new: bool, config: &Config, integrity: &Integrity) {
    let identity = volumes[0].disk().served.peers.identity.lock().clone();
    if is_new && founding::may_be_called(config) {
        integrity.spawn(founding::keep_probation(volumes));
    } else if !is_new && identity.nodes.iter().all(|known| known.rpc_addr == identity.rpc_addr) {
        integrity.spawn(await_forgotten_member(volumes));
    }
}

fn open(
    claimed: &Claimed,
    config: &Config,
    spill: &SpillDirectory,
    membership: Membership,
) -> Result<Opened, InstanceError> {
    let options = VolumeOptions::new(config, &claimed.setup, spill)?;
    Ok(Opened::new(options, Arc::clone(claimed.directory.space()), membership)?)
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
