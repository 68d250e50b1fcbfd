//! Runs one fragment at every shard that holds a part of a scan.
//!
//! Each partition is the part of one shard, or of a large or a small scan some `ranges` (`PartitionReader`).
//! How far a shard runs ahead of the reader is bounded by the
//! transport.

use std::{fmt, sync::Arc};

use datafusion::{
    common::{
        Result,
        tree_node::{TreeNode, TreeNodeRecursion},
    },
    execution::{SendableRecordBatchStream, TaskContext},
    physical_expr::{EquivalenceProperties, PhysicalExpr},
    physical_plan::{
        DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties, ReplaceChildrenOptions,
        execution_plan::{Boundedness, EmissionType},
        metrics::{ExecutionPlanMetricsSet, MetricBuilder, MetricsSet},
        projection::ProjectionExec,
        stream::RecordBatchStreamAdapter,
    },
};
use fragment::{KeyFilters, ScanLeaf, row_by_row, to_datafusion};
use proto::kv as wire;
use sql_error::{SqlError, SqlResult};

use super::{
    figures::Figures,
    partition::PartitionReader,
    parts::{Meeting, Pair, ShardScan},
    ranges,
    request::replace,
};
use crate::{context::Statement, lower::single};

pub(super) type Plan = Arc<dyn ExecutionPlan>;

/// Estimated rows from which a scan is large: reading them one by one takes milliseconds.
pub(crate) const LARGE_ROWS: f64 = 10_000.0;
/// Estimated rows up to which shards share fragments. Their partial results are then small enough to be held and computed again.
const COMBINED_ROWS_MAX: f64 = 50_000.0;

/// A scan with the plan that the shards run over their rows.
#[derive(Clone, Debug)]
pub(crate) struct ShardScanExec {
    statement: Arc<Statement>,
    scan: Arc<ShardScan>,
    /// The plan; its leaf names the columns, its spans are put in for each fragment.
    fragment: Arc<dyn ExecutionPlan>,
    /// The spans of each partition, if these are not the scan's parts.
    ranges: Option<Arc<Vec<Vec<wire::Span>>>>,
    key_filters: KeyFilters,
    /// Its partitions are for all cores.
    is_divided: bool,
    /// One fragment may read several shards of a node.
    pub(super) combines: bool,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
    figures: Figures,
}

impl ShardScanExec {
    pub(crate) fn new(statement: Arc<Statement>, scan: Arc<ShardScan>, fragment: Plan) -> Self {
        Self::in_ranges(statement, scan, fragment, None)
    }

    fn in_ranges(
        statement: Arc<Statement>,
        scan: Arc<ShardScan>,
        fragment: Plan,
        ranges: Option<Arc<Vec<Vec<wire::Span>>>>,
    ) -> Self {
        let properties = Arc::new(PlanProperties::new(
            EquivalenceProperties::new(fragment.schema()),
            Partitioning::UnknownPartitioning(ranges.as_ref().map_or(scan.parts.len(), |ranges| ranges.len())),
            EmissionType::Incremental,
            Boundedness::Bounded,
        ));
        let (key_filters, metrics, figures) = Default::default();
        Self {
            statement,
            scan,
            fragment,
            ranges,
            key_filters,
            is_divided: false,
            combines: false,
            properties,
            metrics,
            figures,
        }
    }

    /// The same scan with one operator more at the shards.
    pub(crate) fn with_operator(&self, operator: impl Fn(Plan) -> SqlResult<Plan>) -> SqlResult<Self> {
        let fragment = operator(Arc::clone(&self.fragment))?;
        Ok(self.with(fragment, self.ranges.clone()))
    }

    fn with(&self, fragment: Plan, ranges: Option<Arc<Vec<Vec<wire::Span>>>>) -> Self {
        let fresh = Self::in_ranges(Arc::clone(&self.statement), Arc::clone(&self.scan), fragment, ranges);
        Self { is_divided: self.is_divided, combines: self.combines, ..fresh }
    }

    /// The same scan of one table with one fragment for several shards of a node, if a fragment would cost more than a shard's
    /// rows. `is_estimated` says that its estimate comes from statistics.
    pub(crate) fn combined(self, is_estimated: bool) -> Self {
        let (client, parts) = (&self.statement.queries.client, &self.scan.parts);
        let combines = parts.len() > 1
            && self.scan.rows <= COMBINED_ROWS_MAX
            && (is_estimated || !client.has_peers())
            && !self.statement.view.past
            && client.cluster_version() >= proto::ClusterVersion::COMBINED_FRAGMENTS
            && !ranges::is_large_in_storage(&self.statement, parts);
        match (combines && self.scan.rows <= LARGE_ROWS)
            .then(|| ranges::by_node(&self.statement, parts, false))
            .flatten()
        {
            Some(ranges) => Self { combines, ..self.with(Arc::clone(&self.fragment), Some(Arc::new(ranges))) },
            None => Self { combines, ..self },
        }
    }

    /// The same for a reader that takes all rows in any order: on all cores, if it is large.
    pub(crate) fn in_parallel(&self) -> Self {
        let (statement, parts) = (&self.statement, &self.scan.parts);
        let divides = !self.is_join()
            && (self.scan.rows >= LARGE_ROWS || (!self.combines && ranges::is_large_in_storage(statement, parts)));
        let ranges = match divides {
            true => ranges::divide(statement, parts),
            false => self.combines.then(|| ranges::by_node(statement, parts, true)).flatten(),
        };
        Self { is_divided: divides && ranges.is_some(), ..self.with(Arc::clone(&self.fragment), ranges.map(Arc::new)) }
    }

    pub(crate) fn is_divided(&self) -> bool {
        self.is_divided
    }

    /// Whether its columns are worth caching. Those of a plain export are not: sending the rows costs more than reading them.
    pub(super) fn is_analytic(&self) -> bool {
        self.is_divided
            || self.statement.columnar == Some(true)
            || self.has(|node| !node.is::<ScanLeaf>() && !node.is::<ProjectionExec>())
    }

    fn has(&self, test: impl Fn(&Plan) -> bool) -> bool {
        self.fragment.exists(|node| Ok(test(node))).unwrap_or_default()
    }

    /// What EXPLAIN says of how a large scan runs.
    pub(crate) fn details(&self) -> impl Iterator<Item = String> {
        let is_columnar = self.is_analytic()
            && self.has(|node| node.downcast_ref::<ScanLeaf>().is_some_and(|leaf| leaf.spec().columnar));
        let lines = [
            (is_columnar && self.scan.rows >= LARGE_ROWS).then(|| "Storage: columnar".to_owned()),
            self.is_shuffled().then(|| format!("Nodes: {}", self.scan.workers.len())),
        ];
        lines.into_iter().flatten()
    }

    /// A join of two scans at the shards, if each of them holds all rows that a row of it may meet. Not where all shards are
    /// led by this node: it would save nothing and keep the scans from running beside each other.
    pub(crate) fn joined(
        &self,
        right: &Self,
        meeting: Meeting,
        join: impl Fn(Arc<dyn ExecutionPlan>, Arc<dyn ExecutionPlan>) -> SqlResult<Arc<dyn ExecutionPlan>>,
    ) -> SqlResult<Option<Self>> {
        let queries = &self.statement.queries;
        // The rows of an exchange have left their slots.
        let colocated = meeting.colocated && self.scan.exchanges().chain(right.scan.exchanges()).next().is_none();
        let meeting = Meeting { colocated, ..meeting };
        let pairs = self.scan.pairs(&right.scan, meeting, &queries.client.ranges());
        let is_far = |pair: &Pair| queries.near_joins || !queries.client.is_near(pair.route.node);
        let Some(pairs) = pairs.filter(|pairs| pairs.iter().any(is_far)) else { return Ok(None) };
        let left = self.arranged(&pairs.iter().map(|pair| pair.left).collect::<Vec<_>>());
        let right = right.arranged(&pairs.iter().map(|pair| pair.right).collect::<Vec<_>>());
        left.joined_by_part(&right, join).map(Some)
    }

    /// Joins each part with the same one of another scan.
    pub(super) fn joined_by_part(&self, right: &Self, join: impl Fn(Plan, Plan) -> SqlResult<Plan>) -> SqlResult<Self> {
        let fragment = join(Arc::clone(&self.fragment), Arc::clone(&right.fragment))?;
        Ok(Self::new(Arc::clone(&self.statement), Arc::new(self.scan.joined(&right.scan)), fragment))
    }

    /// The same with its parts in another order; `None` stands for one without rows.
    fn arranged(&self, places: &[Option<usize>]) -> Self {
        Self::new(Arc::clone(&self.statement), Arc::new(self.scan.arranged(places)), Arc::clone(&self.fragment))
    }

    /// The spans of a partition of a scan of one table.
    pub(super) fn spans(&self, partition: usize) -> &[wire::Span] {
        self.ranges.as_ref().map_or_else(|| &self.scan.parts[partition][0], |ranges| &ranges[partition])
    }

    /// The filters that joins above have for its rows.
    pub(crate) fn key_filters(&self) -> &KeyFilters {
        &self.key_filters
    }

    /// Whether it is a shuffle join.
    pub(crate) fn is_shuffled(&self) -> bool {
        !self.scan.workers.is_empty()
    }

    /// How many shards it reads.
    pub(crate) fn shards(&self) -> usize {
        self.scan.parts.len()
    }

    pub(crate) fn fragment(&self) -> &Arc<dyn ExecutionPlan> {
        &self.fragment
    }

    pub(super) fn statement(&self) -> &Arc<Statement> {
        &self.statement
    }

    pub(super) fn is_join(&self) -> bool {
        self.scan.leaves.len() > 1
    }

    /// One part of a join, to be computed here.
    pub(super) fn apart(&self, part: usize) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let mut leaves = self.scan.leaves.iter().zip(&self.scan.parts[part]);
        replace(&self.fragment, &mut |node| {
            let Some((rows, None)) = row_by_row(node) else { return Ok(None) };
            let scan = match leaves.next().ok_or_else(|| SqlError::internal("a leaf has no spans"))? {
                (Some(exchange), _) => exchange.of_part(part, self.shards())?,
                (None, spans) => Self::new(
                    Arc::clone(&self.statement),
                    Arc::new(ShardScan::of_table(vec![spans.clone()], None, 0.0)),
                    rows,
                ),
            };
            Ok(Some(single(Arc::new(scan))))
        })
    }

    pub(super) fn scan(&self) -> &ShardScan {
        &self.scan
    }

    /// What its fragments have cost.
    pub(crate) fn figures(&self) -> &Figures {
        &self.figures
    }
}

impl DisplayAs for ShardScanExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ShardScan: shards={}", self.scan.parts.len())
    }
}

impl ExecutionPlan for ShardScanExec {
    fn name(&self) -> &'static str {
        "ShardScanExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        Vec::new()
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn replace_children(
        self: Arc<Self>,
        _: Vec<Arc<dyn ExecutionPlan>>,
        _: ReplaceChildrenOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn with_new_children(self: Arc<Self>, _: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn execute(&self, partition: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let rows = MetricBuilder::new(&self.metrics).output_rows(partition);
        let reader = PartitionReader::new(self.clone(), partition, rows);
        let batches = futures::stream::try_unfold(reader, |mut reader| async move {
            let batch = reader.next().await.map_err(to_datafusion)?;
            Ok(batch.map(|batch| (batch, reader)))
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.fragment.schema(), batches)))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
