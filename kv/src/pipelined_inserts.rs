//! Many new rows at once: their keys become intents without having been locked before.
//!
//! To lock a key costs a request and a place in several tables, and next to no key of a new row is taken. So the rows are
//! written at once, and each shard looks whether its keys are free. Where one is not, everything is taken back, and the caller
//! goes the usual way, which waits for others and finds out which row is in the way.
//!
//! # Invariants
//! * The transaction has a record before the first pipelined insert sets out.
//! * One pipelined insert at a time is under way, and it is settled before the transaction commits or rolls back.

use bytes::Bytes;
use futures::{StreamExt, stream};
use proto::{
    LOCKED_ELSEWHERE, Timestamp,
    kv::{self, response},
};
use tokio::task::JoinHandle;

use crate::{
    Error, Result, Txn,
    buffer::Buffered,
    client::Routed,
    flush::Flush,
    intents::{IntentRequest, IntentSender, REQUESTS_MAX},
    order::sort_by_key,
};

/// A key that is written for the first time.
#[derive(Clone, Debug)]
pub struct NewKey {
    /// The key.
    pub key: Bytes,
    /// Its value.
    pub value: Bytes,
    /// The lock on another key protects it, or nobody else can know it. Any other key must be free.
    pub guarded: bool,
}

/// A pipelined insert under way.
pub(crate) struct PipelinedInsert {
    pub(crate) tables: Vec<Bytes>,
    /// Keys that are written another way if the pipelined insert cannot be.
    pub(crate) unknown: Vec<NewKey>,
    /// Once every shard has answered.
    pub(crate) answer: JoinHandle<Result<Settled>>,
}

/// What a pipelined insert, or a [load](Txn::load), came to.
#[derive(Default)]
pub(crate) struct Settled {
    /// The keys that may stand although others were taken; `None` if everything was free.
    pub(crate) standing: Option<Vec<Bytes>>,
    /// It was a load.
    pub(crate) is_load: bool,
    /// The newest of the versions that were loaded.
    pub(crate) loaded_at: Timestamp,
}

impl Txn {
    /// Begins to write new keys. Answers false, and does nothing, if they have to be locked first: under a savepoint, to which
    /// intents cannot go back, in a transaction that is not [large](Self::is_large) yet, and if a key comes twice. Otherwise the
    /// insert goes on beside the caller until it is [settled](Self::settle_pipelined).
    pub async fn pipeline_insert(&mut self, new: Vec<NewKey>) -> Result<bool> {
        if !self.settle_pipelined().await? {
            return Err(Error::Internal("a pipelined insert was not settled by its statement".to_owned()));
        }
        new.iter().try_for_each(|new| crate::row_size::check(new.key.len() + new.value.len()))?;
        let mut writes: Vec<kv::Write> = new.into_iter().map(write).collect();
        sort_by_key(&mut writes, |write| &write.key[..]);
        let is_held_back = self.buffer.has_savepoints() || crate::intent_readers::would_show(self, &writes);
        if is_held_back || writes.windows(2).any(|pair| pair[0].key == pair[1].key) {
            return Ok(false);
        }
        self.flush_buffer().await?;
        let Some(primary) = self.flushed.as_ref().map(|flushed| flushed.primary.clone()) else { return Ok(false) };
        let mut tables: Vec<Bytes> = writes.iter().map(|write| proto::table_prefix(&write.key)).collect();
        tables.dedup();
        let requests = self.requests(writes);
        requests.iter().for_each(|request| self.locks.sites.note(&self.client, self.id, request.route.node));
        let answer = tokio::spawn(carry_out(self.intent_sender(primary), requests));
        let earlier = self.pipelined.replace(PipelinedInsert { tables, unknown: Vec::new(), answer });
        assert!(earlier.is_none(), "one pipelined insert at a time is under way");
        Ok(true)
    }

    /// Writes keys that nobody else can know yet, as those of an index that is being made. In a large transaction that goes on
    /// beside the caller, who [settles](Self::settle_pipelined) the last of it before the keys are read.
    pub async fn put_unknown(&mut self, new: Vec<NewKey>) -> Result<()> {
        if self.is_large() && self.pipeline_insert(new.clone()).await? {
            self.pipelined.iter_mut().for_each(|pipelined| pipelined.unknown.clone_from(&new));
            return Ok(());
        }
        self.put_all(new).await
    }

    async fn put_all(&mut self, new: Vec<NewKey>) -> Result<()> {
        new.into_iter().for_each(|new| self.put_guarded(new.key, new.value));
        self.relieve().await
    }

    /// Waits for the pipelined insert that is under way, if there is one. Answers false if a key was not free: nothing of it is
    /// left then.
    pub async fn settle_pipelined(&mut self) -> Result<bool> {
        let Some(PipelinedInsert { tables, unknown, answer }) = self.pipelined.take() else { return Ok(true) };
        let settled = answer.await.map_err(|error| Error::Internal(error.to_string()))??;
        tables.iter().for_each(|table| self.guard(table, proto::TableMode::Writing));
        let Settled { standing, is_load, loaded_at } = settled;
        if is_load {
            self.observe_load(loaded_at);
            let whole = standing.is_none();
            standing.into_iter().flatten().for_each(|key| self.delete_guarded(key));
            return Ok(whole);
        }
        let (Some(standing), Some(flushed)) = (standing, &self.flushed) else { return Ok(true) };
        let primary = flushed.primary.clone();
        if !standing.is_empty() {
            let deletions = Flush::new(self, standing.into_iter().map(|key| (key, Buffered::default())), primary);
            Box::pin(deletions.complete(self)).await?;
        }
        if unknown.is_empty() {
            return Ok(false);
        }
        self.put_all(unknown).await?;
        Ok(true)
    }
}

impl PipelinedInsert {
    /// Waits until nothing of it is on its way any more, for a transaction that is given up.
    pub(crate) async fn end(self) {
        if let Ok(Err(error)) = self.answer.await {
            tracing::debug!(%error, "a pipelined insert of a transaction that is rolled back has failed");
        }
    }
}

fn write(new: NewKey) -> kv::Write {
    let locked_version = if new.guarded { LOCKED_ELSEWHERE } else { 0 };
    kv::Write { key: new.key, value: Some(new.value), locked_version, tenure: 0 }
}

impl IntentSender {
    async fn send_new(&self, request: IntentRequest) -> (IntentRequest, Result<Routed<response::Body>>) {
        let answer = self.send(&request, true).await;
        (request, answer)
    }
}

async fn carry_out(sender: IntentSender, requests: Vec<IntentRequest>) -> Result<Settled> {
    let sending = requests.into_iter().map(|request| sender.send_new(request));
    let answers: Vec<_> =
        stream::iter(crate::fan_out::forked(sending.collect())).buffer_unordered(REQUESTS_MAX).collect().await;
    let (mut standing, mut whole) = (Vec::new(), true);
    for (request, answer) in answers {
        let may_stand = match answer {
            Ok(Routed::Done(_)) => true,
            Ok(Routed::Stale(reason)) => {
                whole = false;
                reason.is_open
            }
            Err(Error::LockNotAvailable { .. }) => {
                whole = false;
                false
            }
            Err(error) => return Err(error),
        };
        if may_stand {
            standing.extend(request.writes.into_iter().map(|write| write.key));
        }
    }
    Ok(Settled { standing: (!whole).then_some(standing), ..Settled::default() })
}
