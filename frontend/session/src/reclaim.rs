//! Removing the rows of tables that were dropped, truncated or rewritten.
//!
//! The transaction that gives up a storage id leaves a note in the catalog. Once no snapshot can be older than that
//! transaction, the id's key span is emptied on every shard, and then the note goes. A crash in between repeats it.
//!
//! Storage that a transaction was loading when it failed is given up first, and emptied when that is as long ago.
//!
//! # Invariant
//! Entries of an index that the catalog has are never removed. Up to cluster version 2, a build that was rolled back left its number
//! to the table's next index, so a note from then may name one.

use access::rows::wire_span;
use bytes::Bytes;
use catalog::Descriptor;
use catalog_store::{dropped_entries, dropped_span, dropped_spans, given_up};
use kv::{Isolation, RowLock, SnapshotReader, TxnOptions};
use proto::{
    Timestamp, TxnId,
    kv::{LockMode, WaitPolicy},
};
use sql_error::SqlResult;

use crate::Engine;

/// Notes read at a time.
const BATCH: u32 = 256;
/// A note is left to whoever works on it already.
const ALONE: RowLock = RowLock { mode: LockMode::Update, wait: WaitPolicy::Skip, timeout_ms: 0 };

impl Engine {
    /// Removes what no snapshot at or above `safe` sees any more. Answers how many storage ids were emptied.
    #[boxed::future]
    pub async fn reclaim(&self, safe: Timestamp) -> SqlResult<usize> {
        // For a later round. Its failure must not keep the rows of other tables.
        let mut failure = self.store().reserved_ids().give_up(self.client()).await.err();
        // Not every node has reported yet. To a reader, zero would mean the latest state.
        if safe == Timestamp::ZERO {
            return failure.map_or(Ok(0), Err);
        }
        let client = self.client();
        let reader = SnapshotReader::new(client.clone(), TxnId::default(), safe.0);
        let (start, end) = dropped_span();
        let mut rest = Some(proto::kv::Span { start, end });
        let mut reclaimed = 0;
        while let Some(span) = rest {
            let (notes, next) = reader.scan(&span, kv::ScanOptions { reverse: false, batch_rows: BATCH }).await?;
            for (key, note) in notes {
                // A shard that is offline must not keep the rows of other tables.
                match self.empty(key, &note).await {
                    Ok(emptied) => reclaimed += usize::from(emptied),
                    Err(error) => failure = Some(error),
                }
            }
            rest = next;
        }
        failure.map_or(Ok(reclaimed), Err)
    }

    async fn empty(&self, key: Bytes, note: &[u8]) -> SqlResult<bool> {
        let client = self.client();
        let mut txn = client.begin(TxnOptions { isolation: Isolation::ReadCommitted, read_only: false });
        let locked = txn.lock(std::slice::from_ref(&key), ALONE).await?;
        // Somebody else is at it, or was here since the snapshot.
        if !locked.iter().all(|row| row.locked && row.value.is_some()) {
            txn.rollback().await;
            return Ok(false);
        }
        if let Some(note) = given_up(note) {
            // From now on the transaction that was loading it cannot commit, if it lives after all.
            txn.put(key, note);
            txn.commit().await?;
            return Ok(false);
        }
        let is_unused = !names_live_index(self.store().catalog(), &key).await?;
        if is_unused {
            for span in dropped_spans(&key, note)? {
                client.delete_range(wire_span(span)).await?;
            }
        }
        txn.delete(key);
        txn.commit().await?;
        Ok(is_unused)
    }
}

async fn names_live_index(catalog: &catalog_store::Cache, note_key: &[u8]) -> SqlResult<bool> {
    let Some((storage, index)) = dropped_entries(note_key) else { return Ok(false) };
    let has_index = |object: &Descriptor| match object {
        Descriptor::Table(table) => table.storage_id == storage && table.index(index).is_some(),
        _ => false,
    };
    Ok(catalog.all().await?.iter().any(|database| database.catalog.objects().any(has_index)))
}
