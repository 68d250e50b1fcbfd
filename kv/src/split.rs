//! Splitting shards: at given keys, or where their leaders find it best.

use std::{collections::BTreeMap, ops::Range};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use proto::{
    ClusterVersion, ShardId, TxnId,
    kv::{self, request, response},
    meta::PinBorders,
};
use sql_error::SqlState;
use telemetry::round_trips;
use tokio::sync::oneshot;

use crate::{
    Attempts, Client, Error, Result, Route,
    client::{Routed, unexpected},
};

/// Shards that a node is asked about at once.
const DESCRIBED_MAX: usize = 64;

/// What a split is to divide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SplitBy {
    /// The bytes, into parts well below this size.
    Size(u64),
    /// The requests, in half.
    Load,
    /// The bytes, in half. Unlike the others, this border is pinned.
    Order,
}

/// Shard ids that a node takes beyond those that it needs, where the meta group's leader is a round trip away.
const SPARE_IDS: u64 = 64;

/// Shard ids that this process has taken and not used.
#[derive(Default)]
pub(crate) struct ShardIds(Mutex<Range<u64>>);

impl ShardIds {
    async fn take(&self, client: &Client, count: u64) -> Result<Range<u64>> {
        if let Some(kept) = self.take_kept(count) {
            return Ok(kept);
        }
        let spare = if client.meta().try_timestamp().is_some() { 0 } else { SPARE_IDS };
        let first = client.meta().allocate_shards(count + spare).await?;
        *self.0.lock() = first + count..first + count + spare;
        Ok(first..first + count)
    }

    fn take_kept(&self, count: u64) -> Option<Range<u64>> {
        let mut left = self.0.lock();
        let taken = Some(left.start..left.start + count).filter(|taken| taken.end <= left.end)?;
        left.start = taken.end;
        Some(taken)
    }
}

impl Client {
    /// Splits shards so that each of these keys starts one, and pins those borders.
    #[boxed::future]
    pub async fn split_at(&self, keys: &[Bytes]) -> Result<()> {
        self.split_and_notify(keys, None).await
    }

    /// The same. If one command makes all boundaries, `applied` gets the round trips so far before the range map is told.
    pub(crate) async fn split_and_notify(
        &self,
        keys: &[Bytes],
        mut applied: Option<oneshot::Sender<u64>>,
    ) -> Result<()> {
        // A shard refuses a split by an old map. Nobody would refuse a boundary that only an old map has.
        if keys.iter().any(|key| self.ranges().route(key).start == *key) {
            self.refresh_ranges().await?;
        }
        let mut attempts = Attempts::default();
        loop {
            let mut splits: BTreeMap<ShardId, (Route, Vec<Bytes>)> = BTreeMap::new();
            let mut unpinned = Vec::new();
            for key in keys {
                let route = self.ranges().route(key).clone();
                if route.start != *key {
                    splits.entry(route.shard).or_insert_with(|| (route, Vec::new())).1.push(key.clone());
                } else if route.automatic {
                    unpinned.push(key.clone());
                }
            }
            if !unpinned.is_empty() {
                self.meta().cluster().pin_borders(PinBorders { keys: unpinned, pinned: true }).await?;
            }
            if splits.is_empty() {
                return Ok(());
            }
            let is_single = splits.len() == 1;
            for (route, mut at) in splits.into_values() {
                at.sort_unstable();
                at.dedup();
                match self.send_split(&route, at, false).await? {
                    Routed::Done(new_shards) => {
                        if let Some(applied) = applied.take_if(|_| is_single) {
                            let _gone = applied.send(round_trips::count());
                        }
                        self.publish_split(&route, &new_shards).await?;
                    }
                    Routed::Stale(reason) => self.reroute(&mut attempts, reason).await?,
                }
            }
        }
    }

    /// Splits a shard at keys that its leader chooses. Answers the new shards.
    #[boxed::future]
    pub async fn split_shard(&self, shard: ShardId, by: SplitBy) -> Result<Vec<ShardId>> {
        self.require_version(ClusterVersion::SELF_SHARDING, "splitting a shard")?;
        let epoch = self.shard_at_leader(shard).await?.range.unwrap_or_default().epoch;
        let max_bytes = if let SplitBy::Size(max_bytes) = by { max_bytes } else { 0 };
        let choose = kv::ChooseSplit { by_load: by == SplitBy::Load, max_bytes };
        let response::Body::SplitKeys(chosen) = self.to_leader(shard, request::Body::ChooseSplit(choose)).await? else {
            return Err(unexpected("ChooseSplit"));
        };
        if chosen.keys.is_empty() {
            let message = format!("shard {} has no key at which it can be split", shard.0);
            return Err(Error::Refused { state: SqlState::ObjectNotInPrerequisiteState, message });
        }
        let route = self.route_of(shard).await?;
        // A new shard serves only after a flush, which is short if one has just ended. A node that fails this holds nobody up.
        let _flushed = self.flush_replicas(&route.replicas, shard, None).await;
        if route.epoch.0 == epoch
            && let Routed::Done(new_shards) = self.send_split(&route, chosen.keys, by != SplitBy::Order).await?
        {
            self.publish_split(&route, &new_shards).await?;
            return Ok(new_shards);
        }
        self.refresh_ranges().await?;
        Err(changed_meanwhile(shard))
    }

    /// Splits one shard. Answers the new ones.
    async fn send_split(&self, route: &Route, at: Vec<Bytes>, automatic: bool) -> Result<Routed<Vec<ShardId>>> {
        let new_shards = self.inner.shard_ids.take(self, at.len() as u64).await?;
        let split = kv::Split { at, new_shards: new_shards.clone().collect(), automatic, first_leader: 0 };
        Ok(match self.send(route, TxnId::default(), request::Body::Split(split)).await? {
            Routed::Done(_) => Routed::Done(new_shards.map(ShardId).collect()),
            Routed::Stale(reason) => Routed::Stale(reason),
        })
    }

    /// Enters the parts of a split shard in the range map, and reads that.
    async fn publish_split(&self, route: &Route, new_shards: &[ShardId]) -> Result<()> {
        let parts = std::iter::once(&route.shard).chain(new_shards);
        let described: Vec<_> = parts.map(|shard| self.describe(route.node, *shard)).collect();
        self.put_ranges(stream::iter(described).buffered(DESCRIBED_MAX).try_collect().await?).await?;
        self.refresh_ranges().await
    }
}

/// 55006: another change of a shard came first.
pub(crate) fn changed_meanwhile(shard: ShardId) -> Error {
    Error::Refused { state: SqlState::ObjectInUse, message: format!("shard {} was changed meanwhile", shard.0) }
}
