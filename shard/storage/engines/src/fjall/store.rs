//! Changing the tree: batches, flushes and compactions.
//!
//! # Invariants
//! * A memtable is sealed only between two batches, and sealed memtables are flushed together. So the tables hold a prefix of the
//!   batches.
//! * Readers see a batch once the view's sequence number has passed it.

use std::{fs, path::Path, sync::Arc};

use lsm_tree::{
    AbstractTree, AnyTree, Cache, CompressionType, Config, DescriptorTable, SeqNo, SequenceNumberCounter, TableId,
    Tree, compaction::Leveled, config::CompressionPolicy, file::TABLES_FOLDER,
};
use parking_lot::{Mutex, MutexGuard, RwLock};
use storage::{Batch, Cf, DiskSpace, Error, Operation, Result, Snapshot, Span, blocking};

use super::{convert, keys, view::View};
use crate::{EngineOptions, options::with_room};

/// The tree numbers its manifests from 0 at each start, and reads by the newest one below a reader's number. Writes are numbered
/// above all of them.
const FIRST_SEQNO: SeqNo = 1 << 32;
/// No old version is kept: views hold what they need.
const KEEP_NONE: SeqNo = SeqNo::MAX;
/// Runs in level 0 from which on a flush waits for a compaction.
const RUNS_STALL: usize = 24;
/// Runs from which on it fails with that compaction. The manifest counts them in a byte.
const RUNS_MAX: usize = 250;
/// How long a writer waits for another one before it hands its thread's tasks over.
const WRITER_PATIENCE: std::time::Duration = std::time::Duration::from_millis(1);

pub(super) struct Store {
    pub(super) tree: Tree,
    view: RwLock<View>,
    /// Held by the one writer. Says whether a batch has broken off, which must never be seen or flushed.
    writing: Mutex<bool>,
    compacting: Mutex<()>,
    memtable_bytes: u64,
    file_bytes: u64,
    space: Option<Arc<DiskSpace>>,
}

impl Store {
    pub(super) fn open(path: &Path, options: &EngineOptions) -> Result<Self> {
        let config = Config::new(path, SequenceNumberCounter::default(), SequenceNumberCounter::default())
            .use_cache(Arc::new(Cache::with_capacity_bytes(options.block_cache_bytes as u64)))
            .use_descriptor_table(Some(Arc::new(DescriptorTable::new(options.open_files))))
            .data_block_compression_policy(CompressionPolicy::all(CompressionType::Lz4));
        let AnyTree::Standard(tree) = config.open().map_err(convert)? else {
            unreachable!("values are not configured to be stored apart")
        };
        let view = RwLock::new(View::new(&tree, tree.get_highest_seqno().map_or(FIRST_SEQNO, |seqno| seqno + 1)));
        let (memtable_bytes, space) = (options.memtable_bytes as u64, options.space.clone());
        let (writing, compacting) = (Mutex::new(false), Mutex::new(()));
        Ok(Self { tree, view, writing, compacting, memtable_bytes, file_bytes: options.file_bytes(), space })
    }

    pub(super) fn view(&self) -> View {
        self.view.read().clone()
    }

    /// Has readers use the tree's present memtables and tables.
    fn renew_view(&self) {
        let mut view = self.view.write();
        let new = View::new(&self.tree, view.seqno);
        // Freeing a memtable takes long, so the lock goes first.
        let _old = std::mem::replace(&mut *view, new);
        drop(view);
    }

    /// Unlike a view's read, this uses the filters.
    pub(super) fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        // While this is held no later write is published, so none can be flushed over the version that is read.
        let view = self.view.read();
        if keys::rest(key).is_some() {
            return view.get(cf, key);
        }
        Ok(self.tree.get(keys::stored(cf, key), view.seqno).map_err(convert)?.map(|value| value.to_vec()))
    }

    fn writer(&self) -> Result<MutexGuard<'_, bool>> {
        let is_broken = self.writing.try_lock_for(WRITER_PATIENCE).unwrap_or_else(|| blocking(|| self.writing.lock()));
        if *is_broken { Err(Error::Engine("an earlier write has failed halfway".to_owned())) } else { Ok(is_broken) }
    }

    /// Applies a batch. Answers whether it has filled the memtable, which is then sealed.
    pub(super) fn write(&self, batch: &Batch) -> Result<bool> {
        let mut is_broken = self.writer()?;
        *is_broken = true;
        let mut view = self.view();
        for operation in batch.operations() {
            match operation {
                Operation::Put(cf, key, value) => self.set(cf, key, Some(value), &mut view.seqno)?,
                Operation::Delete(cf, key) => self.set(cf, key, None, &mut view.seqno)?,
                Operation::DeleteRange(cf, start, end) => {
                    let mut doomed = view.cursor(cf, &Span::new(start, end))?;
                    let mut more = doomed.first()?;
                    while more {
                        self.set(cf, doomed.key(), None, &mut view.seqno)?;
                        more = doomed.next()?;
                    }
                }
            }
        }
        self.view.write().seqno = view.seqno;
        *is_broken = false;
        let is_full = self.tree.active_memtable().size() >= self.memtable_bytes;
        if is_full {
            self.seal(&is_broken);
        }
        Ok(is_full)
    }

    fn set(&self, cf: Cf, key: &[u8], value: Option<&[u8]>, seqno: &mut SeqNo) -> Result<()> {
        let stored = keys::stored(cf, key);
        let encoded;
        let value = match keys::rest(key) {
            None => value,
            Some(rest) => {
                let before = self.tree.get(&stored, *seqno).map_err(convert)?;
                let mut bucket = keys::decode(before.as_deref().unwrap_or_default())?;
                bucket.remove(rest);
                bucket.extend(value.map(|value| (rest, value)));
                encoded = keys::encode(&bucket);
                (!encoded.is_empty()).then_some(&encoded[..])
            }
        };
        match value {
            Some(value) => self.tree.insert(stored, value, *seqno),
            None => self.tree.remove(stored, *seqno),
        };
        *seqno += 1;
        Ok(())
    }

    fn seal(&self, _writer: &MutexGuard<'_, bool>) {
        self.tree.rotate_memtable();
        self.renew_view();
    }

    /// Makes every batch so far durable.
    pub(super) fn flush(&self) -> Result<()> {
        self.seal(&self.writer()?);
        self.flush_sealed()
    }

    pub(super) fn flush_sealed(&self) -> Result<()> {
        while self.tree.l0_run_count() >= RUNS_STALL {
            match self.compact() {
                Ok(true) => {}
                Err(error) if self.tree.l0_run_count() >= RUNS_MAX => return Err(error),
                Ok(false) | Err(_) => break,
            }
        }
        let flush = || self.tree.flush(&self.tree.get_flush_lock(), KEEP_NONE);
        with_room(self.space.as_deref(), self.tree.version_memtable_size_sum(), flush).map_err(convert)?;
        self.renew_view();
        Ok(())
    }

    /// Does one compaction, if one is due. Answers whether the tree has changed.
    pub(super) fn compact(&self) -> Result<bool> {
        let _one_at_a_time = self.compacting.lock();
        let (before, first_output) = (self.tree.current_version().id(), self.tree.next_table_id());
        let strategy = Arc::new(Leveled::default().with_table_target_size(self.file_bytes));
        let compacted = self.tree.compact(strategy, KEEP_NONE).map_err(convert);
        if matches!(compacted, Err(Error::DiskFull)) {
            self.remove_orphans(first_output);
        }
        self.renew_view();
        compacted.map(|()| self.tree.current_version().id() != before)
    }

    /// Removes what a compaction has written in vain. The tree does that only when it is opened.
    fn remove_orphans(&self, first: TableId) {
        let _no_flush = self.tree.get_flush_lock();
        let (version, path) = (self.tree.current_version(), &self.tree.tree_config().path);
        // Had only the last sync failed, the manifest on disk would name them.
        if super::verify::current(path).ok().flatten().is_none_or(|(number, _)| number != version.id()) {
            return;
        }
        for id in (first..self.tree.next_table_id()).filter(|id| version.iter_tables().all(|table| table.id() != *id)) {
            let _stays_until_the_next_start = fs::remove_file(path.join(TABLES_FOLDER).join(id.to_string()));
        }
    }

    /// Drops the tables that lie wholly within bounds.
    pub(super) fn drop_tables(&self, bounds: keys::Bounds) -> Result<()> {
        if self.tree.current_version().iter_tables().any(|table| keys::covers(&bounds, table)) {
            let _no_compaction = self.compacting.lock();
            with_room(self.space.as_deref(), 1, || self.tree.drop_range(bounds)).map_err(convert)?;
            self.renew_view();
        }
        Ok(())
    }
}
