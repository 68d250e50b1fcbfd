//! The engines that a volume may have: RocksDB, fjall's LSM tree, and memory with an image on disk.
//!
//! None has a write-ahead log. What `storage::Engine` promises, each keeps by writing all column families at one point in time.

mod fjall;
mod image;
mod newest;
mod options;
#[cfg(feature = "rocksdb")]
mod rocks;

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

pub use fjall::FjallEngine;
pub use image::ImageEngine;
pub use options::{Compaction, Compression, EngineKind, EngineOptions, RocksTuning};
#[cfg(feature = "rocksdb")]
pub use rocks::RocksEngine;
use storage::{Engine, Error, Result};

/// What a volume needs of its engine beyond reads and writes. All of it may block.
pub trait VolumeEngine: Engine {
    /// Bytes that the next flush will write.
    fn unflushed_bytes(&self) -> u64;

    /// To be called after each measurement of the disk, a few times a second, by one caller.
    fn maintain(&self, _is_short_of_room: bool) {}

    /// Gives back, as far as it can, the disk space of the spans that were deleted since the last call.
    fn compact_deleted(&self) -> Result<()> {
        Ok(())
    }

    /// The files that hold its state now.
    fn files(&self) -> Result<Vec<PathBuf>>;

    /// Reads one of them, past the engine's caches, and checks its checksums. One that is no longer in use passes.
    fn verify(&self, file: &Path) -> Result<()>;
}

impl EngineKind {
    /// Opens an engine of this kind in a directory, creating it if there is none.
    pub fn open(self, path: &Path, options: &EngineOptions) -> Result<Arc<dyn VolumeEngine>> {
        Ok(match self {
            #[cfg(feature = "rocksdb")]
            Self::Rocksdb => Arc::new(RocksEngine::open(path, options)?),
            #[cfg(not(feature = "rocksdb"))]
            Self::Rocksdb => return Err(Error::Unsupported("RocksDB's files in this build")),
            Self::Fjall => Arc::new(FjallEngine::open(path, options)?),
            Self::Memory => Arc::new(ImageEngine::open(path, options)?),
        })
    }

    /// Opens what another process has flushed so far. The state does not follow later flushes.
    #[cfg_attr(not(feature = "rocksdb"), expect(unused_variables))]
    pub fn open_read_only(self, path: &Path, options: &EngineOptions) -> Result<Box<dyn storage::Snapshot>> {
        #[cfg(feature = "rocksdb")]
        if self == Self::Rocksdb {
            return rocks::open_read_only(path, options);
        }
        Err(Error::Unsupported("reading beside a writer"))
    }
}

static CORRUPTIONS: AtomicU64 = AtomicU64::new(0);

/// How often any engine of this process has met damaged data. A rise is a reason to verify files at once.
pub fn corruptions_met() -> u64 {
    CORRUPTIONS.load(Ordering::Relaxed)
}

fn corrupt(reason: String) -> Error {
    CORRUPTIONS.fetch_add(1, Ordering::Relaxed);
    Error::Corrupt(reason)
}

fn damaged_file(file: &Path) -> Error {
    corrupt(format!("the checksum of {} does not match", file.display()))
}
