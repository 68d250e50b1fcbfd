//! Flushes that go on beside the statement whose writes they carry.
//!
//! Such writes have left the buffer and may not be intents yet, so no read would find them. That suits a statement that visits each row
//! once.
//!
//! # Invariants
//! * One flush at a time is under way. It has ended before other intents are sent, before one of its rows is locked again, and before
//!   the transaction commits or rolls back.
//! * It carries writes of the running statement only, which may have to read those of earlier ones.
//! * Its rows stay locked until it has ended.

use std::sync::Arc;

use bytes::Bytes;
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::JoinHandle,
};

use crate::{Error, Result, Txn, flush::Flush};

/// Buffer size from which a transaction that is large already flushes. Nobody waits for the round, and so many writes stay in the
/// processor's cache.
const PIPELINED_BYTES: usize = 1 << 20;

/// The flushes of one statement.
pub struct PipelinedFlushes {
    reads_own_writes: bool,
    has_earlier_writes: bool,
}

impl PipelinedFlushes {
    /// For a statement that has written nothing yet. If it may read what it writes, other than by locking it, it waits for each flush.
    pub fn begin(txn: &Txn, reads_own_writes: bool) -> Self {
        Self { reads_own_writes, has_earlier_writes: !txn.buffer.is_empty() }
    }

    /// As [`Txn::relieve`]. Answers whether it has begun a flush that goes on beside the caller.
    #[boxed::future]
    pub async fn relieve(&mut self, txn: &mut Txn) -> Result<bool> {
        if self.reads_own_writes || self.has_earlier_writes {
            txn.relieve().await?;
            self.has_earlier_writes &= !txn.buffer.is_empty();
            return Ok(false);
        }
        let bytes = if txn.is_large() { txn.flush_bytes.min(PIPELINED_BYTES) } else { txn.flush_bytes };
        if !txn.is_flush_due(bytes)? {
            return Ok(false);
        }
        let Some(flush) = Flush::of_buffer(txn).await? else { return Ok(false) };
        let flushed = txn.flushed.as_mut().expect("a flush makes its transaction large");
        assert!(flushed.pending.replace(PendingFlush::spawn(flush)).is_none(), "one flush at a time is under way");
        Ok(true)
    }

    /// Waits until all writes of the statement can be read.
    pub async fn finish(self, txn: &mut Txn) -> Result<()> {
        PendingFlush::settle(txn).await
    }
}

/// A flush under way.
#[derive(Debug)]
pub(crate) struct PendingFlush {
    /// In key order.
    locked: Arc<[Bytes]>,
    sent: JoinHandle<Result<Box<Flush>>>,
}

impl PendingFlush {
    fn spawn(flush: Flush) -> Self {
        let (locked, mut flush, runtime) = (Arc::clone(&flush.locked), Box::new(flush), Handle::current());
        let sending = async move { flush.send().await.map(|()| flush) };
        let sent = match runtime.runtime_flavor() {
            // A task would wait for the worker that has spawned it, which the statement keeps busy.
            RuntimeFlavor::MultiThread => tokio::task::spawn_blocking(move || runtime.block_on(sending)),
            _ => tokio::spawn(sending),
        };
        Self { locked, sent }
    }

    /// Whether a transaction's flush under way writes one of some rows.
    pub(crate) fn writes_any(txn: &Txn, keys: &[Bytes]) -> bool {
        let Some(pending) = txn.flushed.as_ref().and_then(|flushed| flushed.pending.as_ref()) else { return false };
        keys.iter().any(|key| Some(key) <= pending.locked.last() && pending.locked.binary_search(key).is_ok())
    }

    /// Completes a transaction's flush under way, if there is one.
    pub(crate) async fn settle(txn: &mut Txn) -> Result<()> {
        let Some(flushed) = &mut txn.flushed else { return Ok(()) };
        let Some(pending) = &mut flushed.pending else { return Ok(()) };
        // It stays in place meanwhile, so that the rollback of a cancelled statement waits for it.
        let sent = (&mut pending.sent).await;
        flushed.pending = None;
        let flush = sent.map_err(|error| Error::Internal(error.to_string()))??;
        Box::pin(flush.complete(txn)).await
    }

    /// Waits until nothing of it is on its way any more, for a transaction that is given up.
    pub(crate) async fn end(self) {
        if let Ok(Err(error)) = self.sent.await {
            tracing::debug!(%error, "a flush of a transaction that is rolled back has failed");
        }
    }
}
