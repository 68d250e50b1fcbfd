//! Sorting the entries of a table or an index that nobody else can find yet, and loading them.

use std::io;

use bytes::Bytes;
use encryption::SpillDirectory;
use governor::TempFileSize;
use kv::{NewKey, Pacer, PackedKeys, SortedRuns, TaskAttempt};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{LOADED_MIN, OwnStorage};
use crate::handover::blocking;

/// Bytes of new entries that are sorted at once, which about fit a processor's cache.
const RUN_BYTES: usize = 4 << 20;
/// Memory of the sorted runs that are merged: some ten million entries of an index. Beyond that they are spilled.
const SORTED_BYTES_MAX: usize = 192 << 20;
/// Spilled runs that are merged at once. Beyond that, the storage engine has to merge.
const FILES_MAX: usize = 64;
/// A merge holds an entry of each file in memory, so spilling ends with a larger value.
const SPILLED_VALUE_BYTES_MAX: usize = 256 << 10;
/// Bytes of the loads that are under way while the next are merged.
const LOADED_BYTES: usize = 24 << 20;
/// Entries that are written together where they cannot be loaded.
const WRITTEN_ENTRIES: usize = 1 << 16;

/// Who writes the entries.
pub enum Sink<'s> {
    /// The transaction that has made their storage, with the [note](OwnStorage::note) on that.
    Txn(&'s mut kv::Txn, &'s mut OwnStorage, &'s (Bytes, Bytes)),
    /// A task of that transaction, which has written the note before.
    Task(&'s TaskAttempt),
}

impl Sink<'_> {
    fn client(&self) -> &kv::Client {
        match self {
            Self::Txn(txn, ..) => txn.client(),
            Self::Task(task) => task.client(),
        }
    }

    /// Unless it `waits`, a transaction's load goes on beside the caller.
    async fn write(&mut self, mut sorted: PackedKeys, waits: bool) -> SqlResult<()> {
        let (txn, own, note) = match self {
            Self::Txn(txn, own, note) => (txn, own, *note),
            Self::Task(task) => return Ok(task.load(sorted).await?),
        };
        if txn.may_load() {
            own.note(txn, note.clone()).await?;
        }
        if !txn.load_sorted(&mut sorted).await? {
            put(&sorted, txn).await?;
        }
        if waits && !txn.settle_pipelined().await? {
            return Err(SqlError::internal("new entries found their keys taken"));
        }
        Ok(())
    }
}

/// Entries on their way.
pub struct Filling<'a> {
    /// Rows that have come in key order, and so need no sort.
    ascending: PackedKeys,
    /// The key of the last row, until one has come out of order.
    last_row: Option<Vec<u8>>,
    gathered: PackedKeys,
    sorted: SortedRuns,
    pacer: Pacer,
    sorted_bytes_max: usize,
    spill_directory: Option<&'a SpillDirectory>,
    file_size: TempFileSize,
}

impl<'a> Filling<'a> {
    /// Without a directory, entries are written whenever the memory is full. On a node with little memory, it
    /// takes half of `query_bytes`.
    pub fn new(query_bytes: usize, spill_directory: Option<&'a SpillDirectory>) -> Self {
        let sorted_bytes_max = (query_bytes / 2).clamp(LOADED_BYTES, SORTED_BYTES_MAX);
        let (ascending, gathered, sorted, pacer) = Default::default();
        let (last_row, file_size) = (Some(Vec::new()), TempFileSize::of_current());
        Self { ascending, last_row, gathered, sorted, pacer, sorted_bytes_max, spill_directory, file_size }
    }

    /// Takes an entry.
    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        self.spill_directory.take_if(|_| value.len() > SPILLED_VALUE_BYTES_MAX);
        self.gathered.push(proto::NewEntry { key, value, alone: false });
    }

    /// Takes a row. Most rewrites keep the order of rows.
    pub fn add_row(&mut self, key: &[u8], value: &[u8]) {
        self.last_row.take_if(|last| key <= &last[..]);
        let Some(last) = &mut self.last_row else { return self.add(key, value) };
        key.clone_into(last);
        self.ascending.push(proto::NewEntry { key, value, alone: false });
    }

    /// The time until now was spent waiting for tasks, which pause by themselves.
    pub fn reset_pacing(&mut self) {
        self.pacer = Pacer::default();
    }

    /// Writes the entries if there are enough. To be called after each batch of rows.
    #[boxed::future]
    pub async fn relieve(&mut self, sink: &mut Sink<'_>) -> SqlResult<()> {
        if self.ascending.bytes() >= RUN_BYTES {
            let rows = std::mem::replace(&mut self.ascending, PackedKeys::with_capacity(RUN_BYTES));
            sink.write(rows, Pacer::is_wanted(sink.client())).await?;
            self.pacer.pace(sink.client()).await;
        }
        if self.gathered.bytes() < RUN_BYTES {
            return Ok(());
        }
        self.pacer.pace(sink.client()).await;
        blocking(|| self.sorted.add(std::mem::replace(&mut self.gathered, PackedKeys::with_capacity(RUN_BYTES))))
            .map_err(failed)?;
        // Each file keeps a block in memory, so less memory merges fewer.
        let files_max = FILES_MAX * self.sorted_bytes_max / SORTED_BYTES_MAX;
        match self.spill_directory.filter(|_| self.sorted.files() < files_max) {
            _ if self.sorted.bytes() < self.sorted_bytes_max => Ok(()),
            Some(directory) if self.file_size.grow(self.sorted.bytes()).is_ok() => {
                blocking(|| self.sorted.spill(directory.create()?)).map_err(failed)
            }
            // Writing them needs no file, so `temp_file_limit` only makes the build slower.
            _ => {
                self.file_size = TempFileSize::of_current();
                self.write_sorted(sink).await
            }
        }
    }

    /// Writes the last of them, and waits until they can be read.
    #[boxed::future]
    pub async fn finish(&mut self, sink: &mut Sink<'_>) -> SqlResult<()> {
        std::mem::take(&mut self.ascending).unpacked().for_each(|row| self.add(&row.key, &row.value));
        let last = std::mem::take(&mut self.gathered);
        match sink {
            Sink::Txn(txn, ..) if self.sorted.bytes() == 0 && last.count() < LOADED_MIN => put(&last, txn).await?,
            _ => {
                blocking(|| self.sorted.add(last)).map_err(failed)?;
                self.write_sorted(sink).await?;
            }
        }
        match sink {
            Sink::Txn(txn, ..) => {
                txn.settle_pipelined().await?;
                // The rest of the statement sees them.
                txn.start_statement();
            }
            Sink::Task(task) => self.pacer.pause(task.client()).await,
        }
        Ok(())
    }

    async fn write_sorted(&mut self, sink: &mut Sink<'_>) -> SqlResult<()> {
        while self.sorted.bytes() > 0 {
            let yields = Pacer::is_wanted(sink.client());
            let new = blocking(|| self.sorted.take(if yields { RUN_BYTES } else { LOADED_BYTES })).map_err(failed)?;
            let pauses = yields && self.sorted.bytes() > 0;
            sink.write(new, pauses).await?;
            if pauses {
                self.pacer.pace(sink.client()).await;
            }
        }
        Ok(())
    }
}

fn failed(error: io::Error) -> SqlError {
    let state = if error.kind() == io::ErrorKind::StorageFull { SqlState::DiskFull } else { SqlState::IoError };
    SqlError::new(state, format!("could not spill the entries of a table or an index: {error}"))
}

/// Writes entries that are not loaded.
async fn put(new: &PackedKeys, txn: &mut kv::Txn) -> SqlResult<()> {
    let mut keys = new.unpacked().peekable();
    while keys.peek().is_some() {
        let some: Vec<NewKey> = keys.by_ref().take(WRITTEN_ENTRIES).collect();
        txn.put_unknown(some).await?;
    }
    Ok(())
}
