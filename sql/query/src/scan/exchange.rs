//! Joins whose sides lie at different shards, computed by the nodes instead of the coordinator.
//!
//! In a *broadcast* join each fragment of the large side reads all of the small one. In a *shuffle* join each of several nodes
//! reads, of both sides, the rows whose key falls into its bucket.
//!
//! Rows are pulled: a side is scanned once for each reader, which is cheap from the columnar cache. In return nodes keep no state
//! for each other, and each part of the join can be computed again by itself.

use std::{collections::BTreeSet, sync::Arc};

use catalog::ColumnId;
use datafusion::{
    physical_expr::PhysicalExprRef,
    physical_plan::{ExecutionPlan, filter::FilterExec},
};
use fragment::{InBucket, ScanColumn, ScanLeaf, ScanSpec, is_encodable};
use proto::{ClusterVersion, NodeId};
use sql_error::SqlResult;
use types::{Datum, Oid};

use super::{
    ShardScan, ShardScanExec,
    parts::one_route,
    shard_scan::{LARGE_ROWS, Plan},
};
use crate::context::failed;

/// Nodes of one shuffle join, each of which has both sides scanned.
const WORKERS_MAX: usize = 8;
/// Fragments that the exchanges of one fragment may name.
const SOURCES_MAX: usize = 256;
/// Estimated rows up to which a side is broadcast, and from which both are shuffled.
const BROADCAST_ROWS_MAX: f64 = 5.0 * LARGE_ROWS;

/// Where a leaf's rows come from.
#[derive(Clone, Debug)]
pub(crate) struct Exchange {
    pub(super) source: ShardScanExec,
    /// By which rows are shuffled; none for a broadcast.
    keys: Vec<PhysicalExprRef>,
}

/// A side of a join.
pub(crate) struct Side<'a> {
    pub scan: &'a ShardScanExec,
    pub types: &'a [Oid],
    pub keys: Vec<PhysicalExprRef>,
    /// Estimated rows that the scan gives.
    pub rows: f64,
}

impl Exchange {
    /// The rows for one of so many parts.
    pub(super) fn of_part(&self, part: usize, parts: usize) -> SqlResult<ShardScanExec> {
        self.source.with_operator(|plan| {
            if self.keys.is_empty() {
                return Ok(plan);
            }
            let test = InBucket { keys: self.keys.clone(), bucket: part as u8, buckets: parts as u8 };
            Ok(Arc::new(FilterExec::try_new(Arc::new(test), plan).map_err(failed)?))
        })
    }
}

impl Side<'_> {
    /// The join of this built side with another one at the nodes, if that pays. A broadcast cannot tell which built rows have a partner.
    pub(crate) fn joined(
        &self,
        probe: &Self,
        may_broadcast: bool,
        join: impl Fn(Plan, Plan) -> SqlResult<Plan>,
    ) -> SqlResult<Option<ShardScanExec>> {
        let (statement, (built, probed)) = (self.scan.statement(), (self.scan.scan(), probe.scan.scan()));
        let client = &statement.queries.client;
        let is_allowed = client.cluster_version() >= ClusterVersion::EXCHANGES && !statement.view.has_writes();
        if !is_allowed
            || probe.rows < LARGE_ROWS
            || !built.workers.is_empty()
            || sources(built) + sources(probed) > SOURCES_MAX
        {
            return Ok(None);
        }
        let map = client.ranges();
        let routes = || probed.parts.iter().filter_map(|part| one_route(part, &map));
        let is_far = statement.queries.near_joins
            || !probed.workers.is_empty()
            || routes().any(|route| !client.is_near(route.node));
        let sides = if !Self::is_shuffled(self.rows) {
            let pays = is_far && built.rows * probed.parts.len() as f64 <= probed.rows;
            (may_broadcast && pays).then(|| (self.exchanged(probed.parts.len(), &[]), probe.scan.clone()))
        } else {
            let routes = routes().chain(built.parts.iter().filter_map(|part| one_route(part, &map)));
            let nodes: BTreeSet<NodeId> = routes.flat_map(|route| route.replicas.to_vec()).collect();
            let nodes: Vec<NodeId> = nodes.into_iter().take(WORKERS_MAX).collect();
            let can = nodes.len() > 1 && probed.workers.is_empty() && self.can_shuffle()? && probe.can_shuffle()?;
            can.then(|| (self.exchanged(nodes.len(), &nodes), probe.exchanged(nodes.len(), &nodes)))
        };
        sides.map(|(built, probed)| built.joined_by_part(&probed, join)).transpose()
    }

    /// Whether a built side of so many rows is shuffled rather than broadcast.
    pub(crate) fn is_shuffled(rows: f64) -> bool {
        rows > BROADCAST_ROWS_MAX
    }

    fn can_shuffle(&self) -> SqlResult<bool> {
        let (schema, exchange) = (self.scan.schema(), Exchange { source: self.scan.clone(), keys: self.keys.clone() });
        let takes = |key: &PhysicalExprRef| key.data_type(&schema).is_ok_and(|key| InBucket::takes(&key));
        Ok(self.keys.iter().all(takes) && is_encodable(exchange.of_part(0, 1)?.fragment()))
    }

    /// A scan of so many parts that reads this side through an exchange: shuffled to `workers`, or without any broadcast.
    fn exchanged(&self, parts: usize, workers: &[NodeId]) -> ShardScanExec {
        let schema = self.scan.schema();
        let column = |oid: &Oid| ScanColumn { id: ColumnId(0), oid: *oid, missing: Datum::Null };
        let columns =
            schema.fields().iter().map(|field| field.name().clone()).zip(self.types.iter().map(column)).collect();
        let keys = if workers.is_empty() { Vec::new() } else { self.keys.clone() };
        let scan = ShardScan {
            leaves: vec![Some(Exchange { source: self.scan.in_parallel(), keys })],
            workers: workers.to_vec(),
            ..ShardScan::of_table(vec![Vec::new(); parts], None, self.scan.scan().rows)
        };
        let leaf = ScanLeaf::new(Arc::new(ScanSpec { columns, ..ScanSpec::default() }));
        ShardScanExec::new(Arc::clone(self.scan.statement()), Arc::new(scan), Arc::new(leaf))
    }
}

/// Fragments that reading a scan once takes.
fn sources(scan: &ShardScan) -> usize {
    scan.parts.len() * (1 + scan.exchanges().map(|exchange| sources(exchange.source.scan())).sum::<usize>())
}
