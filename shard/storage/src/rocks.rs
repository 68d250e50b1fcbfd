//! The engine on disk: RocksDB without its own write-ahead log.
//!
//! The Raft log is replayed after a crash, so RocksDB writes no log; `flush` writes the memtables of all column
//! families at one point in time (atomic flush). A crash therefore leaves a state that held at one moment.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use rocksdb::{
    BlockBasedOptions, Cache, ColumnFamily, ColumnFamilyDescriptor, DB, ErrorKind, FlushOptions,
    IngestExternalFileOptions, Options, SliceTransform, SstFileWriter, WriteBatch, checkpoint::Checkpoint,
};

use crate::{
    Batch, Cf, Cursor, DiskSpace, Engine, Entry, Error, Operation, Result, RocksTuning, Snapshot, Source, Span,
    blocking,
    newest::{Known, Newest, before_all},
    plain_table,
    rocks_compaction::CompactionPause,
    rocks_load::{Loading, PreparedLoad},
    rocks_points::PointCursors,
    rocks_view::{RocksCursor, RocksSnapshot},
    rocks_write::Writes,
};

/// Sizes of an engine on disk.
#[derive(Clone, Debug)]
pub struct RocksOptions {
    /// Bytes of the block cache, shared by the column families.
    pub block_cache_bytes: usize,
    /// Bytes of the newest versions of keys that are kept beside the blocks.
    pub newest_bytes: usize,
    /// Bytes of one memtable, and of the files that compactions write.
    pub memtable_bytes: usize,
    /// Background threads for flushes and compactions.
    pub background_jobs: i32,
    /// The reserve that flushes and compactions draw on when the disk is full.
    pub space: Option<Arc<DiskSpace>>,
    pub tuning: RocksTuning,
}

impl Default for RocksOptions {
    fn default() -> Self {
        Self {
            block_cache_bytes: 384 << 20,
            newest_bytes: 128 << 20,
            memtable_bytes: 64 << 20,
            background_jobs: 2,
            space: None,
            tuning: RocksTuning::default(),
        }
    }
}

/// Sorts after every key in use: the first four bytes of a key are a storage id, and those are below 2^32 - 1.
pub(crate) const LAST: [u8; 8] = [0xff; 8];
/// Bytes up to which entries are copied into the memtable instead of being taken in as a table: a shard for each of
/// thousands would be a file for each, which no compaction joins.
pub(crate) const SMALL_TABLE_BYTES: u64 = 64 << 10;
/// RocksDB tells of a full disk only in the text of an error.
pub(crate) const NO_SPACE: &str = "No space left";
/// Attempts to take tables in while flushes are under way. Each waits for one of them to end.
const INGEST_ATTEMPTS_MAX: u32 = 64;
/// Bits a key of the bloom filters: one percent of needless reads.
const BLOOM_BITS: f64 = 10.0;

/// What RocksDB's batches take beside keys and values: at their beginning, and for each change two lengths, a tag and a family.
const WRITE_BATCH_BYTES: usize = 16;
const WRITE_BYTES: usize = 12;

/// Entries among which deletions are counted: when half of them are deletions, the file is compacted.
const DELETIONS_WINDOW: usize = 16 << 10;

/// RocksDB behind the engine trait.
pub struct RocksEngine {
    pub(crate) db: Arc<DB>,
    pub(crate) writes: Writes,
    pub(crate) space: Option<Arc<DiskSpace>>,
    pub(crate) memtable_bytes: u64,
    /// Spans of versions that were deleted and not compacted since.
    pub(crate) deleted: Mutex<Vec<Span>>,
    newest: Newest,
    pub(crate) points: PointCursors,
    /// How each family's files are written, in the order of `Cf::ALL`.
    tables: [Options; 3],
    pub(crate) loading: Loading,
    pub(crate) compaction_pause: CompactionPause,
}

impl RocksEngine {
    /// Opens the engine in a directory, creating it if there is none.
    pub fn open(path: &Path, options: &RocksOptions) -> Result<Self> {
        Self::open_tuned(path, options, |_| {})
    }

    /// The same, with a say in the options of each column family.
    pub(crate) fn open_tuned(path: &Path, options: &RocksOptions, tune: impl Fn(&mut Options)) -> Result<Self> {
        // The clock cache is read without locks; 0 lets it learn the size of blocks.
        let cache = Cache::new_hyper_clock_cache(options.block_cache_bytes, 0);
        let families = Cf::ALL.map(|cf| {
            let mut family = family_options(cf, options, &cache);
            tune(&mut family);
            ColumnFamilyDescriptor::new(name(cf), family)
        });
        let (mut database, compaction_pause) = (database_options(options), CompactionPause::default());
        compaction_pause.listen(&mut database);
        let db = DB::open_cf_descriptors(&database, path, families)
            .map_err(|error| Error::Open { path: path.to_owned(), reason: error.to_string() })?;
        let (space, memtable_bytes) = (options.space.clone(), options.memtable_bytes as u64);
        let tables = Cf::ALL.map(|cf| family_options(cf, options, &cache));
        let (newest, loading) = (Newest::new(options.newest_bytes), Loading::open(path)?);
        Ok(Self {
            db: Arc::new(db),
            writes: Writes::new(),
            space,
            memtable_bytes,
            deleted: Mutex::default(),
            points: PointCursors::default(),
            newest,
            tables,
            loading,
            compaction_pause,
        })
    }

    /// Lets go of the memtables and files that past point reads have used. To be called a few times a second; may block.
    pub fn release_cursors(&self) {
        self.points.release();
    }

    /// How files of a family are written.
    pub(crate) fn table_options(&self, cf: Cf) -> &Options {
        &self.tables[cf as usize]
    }

    pub(crate) fn family(&self, cf: Cf) -> &ColumnFamily {
        stop_counting();
        self.db.cf_handle(name(cf)).expect("every column family is opened with the database")
    }

    /// Makes RocksDB's own tables part of the database.
    fn take_in(&self, cf: Cf, tables: &[&PathBuf]) -> Result<()> {
        let _writing = self.newest.write_anything();
        self.move_in(cf, tables)
    }

    /// The same where no key has a version yet.
    pub(crate) fn move_in(&self, cf: Cf, tables: &[&PathBuf]) -> Result<()> {
        // RocksDB flushes first where a memtable has keys among those of the tables.
        self.writes.exclusively(|| self.until_room(self.unflushed_bytes(), || self.ingest_links(cf, tables)))
    }

    fn ingest_links(&self, cf: Cf, tables: &[&PathBuf]) -> Result<()> {
        let links: Vec<PathBuf> = tables.iter().map(|table| table.with_added_extension("ingested")).collect();
        let mut attempts = 1;
        loop {
            for (table, link) in tables.iter().zip(&links) {
                link_anew(table, link).map_err(|source| Error::Io { action: "link a table", source })?;
            }
            let mut options = IngestExternalFileOptions::default();
            options.set_move_files(true);
            match self.db.ingest_external_file_cf_opts(self.family(cf), &options, links.clone()) {
                // Another flush was under way, which has ended by now.
                Err(error) if error.kind() == ErrorKind::TryAgain && attempts < INGEST_ATTEMPTS_MAX => attempts += 1,
                ingested => return ingested.map_err(|error| convert(error, "ingest tables")),
            }
        }
    }

    /// A batch in RocksDB's form.
    pub(crate) fn translate(&self, batch: &Batch) -> Result<WriteBatch> {
        // Grown as it is filled, that of a large commit would be copied again and again into memory that is new to the process.
        let mut writes = WriteBatch::with_capacity_bytes(WRITE_BATCH_BYTES + batch.bytes() + batch.len() * WRITE_BYTES);
        let families = Cf::ALL.map(|cf| self.family(cf));
        for (at, operation) in batch.operations().enumerate() {
            match operation {
                Operation::Put(cf, key, value) => writes.put_cf(families[cf as usize], key, value),
                Operation::Delete(cf, key) => writes.delete_cf(families[cf as usize], key),
                Operation::DeleteRange(cf, start, []) => {
                    self.delete_rest(&mut writes, cf, start, batch.operations().take(at))?;
                }
                Operation::DeleteRange(cf, start, end) if start < end => {
                    writes.delete_range_cf(families[cf as usize], start, end);
                }
                Operation::DeleteRange(..) => {}
            }
        }
        Ok(writes)
    }

    /// Removes every key from `start` on, those that `earlier` operations of the same batch put among them. A range
    /// deletion has to end somewhere; keys beyond that are removed one by one, and there are none in practice.
    fn delete_rest<'b>(
        &self,
        writes: &mut WriteBatch,
        cf: Cf,
        start: &[u8],
        earlier: impl Iterator<Item = Operation<'b>>,
    ) -> Result<()> {
        let family = self.family(cf);
        if start < &LAST[..] {
            writes.delete_range_cf(family, start, &LAST[..]);
        }
        let beyond = start.max(&LAST[..]);
        for operation in earlier {
            if let Operation::Put(put, key, _) = operation
                && put == cf
                && key >= beyond
            {
                writes.delete_cf(family, key);
            }
        }
        let mut cursor = RocksCursor::open(&self.db, cf, &Span::new(beyond, ""));
        let mut more = cursor.first()?;
        while more {
            writes.delete_cf(family, cursor.key());
            more = cursor.next()?;
        }
        Ok(())
    }
}

/// By default RocksDB counts every comparison in a thread-local variable, which nobody reads.
pub(crate) fn stop_counting() {
    rocksdb::perf::set_perf_stats(rocksdb::PerfStatsLevel::Disable);
}

pub(crate) fn name(cf: Cf) -> &'static str {
    match cf {
        // RocksDB demands a family of this name.
        Cf::Data => "default",
        Cf::Intents => "intents",
        Cf::Local => "local",
    }
}

fn database_options(options: &RocksOptions) -> Options {
    let mut database = Options::default();
    database.create_if_missing(true);
    database.create_missing_column_families(true);
    database.set_atomic_flush(true);
    database.set_max_background_jobs(options.background_jobs);
    database.set_bytes_per_sync(1 << 20);
    database.set_max_open_files(1024);
    database.set_keep_log_file_num(4);
    // RocksDB's own choice, 4 MiB, would take the reserve of a small disk at each start.
    database.set_manifest_preallocation_size(64 << 10);
    database.set_paranoid_checks(true);
    options.tuning.tune_database(&mut database);
    database
}

fn family_options(cf: Cf, options: &RocksOptions, cache: &Cache) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(cache);
    table.set_bloom_filter(BLOOM_BITS, false);
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    table.set_block_size(16 << 10);
    table.set_format_version(5);
    let mut family = Options::default();
    family.set_write_buffer_size(if cf == Cf::Data { options.memtable_bytes } else { options.memtable_bytes / 4 });
    family.set_max_write_buffer_number(4);
    family.set_target_file_size_base(options.memtable_bytes as u64);
    family.set_max_bytes_for_level_base(4 * options.memtable_bytes as u64);
    options.tuning.tune_family(&mut family);
    family.set_level_compaction_dynamic_level_bytes(true);
    if cf == Cf::Data {
        table.set_whole_key_filtering(false);
        family.set_prefix_extractor(SliceTransform::create("key-without-version", without_version, Some(has_version)));
        family.set_memtable_prefix_bloom_ratio(0.1);
    }
    if cf == Cf::Intents {
        // An intent lives for a moment and leaves a tombstone; files of tombstones are compacted early.
        family.add_compact_on_deletion_collector_factory(DELETIONS_WINDOW, DELETIONS_WINDOW / 2, 0.5);
    }
    family.set_block_based_table_factory(&table);
    family
}

/// A second name for a file, which ingesting moves into the database: no byte is copied, and the first name stays.
fn link_anew(file: &Path, link: &Path) -> io::Result<()> {
    match fs::remove_file(link) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    fs::hard_link(file, link)
}

fn seek_version(versions: &mut RocksCursor, version_key: &[u8]) -> Result<Option<Entry>> {
    let is_same = |key: &[u8]| key.len() == version_key.len() && without_version(key) == without_version(version_key);
    Ok((versions.seek(version_key)? && is_same(versions.key()))
        .then(|| (versions.key().to_vec(), versions.value().to_vec())))
}

fn without_version(key: &[u8]) -> &[u8] {
    &key[..key.len().saturating_sub(Cf::VERSION_SUFFIX)]
}

fn has_version(key: &[u8]) -> bool {
    key.len() >= Cf::VERSION_SUFFIX
}

pub(crate) fn convert(error: rocksdb::Error, action: &'static str) -> Error {
    let text = error.to_string();
    match error.kind() {
        ErrorKind::Corruption => Error::Corrupt(text),
        _ if text.contains(NO_SPACE) => Error::DiskFull,
        ErrorKind::IOError => Error::Io { action, source: std::io::Error::other(text) },
        _ => Error::Engine(text),
    }
}

impl Engine for RocksEngine {
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.db.get_cf(self.family(cf), key).map_err(|error| convert(error, "read a key"))
    }

    fn write(&self, batch: &Batch) -> Result<()> {
        let writing = self.newest.write(batch);
        self.write_batch(batch)?;
        for operation in batch.operations() {
            if let Operation::DeleteRange(Cf::Data, start, end) = operation {
                self.note_deleted(start, end);
            }
        }
        writing.succeeded();
        Ok(())
    }

    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>> {
        Ok(Box::new(RocksCursor::open(&self.db, cf, span)))
    }

    fn first_version(&self, version_key: &[u8]) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        let seek = |key: &[u8]| self.points.with(&self.db, |versions| seek_version(versions, key));
        match self.newest.first_version(version_key) {
            Known::Found(newest) => return Ok(Some(newest)),
            Known::Newer => return seek(version_key),
            Known::Nothing => {}
        }
        // The newest version is nearly always the one that is looked for, and worth keeping.
        let watch = self.newest.watch(version_key);
        let before = before_all(version_key);
        match seek(&before)? {
            Some(newest) => {
                if let Some(watch) = watch {
                    self.newest.keep(&watch, &newest);
                }
                if newest.0[..] >= *version_key {
                    return Ok(Some(newest));
                }
            }
            None if before == version_key => return Ok(None),
            // A longer key may stand before the version.
            None => {}
        }
        seek(version_key)
    }

    fn first_versions(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>> {
        if let [version_key] = version_keys {
            return Ok(vec![self.first_version(version_key)?]);
        }
        // Several are as of one moment, which only an iterator knows.
        self.points.with(&self.db, |versions| version_keys.iter().map(|key| seek_version(versions, key)).collect())
    }

    fn snapshot(&self) -> Box<dyn Snapshot> {
        Box::new(RocksSnapshot::new(&self.db))
    }

    fn flush(&self) -> Result<()> {
        let families: Vec<&ColumnFamily> = Cf::ALL.iter().map(|cf| self.family(*cf)).collect();
        let flush =
            || self.db.flush_cfs_opt(&families, &FlushOptions::default()).map_err(|error| convert(error, "flush"));
        blocking(|| self.until_room(self.unflushed_bytes(), flush))
    }

    fn checkpoint(&self, directory: &Path) -> Result<()> {
        // A checkpoint is made of files: what only memtables hold must become one first.
        self.flush()?;
        let checkpoint = Checkpoint::new(&self.db).and_then(|checkpoint| checkpoint.create_checkpoint(directory));
        checkpoint.map_err(|error| convert(error, "make a checkpoint"))
    }

    fn write_table(&self, cf: Cf, cursor: &mut dyn Cursor, file: &Path, bytes_max: u64) -> Result<bool> {
        let (begun, mut more) = plain_table::gather(cursor, bytes_max.min(SMALL_TABLE_BYTES))?;
        if !more {
            return plain_table::write(&begun, file).map(|()| false);
        }
        let failed = |error| convert(error, "write a table");
        let mut writer = SstFileWriter::create(&self.tables[cf as usize]);
        writer.open(file).map_err(failed)?;
        let mut bytes = 0;
        for (key, value) in &begun {
            writer.put(key, value).map_err(failed)?;
            bytes += (key.len() + value.len()) as u64;
        }
        while more && bytes < bytes_max {
            writer.put(cursor.key(), cursor.value()).map_err(failed)?;
            bytes += (cursor.key().len() + cursor.value().len()) as u64;
            more = cursor.next()?;
        }
        writer.finish().map_err(failed)?;
        Ok(more)
    }

    fn ingest(&self, cf: Cf, files: &[PathBuf]) -> Result<()> {
        let mut tables = Vec::new();
        for file in files {
            match plain_table::is_plain(file)? {
                true => self.write(&Batch::of_entries(cf, plain_table::read(file)?))?,
                false => tables.push(file),
            }
        }
        if tables.is_empty() { Ok(()) } else { self.take_in(cf, &tables) }
    }

    fn load(&self, cf: Cf, entries: &mut dyn Source) -> Result<()> {
        let Some(prepared) = self.prepare_load(cf, entries)? else {
            return self.write(&Batch::of_source(cf, entries)?);
        };
        self.load_prepared(prepared)
    }

    fn prepare_load(&self, cf: Cf, entries: &mut dyn Source) -> Result<Option<PreparedLoad>> {
        let bytes = entries.bytes();
        (bytes >= SMALL_TABLE_BYTES)
            .then(|| blocking(|| self.with_room(bytes, || self.write_new_table(cf, entries))))
            .transpose()
    }

    fn load_prepared(&self, prepared: PreparedLoad) -> Result<()> {
        self.move_in(prepared.cf, &[&prepared.file])
    }

    /// Deletes the files that lie wholly within the span: unlike a compaction, that needs no room.
    fn discard(&self, cf: Cf, span: &Span) -> Result<()> {
        let end = if span.end.is_empty() { &LAST[..] } else { &span.end[..] };
        if self.approximate_size(cf, span) == 0 {
            return Ok(());
        }
        self.points.release();
        let delete = || self.db.delete_file_in_range_cf(self.family(cf), &span.start[..], end);
        blocking(|| self.until_room(SMALL_TABLE_BYTES, || delete().map_err(|error| convert(error, "delete files"))))
    }

    fn approximate_size(&self, cf: Cf, span: &Span) -> u64 {
        let end = if span.end.is_empty() { &LAST[..] } else { &span.end[..] };
        let range = rocksdb::Range::new(&span.start[..], end);
        self.db.get_approximate_sizes_cf(self.family(cf), &[range]).into_iter().sum()
    }

    fn statistics(&self) -> Vec<(&'static str, u64)> {
        let properties = [
            ("memtable_bytes", "rocksdb.cur-size-all-mem-tables"),
            ("sst_bytes", "rocksdb.total-sst-files-size"),
            ("pending_compaction_bytes", "rocksdb.estimate-pending-compaction-bytes"),
            ("block_cache_bytes", "rocksdb.block-cache-usage"),
        ];
        let value = |property| self.db.property_int_value_cf(self.family(Cf::Data), property).ok().flatten();
        properties.into_iter().filter_map(|(name, property)| Some((name, value(property)?))).collect()
    }
}
