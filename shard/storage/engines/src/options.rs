//! Which engine a volume has, and how it is set up.

use std::{fmt, num::NonZeroU32, sync::Arc};

use clap::ValueEnum;
use encryption::Encryption;
use storage::{DiskSpace, TableFormat};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EngineKind {
    /// Has every feature
    #[cfg_attr(feature = "rocksdb", default)]
    Rocksdb,
    /// An LSM tree in pure Rust
    #[cfg_attr(not(feature = "rocksdb"), default)]
    Fjall,
    /// Keeps all data in memory, and an image of it on disk
    Memory,
}

impl EngineKind {
    /// Whether this build has it.
    pub fn is_built(self) -> bool {
        self != Self::Rocksdb || cfg!(feature = "rocksdb")
    }

    /// What it can ingest, whichever engine has written it.
    pub fn table_format(self) -> TableFormat {
        if self == Self::Rocksdb { TableFormat::Native } else { TableFormat::Plain }
    }
}

impl fmt::Display for EngineKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

/// Sizes of an engine on disk.
#[derive(Clone, Debug)]
pub struct EngineOptions {
    /// Bytes of the block cache, shared by the column families.
    pub block_cache_bytes: usize,
    /// Bytes of the newest versions of keys that are kept beside the blocks.
    pub newest_bytes: usize,
    /// Bytes of one memtable.
    pub memtable_bytes: usize,
    /// Bytes of the files that compactions write, if that is more than a memtable has.
    pub file_bytes_min: usize,
    /// Files that stay open. A read of any other one must open it, and RocksDB then reads its index again.
    pub open_files: usize,
    /// Background threads for flushes and compactions.
    pub background_jobs: i32,
    /// The reserve that flushes and compactions draw on when the disk is full.
    pub space: Option<Arc<DiskSpace>>,
    pub tuning: RocksTuning,
    pub encryption: Encryption,
}

impl Default for EngineOptions {
    fn default() -> Self {
        Self {
            block_cache_bytes: 384 << 20,
            newest_bytes: 128 << 20,
            memtable_bytes: 64 << 20,
            file_bytes_min: 0,
            open_files: 1024,
            background_jobs: 2,
            space: None,
            tuning: RocksTuning::default(),
            encryption: Encryption::default(),
        }
    }
}

impl EngineOptions {
    /// Bytes of the files that compactions write.
    pub fn file_bytes(&self) -> u64 {
        self.memtable_bytes.max(self.file_bytes_min) as u64
    }
}

/// Does work that writes about so many bytes to the disk, with room from the reserve if there is no other.
pub(crate) fn with_room<T>(space: Option<&DiskSpace>, bytes: u64, work: impl FnOnce() -> T) -> T {
    match space {
        Some(space) if bytes > 0 => space.with_room(bytes, work),
        _ => work(),
    }
}

/// What an operator may choose anew at each start. Files that were written another way stay readable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RocksTuning {
    pub compaction: Compaction,
    pub compression: Compression,
    /// Megabytes a second that flushes and compactions may write.
    pub rate_mb: Option<NonZeroU32>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Compaction {
    /// Less space and faster reads
    #[default]
    Leveled,
    /// Fewer writes, and up to three times the space
    Universal,
}

/// Only what every release can read, since replicas travel between nodes as the engine's files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Compression {
    /// For values that do not compress
    None,
    /// Fast to write and to read
    #[default]
    Lz4,
    /// Smaller, slower to write and as fast to read
    Lz4hc,
}
