//! Storage that a transaction has made: the rows of new tables, the entries of new indexes.
//!
//! Nobody else can find it before the transaction commits, so much of it is written as it will stay ([`kv::Txn::load`]). If the
//! transaction fails nothing leads there any more: a note that was committed before tells whoever removes the storage of
//! dropped tables (`reclaim`).
//!
//! # Invariants
//! * The transaction keeps the lock on a note for as long as it lasts, and removes the note with its commit. So the storage is
//!   emptied or committed, and never both.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use catalog::TableDescriptor;
use kv::{Isolation, RowLock, TxnOptions};
use proto::kv::{LockMode, WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};

/// Entries below which loading does not pay: a note costs a commit.
pub const LOADED_MIN: usize = 2048;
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
