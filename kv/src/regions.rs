//! This node's region, and snapshots that are taken within it.
//!
//! Reads at any timestamp that the oracle has reached are consistent. The oracle is needed only to make them fresh, and for some
//! shards the greatest of their high-water marks does that too. Such a *local snapshot* may be stale for any other shard.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use arc_swap::ArcSwap;
use proto::{
    ClusterVersion, NodeId, Timestamp, TxnId,
    kv::{self, request, response},
};

use crate::{
    Client, Result, Route,
    client::{Routed, unexpected},
    fan_out::fan_out,
};

/// Shards that are asked for one snapshot. More requests would burden the region more than one far call delays the statement.
const ASKED_SHARDS_MAX: usize = 256;

#[derive(Default)]
pub struct Regions {
    own: ArcSwap<Option<String>>,
    /// The nodes of that region.
    home: ArcSwap<BTreeSet<NodeId>>,
    are_several: AtomicBool,
}

impl Regions {
    /// Notes the regions of the members, and this node's.
    pub fn learn<'r>(&self, members: impl Iterator<Item = (NodeId, Option<&'r str>)>, own: Option<&str>) {
        let named = members.filter(|(_, region)| region.is_some() && own.is_some());
        let (home, far): (Vec<_>, Vec<_>) = named.partition(|(_, region)| *region == own);
        self.own.store(Arc::new(own.map(str::to_owned)));
        self.home.store(Arc::new(home.into_iter().map(|(node, _)| node).collect()));
        self.are_several.store(!far.is_empty(), Relaxed);
    }

    /// This node's region.
    pub fn own(&self) -> Option<String> {
        Option::clone(&self.own.load())
    }

    /// Whether some member is in another region than this node.
    pub fn are_several(&self) -> bool {
        self.are_several.load(Relaxed)
    }

    pub(crate) fn is_home(&self, node: NodeId) -> bool {
        self.are_several() && self.home.load().contains(&node)
    }
}

/// A snapshot that is fresh for some spans. `None` if the oracle is as near, or some shard is neither led nor leased in this region.
pub(crate) async fn local_snapshot(client: &Client, spans: &[kv::Span]) -> Result<Option<Timestamp>> {
    if spans.is_empty() || client.cluster_version() < ClusterVersion::REGIONS || client.meta().try_timestamp().is_some()
    {
        return Ok(None);
    }
    let (map, mut snapshot, mut asked) = (client.ranges(), Timestamp::ZERO, BTreeMap::new());
    for (route, _) in spans.iter().flat_map(|span| map.routes(span)) {
        match client.read_leases().declared(&route) {
            Some(lease) => snapshot = snapshot.max(lease.high_water),
            None if client.regions().is_home(route.node) && asked.len() < ASKED_SHARDS_MAX => {
                drop(asked.insert(route.shard, route))
            }
            None => return Ok(None),
        }
    }
    for mark in fan_out(asked.values().map(|route| high_water(client, route)).collect()).await {
        let Some(mark) = mark? else { return Ok(None) };
        snapshot = snapshot.max(mark);
    }
    Ok(Some(snapshot.max(client.meta().latest_timestamp())))
}

async fn high_water(client: &Client, route: &Route) -> Result<Option<Timestamp>> {
    match client.send(route, TxnId::default(), request::Body::FindHighWater(kv::Done {})).await? {
        Routed::Done(response::Body::HighWater(mark)) => Ok((mark.ts != 0).then_some(Timestamp(mark.ts))),
        Routed::Done(_) => Err(unexpected("FindHighWater")),
        Routed::Stale(_) => Ok(None),
    }
}

/// What the running statement reads at its snapshot.
#[derive(Default)]
pub(crate) enum ReadScope {
    #[default]
    Anything,
    Spans(Vec<kv::Span>),
    /// It has taken a local snapshot for its spans.
    Taken,
}
