//! The batch of writes that is on its way to the shards while its statement goes on: a [flush](crate::pipelined_flushes), a
//! [pipelined insert](crate::pipelined_inserts) or a [load](crate::loads).
//!
//! # Invariants
//! * One batch at a time is in flight. It is settled before other writes are sent, before one of its rows is locked again, and
//!   before the transaction commits.
//! * A rollback waits for it, also after a cancel in the middle of settling: a write that arrived later would stay.

use std::sync::Arc;

use bytes::Bytes;
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::JoinHandle,
};

use crate::{Error, Result, Txn, flush::Flush, loads::Loaded, pipelined_inserts::Inserted};

#[derive(Default)]
pub(crate) struct InFlight {
    batch: Option<Batch>,
    /// New keys were not all free, and whoever has sent them has not heard of it yet.
    was_refused: bool,
}

struct Batch {
    /// Rows that stay locked until it is settled, in key order.
    locked: Arc<[Bytes]>,
    answer: JoinHandle<Result<Answer>>,
}

/// What is left to do with the transaction once every shard has answered.
pub(crate) enum Answer {
    Flushed(Box<Flush>),
    Inserted(Inserted),
    Loaded(Loaded),
}

impl InFlight {
    /// Sends a batch beside the caller.
    pub(crate) fn begin(&mut self, locked: Arc<[Bytes]>, send: impl Future<Output = Result<Answer>> + Send + 'static) {
        assert!(self.is_idle(), "one batch at a time is in flight");
        let runtime = Handle::current();
        let answer = match runtime.runtime_flavor() {
            // A task would wait for the worker that has spawned it, which the statement keeps busy.
            RuntimeFlavor::MultiThread => tokio::task::spawn_blocking(move || runtime.block_on(send)),
            _ => tokio::spawn(send),
        };
        self.batch = Some(Batch { locked, answer });
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.batch.is_none()
    }

    /// Whether the batch writes one of some locked rows.
    pub(crate) fn writes_any(&self, keys: &[Bytes]) -> bool {
        let Some(Batch { locked, .. }) = &self.batch else { return false };
        keys.iter().any(|key| Some(key) <= locked.last() && locked.binary_search(key).is_ok())
    }

    /// Completes a transaction's batch, if there is one.
    pub(crate) async fn settle(txn: &mut Txn) -> Result<()> {
        if txn.in_flight.is_idle() { Ok(()) } else { Self::complete(txn).await }
    }

    #[boxed::future]
    async fn complete(txn: &mut Txn) -> Result<()> {
        let Some(batch) = &mut txn.in_flight.batch else { return Ok(()) };
        let answer = (&mut batch.answer).await;
        txn.in_flight.batch = None;
        let is_whole = match answer.map_err(|error| Error::Internal(error.to_string()))?? {
            Answer::Flushed(flush) => flush.complete(txn).await.map(|()| true)?,
            Answer::Inserted(inserted) => inserted.complete(txn).await?,
            Answer::Loaded(loaded) => loaded.complete(txn),
        };
        txn.in_flight.was_refused |= !is_whole;
        Ok(())
    }

    /// The same where nobody is left to write refused keys another way.
    pub(crate) async fn settle_whole(txn: &mut Txn) -> Result<()> {
        match txn.settle_pipelined().await? {
            true => Ok(()),
            false => Err(Error::Internal("a pipelined insert was not settled by its statement".to_owned())),
        }
    }

    /// Waits until nothing is on its way any more, for a transaction that is given up.
    pub(crate) async fn end(self) {
        if let Some(batch) = self.batch
            && let Ok(Err(error)) = batch.answer.await
        {
            tracing::debug!(%error, "a batch of a transaction that is rolled back has failed");
        }
    }
}

impl Txn {
    /// Waits for the batch in flight, if there is one. Answers false if a key of the last pipelined insert or load was not free:
    /// nothing of that is left then.
    pub async fn settle_pipelined(&mut self) -> Result<bool> {
        InFlight::settle(self).await?;
        Ok(!std::mem::take(&mut self.in_flight.was_refused))
    }
}
