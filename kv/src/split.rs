//! Splitting shards: at given keys, or where their leaders find it best.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use proto::{
    ClusterVersion, ShardId, TxnId,
    kv::{self, request, response},
    meta::PinBorders,
};
use sql_error::SqlState;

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

impl Client {
    /// Splits shards so that each of these keys starts one, and pins those borders.
    #[boxed::future]
    pub async fn split_at(&self, keys: &[Bytes]) -> Result<()> {
        let mut attempts = Attempts::default();
        loop {
            self.refresh_ranges().await?;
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
            for (route, mut at) in splits.into_values() {
                at.sort_unstable();
                at.dedup();
                if let Routed::Stale(reason) = self.split_route(&route, at, false).await? {
                    self.reroute(&mut attempts, reason).await?;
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
        let split = match route.epoch.0 == epoch {
            true => Some(self.split_route(&route, chosen.keys, by != SplitBy::Order).await?),
            false => None,
        };
        self.refresh_ranges().await?;
        match split {
            Some(Routed::Done(shards)) => Ok(shards),
            Some(Routed::Stale(_)) | None => Err(changed_meanwhile(shard)),
        }
    }

    /// Splits one shard and tells meta.
    async fn split_route(&self, route: &Route, at: Vec<Bytes>, automatic: bool) -> Result<Routed<Vec<ShardId>>> {
        let count = at.len() as u64;
        let first = self.meta().allocate_shards(count).await?;
        let new_shards = first..first + count;
        let split = kv::Split { at, new_shards: new_shards.clone().collect(), automatic, first_leader: 0 };
        if let Routed::Stale(reason) = self.send(route, TxnId::default(), request::Body::Split(split)).await? {
            return Ok(Routed::Stale(reason));
        }
        let parts = std::iter::once(route.shard.0).chain(new_shards.clone());
        let described = parts.map(|shard| self.describe(route.node, ShardId(shard)));
        let ranges = stream::iter(described).buffered(DESCRIBED_MAX).try_collect().await?;
        self.put_ranges(ranges).await?;
        Ok(Routed::Done(new_shards.map(ShardId).collect()))
    }
}

/// 55006: another change of a shard came first.
pub(crate) fn changed_meanwhile(shard: ShardId) -> Error {
    Error::Refused { state: SqlState::ObjectInUse, message: format!("shard {} was changed meanwhile", shard.0) }
}
