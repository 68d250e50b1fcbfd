//! Replacing a damaged volume by an empty one in the same directory.
//!
//! The file SUCCESSOR holds the new identity. The next start moves the old files to `damaged/` and then renames SUCCESSOR to NODE, so
//! a crash at any point is finished by the start after it. `damaged/` stays until every replica is rebuilt.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use meta::{Clock, RemoteMeta, Survey};
use proto::{
    ClusterVersion, NodeId, ShardId,
    meta::{Damage, Job, Node, NodeState},
};
use sql_error::SqlState;
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};

use super::scrubber::STAMP_FILE;
use crate::{
    StartError, Volume,
    clock::SystemClock,
    cluster::Membership,
    directory::write_whole,
    extent,
    identity::{self, NodeIdentity},
    volume::PARTS,
};

const SUCCESSOR_FILE: &str = "SUCCESSOR";
const DAMAGED_DIRECTORY: &str = "damaged";

/// Between reports of the same damage, and between looks at a rebuild.
const INTERVAL: Duration = Duration::from_secs(2);
/// With less room a disk is about to get no more replicas.
const ROOM_BYTES_MIN: u64 = 1 << 30;
/// Between attempts to make room, each of which reads the other replicas.
const ROOM_PAUSE: Duration = Duration::from_secs(30);
const REASON_CHARS_MAX: usize = 500;

/// Tells the meta group of a volume's damage.
#[derive(Clone)]
pub(crate) struct DamageReporter {
    meta: RemoteMeta,
    volume: u64,
    directory: PathBuf,
}

impl DamageReporter {
    pub(super) fn of(volume: &Volume) -> Self {
        Self { meta: volume.meta().clone(), volume: volume.id(), directory: volume.disk().directory.clone() }
    }

    /// One that works without the volume's layers; `None` if there is no other node to tell.
    pub(crate) fn before_start(Membership { identity, nodes, directory, version, .. }: &Membership) -> Option<Self> {
        let others: Vec<u64> = identity.nodes.iter().map(|known| known.id).collect();
        let meta =
            (!others.is_empty()).then(|| RemoteMeta::new(identity.node, None, others, Arc::new(nodes.clone())))?;
        meta.adopt_version(*version);
        Some(Self { meta, volume: identity.node, directory: directory.clone() })
    }

    /// Reports for as long as the volume has no successor. Tells `verifying` while the meta group reads the other replicas.
    pub(super) async fn report(self, reason: String, repairs: bool, verifying: Arc<Notify>) {
        let Self { meta, volume, directory } = &self;
        tracing::error!(volume, reason, "a volume is damaged");
        let reason = public_reason(&reason, directory);
        let mut is_recorded = false;
        loop {
            is_recorded = is_recorded || meta.put_event(damage_event(*volume, &reason)).await.is_ok();
            // An older leader would verify nothing.
            let is_verified = meta.cluster_version() >= ClusterVersion::VERIFIED_REPAIR;
            // A disk that damages its data during a rebuild is not given a third volume.
            let replaceable = repairs && is_verified && !directory.join(DAMAGED_DIRECTORY).exists();
            match meta.report_damage(Damage { volume: *volume, reason: reason.clone(), replaceable }).await {
                Ok(Some(successor)) => match storage::blocking(|| self.note(&successor)) {
                    Ok(()) => return,
                    Err(error) => tracing::error!(%error, "could not store the successor of a damaged volume"),
                },
                Ok(None) => {}
                Err(kv::Error::Refused { state: SqlState::ObjectInUse, .. }) => verifying.notify_waiters(),
                Err(error) => tracing::debug!(%error, "a damaged volume is not replaced yet"),
            }
            sleep(INTERVAL).await;
        }
    }

    fn note(&self, successor: &Node) -> io::Result<()> {
        let old = NodeIdentity::read(&self.directory).map_err(io::Error::other)?.ok_or(io::ErrorKind::NotFound)?;
        write_whole(
            &self.directory,
            SUCCESSOR_FILE,
            &toml::to_string(&old.of_other(successor, 0)).map_err(io::Error::other)?,
        )
    }
}

/// Everybody may read events, and not everybody the names of directories.
pub(super) fn public_reason(reason: &str, directory: &Path) -> String {
    reason.replace(&*directory.join("").to_string_lossy(), "").chars().take(REASON_CHARS_MAX).collect()
}

pub(super) fn damage_event(volume: u64, error: &str) -> Job {
    let (what, state, reason) = ("scrub".to_owned(), "failed".to_owned(), format!("volume {volume} was checked"));
    Job { what, state, reason, from: vec![volume], error: error.to_owned(), ..Job::default() }
}

/// Empties a directory for its successor, if it has one.
pub(crate) fn finish_replacement(directory: &Path) -> Result<(), StartError> {
    let (successor, damaged) = (directory.join(SUCCESSOR_FILE), directory.join(DAMAGED_DIRECTORY));
    let Some(NodeIdentity { node, .. }) = NodeIdentity::read_file(&successor)? else { return Ok(()) };
    tracing::warn!(path = %damaged.display(), "a damaged volume is set aside, and rebuilt from the other replicas");
    let set_aside = || {
        fs::create_dir_all(&damaged)?;
        for name in PARTS.into_iter().chain([STAMP_FILE, identity::FILE]).filter(|name| directory.join(name).exists()) {
            fs::rename(directory.join(name), damaged.join(name))?;
        }
        File::open(&damaged)?.sync_all()?;
        File::open(directory)?.sync_all()
    };
    let failed = |source| StartError::Io { action: "set a damaged volume aside".to_owned(), source };
    set_aside().map_err(failed)?;
    extent::begin(directory, node)?;
    fs::rename(successor, directory.join(identity::FILE)).map_err(failed)
}

/// Removes what was set aside once nothing needs it. Its data goes earlier if the rebuild needs the room, and the other replicas
/// are still sufficient.
pub(super) async fn discard_predecessor(volume: Arc<Volume>) {
    let (damaged, since_ms) = (volume.disk().directory.join(DAMAGED_DIRECTORY), SystemClock::new().now_ms());
    let remove = |path: &Path| match storage::blocking(|| fs::remove_dir_all(path)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            tracing::warn!(%error, "could not remove a damaged volume")
        }
        _ => {}
    };
    let old = match NodeIdentity::read(&damaged) {
        Ok(old) => old,
        Err(error) => return tracing::error!(%error, "a damaged volume is kept, since its rebuild cannot be followed"),
    };
    if let Some(old) = old {
        let is_gone = |node: &Node| node.id == old.node && node.state() == NodeState::Gone;
        let mut next_attempt = Instant::now();
        while !volume
            .meta()
            .nodes()
            .await
            .is_ok_and(|all| all.nodes.iter().flat_map(|report| &report.node).any(is_gone))
        {
            let takes_room = PARTS.iter().any(|part| damaged.join(part).exists());
            if takes_room && volume.disk().space.room() < ROOM_BYTES_MIN && Instant::now() >= next_attempt {
                match check_spared(volume.client(), old.node).await {
                    Ok(()) => PARTS.into_iter().for_each(|part| remove(&damaged.join(part))),
                    Err(reason) => tracing::warn!(reason, "a damaged volume is kept, though its disk is short of room"),
                }
                next_attempt = Instant::now() + ROOM_PAUSE;
            }
            sleep(INTERVAL).await;
        }
        let (what, state, reason) =
            ("rebuild volume".to_owned(), "done".to_owned(), format!("volume {} was damaged", old.node));
        let event =
            Job { what, state, reason, from: vec![old.node], to: vec![volume.id()], since_ms, ..Job::default() };
        if let Err(error) = volume.meta().put_event(event).await {
            tracing::warn!(%error, "could not record that a volume is rebuilt");
        }
    }
    remove(&damaged);
}

/// Checks that every shard which is not rebuilt yet can still do without a volume. A source may have failed since it was replaced.
async fn check_spared(client: &kv::Client, volume: u64) -> Result<(), String> {
    client.refresh_ranges().await.map_err(|error| error.to_string())?;
    let shards: Vec<ShardId> = client
        .ranges()
        .all()
        .filter(|route| route.replicas.contains(&NodeId(volume)))
        .map(|route| route.shard)
        .collect();
    for shard in shards {
        let sources = Survey::of_shard(client, shard).await.and_then(|survey| survey.sources(volume, |_| true));
        sources.map_err(|reason| format!("shard {}: {reason}", shard.0))?;
    }
    Ok(())
}
