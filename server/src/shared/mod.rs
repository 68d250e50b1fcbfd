//! A node's part in shared volumes: it is a standby until the meta group promotes it, and the primary until it is fenced.
//!
//! A shared volume is one member of the cluster, whichever node runs it. To the other members a promotion is a restart at another
//! address.

mod checkpoints;
mod fenced_log;
mod lease;
mod primary;

use std::{sync::Arc, time::Duration};

use engines::EngineKind;
pub(crate) use fenced_log::Fenced;
use shared_volume::{SharedVolume, VolumeProvider};
use tokio::task::JoinSet;
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

use self::lease::Lease;
use crate::{
    Config, InstanceError,
    setup::{Setup, master_keys},
    volumes::Volumes,
};

/// The only engine that can be read beside its writer.
const ENGINE: EngineKind = EngineKind::Rocksdb;

/// For so long a node that could not run a volume leaves it to others.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// The shared volumes of a node.
#[derive(Default)]
pub(crate) struct Attachments {
    checked: Vec<(SharedVolume, Box<dyn VolumeProvider>)>,
    tasks: JoinSet<()>,
    stop: CancellationToken,
}

impl Attachments {
    /// Checks that this node could open the configured volumes. Writes nothing to them.
    pub(crate) async fn check(config: &Config) -> Result<Self, InstanceError> {
        let mut attachments = Self::default();
        for root in &config.storage.shared_volumes {
            let volume = SharedVolume::open(root)?;
            let name = &volume.descriptor.name;
            if attachments.checked.iter().any(|(other, _)| other.descriptor.name == *name) {
                return Err(shared_volume::Error::Refused(format!("two shared volumes are called \"{name}\"")).into());
            }
            let (provider, id) = volume.provider()?;
            provider.check_mounted(&id).await?;
            read_setup(&volume, config)?;
            attachments.checked.push((volume, provider));
        }
        Ok(attachments)
    }

    pub(crate) fn start(&mut self, volumes: &Arc<Volumes>, config: &Config) -> Result<(), InstanceError> {
        let cluster_id = volumes.first().disk().served.peers.identity.lock().cluster_id.clone();
        self.checked.iter().try_for_each(|(volume, _)| volume.bind(&cluster_id))?;
        for (volume, provider) in self.checked.drain(..) {
            let (volumes, config, stop) = (Arc::clone(volumes), config.clone(), self.stop.clone());
            self.tasks.spawn(serve(Arc::new(Attachment { volume, provider, volumes, config, stop })));
        }
        Ok(())
    }

    /// Closes in order the volumes whose primary this node is.
    pub(crate) async fn stop(mut self) {
        self.stop.cancel();
        while self.tasks.join_next().await.is_some() {}
    }
}

/// One shared volume at one node.
struct Attachment {
    volume: SharedVolume,
    provider: Box<dyn VolumeProvider>,
    volumes: Arc<Volumes>,
    config: Config,
    stop: CancellationToken,
}

/// With the keys as they are now: another node may have rotated them.
fn read_setup(volume: &SharedVolume, config: &Config) -> Result<Option<Setup>, InstanceError> {
    Ok(Setup::read(&volume.store(), Some(ENGINE), master_keys(config.storage.key_file.as_deref())?.as_ref())?)
}

/// Runs work that may block beside the caller, until the answer is dropped.
fn beside(work: impl Future<Output = ()> + Send + 'static) -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(tokio::spawn(work))
}

async fn serve(attachment: Arc<Attachment>) {
    let (name, stop) = (&attachment.volume.descriptor.name, &attachment.stop);
    let _following = beside(checkpoints::follow(Arc::clone(&attachment)));
    while let Some(Some(lease)) = stop.run_until_cancelled(Lease::acquire(&attachment)).await {
        let epoch = lease.epoch();
        let outcome = Box::pin(primary::run(&attachment, lease)).await;
        match outcome {
            _ if stop.is_cancelled() => return,
            Err(error) if attachment.volume.stored_epoch(epoch) <= epoch => {
                tracing::error!(name, %error, "this node cannot run the shared volume, and leaves it to a standby");
                stop.run_until_cancelled(tokio::time::sleep(RETRY_PAUSE)).await;
            }
            _ => tracing::warn!(name, epoch, "this node is fenced off the shared volume, and is a standby from now on"),
        }
    }
}
