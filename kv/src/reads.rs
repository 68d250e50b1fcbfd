//! Point reads of a transaction.

use bytes::Bytes;
use proto::{
    Timestamp,
    kv::{self, request, response},
};

use crate::{
    Attempts, Client, Result, Route, Scanner, Txn,
    as_of::ReadAt,
    client::{Routed, unexpected},
    fan_out::fan_out,
};

/// Keys of one request. The shard has its own bound; this keeps a request's answer within memory.
pub(crate) const GET_KEYS_MAX: usize = 4096;

/// What a SERIALIZABLE transaction has read.
#[derive(Debug, Default)]
pub(crate) struct ReadSet {
    pub(crate) spans: Vec<kv::Span>,
    /// Otherwise each span is that of the one key at its start.
    pub(crate) has_ranges: bool,
}

impl ReadSet {
    pub(crate) fn add_range(&mut self, span: kv::Span) {
        self.spans.push(span);
        self.has_ranges = true;
    }

    pub(crate) fn append(&mut self, other: &mut Self) {
        self.spans.append(&mut other.spans);
        self.has_ranges |= other.has_ranges;
    }
}

/// Positions of `keys` grouped by the shard that holds them, in order of first appearance.
pub(crate) fn group_by_route<'k>(
    client: &Client,
    keys: impl Iterator<Item = (usize, &'k Bytes)>,
) -> Vec<(Route, Vec<usize>)> {
    let map = client.ranges();
    let mut groups: Vec<(Route, Vec<usize>)> = Vec::new();
    for (position, key) in keys {
        let route = map.route(key);
        match groups.iter_mut().find(|(known, _)| known.shard == route.shard) {
            Some((_, positions)) => positions.push(position),
            None => groups.push((route.clone(), vec![position])),
        }
    }
    groups
}

impl Txn {
    /// Values at the statement's snapshot, own writes first. One for each key, in order.
    #[boxed::future]
    pub async fn get(&mut self, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>> {
        let read_ts = if keys.iter().all(|key| self.buffer.get(key).is_some()) { 0 } else { self.snapshot().await?.0 };
        keys.iter().for_each(|key| self.note_key_read(key));
        self.get_at(keys, read_ts).await
    }

    /// The latest committed value of one key, or the own write. For a READ COMMITTED statement that reads nothing
    /// else: it needs no timestamp.
    #[boxed::future]
    pub async fn get_latest(&mut self, key: &Bytes) -> Result<Option<Bytes>> {
        Ok(self.latest_version(key).await?.map(|(value, _)| value))
    }

    /// The same with its commit timestamp, which is zero for an own write.
    #[boxed::future]
    pub async fn latest_version(&mut self, key: &Bytes) -> Result<Option<(Bytes, Timestamp)>> {
        if let Some(own) = self.buffer.get(key) {
            return Ok(own.clone().map(|own| (own, Timestamp::ZERO)));
        }
        let version = match self.locks.prefetched.confirmed(key) {
            Some(version) => version.clone(),
            None => {
                self.locks.prefetched.forget(key);
                self.client.newest_version(key, self.read_id()).await?
            }
        };
        self.observed = self.observed.max(Timestamp(version.commit_ts));
        Ok(version.present.then_some((version.value, Timestamp(version.commit_ts))))
    }

    /// Values as committed now, whatever the transaction's snapshot, own writes first. Several are seen as of one moment,
    /// which must not lie before what others have been told is committed: a shard alone may know only of an older one.
    #[boxed::future]
    pub async fn get_newest(&mut self, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>> {
        self.snapshot_if_validated().await?;
        keys.iter().for_each(|key| self.note_key_read(key));
        let read_ts = if keys.len() > 1 { self.client.timestamp().await?.0 } else { 0 };
        self.get_at(keys, read_ts).await
    }

    /// Values as of the same moment as a scan, own writes first: the rows that the entries of an index lead to.
    #[boxed::future]
    pub async fn get_beside(&mut self, scanner: &Scanner, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>> {
        keys.iter().for_each(|key| self.note_key_read(key));
        self.get_at(keys, scanner.read_ts).await
    }

    async fn get_at(&mut self, keys: &[Bytes], read_ts: u64) -> Result<Vec<Option<Bytes>>> {
        let values = keys.iter().map(|key| self.buffer.get(key).cloned()).collect();
        let fetched = fetch_missing(&self.client, self.read_at(read_ts), keys, values).await?;
        self.observed = self.observed.max(fetched.newest);
        Ok(fetched.values)
    }
}

/// What was read.
pub(crate) struct Fetched {
    pub(crate) values: Vec<Option<Bytes>>,
    /// Commit timestamp of the newest version among them.
    newest: Timestamp,
}

/// Fetches the values that are not known yet, following ranges as they move.
pub(crate) async fn fetch_missing(
    client: &Client,
    at: ReadAt,
    keys: &[Bytes],
    mut values: Vec<Option<Option<Bytes>>>,
) -> Result<Fetched> {
    let (mut attempts, mut newest) = (Attempts::default(), Timestamp::ZERO);
    loop {
        client.check_snapshot(at.ts)?;
        let missing = keys.iter().enumerate().filter(|(i, _)| values[*i].is_none());
        let groups = group_by_route(client, missing);
        let mut parts = Vec::with_capacity(groups.len());
        for (route, positions) in &groups {
            parts.extend(positions.chunks(GET_KEYS_MAX).map(|chunk| (route, chunk)));
        }
        let wanted = |chunk: &[usize]| chunk.iter().map(|i| keys[*i].clone()).collect();
        let requests = parts.iter().map(|(route, chunk)| fetch(client, route, at, wanted(chunk))).collect();
        let mut stale = None;
        for ((_, chunk), answer) in parts.iter().zip(fan_out(requests).await) {
            match answer? {
                Routed::Done(versions) => {
                    for (i, version) in chunk.iter().zip(versions) {
                        newest = newest.max(Timestamp(version.commit_ts));
                        values[*i] = Some(version.present.then_some(version.value));
                    }
                }
                Routed::Stale(reason) => stale = Some(reason),
            }
        }
        match stale {
            None => {
                let values = values.into_iter().map(Option::unwrap_or_default).collect();
                return Ok(Fetched { values, newest });
            }
            Some(reason) => client.reroute(&mut attempts, reason).await?,
        }
    }
}

async fn fetch(client: &Client, route: &Route, at: ReadAt, keys: Vec<Bytes>) -> Result<Routed<Vec<kv::Version>>> {
    let count = keys.len();
    match client.send_read(route, at, request::Body::Get(kv::Get { keys, read_ts: at.ts, deleted_since: 0 })).await? {
        Routed::Done(response::Body::Get(got)) if got.versions.len() == count => Ok(Routed::Done(got.versions)),
        Routed::Done(_) => Err(unexpected("Get")),
        Routed::Stale(reason) => Ok(Routed::Stale(reason)),
    }
}

/// The span that holds just this key.
pub(crate) fn point_span(key: &Bytes) -> kv::Span {
    kv::Span { start: key.clone(), end: proto::after_prefix(key) }
}
