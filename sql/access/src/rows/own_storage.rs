//! Storage that a transaction has made: the rows of new tables, the entries of new indexes.
//!
//! Nobody else can find it before the transaction commits, so much of it is written as it will stay ([`kv::Txn::load`]). If the
//! transaction fails nothing leads there any more: a note that was committed before tells whoever removes the storage of
//! dropped tables (`reclaim`).
//!
//! # Invariants
//! * The transaction keeps the lock on a note for as long as it lasts, and removes the note with its commit. So the storage is
//!   emptied or committed, and never both.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use bytes::Bytes;
use catalog::TableDescriptor;
use encryption::SpillDirectory;
use kv::{Isolation, NewKey, Pacer, PackedKeys, RowLock, SortedRuns, TxnOptions};
use proto::kv::{LockMode, WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::handover::blocking;

/// Entries below which loading does not pay: a note costs a commit.
pub const LOADED_MIN: usize = 2048;
/// Bytes of new entries that are sorted at once, which about fit a processor's cache.
const RUN_BYTES: usize = 4 << 20;
/// Memory of the sorted runs that are merged: some ten million entries of an index. Beyond that they are spilled.
const SORTED_BYTES_MAX: usize = 192 << 20;
/// Spilled runs that are merged at once. Beyond that, the storage engine has to merge.
const FILES_MAX: usize = 64;
/// Bytes of the loads that are under way while the next are merged.
const LOADED_BYTES: usize = 24 << 20;
/// Entries that are written together where they cannot be loaded.
const WRITTEN_ENTRIES: usize = 1 << 16;
/// Nobody else knows the note.
const ALONE: RowLock = RowLock { mode: LockMode::Update, wait: WaitPolicy::Block, timeout_ms: 0 };

/// What a transaction has made.
#[derive(Debug, Default)]
pub struct OwnStorage {
    /// Storage ids of its tables, with how many savepoints were open when each was made, as far as these still are.
    made: BTreeMap<u32, usize>,
    /// How many savepoints are open.
    savepoints: usize,
    /// Keys of the notes about what is loaded.
    noted: BTreeSet<Bytes>,
}

impl OwnStorage {
    /// The transaction has made this storage.
    pub fn add(&mut self, storage: u32) {
        self.made.insert(storage, self.savepoints);
    }

    /// As many savepoints are open now.
    pub fn set_savepoints(&mut self, open: usize) {
        self.savepoints = open;
        self.made.values_mut().for_each(|made| *made = (*made).min(open));
    }

    /// Whether the table's storage was made since the innermost savepoint.
    pub fn is_newest(&self, table: &TableDescriptor) -> bool {
        self.made.get(&table.storage_id) == Some(&self.savepoints)
    }

    /// Whether all rows of the table are the transaction's.
    pub fn has(&self, table: &TableDescriptor) -> bool {
        self.made.contains_key(&table.storage_id)
    }

    /// How often it has begun to load. Undoing buffered writes does not take that back.
    pub fn loads(&self) -> usize {
        self.noted.len()
    }

    /// Sees to it that storage is removed if the transaction fails. `note` names it as that of something dropped.
    pub async fn note(&mut self, txn: &mut kv::Txn, (key, note): (Bytes, Bytes)) -> SqlResult<()> {
        if self.noted.contains(&key) {
            return Ok(());
        }
        let mut before = txn.client().begin(TxnOptions { isolation: Isolation::ReadCommitted, read_only: false });
        before.lock(std::slice::from_ref(&key), ALONE).await?;
        before.put(key.clone(), catalog_store::loading(&note));
        before.commit().await?;
        let locked = txn.lock(std::slice::from_ref(&key), ALONE).await?;
        if locked.iter().any(|row| row.value.is_none()) {
            let message = "the storage of a new table was removed while it was made";
            return Err(SqlError::new(SqlState::SerializationFailure, message));
        }
        txn.delete(key.clone());
        self.noted.insert(key);
        Ok(())
    }
}

/// Entries on their way into a table or an index that nobody else can find.
pub struct Filling<'a> {
    /// See [`OwnStorage::note`].
    note: (Bytes, Bytes),
    gathered: PackedKeys,
    sorted: SortedRuns,
    pacer: Pacer,
    sorted_bytes_max: usize,
    spill_directory: Option<&'a SpillDirectory>,
}

impl<'a> Filling<'a> {
    /// Without a directory, entries are written whenever the memory is full. That suits those that come in order. On a node
    /// with little memory, it takes half of what all queries have.
    pub fn new(note: (Bytes, Bytes), query_bytes: usize, spill_directory: Option<&'a SpillDirectory>) -> Self {
        let sorted_bytes_max = (query_bytes / 2).clamp(LOADED_BYTES, SORTED_BYTES_MAX);
        let (gathered, sorted, pacer) = Default::default();
        Self { note, gathered, sorted, pacer, sorted_bytes_max, spill_directory }
    }

    /// Takes an entry.
    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        self.gathered.push(proto::NewEntry { key, value, alone: false });
    }

    /// Writes the entries if there are enough. To be called after each batch of rows.
    pub async fn relieve(&mut self, own: &mut OwnStorage, txn: &mut kv::Txn) -> SqlResult<()> {
        if self.gathered.bytes() < RUN_BYTES {
            return Ok(());
        }
        self.pacer.pace(txn.client()).await;
        blocking(|| self.sorted.add(std::mem::replace(&mut self.gathered, PackedKeys::with_capacity(RUN_BYTES))))
            .map_err(failed)?;
        // Each file keeps a block in memory, so less memory merges fewer.
        let files_max = FILES_MAX * self.sorted_bytes_max / SORTED_BYTES_MAX;
        match self.spill_directory.filter(|_| self.sorted.files() < files_max) {
            _ if self.sorted.bytes() < self.sorted_bytes_max => Ok(()),
            Some(directory) => blocking(|| self.sorted.spill(directory.create()?)).map_err(failed),
            None => self.write_sorted(own, txn).await,
        }
    }

    /// Writes the last of them, and waits until they can be read.
    pub async fn finish(mut self, own: &mut OwnStorage, txn: &mut kv::Txn) -> SqlResult<()> {
        let last = std::mem::take(&mut self.gathered);
        if self.sorted.bytes() == 0 && last.count() < LOADED_MIN {
            put(&last, txn).await?;
        } else {
            blocking(|| self.sorted.add(last)).map_err(failed)?;
            self.write_sorted(own, txn).await?;
        }
        txn.settle_pipelined().await?;
        // The rest of the statement sees them.
        txn.start_statement();
        Ok(())
    }

    async fn write_sorted(&mut self, own: &mut OwnStorage, txn: &mut kv::Txn) -> SqlResult<()> {
        if txn.may_load() {
            own.note(txn, self.note.clone()).await?;
        }
        while self.sorted.bytes() > 0 {
            let yields = Pacer::is_wanted(txn.client());
            let mut new =
                blocking(|| self.sorted.take(if yields { RUN_BYTES } else { LOADED_BYTES })).map_err(failed)?;
            if !txn.load_sorted(&mut new).await? {
                put(&new, txn).await?;
            }
            if yields && self.sorted.bytes() > 0 {
                if !txn.settle_pipelined().await? {
                    return Err(SqlError::internal("new entries found their keys taken"));
                }
                self.pacer.pace(txn.client()).await;
            }
        }
        Ok(())
    }
}

fn failed(error: io::Error) -> SqlError {
    let state = if error.kind() == io::ErrorKind::StorageFull { SqlState::DiskFull } else { SqlState::IoError };
    SqlError::new(state, format!("could not spill the entries of an index: {error}"))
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
