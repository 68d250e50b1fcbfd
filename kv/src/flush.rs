//! One batch of writes on its way to becoming [intents](crate::intents).

use std::sync::Arc;

use bytes::Bytes;
use proto::kv;

use crate::{
    Attempts, Prefetch, Result, Txn,
    buffer::Buffered,
    in_flight::InFlight,
    intents::{Flushed, IntentRequest, IntentSender},
};

pub(crate) struct Flush {
    sender: IntentSender,
    attempts: Attempts,
    unsent: Vec<IntentRequest>,
    /// Writes that an old range map has sent to the wrong place.
    misrouted: Vec<kv::Write>,
    /// The written keys that have locks of their own, in the order of the writes.
    pub(crate) locked: Arc<[Bytes]>,
}

impl Flush {
    /// Empties a transaction's buffer; `None` if it was empty. Only without open savepoints.
    pub(crate) async fn of_buffer(txn: &mut Txn) -> Result<Option<Self>> {
        InFlight::settle(txn).await?;
        // Its versions would be outdated by the intents.
        Prefetch::of(txn).end().await;
        let Some(first) = txn.buffer.ends().map(|(first, _)| first.clone()) else { return Ok(None) };
        let primary = match &txn.flushed {
            Some(flushed) => flushed.primary.clone(),
            None => {
                let begun_ms = txn.client.timestamp().await?.millis();
                let epoch = txn.client.lease_epoch().await?;
                txn.locks.sites.note_large(&txn.client, txn.id, *txn.lease_epoch.get_or_insert(epoch));
                txn.flushed = Some(Flushed::new(txn, first.clone(), begun_ms));
                first
            }
        };
        let writes = txn.buffer.take();
        Ok(Some(Self::new(txn, writes, primary)))
    }

    /// Of writes to distinct keys, in a transaction that is large already.
    pub(crate) fn new(txn: &mut Txn, writes: impl Iterator<Item = (Bytes, Buffered)>, primary: Bytes) -> Self {
        let writes: Vec<kv::Write> = writes.map(|write| txn.locks.take_write(write)).collect();
        let locked = writes.iter().filter(|write| write.locked_version != proto::LOCKED_ELSEWHERE);
        Self {
            locked: locked.map(|write| write.key.clone()).collect(),
            sender: txn.intent_sender(primary),
            unsent: txn.requests(writes),
            attempts: Attempts::default(),
            misrouted: Vec::new(),
        }
    }

    /// Sends each request once. This needs no access to the transaction.
    pub(crate) async fn send(&mut self) -> Result<()> {
        let misrouted = self.sender.send_parts(std::mem::take(&mut self.unsent), &mut self.attempts).await?;
        self.misrouted.extend(misrouted);
        Ok(())
    }

    /// Sends what is left until every write is an intent.
    pub(crate) async fn complete(mut self, txn: &mut Txn) -> Result<()> {
        self.send().await?;
        while !self.misrouted.is_empty() {
            self.unsent = txn.requests(std::mem::take(&mut self.misrouted));
            self.send().await?;
        }
        // The intents keep others out from now on.
        txn.locks.sites.release_keys(&self.locked).await;
        Ok(())
    }
}
