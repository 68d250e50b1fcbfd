//! RocksDB's options.

use librocksdb_sys as ffi;
use rocksdb::{
    AsRawPtr, BlockBasedIndexType, BlockBasedOptions, Cache, DBCompactionStyle, DBCompressionType, LogLevel, Options,
    SliceTransform,
};
use storage::Cf;

use super::env::{FileEnv, set_tables};
use crate::{Compaction, Compression, EngineOptions, RocksTuning, newest::without_version};

/// RocksDB's own defaults for its rate limiter.
const REFILL_MICROS: i64 = 100_000;
const FAIRNESS: i32 = 10;
/// Bits a key of the bloom filters: one percent of needless reads.
const BLOOM_BITS: f64 = 10.0;
/// Entries among which deletions are counted: when half of them are deletions, the file is compacted.
const DELETIONS_WINDOW: usize = 16 << 10;
/// A long scan opens a cursor for each batch of rows. From RocksDB's 8 KiB, the readahead would hardly have grown when a batch ends.
const READAHEAD_BYTES: usize = 96 << 10;
/// Files of intents in level 0 that start a compaction. Most intents are gone before they would gain from one.
const INTENT_FILES: i32 = 8;
/// RocksDB rewrites each new file of the last level to clear its sequence numbers. Done at once, that writes every load twice while
/// the next statement runs. It also drops the tombstones that a snapshot has kept there, so it is only put off.
const BOTTOMMOST_DELAY_SECONDS: u32 = 3600;

pub(super) fn database_options(options: &EngineOptions, env: &FileEnv) -> Options {
    let mut database = env.options();
    database.create_if_missing(true);
    database.create_missing_column_families(true);
    database.set_atomic_flush(true);
    database.set_max_background_jobs(options.background_jobs);
    database.set_bytes_per_sync(1 << 20);
    database.set_max_open_files(options.open_files.try_into().unwrap_or(i32::MAX));
    database.set_keep_log_file_num(4);
    // RocksDB's own choice, 4 MiB, would take the reserve of a small disk at each start.
    database.set_manifest_preallocation_size(64 << 10);
    // Checkpoints and the promotion of a standby copy it.
    database.set_max_manifest_file_size(4 << 20);
    database.set_paranoid_checks(true);
    // Otherwise the last cursor on a compacted table deletes its file, on a thread that serves sockets.
    database.set_avoid_unnecessary_blocking_io(true);
    if options.encryption.keyring().is_some() {
        // RocksDB's own log bypasses the encryption, and quotes keys.
        database.set_log_level(LogLevel::Header);
    }
    options.tuning.tune_database(&mut database);
    database
}

pub(super) fn family_options(cf: Cf, options: &EngineOptions, cache: &Cache, env: &FileEnv) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(cache);
    table.set_bloom_filter(BLOOM_BITS, false);
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    // In one piece, a file's filter or index would be megabytes to read whenever the cache has lost it.
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_partition_filters(true);
    table.set_metadata_block_size(16 << 10);
    table.set_block_size(16 << 10);
    table.set_format_version(5);
    let mut family = env.options();
    family.set_write_buffer_size(if cf == Cf::Data { options.memtable_bytes } else { options.memtable_bytes / 4 });
    family.set_max_write_buffer_number(4);
    family.set_target_file_size_base(options.file_bytes());
    family.set_max_bytes_for_level_base(4 * options.file_bytes());
    options.tuning.tune_family(&mut family);
    family.set_level_compaction_dynamic_level_bytes(true);
    if cf == Cf::Data {
        table.set_whole_key_filtering(false);
        family.set_prefix_extractor(SliceTransform::create("key-without-version", without_version, Some(has_version)));
        family.set_memtable_prefix_bloom_ratio(0.1);
        // SAFETY: it sets a number in options that nothing shares yet.
        unsafe {
            ffi::rocksdb_options_set_bottommost_file_compaction_delay(family.as_raw_ptr(), BOTTOMMOST_DELAY_SECONDS)
        }
    }
    if cf == Cf::Intents {
        // An intent lives for a moment and leaves a tombstone; files of tombstones are compacted early.
        family.add_compact_on_deletion_collector_factory(DELETIONS_WINDOW, DELETIONS_WINDOW / 2, 0.5);
        family.set_level_zero_file_num_compaction_trigger(INTENT_FILES);
    }
    set_tables(&mut family, &table, READAHEAD_BYTES);
    family
}

fn has_version(key: &[u8]) -> bool {
    key.len() >= Cf::VERSION_SUFFIX
}

impl RocksTuning {
    fn tune_database(&self, database: &mut Options) {
        if let Some(rate) = self.rate_mb {
            database.set_ratelimiter(i64::from(rate.get()) << 20, REFILL_MICROS, FAIRNESS);
        }
    }

    fn tune_family(&self, family: &mut Options) {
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
