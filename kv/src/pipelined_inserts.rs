//! Many new rows at once: their keys become intents without having been locked before.
//!
//! To lock a key costs a request and a place in several tables, and next to no key of a new row is taken. So the rows are
//! written at once, and each shard looks whether its keys are free. Where one is not, everything is taken back, and the caller
//! goes the usual way, which waits for others and finds out which row is in the way.
//!
//! # Invariant
//! The transaction has a record before the first pipelined insert is [in flight](crate::in_flight).

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, stream};
use proto::{
    LOCKED_ELSEWHERE,
    kv::{self, response},
};

use crate::{
    Error, Result, Txn,
    buffer::Buffered,
    client::Routed,
    flush::Flush,
    in_flight::{Answer, InFlight},
    intents::{IntentRequest, IntentSender, REQUESTS_MAX},
    order::sort_by_key,
    retry::Fate,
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

/// What a pipelined insert came to.
pub(crate) struct Inserted {
    tables: Vec<Bytes>,
    /// Keys that are written another way if it was refused.
    unknown: Vec<NewKey>,
    /// The keys that may stand although others were taken; `None` if everything was free.
    standing: Option<Vec<Bytes>>,
}

impl Txn {
    /// Begins to write new keys. Answers false, and does nothing, if they have to be locked first: under a savepoint, to which
    /// intents cannot go back, in a transaction that is not [large](Self::is_large) yet, and if a key comes twice. Otherwise the
    /// insert goes on beside the caller until it is [settled](Self::settle_pipelined).
    pub async fn pipeline_insert(&mut self, new: Vec<NewKey>) -> Result<bool> {
        self.send_new_keys(new, Vec::new()).await
    }

    async fn send_new_keys(&mut self, new: Vec<NewKey>, unknown: Vec<NewKey>) -> Result<bool> {
        InFlight::settle_whole(self).await?;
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
        let sender = self.intent_sender(primary);
        self.in_flight.begin(Arc::default(), async move {
            Ok(Answer::Inserted(Inserted { tables, unknown, standing: carry_out(sender, requests).await? }))
        });
        Ok(true)
    }

    /// Writes keys that nobody else can know yet, as those of an index that is being made. In a large transaction that goes on
    /// beside the caller, who [settles](Self::settle_pipelined) the last of it before the keys are read.
    pub async fn put_unknown(&mut self, new: Vec<NewKey>) -> Result<()> {
        if self.is_large() && self.send_new_keys(new.clone(), new.clone()).await? {
            return Ok(());
        }
        self.put_all(new).await
    }

    async fn put_all(&mut self, new: Vec<NewKey>) -> Result<()> {
        new.into_iter().for_each(|new| self.put_guarded(new.key, new.value));
        self.relieve().await
    }
}

impl Inserted {
    /// Answers false if a key was not free, and deletes the others then.
    pub(crate) async fn complete(self, txn: &mut Txn) -> Result<bool> {
        self.tables.iter().for_each(|table| txn.guard(table, proto::TableMode::Writing));
        let (Some(standing), Some(flushed)) = (self.standing, &txn.flushed) else { return Ok(true) };
        let primary = flushed.primary.clone();
        if !standing.is_empty() {
            let deletions = Flush::new(txn, standing.into_iter().map(|key| (key, Buffered::default())), primary);
            deletions.complete(txn).await?;
        }
        if self.unknown.is_empty() {
            return Ok(false);
        }
        txn.put_all(self.unknown).await.map(|()| true)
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

/// Answers the keys that may stand if others were taken.
async fn carry_out(sender: IntentSender, requests: Vec<IntentRequest>) -> Result<Option<Vec<Bytes>>> {
    let sending = requests.into_iter().map(|request| sender.send_new(request));
    let answers: Vec<_> =
        stream::iter(crate::fan_out::forked(sending.collect())).buffer_unordered(REQUESTS_MAX).collect().await;
    let (mut standing, mut whole) = (Vec::new(), true);
    for (request, answer) in answers {
        let may_stand = match answer {
            Ok(Routed::Done(_)) => true,
            Ok(Routed::Stale(reason)) => {
                whole = false;
                reason.fate == Fate::Unknown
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
    Ok((!whole).then_some(standing))
}
