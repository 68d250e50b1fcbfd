//! RocksDB without its own write-ahead log.
//!
//! The Raft log is replayed after a crash, so RocksDB writes no log; `flush` writes the memtables of all column
//! families at one point in time (atomic flush). A crash therefore leaves a state that held at one moment.

mod compaction;
mod dense_reads;
mod env;
mod load;
mod points;
mod tuning;
mod view;
mod write;

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use encryption::Encryption;
use parking_lot::Mutex;
use rocksdb::{
    Cache, ColumnFamily, ColumnFamilyDescriptor, DB, ErrorKind, IngestExternalFileOptions, Options, SstFileWriter,
    WriteBatch, checkpoint::Checkpoint,
};
use storage::{
    Batch, Cf, Cursor, DiskSpace, Engine, Entry, Error, Operation, PreparedLoad, Result, Snapshot, Source, Span,
    blocking, plain_table,
};

use self::{
    compaction::CompactionPause,
    env::FileEnv,
    load::Loading,
    points::PointCursors,
    tuning::{database_options, family_options},
    view::{RocksCursor, RocksSnapshot},
    write::Writes,
};
use crate::{
    EngineOptions, VolumeEngine, corrupt,
    newest::{Newest, StoredVersions, is_same_key},
};

/// The file that names the manifest, and stands for it.
const CURRENT: &str = "CURRENT";

/// Sorts after every key in use: the first four bytes of a key are a storage id, and those are below 2^32 - 1.
pub(crate) const LAST: [u8; 8] = [0xff; 8];
/// Bytes up to which entries are copied into the memtable instead of being taken in as a table: a shard for each of
/// thousands would be a file for each, which no compaction joins.
pub(crate) const SMALL_TABLE_BYTES: u64 = 64 << 10;
/// RocksDB tells of a full disk only in the text of an error.
pub(crate) const NO_SPACE: &str = "No space left";
/// Attempts to take tables in while flushes are under way. Each waits for one of them to end.
const INGEST_ATTEMPTS_MAX: u32 = 64;

/// What counts as a backlog. RocksDB slows all writes at 20 files in level 0, and at three full memtables.
const BACKLOG: [(&str, u64); 2] = [("rocksdb.num-files-at-level0", 12), ("rocksdb.num-immutable-mem-table", 2)];

/// What RocksDB's batches take beside keys and values: at their beginning, and for each change two lengths, a tag and a family.
const WRITE_BATCH_BYTES: usize = 16;
const WRITE_BYTES: usize = 12;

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
    env: FileEnv,
    encryption: Encryption,
}

impl RocksEngine {
    /// Opens the engine in a directory, creating it if there is none.
    pub fn open(path: &Path, options: &EngineOptions) -> Result<Self> {
        Self::open_tuned(path, options, |_| {})
    }

    /// The same, with a say in the options of each column family.
    pub(crate) fn open_tuned(path: &Path, options: &EngineOptions, tune: impl Fn(&mut Options)) -> Result<Self> {
        let env = FileEnv::new(&options.encryption);
        // The clock cache is read without locks; 0 lets it learn the size of blocks.
        let cache = Cache::new_hyper_clock_cache(options.block_cache_bytes, 0);
        let families = Cf::ALL.map(|cf| {
            let mut family = family_options(cf, options, &cache, &env);
            tune(&mut family);
            ColumnFamilyDescriptor::new(name(cf), family)
        });
        let (mut database, compaction_pause) = (database_options(options, &env), CompactionPause::default());
        compaction_pause.listen(&mut database);
        let db = DB::open_cf_descriptors(&database, path, families).map_err(|error| match error.kind() {
            ErrorKind::Corruption => corrupt(format!("{}: {error}", path.display())),
            _ => Error::Open { path: path.to_owned(), reason: error.to_string() },
        })?;
        let (space, memtable_bytes) = (options.space.clone(), options.memtable_bytes as u64);
        let tables = Cf::ALL.map(|cf| family_options(cf, options, &cache, &env));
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
            env,
            encryption: options.encryption.clone(),
        })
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

    /// The same, behind the back of the cache of newest versions.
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

/// What another process has flushed. Every table is opened now, and so stays readable when that process deletes it.
pub(crate) fn open_read_only(path: &Path, options: &EngineOptions) -> Result<Box<dyn Snapshot>> {
    let (env, cache) = (FileEnv::new(&options.encryption), Cache::new_lru_cache(options.block_cache_bytes));
    let families = Cf::ALL.map(|cf| ColumnFamilyDescriptor::new(name(cf), family_options(cf, options, &cache, &env)));
    let mut database = env.options();
    database.set_max_open_files(-1);
    database.set_max_file_opening_threads(1);
    let db = DB::open_cf_descriptors_read_only(&database, path, families, false)
        .map_err(|error| Error::Open { path: path.to_owned(), reason: error.to_string() })?;
    Ok(Box::new(RocksSnapshot::new(&Arc::new(db))))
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

/// A second name for a file, which ingesting moves into the database: no byte is copied, and the first name stays.
fn link_anew(file: &Path, link: &Path) -> io::Result<()> {
    match fs::remove_file(link) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    fs::hard_link(file, link)
}

fn seek_version(versions: &mut RocksCursor, version_key: &[u8]) -> Result<Option<Entry>> {
    Ok((versions.seek(version_key)? && is_same_key(versions.key(), version_key))
        .then(|| (versions.key().to_vec(), versions.value().to_vec())))
}

pub(crate) fn convert(error: rocksdb::Error, action: &'static str) -> Error {
    let text = error.to_string();
    match error.kind() {
        ErrorKind::Corruption => corrupt(text),
        _ if text.contains(NO_SPACE) => Error::DiskFull,
        ErrorKind::IOError => Error::Io { action, source: std::io::Error::other(text) },
        _ => Error::Engine(text),
    }
}

impl StoredVersions for RocksEngine {
    fn seek(&self, version_key: &[u8]) -> Result<Option<Entry>> {
        self.points.with(&self.db, |versions| seek_version(versions, version_key))
    }

    fn seek_all(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>> {
        if let Some(found) = dense_reads::first_versions(&self.db, version_keys) {
            return Ok(found);
        }
        self.points.with(&self.db, |versions| version_keys.iter().map(|key| seek_version(versions, key)).collect())
    }

    fn bounded_cursor(&self) -> Option<Box<dyn Cursor>> {
        Some(Box::new(RocksCursor::for_steps(&self.db)))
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
        self.newest.first_version(version_key, self)
    }

    fn first_versions(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>> {
        self.newest.first_versions(version_keys, self)
    }

    fn snapshot(&self) -> Box<dyn Snapshot> {
        Box::new(RocksSnapshot::new(&self.db))
    }

    fn flush(&self) -> Result<()> {
        blocking(|| self.until_room(self.unflushed_bytes(), || self.flush_families()))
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
            return plain_table::write(&begun, file, &self.encryption).map(|()| false);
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
            match plain_table::is_plain(file, &self.encryption)? {
                true => self.write(&Batch::of_entries(cf, plain_table::read(file, &self.encryption)?))?,
                false => tables.push(file),
            }
        }
        if tables.is_empty() { Ok(()) } else { self.take_in(cf, &tables) }
    }

    fn encryption(&self) -> Encryption {
        self.encryption.clone()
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
        let _writing = (prepared.cf == Cf::Data).then(|| self.newest.write_many(prepared.keys()));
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

    fn has_backlog(&self) -> bool {
        let value = |cf, property| self.db.property_int_value_cf(self.family(cf), property).ok().flatten();
        Cf::ALL.into_iter().any(|cf| BACKLOG.into_iter().any(|(property, bound)| value(cf, property) >= Some(bound)))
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

impl VolumeEngine for RocksEngine {
    fn unflushed_bytes(&self) -> u64 {
        let of = |cf| self.db.property_int_value_cf(self.family(cf), "rocksdb.cur-size-all-mem-tables");
        Cf::ALL.into_iter().filter_map(|cf| of(cf).ok().flatten()).sum()
    }

    fn maintain(&self, is_short_of_room: bool) {
        self.points.release();
        self.pace_compactions(is_short_of_room);
    }

    fn compact_deleted(&self) -> Result<()> {
        self.compact_deleted_spans()
    }

    fn files(&self) -> Result<Vec<PathBuf>> {
        let tables = self.db.live_files().map_err(|error| convert(error, "list the tables"))?;
        let names = tables.iter().map(|table| table.name.trim_start_matches('/'));
        Ok(names.chain([CURRENT]).map(|name| self.db.path().join(name)).collect())
    }

    fn verify(&self, file: &Path) -> Result<()> {
        if file.ends_with(CURRENT) {
            // This reads the whole manifest.
            let listed = DB::list_cf(&self.env.options(), self.db.path());
            return listed.map(drop).map_err(|error| convert(error, "read the manifest"));
        }
        match self.env.verify_table(file) {
            Err(_) if !self.files()?.iter().any(|live| live == file) => Ok(()),
            verified => verified,
        }
    }
}
