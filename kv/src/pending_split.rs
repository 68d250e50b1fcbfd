//! A split that runs beside the commit of the transaction that asked for it, so that their round trips overlap.
//!
//! # Invariants
//! * The transaction commits only after the split is applied, so no table exists without the shards that it asked for.
//! * Its client is answered only after the split has ended, so the next statement finds the new shards in the range map.
//!   If the meta group could not be reached, that is logged, and heartbeats bring them later.

use bytes::Bytes;
use telemetry::round_trips::{self, Wait};
use tokio::{sync::oneshot, task::JoinSet};

use crate::{Error, Result, Txn};

/// Boundaries of such a split. Other schema changes may wait for it, and each new shard takes time to start.
const KEYS_MAX: usize = 65;

/// A split under way. Dropping it cancels what is left.
pub struct PendingSplit {
    /// Brings the round trips that it took to apply the split.
    applied: Option<(Wait, oneshot::Receiver<u64>)>,
    task: JoinSet<(Result<()>, u64)>,
    whole: Wait,
}

impl PendingSplit {
    /// As [`Client::split_at`](crate::Client::split_at), for a transaction that commits next. It may return before the split is made.
    #[boxed::future]
    pub async fn begin(txn: &mut Txn, keys: Vec<Bytes>) -> Result<()> {
        let client = txn.client.clone();
        if txn.split.is_some() || keys.len() > KEYS_MAX || !client.has_peers() {
            return client.split_at(&keys).await;
        }
        let ((sender, applied), mut task) = (oneshot::channel(), JoinSet::new());
        task.spawn(round_trips::scope(async move {
            (client.split_and_notify(&keys, Some(sender)).await, round_trips::count())
        }));
        txn.split = Some(Box::new(Self { applied: Some((Wait::begin(), applied)), task, whole: Wait::begin() }));
        Ok(())
    }

    /// Waits until a transaction's split is applied, if it has one.
    #[boxed::future]
    pub async fn await_applied(txn: &mut Txn) -> Result<()> {
        let Some(mut split) = txn.split.take() else { return Ok(()) };
        if let Some((wait, applied)) = split.applied.take() {
            let Ok(count) = applied.await else { return split.end().await };
            wait.end(count, "split");
        }
        txn.split = Some(split);
        Ok(())
    }

    /// Waits for the rest, once the transaction has ended. Heartbeats bring the new shards to the range map if that fails.
    #[boxed::future]
    pub(crate) async fn finish(self: Box<Self>) {
        if let Err(error) = self.end().await {
            tracing::warn!(%error, "a split has not reached the range map");
        }
    }

    async fn end(mut self) -> Result<()> {
        let ended = self.task.join_next().await.and_then(std::result::Result::ok);
        let (result, count) = ended.ok_or_else(|| Error::Internal("the task of a split has ended".to_owned()))?;
        self.whole.end(count, "range map");
        result
    }
}
