//! Ids for [private objects](crate::private), each with a stored record that leads to its rows after a crash.
//!
//! A process commits the records of a block at once, before it uses any, so that making such an object waits for nobody.
//!
//! # Invariant
//! A record is deleted under its lock, either by the transaction that publishes its object or by the one that has its storage removed.
//! So storage is never both published and removed.

use std::collections::VecDeque;

use bytes::Bytes;
use kv::{RowLock, TxnOptions};
use parking_lot::Mutex;
use proto::kv::{LockMode, WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{Store, dropped::dropped_plain, keys};

/// Ids that are reserved at once. Those that a process leaves unused cost the next one an empty range deletion each.
const BLOCK: usize = 32;
/// Records that one transaction gives up.
const GIVEN_UP_MAX: usize = 1024;

const UPDATE: RowLock = RowLock { mode: LockMode::Update, wait: WaitPolicy::Block, timeout_ms: 0 };

/// The reserved ids of a process that no session has.
#[derive(Default)]
pub struct ReservedIds {
    free: tokio::sync::Mutex<VecDeque<u32>>,
    /// No longer used. Each has been taken since the last [`give_up`](Self::give_up) that has succeeded.
    released: Mutex<Vec<u32>>,
}

impl ReservedIds {
    /// With the ids of this node's last process as released ones.
    pub(crate) async fn open(client: &kv::Client) -> SqlResult<Self> {
        let (start, end) = keys::reserved_span(client.node());
        let records =
            client.begin(TxnOptions { read_only: true, ..TxnOptions::default() }).scan_all(start, end).await?;
        let released = records.iter().filter_map(|(key, _)| keys::parse_reserved_key(key)).collect();
        Ok(Self { released: Mutex::new(released), ..Self::default() })
    }

    pub(crate) async fn take(&self, store: &Store) -> SqlResult<u32> {
        let mut free = self.free.lock().await;
        // A restored database has kept its OIDs.
        let first_free = store.catalog().first_free_id().await?;
        let outdated = free.partition_point(|id| *id < first_free);
        self.release(free.drain(..outdated));
        loop {
            match free.pop_front() {
                Some(id) => return Ok(id),
                None => *free = reserve(store).await?,
            }
        }
    }

    pub(crate) fn release(&self, ids: impl IntoIterator<Item = u32>) {
        self.released.lock().extend(ids);
    }

    /// Leaves what is stored under released ids to be removed like the rows of dropped tables.
    #[boxed::future]
    pub async fn give_up(&self, client: &kv::Client) -> SqlResult<()> {
        let mut left = std::mem::take(&mut *self.released.lock());
        while !left.is_empty() {
            let rest = left.len().saturating_sub(GIVEN_UP_MAX);
            if let Err(error) = give_up(client, &left[rest..]).await {
                self.release(left);
                return Err(error);
            }
            left.truncate(rest);
        }
        Ok(())
    }
}

async fn reserve(store: &Store) -> SqlResult<VecDeque<u32>> {
    let (mut ids, mut txn) = (VecDeque::with_capacity(BLOCK), store.client().begin(TxnOptions::default()));
    for _ in 0..BLOCK {
        let id = store.new_object_id().await?;
        txn.put(keys::reserved_key(store.client().node(), id), Bytes::from_static(b"reserved"));
        ids.push_back(id);
    }
    txn.commit().await?;
    Ok(ids)
}

/// Deletes the records of some ids in a transaction. Answers for each whether it was there.
async fn delete_records(txn: &mut kv::Txn, ids: &[u32]) -> SqlResult<Vec<bool>> {
    let records: Vec<Bytes> = ids.iter().map(|id| keys::reserved_key(txn.client().node(), *id)).collect();
    let found: Vec<bool> = txn.lock(&records, UPDATE).await?.iter().map(|row| row.value.is_some()).collect();
    records.into_iter().zip(&found).filter(|(_, found)| **found).for_each(|(record, _)| txn.delete(record));
    Ok(found)
}

async fn give_up(client: &kv::Client, ids: &[u32]) -> SqlResult<()> {
    let mut txn = client.begin(TxnOptions::default());
    let found = delete_records(&mut txn, ids).await?;
    for (id, _) in ids.iter().zip(found).filter(|(_, found)| *found) {
        let (key, note) = dropped_plain(*id)?;
        txn.put_guarded(key, note);
        txn.delete_guarded(keys::sequence_key(types::Oid(*id)));
    }
    txn.commit().await?;
    Ok(())
}

/// Has reserved ids belong to shared objects once a transaction commits.
#[boxed::future]
pub async fn publish(txn: &mut kv::Txn, ids: &[u32]) -> SqlResult<()> {
    if ids.is_empty() || delete_records(txn, ids).await?.into_iter().all(|found| found) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::SerializationFailure, "the storage of a temporary table was removed"))
}
