//! One epoch as the primary of a shared volume.

use std::sync::Arc;

use shared_volume::EpochLink;
use tokio_util::task::AbortOnDropHandle;

use super::{Attachment, ENGINE, Lease, beside, checkpoints};
use crate::{
    DataDirectory, InstanceError, StartError, StorageConfig, Volume,
    cluster::Membership,
    integrity,
    setup::{Setup, master_keys},
    volume::{Opened, VolumeOptions},
};

/// Small, because a promotion copies the last segment.
const SEGMENT_BYTES: u64 = 8 << 20;

/// Fences the old primary and runs the volume, until the lease is lost, the volume fails or the node stops.
pub(super) async fn run(attachment: &Arc<Attachment>, mut lease: Lease) -> Result<(), InstanceError> {
    let mut renewing = beside(lease.clone().keep());
    let fencing = async {
        let link = attachment.provider.fence(&attachment.volume, lease.epoch()).await?;
        // The meta group learns of the stored epoch before anything is written in it.
        Ok::<_, InstanceError>(lease.renew().await.then_some(link))
    };
    let Some(link) = while_held(attachment, &mut renewing, fencing).await.transpose()?.flatten() else {
        return Ok(());
    };
    let (opened, _locked) = storage::blocking(|| open(attachment, &lease, &link)).inspect_err(|_| link.release())?;
    let (served, rpc) = (Arc::clone(&opened.disk.served), &attachment.volumes.rpc);
    rpc.lock().iter().for_each(|rpc| rpc.add(served.peers.nodes.clone(), Arc::clone(&served) as Arc<dyn rpc::Service>));
    attachment.volumes.iter().for_each(|own| own.disk().served.peers.add_sibling(lease.record.id));
    let outcome = match while_held(attachment, &mut renewing, Box::pin(opened.start())).await {
        Some(Ok(volume)) => {
            tracing::info!(
                name = attachment.volume.descriptor.name,
                epoch = lease.epoch(),
                "this node is the primary of a shared volume"
            );
            serve(attachment, Arc::new(volume), &mut renewing).await
        }
        Some(Err(error)) => Err(error),
        None => Ok(()),
    };
    rpc.lock().iter().for_each(|rpc| rpc.remove(&served.peers.nodes));
    served.hub.raft_host().shutdown().await;
    link.release();
    Ok(outcome?)
}

/// `None` if the lease is lost or the node stops first.
async fn while_held<T>(
    attachment: &Attachment,
    renewing: &mut AbortOnDropHandle<()>,
    work: impl Future<Output = T>,
) -> Option<T> {
    tokio::select! {
        outcome = attachment.stop.run_until_cancelled(work) => outcome,
        _ = renewing => None,
    }
}

fn open(attachment: &Attachment, lease: &Lease, link: &EpochLink) -> Result<(Opened, DataDirectory), InstanceError> {
    let Attachment { volumes, config, .. } = attachment;
    let directory = DataDirectory::open(link.directory())?;
    let setup =
        Setup::settle(directory.path(), Some(ENGINE), master_keys(config.storage.key_file.as_deref())?.as_ref())?;
    let membership = Membership::of_shared(&directory, lease.record.clone(), volumes.first(), config)?;
    let mut options = VolumeOptions::new(config, &setup, &volumes.spill)?;
    (options.log.segment_bytes, options.link) = (SEGMENT_BYTES, Some(link.clone()));
    Ok((Opened::new(options, Arc::clone(directory.space()), membership)?, directory))
}

async fn serve(
    attachment: &Arc<Attachment>,
    volume: Arc<Volume>,
    renewing: &mut AbortOnDropHandle<()>,
) -> Result<(), StartError> {
    let volumes = &attachment.volumes;
    volumes.shared.lock().insert(volume.id(), Arc::clone(&volume));
    if let Some(engine) = volumes.first().disk().served.engine.get() {
        volume.node().set_fragment_threads(engine.queries().threads());
    }
    let only_reports = StorageConfig { repairs: false, ..attachment.config.storage.clone() };
    let tasks = [
        beside(checkpoints::publish(Arc::clone(attachment), Arc::clone(&volume))),
        beside(integrity::scrub(Arc::clone(&volume), only_reports, Arc::default())),
    ];
    let failure = while_held(attachment, renewing, volume.failed()).await;
    drop(tasks);
    volumes.shared.lock().remove(&volume.id());
    if attachment.stop.is_cancelled() {
        volume.shutdown().await;
    } else {
        volume.end_tasks();
        volume.go_offline().await;
    }
    failure.map_or(Ok(()), |failure| Err(failure.into()))
}
