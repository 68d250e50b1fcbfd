//! RocksDB's options that are settings of the server.

use std::num::NonZeroU32;

use rocksdb::{DBCompactionStyle, DBCompressionType, Options};

/// RocksDB's own defaults for its rate limiter.
const REFILL_MICROS: i64 = 100_000;
const FAIRNESS: i32 = 10;

/// What an operator may choose anew at each start. Files that were written another way stay readable.
#[derive(Clone, Copy, Debug, Default)]
pub struct RocksTuning {
    pub compaction: Compaction,
    pub compression: Compression,
    /// Megabytes a second that flushes and compactions may write.
    pub rate_mb: Option<NonZeroU32>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Compaction {
    /// Less space and faster reads
    #[default]
    Leveled,
    /// Fewer writes, and up to three times the space
    Universal,
}

/// Only what every release can read, since replicas travel between nodes as the engine's files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, serde::Deserialize)]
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

impl RocksTuning {
    pub(crate) fn tune_database(&self, database: &mut Options) {
        if let Some(rate) = self.rate_mb {
            database.set_ratelimiter(i64::from(rate.get()) << 20, REFILL_MICROS, FAIRNESS);
        }
    }

    pub(crate) fn tune_family(&self, family: &mut Options) {
        family.set_compaction_style(match self.compaction {
            Compaction::Leveled => DBCompactionStyle::Level,
            Compaction::Universal => DBCompactionStyle::Universal,
        });
        family.set_compression_type(match self.compression {
            Compression::None => DBCompressionType::None,
            Compression::Lz4 => DBCompressionType::Lz4,
            Compression::Lz4hc => DBCompressionType::Lz4hc,
        });
    }
}
