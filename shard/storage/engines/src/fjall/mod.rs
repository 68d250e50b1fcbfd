//! The LSM tree of fjall behind the engine trait.
//!
//! All column families share one tree, so that a flush holds one moment of all. The tree has no range deletions: a span is deleted
//! key by key.

mod keys;
mod store;
mod verify;
mod view;
mod worker;

use std::{
    io,
    ops::Bound,
    path::{Path, PathBuf},
    sync::Arc,
};

use lsm_tree::{AbstractTree, Table};
use storage::{
    Batch, Cf, Cursor, Engine, Entry, Error, Operation, Result, Snapshot, Span, blocking, blocking_if_large,
};

use self::{store::Store, worker::Worker};
use crate::{
    EngineOptions, VolumeEngine, corrupt,
    newest::{Newest, StoredVersions},
};

/// Full memtables from which on a writer waits for the flush.
const SEALED_MAX: usize = 3;
/// Entries of a table that are counted to estimate its part of a span. With more, half of the table is taken.
const SAMPLE_ENTRIES: u64 = 1024;

/// An engine in pure Rust.
pub struct FjallEngine {
    store: Arc<Store>,
    newest: Newest,
    flusher: Worker,
    compactor: Worker,
}

impl FjallEngine {
    /// Opens the engine in a directory, creating it if there is none.
    pub fn open(path: &Path, options: &EngineOptions) -> Result<Self> {
        if options.encryption.keyring().is_some() {
            return Err(Error::Unsupported("encryption"));
        }
        verify::manifest(path)?;
        let store = Arc::new(Store::open(path, options)?);
        let (flushed, compacted) = (Arc::clone(&store), Arc::clone(&store));
        let flusher = Worker::start("fjall-flush", move || flushed.flush_sealed().map(|()| false))?;
        let compactor = Worker::start("fjall-compact", move || compacted.compact())?;
        Ok(Self { store, newest: Newest::new(options.newest_bytes), flusher, compactor })
    }
}

fn convert(error: lsm_tree::Error) -> Error {
    match error {
        lsm_tree::Error::Io(source) if source.kind() != io::ErrorKind::UnexpectedEof => {
            Error::io("use the engine's files", source)
        }
        damage => corrupt(damage.to_string()),
    }
}

/// It has no bounded cursor: a step passes any number of the tree's own tombstones.
impl StoredVersions for FjallEngine {
    fn seek(&self, version_key: &[u8]) -> Result<Option<Entry>> {
        self.store.view().first_version(version_key)
    }

    fn seek_all(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>> {
        let view = self.store.view();
        version_keys.iter().map(|key| view.first_version(key)).collect()
    }
}

impl Engine for FjallEngine {
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.store.get(cf, key)
    }

    fn write(&self, batch: &Batch) -> Result<()> {
        let deletes_span = batch.operations().any(|operation| matches!(operation, Operation::DeleteRange(..)));
        let writing = self.newest.write(batch);
        let has_sealed =
            blocking_if_large(if deletes_span { usize::MAX } else { batch.bytes() }, || self.store.write(batch))?;
        writing.succeeded();
        if has_sealed {
            self.flusher.wake();
            if self.store.tree.sealed_memtable_count() >= SEALED_MAX {
                blocking(|| self.store.flush_sealed())?;
            }
        }
        Ok(())
    }

    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>> {
        self.store.view().cursor(cf, span)
    }

    fn first_version(&self, version_key: &[u8]) -> Result<Option<Entry>> {
        self.newest.first_version(version_key, self)
    }

    fn first_versions(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>> {
        self.newest.first_versions(version_keys, self)
    }

    fn snapshot(&self) -> Box<dyn Snapshot> {
        Box::new(self.store.view())
    }

    fn flush(&self) -> Result<()> {
        blocking(|| self.store.flush())?;
        self.compactor.wake();
        Ok(())
    }

    fn checkpoint(&self, _directory: &Path) -> Result<()> {
        Err(Error::Unsupported("checkpoints"))
    }

    fn discard(&self, cf: Cf, span: &Span) -> Result<()> {
        // A stored key at either end may stand for long keys outside the span.
        let (start, end) = keys::stored_bounds(cf, Bound::Included(&span.start), span.end_bound());
        let [start, end] = [start, end].map(|bound| match bound {
            Bound::Included(key) => Bound::Excluded(key),
            bound => bound,
        });
        blocking(|| self.store.drop_tables((start, end)))
    }

    fn approximate_size(&self, cf: Cf, span: &Span) -> u64 {
        let bounds = keys::stored_bounds(cf, Bound::Included(&span.start), span.end_bound());
        let borrowed = (bounds.0.as_ref().map(|key| &key[..]), bounds.1.as_ref().map(|key| &key[..]));
        let part = |table: &Table| {
            let (bytes, entries) = (table.metadata.file_size, table.metadata.item_count.max(1));
            if keys::covers(&bounds, table) {
                return bytes;
            }
            match table.range(bounds.clone()).take(SAMPLE_ENTRIES as usize).count() as u64 {
                SAMPLE_ENTRIES => bytes / 2,
                within => bytes * within / entries,
            }
        };
        let version = self.store.tree.current_version();
        version.iter_tables().filter(|table| table.metadata.key_range.overlaps_with_bounds(&borrowed)).map(part).sum()
    }

    fn statistics(&self) -> Vec<(&'static str, u64)> {
        let (files, cached) = (self.store.tree.disk_space(), self.store.tree.tree_config().cache.size());
        vec![("memtable_bytes", self.unflushed_bytes()), ("sst_bytes", files), ("block_cache_bytes", cached)]
    }
}

impl VolumeEngine for FjallEngine {
    fn unflushed_bytes(&self) -> u64 {
        self.store.tree.version_memtable_size_sum()
    }

    fn maintain(&self, _is_short_of_room: bool) {
        self.compactor.wake();
    }

    fn files(&self) -> Result<Vec<PathBuf>> {
        Ok(verify::files(&self.store.tree))
    }

    fn verify(&self, file: &Path) -> Result<()> {
        verify::file(&self.store.tree, file)
    }
}
