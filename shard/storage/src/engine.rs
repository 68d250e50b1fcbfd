//! What every storage engine does.

use std::{
    fs,
    ops::Bound,
    path::{Path, PathBuf},
    sync::Arc,
};

use encryption::Encryption;

use crate::{Batch, Error, Result, plain_table};

/// A column family: a key space of its own within an engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Cf {
    /// Committed versions: key, then 8 bytes of inverted commit timestamp.
    Data,
    /// Provisional writes by key.
    Intents,
    /// What a shard keeps about itself: applied index, transaction records, descriptor.
    Local,
}

impl Cf {
    /// Every column family.
    pub const ALL: [Self; 3] = [Self::Data, Self::Intents, Self::Local];
    /// Length of the version suffix of keys in `Data`, which filters leave out.
    pub const VERSION_SUFFIX: usize = 8;
}

/// A half-open key range. An empty `end` is the end of the key space.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Span {
    /// First key.
    pub start: Vec<u8>,
    /// First key after the range.
    pub end: Vec<u8>,
}

impl Span {
    /// The keys from `start` up to but not including `end`.
    pub fn new(start: impl Into<Vec<u8>>, end: impl Into<Vec<u8>>) -> Self {
        Self { start: start.into(), end: end.into() }
    }

    /// Whether the key lies in the range.
    pub fn contains(&self, key: &[u8]) -> bool {
        key >= &self.start[..] && !self.ends_before(key)
    }

    /// Whether the key lies beyond the range.
    #[inline]
    pub fn ends_before(&self, key: &[u8]) -> bool {
        !self.end.is_empty() && key >= &self.end[..]
    }

    pub fn end_bound(&self) -> Bound<&[u8]> {
        if self.end.is_empty() { Bound::Unbounded } else { Bound::Excluded(&self.end) }
    }
}

/// A key and its value.
pub type Entry = (Vec<u8>, Vec<u8>);

/// An ordered key-value store with column families.
///
/// Contract: a batch is atomic for readers and for crashes; a read sees every batch whose `write` returned before the
/// read began; after a crash the engine holds what the last completed `flush` held, or a later state that is a prefix
/// of the writes in order.
///
/// Keys of `Cf::Data` without their version suffix must be prefix-free: none may be the beginning of another. Otherwise
/// a longer key can sort between two versions of a shorter one, and `first_version` does not look past it.
pub trait Engine: Send + Sync + 'static {
    /// The value of a key.
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>>;

    /// Applies a batch.
    fn write(&self, batch: &Batch) -> Result<()>;

    /// A cursor over a span as it is now; it does not see later writes. It starts before the first key.
    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>>;

    /// The first entry of `Cf::Data` at or after `version_key` that shares its key, the version suffix left out.
    ///
    /// One point read of a version: faster than a cursor because filters apply.
    fn first_version(&self, version_key: &[u8]) -> Result<Option<(Vec<u8>, Vec<u8>)>>;

    /// The same for several keys, each as of a moment of its own.
    fn first_versions(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>>;

    /// The engine as it is now, all column families at one moment; it does not see later writes.
    fn snapshot(&self) -> Box<dyn Snapshot>;

    /// Makes everything written so far survive a power failure.
    fn flush(&self) -> Result<()>;

    /// Makes a copy of everything written so far in a directory that does not exist yet. Files are shared where the file
    /// system can.
    fn checkpoint(&self, directory: &Path) -> Result<()>;

    /// Writes entries to a new, durable file that `ingest` of the same kind of engine takes: from where the cursor is on, in
    /// order, until keys and values of `bytes_max` bytes are written. Answers whether the cursor has come to an entry that is not in it.
    fn write_table(&self, _cf: Cf, cursor: &mut dyn Cursor, file: &Path, bytes_max: u64) -> Result<bool> {
        plain_table::write_from(cursor, file, bytes_max, &self.encryption())
    }

    /// Adds the entries of files. They win over everything written before. Some may be there after a crash although what was
    /// written before them is not; all are once the engine was flushed. The files stay as they are. Spans of the files must
    /// not overlap.
    fn ingest(&self, cf: Cf, files: &[PathBuf]) -> Result<()> {
        let encryption = self.encryption();
        files.iter().try_for_each(|file| self.write(&Batch::of_entries(cf, plain_table::read(file, &encryption)?)))
    }

    /// How it stores its files, those of `write_table` and `ingest` among them.
    fn encryption(&self) -> Encryption {
        Encryption::default()
    }

    /// Adds many entries, in ascending order, under keys that have none. As those of an ingested file they may be there after a
    /// crash although what was written before them is not; then all of them are.
    fn load(&self, cf: Cf, entries: &mut dyn Source) -> Result<()> {
        self.write(&Batch::of_source(cf, entries)?)
    }

    /// Does the costly part of a load ahead of it, and changes nothing. `None` if there is no such part.
    fn prepare_load(&self, _cf: Cf, _entries: &mut dyn Source) -> Result<Option<PreparedLoad>> {
        Ok(None)
    }

    /// The same as [`load`](Self::load) of the entries that this engine has prepared.
    fn load_prepared(&self, _prepared: PreparedLoad) -> Result<()> {
        Err(Error::Engine("this engine prepares no loads".to_owned()))
    }

    /// Frees at once what it cheaply can of a span that nobody reads any more. Any of its entries may be gone afterwards, also
    /// from snapshots; the caller deletes the span next.
    fn discard(&self, _cf: Cf, _span: &Span) -> Result<()> {
        Ok(())
    }

    /// Roughly how many bytes a span takes on disk and in memory.
    fn approximate_size(&self, cf: Cf, span: &Span) -> u64;

    /// Whether flushes or compactions are so far behind that more writes would soon stall all.
    fn has_backlog(&self) -> bool {
        false
    }

    /// Names and values of the engine's own statistics, for metrics.
    fn statistics(&self) -> Vec<(&'static str, u64)>;
}

/// A table that is written and not yet part of the engine. Dropping it removes its file.
#[derive(Debug)]
pub struct PreparedLoad {
    pub cf: Cf,
    pub file: PathBuf,
    /// The table's keys, one after the other, for the engine's caches.
    keys: Vec<u8>,
    key_lengths: Vec<usize>,
}

impl PreparedLoad {
    /// One that has no entries yet.
    pub fn new(cf: Cf, file: PathBuf) -> Self {
        Self { cf, file, keys: Vec::new(), key_lengths: Vec::new() }
    }

    /// To be called for each entry that is written to the file.
    pub fn note_key(&mut self, key: &[u8]) {
        self.keys.extend_from_slice(key);
        self.key_lengths.push(key.len());
    }

    /// The keys of its entries.
    pub fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.key_lengths.iter().scan(&self.keys[..], |rest, length| rest.split_off(..*length))
    }
}

impl Drop for PreparedLoad {
    fn drop(&mut self) {
        // One that was loaded has another name by now.
        if let Err(error) = fs::remove_file(&self.file) {
            tracing::debug!(%error, "a table's first name stays until the next start");
        }
    }
}

/// Entries that are handed out one after the other.
pub trait Source {
    /// The next key and its value.
    fn next(&mut self) -> Result<Option<(&[u8], &[u8])>>;

    /// About how many bytes are left.
    fn bytes(&self) -> u64;
}

/// An engine at one moment. Cheap to take; one that is kept for long keeps old versions on disk.
pub trait Snapshot: Send + Sync {
    /// The value of a key.
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>>;

    /// A cursor over a span. It may outlive the snapshot it was opened on.
    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>>;
}

impl Snapshot for Arc<dyn Snapshot> {
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        (**self).get(cf, key)
    }

    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>> {
        (**self).cursor(cf, span)
    }
}

/// A position in a span of an engine.
///
/// `key` and `value` may be called only while the last move answered true.
pub trait Cursor: Send {
    /// Moves to the first key at or after `key`. Answers whether there is one in the span.
    fn seek(&mut self, key: &[u8]) -> Result<bool>;

    /// Moves to the last key at or before `key`.
    fn seek_back(&mut self, key: &[u8]) -> Result<bool>;

    /// Moves to the first key of the span.
    fn first(&mut self) -> Result<bool>;

    /// Moves to the last key of the span.
    fn last(&mut self) -> Result<bool>;

    /// Moves to the next key.
    fn next(&mut self) -> Result<bool>;

    /// Moves to the previous key.
    fn prev(&mut self) -> Result<bool>;

    /// The key here.
    fn key(&self) -> &[u8];

    /// The value here.
    fn value(&self) -> &[u8];
}
