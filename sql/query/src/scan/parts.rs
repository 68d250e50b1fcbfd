//! What the fragments of a scan read: for each shard the spans of every table in it.

use access::relation_counts::Counted;
use proto::{NodeId, cuts_slot, kv as wire};

use super::exchange::Exchange;

/// What one fragment reads: the spans of each of its leaves.
pub(crate) type Part = Vec<Vec<wire::Span>>;

/// What is scanned.
#[derive(Clone, Debug)]
pub(crate) struct ShardScan {
    /// For each leaf of the fragment, the scan whose rows it reads if it is an exchange. Such a leaf has no spans.
    pub leaves: Vec<Option<Exchange>>,
    /// Estimated rows that all leaves read.
    pub rows: f64,
    /// Of a shuffle join, the node that computes each part.
    pub workers: Vec<NodeId>,
    /// For whom the rows are counted that shards read. Of a join they tell only the sum.
    pub counted: Option<Counted>,
    /// One for each shard.
    pub parts: Vec<Part>,
}

/// What is known of a join of two scans.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Meeting {
    /// Rows that match are in the same shard.
    pub(crate) colocated: bool,
    /// Nothing comes of a shard where the left side has no rows; the same of the right side.
    pub(crate) needs: (bool, bool),
}

/// Which parts of two scans a part of their join reads, by their places.
#[derive(Clone, Debug)]
pub(super) struct Pair {
    pub(super) left: Option<usize>,
    pub(super) right: Option<usize>,
    /// Where both are.
    pub(super) route: kv::Route,
}

impl ShardScan {
    /// Of one table, with the spans of each shard.
    pub(crate) fn of_table(spans: Vec<Vec<wire::Span>>, counted: Option<Counted>, rows: f64) -> Self {
        Self {
            leaves: vec![None],
            rows,
            workers: Vec::new(),
            counted,
            parts: spans.into_iter().map(|spans| vec![spans]).collect(),
        }
    }

    pub(super) fn exchanges(&self) -> impl Iterator<Item = &Exchange> {
        self.leaves.iter().flatten()
    }

    /// The parts of a join of two scans such that each lies in one shard. `None` if there are no such parts: rows that match may
    /// be in different shards, unless all of both lie in one.
    pub(super) fn pairs(&self, right: &Self, meeting: Meeting, ranges: &kv::RangeMap) -> Option<Vec<Pair>> {
        let mut pairs: Vec<Pair> = Vec::with_capacity(self.parts.len());
        for (at, part) in self.parts.iter().enumerate() {
            let route = one_route(part, ranges)?;
            if pairs.iter().any(|pair| pair.route.shard == route.shard) {
                return None;
            }
            pairs.push(Pair { left: Some(at), right: None, route });
        }
        for (at, part) in right.parts.iter().enumerate() {
            let route = one_route(part, ranges)?;
            match pairs.iter_mut().find(|pair| pair.route.shard == route.shard) {
                Some(pair) if pair.right.is_none() => pair.right = Some(at),
                Some(_) => return None,
                None => pairs.push(Pair { left: None, right: Some(at), route }),
            }
        }
        let cuts_slots = |pair: &Pair| cuts_slot(&pair.route.start) || cuts_slot(&pair.route.end);
        if pairs.len() > 1 && (!meeting.colocated || pairs.iter().any(cuts_slots)) {
            return None;
        }
        let (needs_left, needs_right) = meeting.needs;
        pairs.retain(|pair| (pair.left.is_some() || !needs_left) && (pair.right.is_some() || !needs_right));
        (!pairs.is_empty()).then_some(pairs)
    }

    /// The leaves of both, part by part.
    pub(super) fn joined(&self, right: &Self) -> Self {
        let both = |(left, right): (&Part, &Part)| [left.clone(), right.clone()].concat();
        Self {
            leaves: [&self.leaves[..], &right.leaves].concat(),
            rows: self.rows + right.rows,
            workers: [&self.workers, &right.workers]
                .into_iter()
                .max_by_key(|nodes| nodes.len())
                .cloned()
                .unwrap_or_default(),
            counted: None,
            parts: self.parts.iter().zip(&right.parts).map(both).collect(),
        }
    }

    /// Parts in another order; `None` stands for one without rows.
    pub(super) fn arranged(&self, places: &[Option<usize>]) -> Self {
        let nothing = || vec![Vec::new(); self.leaves.len()];
        let part = |place: &Option<usize>| place.map_or_else(nothing, |at| self.parts[at].clone());
        Self { parts: places.iter().map(part).collect(), ..self.clone() }
    }
}

/// The route of the shard that holds all of a part.
pub(super) fn one_route(part: &[Vec<wire::Span>], ranges: &kv::RangeMap) -> Option<kv::Route> {
    let mut found: Option<kv::Route> = None;
    for span in part.iter().flatten() {
        let [(route, _)] = &ranges.routes(span)[..] else { return None };
        if found.as_ref().is_some_and(|found| found.shard != route.shard) {
            return None;
        }
        found = Some(route.clone());
    }
    found
}
