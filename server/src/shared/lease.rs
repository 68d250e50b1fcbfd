//! A node's claims of a shared volume at the meta group.

use std::{sync::Arc, time::Duration};

use proto::meta::{ClaimVolume, Node, NodeState, SharedVolume};
use tokio::time::sleep;

use super::{Attachment, ENGINE};

/// Between two claims.
const INTERVAL: Duration = Duration::from_millis(150);

/// A promotion, or the wish for one.
#[derive(Clone)]
pub(super) struct Lease {
    attachment: Arc<Attachment>,
    /// The volume with this node as its primary. The epoch is 0 until it is granted.
    pub(super) record: Node,
}

impl Lease {
    /// Waits for a promotion; `None` once the volume is decommissioned.
    pub(super) async fn acquire(attachment: &Arc<Attachment>) -> Option<Self> {
        let host = attachment.volumes.first().disk().served.peers.identity.lock().clone();
        let (volume, name) = (&attachment.volume, &attachment.volume.descriptor.name);
        let record = Node {
            shared: Some(SharedVolume { name: name.clone(), primary: host.owner(), ..SharedVolume::default() }),
            rpc_addr: host.rpc_addr,
            locality: format!("shared_volume={name}"),
            store: volume.descriptor.id.clone(),
            directory: volume.root.display().to_string(),
            engine: ENGINE.to_string(),
            encrypted: attachment.config.storage.key_file.is_some(),
            ..Node::default()
        };
        let (mut lease, mut told) = (Self { attachment: Arc::clone(attachment), record }, String::new());
        loop {
            match lease.claim().await.map_err(|error| error.to_string()) {
                Ok(true) => return Some(lease),
                Ok(false) if lease.record.state() == NodeState::Gone => {
                    tracing::warn!(name, "a shared volume was decommissioned, and is not used");
                    return None;
                }
                Err(error) if error != told => {
                    tracing::warn!(name, error, "this node cannot become the primary of a shared volume");
                    told = error;
                }
                Ok(false) | Err(_) => {}
            }
            sleep(INTERVAL).await;
        }
    }

    pub(super) fn epoch(&self) -> u64 {
        self.record.shared.as_ref().map_or(0, |shared| shared.epoch)
    }

    /// Answers whether this node is the primary.
    async fn claim(&mut self) -> kv::Result<bool> {
        let (Attachment { volume, volumes, .. }, shared) =
            (&*self.attachment, self.record.shared.get_or_insert_default());
        shared.stored_epoch = storage::blocking(|| volume.stored_epoch(shared.stored_epoch));
        let claim = ClaimVolume { volume: Some(self.record.clone()), lease_ms: volume.descriptor.lease_ms };
        let claimed = volumes.first().meta().claim_volume(claim).await?;
        match claimed.volume.unwrap_or_default() {
            granted if claimed.granted => self.record = granted,
            other => self.record.state = other.state,
        }
        Ok(claimed.granted)
    }

    /// Renews the lease once, however long the meta group takes, and answers whether it holds.
    pub(super) async fn renew(&mut self) -> bool {
        loop {
            match self.claim().await {
                Ok(holds) => return holds,
                Err(error) => tracing::debug!(%error, "could not renew the lease of a shared volume"),
            }
            sleep(INTERVAL).await;
        }
    }

    /// Renews the lease until another node has it.
    pub(super) async fn keep(mut self) {
        while self.renew().await {
            sleep(INTERVAL).await;
        }
    }
}
