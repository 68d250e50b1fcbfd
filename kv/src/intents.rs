//! Large transactions: part of the write buffer becomes intents at the shards before the commit.
//!
//! # Invariants
//! * The primary is fixed at the first flush; its shard holds the pending record from then on, and a background task
//!   moves the record's expiry until the transaction ends.
//! * Every flushed key lies in one of `spans`, so commit and rollback can find it. No two of them touch: each intent is
//!   looked for once.
//! * Nothing is flushed while a savepoint is open: an intent cannot be undone alone. Nor is anything that a
//!   [running query](crate::intent_readers) must not see.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use bytes::Bytes;
use futures::{StreamExt, stream};
use proto::{
    ShardId, TxnId,
    kv::{self, request, response},
    table_part, table_prefix,
};
use tokio::task::AbortHandle;

use crate::{
    Attempts, Client, Result, Route, Txn,
    client::Routed,
    flush::Flush,
    intent_readers::{IntentReaders, would_show},
    order::sort_by_key,
    reads::point_span,
    retry::Stale,
};

/// Buffer size from which writes are flushed. One consensus round carries a few MiB well; more would delay others.
pub(crate) const FLUSH_BYTES: usize = 8 << 20;
/// Bytes of one request of intents.
const REQUEST_BYTES: usize = 2 << 20;
/// Requests of one flush under way at a time.
pub(crate) const REQUESTS_MAX: usize = 8;
/// How long a pending record lives without a sign of its coordinator. Rows of a dead one are free after this.
pub(crate) const EXPIRY_MS: u64 = 3000;
/// Three signs within one expiry.
const HEARTBEAT: Duration = Duration::from_millis(EXPIRY_MS / 3);

/// What a transaction has flushed.
#[derive(Debug)]
pub(crate) struct Flushed {
    pub(crate) primary: Bytes,
    pub(crate) spans: Vec<kv::Span>,
    /// When the first flush set out.
    pub(crate) begun_ms: u64,
    /// How many flushes and pipelined inserts there were.
    pub(crate) batches: u64,
    /// About how many intents they have written.
    pub(crate) intents: usize,
    /// A written key of each table at each shard, by these.
    pub(crate) samples: BTreeMap<(ShardId, Bytes), Bytes>,
    pub(crate) readers: IntentReaders,
    heartbeat: AbortHandle,
}

impl Flushed {
    /// Before a transaction's first flush.
    pub(crate) fn new(txn: &Txn, primary: Bytes, begun_ms: u64) -> Self {
        let heartbeat = tokio::spawn(keep_alive(txn.client.clone(), txn.id, primary.clone())).abort_handle();
        let (spans, batches, intents, samples, readers) = Default::default();
        Self { primary, spans, begun_ms, batches, intents, samples, readers, heartbeat }
    }

    fn covers(&self, key: &Bytes) -> bool {
        self.spans.iter().any(|span| span.start <= *key && (span.end.is_empty() || *key < span.end))
    }

    fn take_samples(&mut self, request: &IntentRequest) {
        let mut table: &[u8] = &[];
        for write in &request.writes {
            if !write.key.starts_with(table) || table.is_empty() {
                table = table_part(&write.key);
                let place = (request.route.shard, table_prefix(&write.key));
                self.samples.entry(place).or_insert_with(|| write.key.clone());
            }
        }
    }
}

impl Drop for Flushed {
    fn drop(&mut self) {
        self.heartbeat.abort();
    }
}

impl Txn {
    /// Sends the buffer as intents once it is large. Called after each batch of writes; without it the buffer grows.
    pub async fn relieve(&mut self) -> Result<()> {
        if self.is_flush_due(self.flush_bytes)? { Box::pin(self.flush_buffer()).await } else { Ok(()) }
    }

    /// Whether the buffer has so many bytes and may be flushed. Fails if it has outgrown a bound.
    pub(crate) fn is_flush_due(&mut self, bytes: usize) -> Result<bool> {
        crate::row_size::check(std::mem::take(&mut self.largest_write))?;
        if self.buffer.bytes() < bytes {
            return Ok(false);
        }
        if self.buffer.has_savepoints() || would_show(self, &[]) {
            return self.check_buffer_bound().map(|()| false);
        }
        Ok(true)
    }

    /// Makes intents of all writes so far. Only without open savepoints.
    pub(crate) async fn flush_buffer(&mut self) -> Result<()> {
        match Flush::of_buffer(self).await? {
            Some(flush) => flush.complete(self).await,
            None => Ok(()),
        }
    }

    /// The same before the commit, when nobody can go back to a savepoint any more: a shard takes only so much at once.
    pub(crate) async fn relieve_for_commit(&mut self) -> Result<()> {
        self.buffer.release_all();
        self.flushed.iter_mut().for_each(|flushed| flushed.readers = IntentReaders::default());
        crate::journal::reserve_if_long(self).await?;
        self.relieve().await
    }

    /// Writes as requests, noted among what was flushed.
    pub(crate) fn requests(&mut self, writes: Vec<kv::Write>) -> Vec<IntentRequest> {
        let requests = requests(&self.client, writes);
        if let Some(flushed) = &mut self.flushed {
            requests.iter().filter_map(|request| hull(&request.writes)).for_each(|span| add(&mut flushed.spans, span));
            requests.iter().for_each(|request| flushed.take_samples(request));
            flushed.intents += requests.iter().map(|request| request.writes.len()).sum::<usize>();
            // Writes are in key order, and a request's lie in one span.
            let ends =
                || requests.iter().flat_map(|request| request.writes.first().into_iter().chain(request.writes.last()));
            debug_assert!(ends().all(|write| flushed.covers(&write.key)), "every flushed key lies in a span");
        }
        requests
    }

    /// For the next batch of writes.
    pub(crate) fn intent_sender(&mut self, primary: Bytes) -> IntentSender {
        assert!(self.in_flight.is_idle(), "a batch is settled before other intents are sent");
        let (mut begun_ms, mut batch) = (0, 0);
        if let Some(flushed) = &mut self.flushed {
            assert!(flushed.primary == primary, "the primary is fixed at the first flush");
            flushed.batches += 1;
            (begun_ms, batch) = (flushed.begun_ms, flushed.batches);
        }
        IntentSender {
            client: self.client.clone(),
            txn: self.id,
            guards: self.guards.clone(),
            primary,
            begun_ms,
            batch,
        }
    }
}

/// Sends a transaction's intents, whether or not the transaction waits.
pub(crate) struct IntentSender {
    client: Client,
    txn: TxnId,
    /// The commit checks fences only at the shards of its last writes.
    guards: Vec<kv::Guard>,
    primary: Bytes,
    begun_ms: u64,
    batch: u64,
}

impl IntentSender {
    /// Sends requests to several shards at once, after the one with the primary, which opens the record. Answers the
    /// writes that an old range map sent to the wrong place, once there is a new one.
    pub(crate) async fn send_parts(
        &self,
        requests: Vec<IntentRequest>,
        attempts: &mut Attempts,
    ) -> Result<Vec<kv::Write>> {
        let is_opening = |request: &IntentRequest| request.writes.iter().any(|write| write.key == self.primary);
        let (opening, others): (Vec<_>, Vec<_>) = requests.into_iter().partition(is_opening);
        let mut stale = Vec::new();
        for requests in [opening, others] {
            // Nothing may stand anywhere before there is a record.
            if !stale.is_empty() {
                stale.extend(requests);
                continue;
            }
            let sending = requests.into_iter().map(|request| self.send_part(request));
            let mut answers = stream::iter(crate::fan_out::forked(sending.collect())).buffer_unordered(REQUESTS_MAX);
            while let Some(answer) = answers.next().await {
                stale.extend(answer?);
            }
        }
        if !stale.is_empty() {
            self.client.reroute(attempts, Stale::old_map("intents found their shard split or moved")).await?;
        }
        Ok(stale.into_iter().flat_map(|request| request.writes).collect())
    }

    /// Sends one request; answers it if it went to the wrong place.
    async fn send_part(&self, request: IntentRequest) -> Result<Option<IntentRequest>> {
        match self.send(&request, false).await? {
            Routed::Done(_) => Ok(None),
            Routed::Stale(_) => Ok(Some(request)),
        }
    }

    /// Sends one request, whose keys are locked already or [must be free](kv::WriteIntents::must_be_free).
    pub(crate) async fn send(&self, request: &IntentRequest, must_be_free: bool) -> Result<Routed<response::Body>> {
        let intents = kv::WriteIntents {
            writes: request.writes.clone(),
            primary: self.primary.clone(),
            expires_ms: self.client.timestamp().await?.millis() + EXPIRY_MS,
            begun_ms: self.begun_ms,
            must_be_free,
            batch: self.batch,
        };
        self.client
            .send_guarded(&request.route, self.txn, self.guards.clone(), request::Body::WriteIntents(intents))
            .await
    }
}

/// Writes for one shard, in key order.
pub(crate) struct IntentRequest {
    pub(crate) route: Route,
    pub(crate) writes: Vec<kv::Write>,
}

/// Cuts writes into requests of about `REQUEST_BYTES`.
fn requests(client: &Client, mut writes: Vec<kv::Write>) -> Vec<IntentRequest> {
    sort_by_key(&mut writes, |write| &write.key[..]);
    let map = client.ranges();
    let mut requests: Vec<IntentRequest> = Vec::new();
    let mut bytes = 0;
    for write in writes {
        let size = write.key.len() + write.value.as_ref().map_or(0, Bytes::len);
        match requests.last_mut() {
            Some(last) if bytes < REQUEST_BYTES && last.route.contains(&write.key) => {
                bytes += size;
                last.writes.push(write);
            }
            _ => {
                bytes = size;
                requests.push(IntentRequest { route: map.route(&write.key).clone(), writes: vec![write] });
            }
        }
    }
    requests
}

/// Moves the pending record's expiry until aborted.
pub(crate) async fn keep_alive(client: Client, txn: TxnId, primary: Bytes) -> Infallible {
    loop {
        tokio::time::sleep(HEARTBEAT).await;
        let Ok(now) = client.timestamp().await else { continue };
        let beat = kv::Heartbeat { primary: primary.clone(), expires_ms: now.millis() + EXPIRY_MS };
        if let Err(error) = client.send_to_key(&primary, txn, request::Body::Heartbeat(beat)).await {
            tracing::debug!(%txn, %error, "could not extend a transaction's lease");
        }
    }
}

/// The smallest span that holds all these writes, which are in key order.
pub(crate) fn hull(writes: &[kv::Write]) -> Option<kv::Span> {
    let (first, last) = (writes.first()?, writes.last()?);
    Some(kv::Span { start: first.key.clone(), end: point_span(&last.key).end })
}

/// Adds a span to spans that do not touch each other.
fn add(spans: &mut Vec<kv::Span>, mut span: kv::Span) {
    let touch = |one: &kv::Span, other: &kv::Span| other.start <= one.end && one.start <= other.end;
    spans.retain(|other| {
        let touches = touch(&span, other);
        if touches {
            span.start = span.start.clone().min(other.start.clone());
            span.end = span.end.clone().max(other.end.clone());
        }
        !touches
    });
    debug_assert!(!spans.iter().any(|other| touch(&span, other)), "flushed spans do not touch");
    spans.push(span);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_that_touch_become_one() {
        let span = |start: &'static str, end: &'static str| kv::Span { start: start.into(), end: end.into() };
        let mut spans = Vec::new();
        for new in [span("a", "c"), span("m", "p"), span("e", "g"), span("c", "d"), span("o", "z"), span("b", "f")] {
            add(&mut spans, new);
        }
        spans.sort_by(|a, b| a.start.cmp(&b.start));
        assert_eq!(spans, [span("a", "g"), span("m", "z")]);
    }
}
