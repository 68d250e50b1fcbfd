//! Reading RocksDB: cursors and snapshots that keep their database open.
//!
//! RocksDB's iterators and snapshots borrow the database. Here each holds a share of it instead, so that a reader can
//! keep a cursor for as long as it streams rows. The database is closed when the last of them is gone.

use std::{mem::ManuallyDrop, ptr::from_ref, sync::Arc};

use rocksdb::{DB, DBRawIterator, ReadOptions, SnapshotWithThreadMode};
use storage::{Cf, Cursor, Result, Snapshot, Span};

use super::{convert, name, stop_counting};

/// RocksDB's own tombstones that one move of a cursor [for steps](RocksCursor::for_steps) may pass.
const TOMBSTONES_MAX: u64 = 64;

fn read_options(span: &Span) -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_total_order_seek(true);
    options.set_iterate_lower_bound(span.start.clone());
    if !span.end.is_empty() {
        options.set_iterate_upper_bound(span.end.clone());
    }
    options
}

/// A snapshot and the database it was taken of.
struct Pinned {
    /// Borrows from `db`; released first, in `drop`.
    snapshot: ManuallyDrop<SnapshotWithThreadMode<'static, DB>>,
    db: Arc<DB>,
}

impl Drop for Pinned {
    fn drop(&mut self) {
        // SAFETY: dropped here and nowhere else, while `db` still keeps the database open.
        unsafe { ManuallyDrop::drop(&mut self.snapshot) }
    }
}

/// The engine at one moment.
pub(crate) struct RocksSnapshot {
    pinned: Arc<Pinned>,
}

impl RocksSnapshot {
    pub(crate) fn new(db: &Arc<DB>) -> Self {
        let snapshot = db.snapshot();
        // SAFETY: the snapshot borrows the database, which `db` keeps open and in place until `Pinned::drop` has released
        // the snapshot; it never leaves `Pinned`.
        let snapshot = unsafe {
            std::mem::transmute::<SnapshotWithThreadMode<'_, DB>, SnapshotWithThreadMode<'static, DB>>(snapshot)
        };
        Self { pinned: Arc::new(Pinned { snapshot: ManuallyDrop::new(snapshot), db: Arc::clone(db) }) }
    }
}

impl Snapshot for RocksSnapshot {
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let family = self.pinned.db.cf_handle(name(cf)).expect("every column family is opened with the database");
        self.pinned.snapshot.get_cf(family, key).map_err(|error| convert(error, "read a key"))
    }

    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>> {
        let mut options = read_options(span);
        options.set_snapshot(&self.pinned.snapshot);
        let mut cursor = RocksCursor::new(&self.pinned.db, cf, options);
        cursor._snapshot = Some(Arc::clone(&self.pinned));
        Ok(Box::new(cursor))
    }
}

/// An iterator that keeps its database open.
pub(crate) struct RocksCursor {
    /// Borrows from the fields below; declared first so that it is dropped first.
    iterator: DBRawIterator<'static>,
    /// The key and the value here, which the iterator owns until it moves. Asking it for them takes four calls.
    entry: Option<(&'static [u8], &'static [u8])>,
    /// The snapshot it reads, if it does not read the state of its creation.
    _snapshot: Option<Arc<Pinned>>,
    _db: Arc<DB>,
}

impl RocksCursor {
    /// A cursor over the engine as it is now.
    pub(crate) fn open(db: &Arc<DB>, cf: Cf, span: &Span) -> Self {
        Self::new(db, cf, read_options(span))
    }

    /// One that stays among the versions of the key that it is sent to, so that filters apply.
    pub(crate) fn for_points(db: &Arc<DB>) -> Self {
        let mut options = ReadOptions::default();
        options.set_prefix_same_as_start(true);
        Self::new(db, Cf::Data, options)
    }

    /// One over all versions, whose moves fail rather than pass more than a few of RocksDB's tombstones.
    pub(crate) fn for_steps(db: &Arc<DB>) -> Self {
        let mut options = read_options(&Span::default());
        options.set_max_skippable_internal_keys(TOMBSTONES_MAX);
        Self::new(db, Cf::Data, options)
    }

    /// The same cursor over the engine as it is now.
    pub(crate) fn refreshed(mut self) -> Result<Self> {
        stop_counting();
        self.entry = None;
        self.iterator.refresh().map_err(|error| convert(error, "refresh a cursor"))?;
        Ok(self)
    }

    fn new(db: &Arc<DB>, cf: Cf, options: ReadOptions) -> Self {
        let family = db.cf_handle(name(cf)).expect("every column family is opened with the database");
        stop_counting();
        let iterator = db.raw_iterator_cf_opt(family, options);
        // SAFETY: the iterator borrows the database, which `_db` keeps alive and in place for as long as this struct;
        // fields are dropped in order, the iterator first, and it never leaves the struct.
        let iterator = unsafe { std::mem::transmute::<DBRawIterator<'_>, DBRawIterator<'static>>(iterator) };
        Self { iterator, entry: None, _snapshot: None, _db: Arc::clone(db) }
    }

    fn arrived(&mut self) -> Result<bool> {
        // SAFETY: every move takes `&mut self` and ends here, and `key` and `value` lend the slices only as long as `&self`.
        self.entry = self.iterator.item().map(|(key, value)| unsafe { (&*from_ref(key), &*from_ref(value)) });
        if self.entry.is_some() {
            return Ok(true);
        }
        self.iterator.status().map(|()| false).map_err(|error| convert(error, "move a cursor"))
    }
}

impl Cursor for RocksCursor {
    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        self.iterator.seek(key);
        self.arrived()
    }

    fn seek_back(&mut self, key: &[u8]) -> Result<bool> {
        self.iterator.seek_for_prev(key);
        self.arrived()
    }

    fn first(&mut self) -> Result<bool> {
        self.iterator.seek_to_first();
        self.arrived()
    }

    fn last(&mut self) -> Result<bool> {
        self.iterator.seek_to_last();
        self.arrived()
    }

    fn next(&mut self) -> Result<bool> {
        if self.entry.take().is_some() {
            self.iterator.next();
        }
        self.arrived()
    }

    fn prev(&mut self) -> Result<bool> {
        if self.entry.take().is_some() {
            self.iterator.prev();
        }
        self.arrived()
    }

    fn key(&self) -> &[u8] {
        self.entry.expect("the last move found an entry").0
    }

    fn value(&self) -> &[u8] {
        self.entry.expect("the last move found an entry").1
    }
}
