//! Loads: rows and entries that nobody else can find before the transaction commits, since it has made their table or index.
//!
//! They are written as they will stay, without locks and intents. What is left of a transaction that fails has to be removed by
//! whoever knows tables.
//!
//! # Invariants
//! * Keys are loaded that this transaction has not written another way, or they would come to stand above what follows them.
//! * A load is cut into smaller ones and never joined with others: what has arrived of it has arrived as a whole, and a shard
//!   tells by one key.

use bytes::Bytes;
use futures::{StreamExt, stream};
use proto::{
    NewEntries, NewEntry, Timestamp, TxnId,
    kv::{self, request, response},
    table_part,
};

use crate::{
    Attempts, Client, Error, Isolation, NewKey, RangeMap, Result, Route, Txn,
    client::{Routed, unexpected},
    intents::REQUESTS_MAX,
    order::sort_by_key,
    pipelined_inserts::{Claim, Settled},
};

/// Bytes of one load. Each becomes a file of the storage engine, so it is as large as the log may carry without making
/// others wait.
const LOAD_BYTES: usize = 4 << 20;

impl Txn {
    /// Whether it can [load](Self::load) anything now: a statement sees what earlier ones have loaded by its newer snapshot, and
    /// nothing leads back to a savepoint.
    pub fn may_load(&self) -> bool {
        self.options.isolation == Isolation::ReadCommitted && !self.is_past() && !self.buffer.has_savepoints()
    }

    /// Begins to write keys that nobody else can find before this transaction commits. If it does not, they stay, and the
    /// caller has seen to it that somebody removes them.
    ///
    /// Puts the keys in order. Answers false, and does nothing else, if they have to be written another way: where it
    /// [may not load](Self::may_load), if a key comes twice, if the transaction has written among them, and if one is
    /// larger than a load: shards refuse a load that has been long on its way. Otherwise this goes on
    /// beside the caller until it is [settled](Self::settle_claim).
    pub async fn load(&mut self, new: &mut [NewKey]) -> Result<bool> {
        if !self.settle_claim().await? {
            return Err(Error::Internal("a claim was not settled by who made it".to_owned()));
        }
        sort_by_key(new, |new| &new.key[..]);
        let has_large = new.iter().any(|new| new.key.len() + new.value.len() > LOAD_BYTES);
        if !self.may_load() || has_large || new.is_empty() || new.windows(2).any(|pair| pair[0].key == pair[1].key) {
            return Ok(false);
        }
        let tables: Vec<&[NewKey]> = new.chunk_by(|a, b| table_part(&a.key) == table_part(&b.key)).collect();
        if tables.iter().any(|keys| self.has_written_among(keys)) {
            return Ok(false);
        }
        let tables = tables.iter().map(|keys| proto::table_prefix(&keys[0].key)).collect();
        let answer = tokio::spawn(carry_out(self.client.clone(), self.id, written(new)));
        self.claim = Some(Claim { tables, unknown: Vec::new(), answer });
        Ok(true)
    }

    /// Whether it has written something between the first and the last of these keys.
    fn has_written_among(&self, keys: &[NewKey]) -> bool {
        let (Some(first), Some(last)) = (keys.first(), keys.last()) else { return false };
        let end = proto::after_prefix(&last.key);
        let mut flushed = self.flushed.iter().flat_map(|flushed| &flushed.spans);
        self.buffer.range(&first.key, &end).next().is_some()
            || flushed.any(|span| span.start < end && (span.end.is_empty() || span.end > first.key))
    }
}

fn written(new: &[NewKey]) -> Bytes {
    let size = new.iter().map(|new| new.key.len() + new.value.len() + 2 * size_of::<u32>()).sum();
    let mut entries = Vec::with_capacity(size);
    new.iter().for_each(|new| NewEntry { key: &new.key, value: &new.value, alone: !new.guarded }.write(&mut entries));
    entries.into()
}

/// Entries for one shard.
struct Part {
    route: Route,
    entries: Bytes,
    begun: Timestamp,
}

async fn carry_out(client: Client, txn: TxnId, entries: Bytes) -> Result<Settled> {
    let begun = client.timestamp().await?;
    let parts = cut(&client.ranges(), &entries, begun);
    let sending = parts.into_iter().map(|part| send(&client, txn, part));
    let answers: Vec<Result<Sent>> = stream::iter(sending).buffer_unordered(REQUESTS_MAX).collect().await;
    let mut settled = Settled { is_load: true, ..Settled::default() };
    let (mut loaded, mut whole) = (Vec::new(), true);
    for answer in answers {
        let sent = answer?;
        settled.loaded_at = settled.loaded_at.max(sent.loaded_at);
        whole &= sent.whole;
        loaded.extend(sent.loaded);
    }
    if !whole {
        let keys = |part: &Bytes| -> Vec<Bytes> {
            NewEntries::new(part).flatten().map(|entry| part.slice_ref(entry.key)).collect()
        };
        settled.standing = Some(loaded.iter().flat_map(keys).collect());
    }
    Ok(settled)
}

/// What became of a part.
#[derive(Default)]
struct Sent {
    loaded_at: Timestamp,
    /// Nothing was in the way.
    whole: bool,
    loaded: Vec<Bytes>,
}

/// Sends a part until it has arrived, in pieces where its shard was cut meanwhile.
async fn send(client: &Client, txn: TxnId, part: Part) -> Result<Sent> {
    let mut sent = Sent { whole: true, ..Sent::default() };
    let (mut left, mut attempts) = (vec![part], Attempts::default());
    while let Some(part) = left.pop() {
        let load = kv::Load { entries: part.entries.clone(), begun_ts: part.begun.0 };
        match client.send(&part.route, txn, request::Body::Load(load)).await {
            Ok(Routed::Done(response::Body::Commit(done))) => {
                sent.loaded_at = sent.loaded_at.max(Timestamp(done.commit_ts));
                sent.loaded.push(part.entries);
                attempts = Attempts::default();
            }
            Ok(Routed::Done(_)) => return Err(unexpected("Load")),
            Ok(Routed::Stale(stale)) => {
                client.reroute(&mut attempts, stale).await?;
                left.extend(cut(&client.ranges(), &part.entries, part.begun));
            }
            Err(Error::LockNotAvailable { .. }) => sent.whole = false,
            Err(error) => return Err(error),
        }
    }
    Ok(sent)
}

/// Cuts entries where shards end, and where there are enough for one load.
fn cut(map: &RangeMap, entries: &Bytes, begun: Timestamp) -> Vec<Part> {
    let mut parts: Vec<Part> = Vec::new();
    let mut reader = NewEntries::new(entries);
    let (mut start, mut at) = (0, 0);
    while let Some(Some(entry)) = reader.next() {
        let is_full = at - start >= LOAD_BYTES;
        if is_full || parts.last().is_none_or(|part| !part.route.contains(entry.key)) {
            parts.push(Part { route: map.route(entry.key).clone(), entries: Bytes::new(), begun });
            start = at;
        }
        at = entries.len() - reader.left();
        if let Some(part) = parts.last_mut() {
            part.entries = entries.slice(start..at);
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use proto::meta::RangeDescriptor;

    use super::*;

    #[test]
    fn loads_end_where_shards_do_and_lose_nothing() {
        let range = |shard, start: &'static str, end: &'static str| RangeDescriptor {
            shard,
            start: start.into(),
            end: end.into(),
            replicas: vec![1],
            ..RangeDescriptor::default()
        };
        let map = RangeMap::new(vec![range(1, "", "b"), range(2, "b", "m"), range(3, "m", "")]).expect("a map");
        let new = |key: &'static str| NewKey { key: key.into(), value: vec![0; LOAD_BYTES / 2].into(), guarded: true };
        let entries = written(&["a", "c", "d", "e", "z"].map(new));
        let parts = cut(&map, &entries, Timestamp(1));
        let keys =
            |part: &Part| -> Vec<u8> { NewEntries::new(&part.entries).flatten().map(|entry| entry.key[0]).collect() };
        let found: Vec<_> = parts.iter().map(|part| (part.route.shard.0, keys(part))).collect();
        assert_eq!(found, [(1, b"a".to_vec()), (2, b"cd".to_vec()), (2, b"e".to_vec()), (3, b"z".to_vec())]);
    }
}
