//! Writes to RocksDB that may have to wait: for a write stall, for an ingestion, or for room on the disk.
//!
//! # Invariants
//! * A write waits only inside [`blocking`], so it never holds up other tasks of the runtime. It is tried first in a way that
//!   RocksDB refuses instead of stalling.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use librocksdb_sys as ffi;
use rocksdb::{
    AsColumnFamilyRef, AsRawPtr, BottommostLevelCompaction, CompactOptions, ErrorKind, FlushOptions, WriteBatch,
    WriteOptions,
};
use storage::{Batch, Cf, Engine, Error, LARGE_BYTES, Result, Span, blocking};

use super::{LAST, RocksEngine, convert};
use crate::{VolumeEngine, options::with_room};

/// Pause while RocksDB recovers from a full disk, which it tries every five seconds.
const RECOVERY_PAUSE: Duration = Duration::from_millis(250);

/// Pauses after which the disk counts as full for good, and the node ends.
const RECOVERY_PAUSES_MAX: u32 = 120;

/// Deleted spans that are remembered for compaction. Others wait for RocksDB to come by.
const DELETED_SPANS_MAX: usize = 4096;

/// The two ways to write.
pub(crate) struct Writes {
    at_once: WriteOptions,
    waiting: WriteOptions,
    /// Ingestions and large writes under way. RocksDB queues all writes behind them, and does not call that a stall.
    exclusive: AtomicUsize,
}

impl Writes {
    pub(crate) fn new() -> Self {
        let options = |no_slowdown| {
            let mut options = WriteOptions::default();
            options.disable_wal(true);
            options.set_no_slowdown(no_slowdown);
            options
        };
        Self { at_once: options(true), waiting: options(false), exclusive: AtomicUsize::new(0) }
    }

    /// Does work behind which other writes wait.
    pub(crate) fn exclusively<T>(&self, work: impl FnOnce() -> T) -> T {
        self.exclusive.fetch_add(1, Ordering::SeqCst);
        let outcome = blocking(work);
        self.exclusive.fetch_sub(1, Ordering::SeqCst);
        outcome
    }
}

impl RocksEngine {
    pub(crate) fn write_batch(&self, batch: &Batch) -> Result<()> {
        let write = |options| Ok(self.db.write_opt(self.translate(batch)?, options));
        let waiting =
            || self.until_room(0, || write(&self.writes.waiting)?.map_err(|error| convert(error, "write a batch")));
        if batch.bytes() >= LARGE_BYTES {
            return self.writes.exclusively(waiting);
        }
        if self.writes.exclusive.load(Ordering::SeqCst) == 0 {
            let Err(error) = write(&self.writes.at_once)? else { return Ok(()) };
            let is_stall = error.kind() == ErrorKind::Incomplete;
            let error = convert(error, "write a batch");
            if !is_stall && !matches!(error, Error::DiskFull) {
                return Err(error);
            }
        }
        blocking(waiting)
    }

    /// Flushes even if level 0 is full. By default RocksDB would wait for a compaction first, which can take longer than requests
    /// wait for a shard that was split off. The `rocksdb` crate lacks the option.
    pub(super) fn flush_families(&self) -> Result<()> {
        let families = Cf::ALL.map(|cf| self.family(cf));
        let (mut handles, mut error) = (families.map(AsColumnFamilyRef::inner), std::ptr::null_mut());
        // SAFETY: the database and its families outlive the call. The options, and the error's text if there is one, are ours to free.
        unsafe {
            let options = ffi::rocksdb_flushoptions_create();
            ffi::rocksdb_flushoptions_set_allow_write_stall(options, 1);
            ffi::rocksdb_flush_cfs(
                self.db.as_raw_ptr(),
                options,
                handles.as_mut_ptr(),
                handles.len() as _,
                &raw mut error,
            );
            ffi::rocksdb_flushoptions_destroy(options);
            if error.is_null() {
                return Ok(());
            }
            ffi::rocksdb_free(error.cast());
        }
        // A failed flush stops the database, and only the crate's own calls tell the kind of an error.
        self.check_not_stopped()?;
        self.db.flush_cfs_opt(&families, &FlushOptions::default()).map_err(|error| convert(error, "flush"))
    }

    /// Does work that writes about so many bytes to the disk, with room from the reserve if there is no other.
    pub(crate) fn with_room<T>(&self, bytes: u64, work: impl FnOnce() -> T) -> T {
        with_room(self.space.as_deref(), bytes, work)
    }

    /// The same for work that may be repeated. After a flush has found the disk full, RocksDB refuses everything until it sees
    /// room for a memtable and has flushed.
    pub(crate) fn until_room(&self, bytes: u64, work: impl Fn() -> Result<()>) -> Result<()> {
        // Recovery first waits until no flush is queued, so requests for one would keep it waiting.
        let work = || self.check_not_stopped().and_then(|()| work());
        let mut outcome = self.with_room(bytes, work);
        for _ in 0..RECOVERY_PAUSES_MAX {
            if self.space.is_none() || !matches!(outcome, Err(Error::DiskFull)) {
                break;
            }
            outcome = self.with_room(self.unflushed_bytes().max(self.memtable_bytes), || {
                std::thread::sleep(RECOVERY_PAUSE);
                work()
            });
        }
        outcome
    }

    /// Fails while RocksDB has not recovered from a full disk.
    fn check_not_stopped(&self) -> Result<()> {
        match self.db.write_opt(WriteBatch::default(), &self.writes.at_once).map_err(|error| convert(error, "write")) {
            Err(Error::DiskFull) => Err(Error::DiskFull),
            _ => Ok(()),
        }
    }

    pub(crate) fn note_deleted(&self, start: &[u8], end: &[u8]) {
        let mut deleted = self.deleted.lock();
        if deleted.len() < DELETED_SPANS_MAX {
            deleted.push(Span::new(start, if end.is_empty() { &LAST[..] } else { end }));
        }
    }

    pub(super) fn compact_deleted_spans(&self) -> Result<()> {
        let deleted = std::mem::take(&mut *self.deleted.lock());
        if deleted.is_empty() {
            return Ok(());
        }
        self.flush()?;
        self.points.release();
        let mut options = CompactOptions::default();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
        // The rest of the reserve stays for the log.
        let room = self.space.as_ref().map_or(0, |space| space.reserve() / 4 * 3);
        for span in deleted.iter().filter(|span| self.approximate_size(Cf::Data, span) > 0) {
            let (start, end) = (Some(&span.start), Some(&span.end));
            self.with_room(room, || self.db.compact_range_cf_opt(self.family(Cf::Data), start, end, &options));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use parking_lot::Mutex;
    use rocksdb::CompactionDecision;
    use storage::Source;

    use super::*;
    use crate::EngineOptions;

    fn one_worker() -> tokio::runtime::Runtime {
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_time().build().expect("a runtime")
    }

    /// Far longer than anything takes: a test that fails must end.
    const PATIENCE: Duration = Duration::from_secs(60);

    #[test]
    fn a_stalled_write_leaves_the_runtime_to_other_tasks() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let (release, released) = mpsc::channel::<()>();
        let released = Arc::new(Mutex::new(released));
        // Compactions hang until `release` is dropped, so files pile up in level 0 until writes stop.
        let engine = RocksEngine::open_tuned(directory.path(), &EngineOptions::default(), |family| {
            family.set_level_zero_file_num_compaction_trigger(2);
            family.set_level_zero_slowdown_writes_trigger(2);
            family.set_level_zero_stop_writes_trigger(2);
            let released = Arc::clone(&released);
            family.set_compaction_filter("hangs", move |_: u32, _: &[u8], _: &[u8]| {
                let _dropped = released.lock().recv();
                CompactionDecision::Keep
            });
        });
        let engine = Arc::new(engine.expect("it opens"));
        let batch = Batch::of_entries(Cf::Data, [(b"key________".to_vec(), b"value".to_vec())]);
        let mut flush = FlushOptions::default();
        flush.set_wait(false);
        let is_stopped = || engine.db.property_int_value("rocksdb.is-write-stopped") == Ok(Some(1));
        // Until a compaction hangs, moving a file to the next level may end the stop.
        while !(released.is_locked() && is_stopped()) {
            if engine.unflushed_entries() == 0 && !is_stopped() {
                engine.write(&batch).expect("a write");
                engine.db.flush_cf_opt(engine.family(Cf::Data), &flush).expect("a flush begins");
            }
            std::thread::sleep(Duration::from_millis(20));
        }

        let (runtime, (ran, has_run)) = (one_worker(), mpsc::channel());
        let writing = runtime.spawn(async move {
            tokio::spawn(async move { ran.send(()) });
            engine.write(&batch)
        });
        let (other, stalled) = (has_run.recv_timeout(PATIENCE), !writing.is_finished());
        drop(release);
        runtime.block_on(writing).expect("no panic").expect("the write goes through in the end");
        assert_eq!((other, stalled), (Ok(()), true));
    }

    #[test]
    fn a_flush_does_not_wait_for_a_compaction() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let (release, released) = mpsc::channel::<()>();
        let released = Arc::new(Mutex::new(released));
        let engine = RocksEngine::open_tuned(directory.path(), &EngineOptions::default(), |family| {
            family.set_level_zero_file_num_compaction_trigger(2);
            family.set_level_zero_slowdown_writes_trigger(3);
            let released = Arc::clone(&released);
            family.set_compaction_filter("hangs", move |_: u32, _: &[u8], _: &[u8]| {
                let _dropped = released.lock().recv();
                CompactionDecision::Keep
            });
        });
        let (engine, (flushed, has_flushed)) = (engine.expect("it opens"), mpsc::channel());
        let batch = Batch::of_entries(Cf::Data, [(b"key________".to_vec(), b"value".to_vec())]);
        let outcome = std::thread::scope(|scope| {
            scope.spawn(|| flushed.send((0..8).all(|_| engine.write(&batch).and_then(|()| engine.flush()).is_ok())));
            let outcome = has_flushed.recv_timeout(PATIENCE);
            drop(release);
            outcome
        });
        assert_eq!(outcome, Ok(true));
    }

    impl RocksEngine {
        fn unflushed_entries(&self) -> u64 {
            let names = ["rocksdb.num-entries-active-mem-table", "rocksdb.num-entries-imm-mem-tables"];
            names.into_iter().filter_map(|name| self.db.property_int_value(name).ok().flatten()).sum()
        }
    }

    /// Has no entries, and says so only after another task has run.
    struct AfterAnother(mpsc::Receiver<()>);

    impl Source for AfterAnother {
        fn next(&mut self) -> Result<Option<(&[u8], &[u8])>> {
            match self.0.recv_timeout(PATIENCE) {
                Ok(()) => Ok(Some((b"key_version!", b""))),
                Err(std::sync::mpsc::RecvTimeoutError::Disconnected) => Ok(None),
                Err(error) => Err(Error::Engine(error.to_string())),
            }
        }

        fn bytes(&self) -> u64 {
            LARGE_BYTES as u64
        }
    }

    #[test]
    fn a_load_leaves_the_runtime_to_other_tasks() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let engine = RocksEngine::open(directory.path(), &EngineOptions::default()).expect("it opens");
        let (runtime, (ran, has_run)) = (one_worker(), mpsc::channel());
        let loading = runtime.spawn(async move {
            tokio::spawn(async move { ran.send(()) });
            engine.load(Cf::Data, &mut AfterAnother(has_run))
        });
        runtime.block_on(loading).expect("no panic").expect("the other task has run");
    }
}
