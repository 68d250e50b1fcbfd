//! The configured data directories: locked, and checked against the settings and against each other.

use std::path::PathBuf;

use engines::{EngineKind, RocksTuning};

use crate::{
    Config, DataDirectory, DirectoryError, IdentityError, InstanceError, SetupError, StartError,
    cluster::random_id,
    extent,
    identity::NodeIdentity,
    integrity,
    setup::{Setup, master_keys},
};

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
    #[error("the recovery of \"{}\" was interrupted: run sharddb recover again", .0.display())]
    HalfRecovered(PathBuf),
    /// Older binaries would take a volume for a node.
    #[error("a node can have several data directories only once every node of the cluster is upgraded")]
    ClusterTooOld,
    #[error("compaction, compaction-rate-mb and compression are settings of RocksDB, which no volume of this node has")]
    NothingToTune,
}

/// A locked data directory with the identity that it has so far.
pub(crate) struct Claimed {
    pub(crate) directory: DataDirectory,
    pub(crate) identity: NodeIdentity,
    pub(crate) setup: Setup,
}

impl Claimed {
    /// Locks the configured directories. A further one that cannot be read is left out, unless the node is new.
    pub(crate) fn all(config: &Config) -> Result<(Self, Vec<Self>), InstanceError> {
        let masters = master_keys(config.storage.key_file.as_deref())?;
        let claim = |position, path: &PathBuf| -> Result<Self, InstanceError> {
            let directory = DataDirectory::open(path)?;
            if crate::recover::is_pending(path) {
                return Err(VolumesError::HalfRecovered(path.clone()).into());
            }
            integrity::finish_replacement(path)?;
            if NodeIdentity::read(path)?.is_none_or(|identity| identity.node == 0) && extent::was_used(path)? {
                return Err(IdentityError::Lost(path.clone()).into());
            }
            let setup = Setup::settle(path, config.storage.engine(position), masters.as_ref())?;
            Ok(Self { identity: NodeIdentity::begin(path, random_id)?, directory, setup })
        };
        let (first, mut further) = (claim(0, &config.data)?, Vec::<Self>::new());
        for (position, path) in (1..).zip(&config.further_data) {
            match claim(position, path) {
                Ok(claimed) => {
                    claimed.check_beside(&first)?;
                    further.iter().filter(|other| !other.is_new()).try_for_each(|other| claimed.check_beside(other))?;
                    further.push(claimed);
                }
                Err(error) if first.is_new() => return Err(error),
                Err(error) => leave_out(path, error)?,
            }
        }
        let has_rocksdb = further.iter().chain([&first]).any(|claimed| claimed.setup.engine == EngineKind::Rocksdb);
        if config.storage.tuning != RocksTuning::default() && !has_rocksdb && config.storage.shared_volumes.is_empty() {
            return Err(VolumesError::NothingToTune.into());
        }
        Ok((first, further))
    }

    pub(crate) fn is_new(&self) -> bool {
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
pub(crate) fn leave_out(path: &std::path::Path, error: InstanceError) -> Result<(), InstanceError> {
    match error {
        InstanceError::Directory(DirectoryError::Io { .. })
        | InstanceError::Identity(IdentityError::Io { .. } | IdentityError::Damaged { .. } | IdentityError::Lost(_))
        | InstanceError::Token(_)
        | InstanceError::Setup(SetupError::Io { .. })
        | InstanceError::Volume(
            StartError::Io { .. } | StartError::Storage(_) | StartError::Log(_) | StartError::Node(_),
        ) => {
            tracing::error!(path = %path.display(), %error, "a volume is offline, and the node starts without it");
            Ok(())
        }
        error => Err(error),
    }
}
