//! Loads: rows and entries that nobody else can find before the transaction commits, since it has made their table or index.
//!
//! They are written as they will stay, without locks and intents. What is left of a transaction that fails has to be removed by
//! whoever knows tables.
//!
//! # Invariants
//! * Keys are loaded that this transaction has not written another way, or they would come to stand above what follows them.
//! * A load is cut into smaller ones and never joined with others: what has arrived of it has arrived as a whole, and a shard
//!   tells by one key.

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, stream};
use proto::{
    NewEntries, NewEntry, Timestamp, TxnId,
    kv::{self, request, response},
    table_part,
};

use crate::{
    Attempts, Client, Error, Isolation, NewKey, PackedKeys, RangeMap, Result, Route, Txn,
    client::{Routed, unexpected},
    in_flight::{Answer, InFlight},
    intents::REQUESTS_MAX,
    order::sort_by_key,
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
    /// beside the caller until it is [settled](Self::settle_pipelined).
    #[boxed::future]
    pub async fn load(&mut self, new: &mut [NewKey]) -> Result<bool> {
        sort_by_key(new, |new| &new.key[..]);
        let size = |new: &NewKey| new.key.len() + new.value.len();
        // It would be refused after it was copied.
        let fits = new.iter().all(|new| size(new) <= LOAD_BYTES);
        let mut packed = PackedKeys::with_capacity(if fits { new.iter().map(size).sum() } else { 0 });
        if fits {
            new.iter().for_each(|new| packed.push(NewEntry { key: &new.key, value: &new.value, alone: !new.guarded }));
        }
        self.load_sorted(&mut packed).await
    }

    /// The same for keys in order, which it takes if it answers true.
    #[boxed::future]
    pub async fn load_sorted(&mut self, new: &mut PackedKeys) -> Result<bool> {
        InFlight::settle_whole(self).await?;
        // The first and the last key of each table.
        let mut ends: Vec<(&[u8], &[u8])> = Vec::new();
        let mut table: &[u8] = &[];
        for NewEntry { key, value, .. } in new.iter() {
            match ends.last_mut() {
                _ if key.len() + value.len() > LOAD_BYTES => return Ok(false),
                Some((_, last)) if key <= *last => return Ok(false),
                Some((_, last)) if key.starts_with(table) => *last = key,
                _ => {
                    table = table_part(key);
                    ends.push((key, key));
                }
            }
        }
        if !self.may_load() || ends.is_empty() || ends.iter().any(|(first, last)| self.has_written_between(first, last))
        {
            return Ok(false);
        }
        ends.iter().for_each(|(first, last)| self.locks.exclusive.note_load(first, last));
        let tables = ends.iter().map(|(first, _)| Bytes::copy_from_slice(table_part(first))).collect();
        let entries = std::mem::take(new).into_bytes();
        self.in_flight.begin(Arc::default(), carry_out(self.client.clone(), self.id, tables, entries));
        Ok(true)
    }

    /// Has the commit land above a load.
    pub(crate) fn observe_load(&mut self, loaded_at: Timestamp) {
        // A shard has picked it, and the oracle may still hand out the same. Only what lies below counts as handed out.
        self.begin_at(loaded_at.prev());
        self.observed = self.observed.max(loaded_at);
    }

    /// Whether it may have buffered writes or intents from one key to another, which only its own reads see.
    pub fn has_written_between(&self, first: &[u8], last: &[u8]) -> bool {
        let end = proto::after_prefix(last);
        let mut flushed = self.flushed.iter().flat_map(|flushed| &flushed.spans);
        self.buffer.range(first, &end).next().is_some()
            || flushed.any(|span| span.start < end && (span.end.is_empty() || span.end > first))
    }
}

/// What a load came to.
pub(crate) struct Loaded {
    tables: Vec<Bytes>,
    /// The newest of its versions.
    loaded_at: Timestamp,
    /// The keys that stand although others were taken; `None` if everything was free.
    standing: Option<Vec<Bytes>>,
}

impl Loaded {
    /// Answers false if a key was not free, and deletes the others then.
    pub(crate) fn complete(self, txn: &mut Txn) -> bool {
        self.tables.iter().for_each(|table| txn.guard(table, proto::TableMode::Writing));
        txn.observe_load(self.loaded_at);
        let is_whole = self.standing.is_none();
        self.standing.into_iter().flatten().for_each(|key| txn.delete_guarded(key));
        is_whole
    }
}

/// Entries for one shard.
pub(crate) struct Part {
    pub(crate) route: Route,
    pub(crate) entries: Bytes,
}

async fn carry_out(client: Client, txn: TxnId, tables: Vec<Bytes>, entries: Bytes) -> Result<Answer> {
    let parts = cut(&client.ranges(), &entries);
    let sending = parts.into_iter().map(|part| send(&client, txn, part));
    let answers: Vec<Result<Sent>> =
        stream::iter(crate::fan_out::forked(sending.collect())).buffer_unordered(REQUESTS_MAX).collect().await;
    let mut settled = Loaded { tables, loaded_at: Timestamp::ZERO, standing: None };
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
    Ok(Answer::Loaded(settled))
}

/// What became of a part.
#[derive(Default)]
struct Sent {
    loaded_at: Timestamp,
    /// Nothing was in the way.
    whole: bool,
    loaded: Vec<Bytes>,
}

/// Sends a part until it has arrived, in pieces where its shard was split meanwhile.
async fn send(client: &Client, txn: TxnId, part: Part) -> Result<Sent> {
    let begun = client.timestamp().await?;
    let mut sent = Sent { whole: true, ..Sent::default() };
    let (mut left, mut attempts) = (vec![part], Attempts::default());
    while let Some(part) = left.pop() {
        let load = kv::Load { entries: part.entries.clone(), begun_ts: begun.0, reports_skip: false };
        match client.send(&part.route, txn, request::Body::Load(load)).await {
            Ok(Routed::Done(response::Body::Commit(done))) => {
                sent.loaded_at = sent.loaded_at.max(Timestamp(done.commit_ts));
                sent.loaded.push(part.entries);
                attempts = Attempts::default();
            }
            Ok(Routed::Done(_)) => return Err(unexpected("Load")),
            Ok(Routed::Stale(stale)) => {
                client.reroute(&mut attempts, stale).await?;
                left.extend(cut(&client.ranges(), &part.entries));
            }
            Err(Error::LockNotAvailable { .. }) => sent.whole = false,
            Err(error) => return Err(error),
        }
    }
    Ok(sent)
}

/// Cuts entries where shards end, and where there are enough for one load.
pub(crate) fn cut(map: &RangeMap, entries: &Bytes) -> Vec<Part> {
    let mut parts: Vec<Part> = Vec::new();
    let mut reader = NewEntries::new(entries);
    let (mut start, mut at) = (0, 0);
    while let Some(Some(entry)) = reader.next() {
        // A small rest would make a file of its own.
        let is_full = at - start >= LOAD_BYTES && entries.len() - at >= LOAD_BYTES / 2;
        if is_full || parts.last().is_none_or(|part| !part.route.contains(entry.key)) {
            parts.last_mut().into_iter().for_each(|part| part.entries.truncate(at - start));
            parts.push(Part { route: map.route(entry.key).clone(), entries: entries.slice(at..) });
            start = at;
        }
        at = entries.len() - reader.left();
    }
    let bytes: usize = parts.iter().map(|part| part.entries.len()).sum();
    assert_eq!(bytes, entries.len(), "a load is cut into parts that hold each of its entries once");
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
        let (mut packed, value) = (PackedKeys::default(), &vec![0; LOAD_BYTES / 2]);
        b"acdez".chunks(1).for_each(|key| packed.push(NewEntry { key, value, alone: true }));
        let entries = packed.into_bytes();
        let parts = cut(&map, &entries);
        let keys =
            |part: &Part| -> Vec<u8> { NewEntries::new(&part.entries).flatten().map(|entry| entry.key[0]).collect() };
        let found: Vec<_> = parts.iter().map(|part| (part.route.shard.0, keys(part))).collect();
        assert_eq!(found, [(1, b"a".to_vec()), (2, b"cd".to_vec()), (2, b"e".to_vec()), (3, b"z".to_vec())]);
    }
}
