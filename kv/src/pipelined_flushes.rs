//! Flushes that go on beside the statement whose writes they carry.
//!
//! Such writes have left the buffer and may not be intents yet, so no read would find them. That suits a statement that visits each row
//! once.
//!
//! # Invariants
//! * A flush [in flight](crate::in_flight) carries writes of the running statement only, which may have to read those of earlier ones.
//! * Its rows stay locked until it has ended.

use std::sync::Arc;

use crate::{
    Result, Txn,
    flush::Flush,
    in_flight::{Answer, InFlight},
};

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
        let Some(mut flush) = Flush::of_buffer(txn).await?.map(Box::new) else { return Ok(false) };
        let locked = Arc::clone(&flush.locked);
        txn.in_flight.begin(locked, async move { flush.send().await.map(|()| Answer::Flushed(flush)) });
        Ok(true)
    }

    /// Waits until all writes of the statement can be read.
    pub async fn finish(self, txn: &mut Txn) -> Result<()> {
        InFlight::settle(txn).await
    }
}
