//! Storage that several nodes attach: its layout, the fencing of former primaries, and the providers that supply it.
//!
//! Does not: choose the primary (the meta group does); know shards.

mod ebs;
mod ec2;
mod fence;
mod layout;
mod local;
mod reservations;

use std::{io, path::PathBuf};

use async_trait::async_trait;
pub use ebs::Ebs;
pub use fence::EpochLink;
pub use layout::{Descriptor, SharedVolume};
pub use local::Local;

pub type Result<T> = std::result::Result<T, Error>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("could not {action} \"{}\": {source}", path.display())]
    Io {
        action: &'static str,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    /// Nothing was changed.
    #[error("{0}")]
    Refused(String),
    #[error("EC2's {action} has failed: {reason}")]
    Ec2 { action: &'static str, reason: String },
    #[error("`nvme {action}` has failed: {reason}")]
    Nvme { action: &'static str, reason: String },
}

/// Makes the error for a failed file operation.
fn failed(action: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Error {
    move |source| Error::Io { action, path: path.into(), source }
}

/// A kind of shared storage. It names volumes and snapshots by ids of its own.
#[async_trait]
pub trait VolumeProvider: Send + Sync {
    /// Makes a volume in a place, which is a directory or an availability zone. Answers its id.
    async fn create(&self, place: &str, descriptor: &Descriptor) -> Result<String>;

    /// Makes a volume usable on this machine. It may be already.
    async fn attach(&self, id: &str) -> Result<()>;

    /// Checks that a node may use a volume that is mounted on its machine.
    async fn check_mounted(&self, id: &str) -> Result<()> {
        self.attach(id).await
    }

    /// Sees to it that no primary of a lower epoch changes the volume any more. Fails if a higher one has been there.
    async fn fence(&self, volume: &SharedVolume, epoch: u64) -> Result<EpochLink>;

    /// Copies a volume as a crash would leave it. Answers the copy's id.
    async fn snapshot(&self, id: &str) -> Result<String>;

    /// Enlarges a volume while it is in use.
    async fn grow(&self, id: &str, size_gib: u32) -> Result<()>;
}
