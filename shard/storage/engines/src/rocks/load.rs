//! Many new entries at once, for RocksDB: written as a table of their own and taken in as it is.
//!
//! So they pass by the memtable, whose sorting and writing to disk would cost as much again, and, where nothing lies
//! between them, by every compaction.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
};

use rocksdb::SstFileWriter;
use storage::{Cf, Error, PreparedLoad, Result, Source};

use super::{RocksEngine, convert};

/// Where tables are written. Below the database's directory, so that they only need another name to belong to it.
const DIRECTORY: &str = "loading";

/// Tables that are being written.
pub(crate) struct Loading {
    directory: PathBuf,
    written: AtomicU64,
}

impl Loading {
    /// Forgets what a crash has left.
    pub(crate) fn open(database: &Path) -> Result<Self> {
        let directory = database.join(DIRECTORY);
        let failed = |source| Error::Io { action: "empty the directory for new tables", source };
        match fs::remove_dir_all(&directory) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
            Ok(()) | Err(_) => {}
        }
        fs::create_dir_all(&directory).map_err(failed)?;
        Ok(Self { directory, written: AtomicU64::new(0) })
    }

    fn next_file(&self) -> PathBuf {
        self.directory.join(format!("{}.sst", self.written.fetch_add(1, Ordering::Relaxed)))
    }
}

impl RocksEngine {
    pub(crate) fn write_new_table(&self, cf: Cf, entries: &mut dyn Source) -> Result<PreparedLoad> {
        let failed = |error| convert(error, "write a table");
        let mut prepared = PreparedLoad::new(cf, self.loading.next_file());
        let mut writer = SstFileWriter::create(self.table_options(cf));
        writer.open(&prepared.file).map_err(failed)?;
        while let Some((key, value)) = entries.next()? {
            writer.put(key, value).map_err(failed)?;
            prepared.note_key(key);
        }
        writer.finish().map_err(failed)?;
        Ok(prepared)
    }
}
