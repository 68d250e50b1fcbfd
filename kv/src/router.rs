//! The cached range map: which shard and node a key belongs to.
//!
//! The cache may be old. A shard that no longer holds a key answers with a stale epoch, whereupon the changes of the map are
//! read and the request is grouped anew. A replica that does not lead says who does, and only that is noted. Loading the map is
//! one atomic read, so routing costs a binary search.

use std::sync::Arc;

use arc_swap::ArcSwap;
use bytes::Bytes;
use proto::{
    Epoch, NodeId, ShardId,
    kv::Span,
    meta::{RangeDescriptor, Ranges},
};

use crate::{Error, MetaClient, Result, Tile, Tiling};

/// Where one contiguous key range lives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// First key.
    pub start: Bytes,
    /// First key after the range; empty for the end of the key space.
    pub end: Bytes,
    /// Its shard.
    pub shard: ShardId,
    /// The shard's epoch.
    pub epoch: Epoch,
    /// The node to ask: its leader, as far as known.
    pub node: NodeId,
    /// The position among `replicas` that the search for a leader has reached.
    pub searched: usize,
    /// The nodes that have a replica.
    pub replicas: Arc<[NodeId]>,
    /// The nodes with a replica that does not vote.
    pub learners: Option<Arc<[NodeId]>>,
    /// Whether the border at its start may be merged away.
    pub automatic: bool,
    /// Whether it has a replication factor or a placement rule of its own.
    pub is_placed: bool,
    /// Whether an operator has it refuse writes.
    pub is_read_only: bool,
    /// Whether that rule keeps learners for reads, and whether it asks for read leases.
    pub(crate) has_read_replicas: bool,
    pub has_read_leases: bool,
}

impl Tile for Route {
    fn start(&self) -> &Bytes {
        &self.start
    }

    fn end(&self) -> &Bytes {
        &self.end
    }
}

impl Route {
    /// Whether the key lies in the range.
    pub fn contains(&self, key: &[u8]) -> bool {
        key >= &self.start[..] && (self.end.is_empty() || key < &self.end[..])
    }

    /// Whether all of the span lies in the range.
    pub(crate) fn covers(&self, span: &Span) -> bool {
        span.start >= self.start && (self.end.is_empty() || (!span.end.is_empty() && span.end <= self.end))
    }

    /// The route to take after its node has not served: to the leader that it has named, or else to the next replica in turn.
    ///
    /// The turn does not depend on who was named. A replica that was removed unawares names its last leader for ever, and if that one
    /// is gone, going on from there could lead back to the same replica and never to the others.
    fn redirected(&self, named: Option<NodeId>) -> Self {
        let count = self.replicas.len();
        let in_turn = (1..=count).map(|step| (self.searched + step) % count).map(|at| (self.replicas[at], at));
        let mut choices = named.map(|node| (node, self.searched)).into_iter().chain(in_turn);
        let (node, searched) = choices.find(|(node, _)| *node != self.node).unwrap_or((self.node, self.searched));
        Self { node, searched, ..self.clone() }
    }

    /// The part of `span` inside the range; `None` when they do not meet.
    pub fn clip(&self, span: &Span) -> Option<Span> {
        let start = if span.start > self.start { span.start.clone() } else { self.start.clone() };
        let end = match (self.end.is_empty(), span.end.is_empty()) {
            (true, _) => span.end.clone(),
            (false, true) => self.end.clone(),
            (false, false) => self.end.clone().min(span.end.clone()),
        };
        (end.is_empty() || start < end).then_some(Span { start, end })
    }
}

/// The range map: sorted by start, without gaps, from the empty key to the end of the key space.
#[derive(Clone, Debug, Default)]
pub struct RangeMap {
    routes: Tiling<Route>,
    version: u64,
}

impl RangeMap {
    /// Checks and takes over meta's range map.
    pub fn new(ranges: Vec<RangeDescriptor>) -> Result<Self> {
        Self::default().with_changes(&Ranges { version: 0, ranges })
    }

    /// The parts of ascending spans that each shard has.
    pub fn by_shard(&self, spans: &[Span]) -> Vec<(Route, Vec<Span>)> {
        let mut shards: Vec<(Route, Vec<Span>)> = Vec::new();
        for (route, part) in spans.iter().flat_map(|span| self.routes(span)) {
            match shards.last_mut().filter(|(last, _)| last.shard == route.shard) {
                Some((_, parts)) => parts.push(part),
                None => shards.push((route, vec![part])),
            }
        }
        shards
    }

    /// The map with what has changed since its version. What it knows of leaders stays.
    fn with_changes(&self, changes: &Ranges) -> Result<Self> {
        let mut routes = self.routes.clone();
        for range in &changes.ranges {
            let known = self.routes.at(&range.start).filter(|known| known.shard.0 == range.shard);
            routes.lay(route_of(range, known.map(|known| known.node)));
        }
        let is_ordered = changes.ranges.is_sorted_by(|one, next| !one.end.is_empty() && one.end <= next.start);
        if routes.is_empty() || !is_ordered || !changes.ranges.iter().all(|range| routes.is_seamless_at(&range.start)) {
            return Err(Error::Internal("the range map has a gap or an overlap".to_owned()));
        }
        Ok(Self { routes, version: changes.version })
    }

    /// The route of a key.
    pub fn route(&self, key: &[u8]) -> &Route {
        self.routes.at(key).expect("the map begins with the empty key")
    }

    /// The route of the key at which a scan of the span begins.
    pub(crate) fn first_route(&self, span: &Span, reverse: bool) -> &Route {
        match reverse {
            true => self.routes.before(&span.end).expect("the map begins with the empty key"),
            false => self.route(&span.start),
        }
    }

    /// Routes that meet the span, in key order, each with its part of the span.
    pub fn routes(&self, span: &Span) -> Vec<(Route, Span)> {
        self.within(&span.start, &span.end).filter_map(|route| Some((route.clone(), route.clip(span)?))).collect()
    }

    /// The routes that have keys from `start` up to `end`.
    pub fn within<'a>(&'a self, start: &'a [u8], end: &'a [u8]) -> impl Iterator<Item = &'a Route> {
        self.routes.overlapping(start, end)
    }

    /// Every route in key order.
    pub fn all(&self) -> impl Iterator<Item = &Route> {
        self.routes.iter()
    }
}

fn route_of(range: &RangeDescriptor, leader: Option<NodeId>) -> Route {
    let nodes = |ids: &[u64]| -> Arc<[NodeId]> { ids.iter().copied().map(NodeId).collect() };
    let replicas = nodes(&range.replicas);
    let node = leader.into_iter().chain([NodeId(range.leader)]).find(|node| replicas.contains(node));
    Route {
        searched: 0,
        start: range.start.clone(),
        end: range.end.clone(),
        shard: ShardId(range.shard),
        epoch: Epoch(range.epoch),
        node: node.or(replicas.first().copied()).unwrap_or_default(),
        replicas,
        learners: (!range.learners.is_empty()).then(|| nodes(&range.learners)),
        automatic: range.automatic,
        is_placed: range.replication_factor != 0 || range.rule.is_some(),
        has_read_replicas: range.rule.as_ref().is_some_and(|rule| !rule.read_replicas_in.is_empty()),
        is_read_only: range.read_only,
        has_read_leases: range.rule.as_ref().is_some_and(|rule| rule.read_leases),
    }
}

/// The range map as last read from meta.
///
/// All requests that were under way to a shard hear of a change at once. Only the first has news, and the others must not replace the
/// map by itself: that costs a look at every thread that the process has had.
pub(crate) struct Router {
    map: ArcSwap<RangeMap>,
}

impl Router {
    /// Reads the range map for the first time.
    pub(crate) async fn open(meta: &dyn MetaClient) -> Result<Self> {
        let map = RangeMap::default().with_changes(&meta.ranges_since(0).await?)?;
        Ok(Self { map: ArcSwap::from_pointee(map) })
    }

    pub(crate) fn map(&self) -> arc_swap::Guard<Arc<RangeMap>> {
        self.map.load()
    }

    pub(crate) async fn refresh(&self, meta: &dyn MetaClient) -> Result<()> {
        let version = self.map().version;
        let changes = meta.ranges_since(version).await?;
        if changes.version <= self.map().version {
            return Ok(());
        }
        let mut outcome = Ok(());
        self.map.rcu(|known| match (changes.version > known.version).then(|| known.with_changes(&changes)) {
            Some(Ok(map)) => Arc::new(map),
            Some(Err(error)) => {
                outcome = Err(error);
                Arc::clone(known)
            }
            None => Arc::clone(known),
        });
        outcome
    }

    /// Notes that a route's node does not serve, and whom it has named, unless somebody found another one since the route was taken.
    pub(crate) fn redirect(&self, asked: &Route, named: Option<NodeId>) {
        let is_news = |known: &RangeMap| {
            let route = known.route(&asked.start);
            (route.shard, route.node) == (asked.shard, asked.node)
        };
        if !is_news(&self.map()) {
            return;
        }
        self.map.rcu(|known| {
            if !is_news(known) {
                return Arc::clone(known);
            }
            let mut map = RangeMap::clone(known);
            map.routes.lay(known.route(&asked.start).redirected(named));
            Arc::new(map)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map() -> RangeMap {
        let range = |start: &'static str, end: &'static str, shard| RangeDescriptor {
            shard,
            start: Bytes::from(start),
            end: Bytes::from(end),
            epoch: 1,
            replicas: vec![1],
            ..RangeDescriptor::default()
        };
        RangeMap::new(vec![range("", "g", 1), range("g", "p", 2), range("p", "", 3)]).expect("a map")
    }

    fn span(start: &'static str, end: &'static str) -> Span {
        Span { start: Bytes::from(start), end: Bytes::from(end) }
    }

    #[test]
    fn a_key_belongs_to_the_range_that_starts_at_or_before_it() {
        let map = map();
        for (key, shard) in [("", 1), ("a", 1), ("g", 2), ("o", 2), ("p", 3), ("z", 3)] {
            assert_eq!(map.route(key.as_bytes()).shard, ShardId(shard), "{key}");
        }
    }

    #[test]
    fn a_span_is_cut_at_range_borders() {
        let cut = |start, end| -> Vec<(u64, Span)> {
            map().routes(&span(start, end)).into_iter().map(|(route, part)| (route.shard.0, part)).collect()
        };
        assert_eq!(cut("a", "b"), [(1, span("a", "b"))]);
        assert_eq!(cut("a", "g"), [(1, span("a", "g"))]);
        assert_eq!(cut("h", ""), [(2, span("h", "p")), (3, span("p", ""))]);
        assert_eq!(cut("", ""), [(1, span("", "g")), (2, span("g", "p")), (3, span("p", ""))]);
    }

    #[test]
    fn the_leader_is_found_although_a_removed_replica_names_a_dead_one() {
        for [dead, removed, leader] in [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]] {
            let range = RangeDescriptor { replicas: vec![1, 2, 3], ..RangeDescriptor::default() };
            let first = route_of(&range, Some(NodeId(dead)));
            let next = |route: &Route| Some(route.redirected((route.node.0 == removed).then_some(NodeId(dead))));
            let asked: Vec<u64> = std::iter::successors(Some(first), next).take(4).map(|route| route.node.0).collect();
            assert!(asked.contains(&leader), "{asked:?}");
        }
    }

    #[test]
    fn gaps_and_overlaps_are_refused() {
        let range = |start: &'static str, end: &'static str| RangeDescriptor {
            start: Bytes::from(start),
            end: Bytes::from(end),
            ..RangeDescriptor::default()
        };
        assert!(RangeMap::new(vec![]).is_err());
        assert!(RangeMap::new(vec![range("", "g"), range("h", "")]).is_err());
        assert!(RangeMap::new(vec![range("", "g")]).is_err());
        assert!(RangeMap::new(vec![range("", ""), range("", "")]).is_err());
    }
}
