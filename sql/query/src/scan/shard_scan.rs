//! Runs one fragment at every shard that holds a part of a scan.
//!
//! Each partition is the part of one shard (`PartitionReader`). How far a shard runs ahead of the reader is bounded by the
//! transport.

use std::{fmt, sync::Arc};

use datafusion::{
    common::{Result, tree_node::TreeNodeRecursion},
    execution::{SendableRecordBatchStream, TaskContext},
    physical_expr::{EquivalenceProperties, PhysicalExpr},
    physical_plan::{
        DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties, ReplaceChildrenOptions,
        execution_plan::{Boundedness, ChildrenPropertiesMode, EmissionType},
        metrics::{ExecutionPlanMetricsSet, MetricBuilder, MetricsSet},
        stream::RecordBatchStreamAdapter,
    },
};
use fragment::to_datafusion;
use proto::{SqlError, SqlResult};

use super::{
    figures::Figures,
    partition::PartitionReader,
    parts::{Meeting, Pair, ShardScan},
};
use crate::context::{Statement, failed};

/// A scan with the plan that the shards run over their rows.
#[derive(Clone, Debug)]
pub(crate) struct ShardScanExec {
    statement: Arc<Statement>,
    scan: Arc<ShardScan>,
    /// The plan; its leaf names the columns, its spans are put in for each fragment.
    fragment: Arc<dyn ExecutionPlan>,
    /// The same of a join, over scans of its sides with the same parts: for parts that turn out not to lie in one shard any more.
    apart: Option<Arc<dyn ExecutionPlan>>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
    figures: Figures,
}

impl ShardScanExec {
    pub(crate) fn new(statement: Arc<Statement>, scan: Arc<ShardScan>, fragment: Arc<dyn ExecutionPlan>) -> Self {
        let properties = PlanProperties::new(
            EquivalenceProperties::new(fragment.schema()),
            Partitioning::UnknownPartitioning(scan.parts.len()),
            EmissionType::Incremental,
            Boundedness::Bounded,
        );
        Self {
            statement,
            scan,
            fragment,
            apart: None,
            properties: Arc::new(properties),
            metrics: ExecutionPlanMetricsSet::new(),
            figures: Figures::default(),
        }
    }

    /// The same scan with one operator more at the shards.
    pub(crate) fn with_operator(
        &self,
        operator: impl Fn(Arc<dyn ExecutionPlan>) -> SqlResult<Arc<dyn ExecutionPlan>>,
    ) -> SqlResult<Self> {
        let fragment = operator(Arc::clone(&self.fragment))?;
        let apart = self.apart.clone().map(operator).transpose()?;
        Ok(Self { apart, ..Self::new(Arc::clone(&self.statement), Arc::clone(&self.scan), fragment) })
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
        let pairs = self.scan.pairs(&right.scan, meeting, &queries.client.ranges());
        let is_far = |pair: &Pair| queries.near_joins || !queries.client.is_near(pair.route.node);
        let Some(pairs) = pairs.filter(|pairs| pairs.iter().any(is_far)) else { return Ok(None) };
        let left = self.arranged(&pairs.iter().map(|pair| pair.left).collect::<Vec<_>>())?;
        let right = right.arranged(&pairs.iter().map(|pair| pair.right).collect::<Vec<_>>())?;
        let scan = left.scan.joined(&right.scan);
        let fragment = join(Arc::clone(&left.fragment), Arc::clone(&right.fragment))?;
        let apart = Some(join(Arc::new(left), Arc::new(right))?);
        Ok(Some(Self { apart, ..Self::new(Arc::clone(&self.statement), Arc::new(scan), fragment) }))
    }

    /// The same with its parts in another order; `None` stands for one without rows.
    fn arranged(&self, places: &[Option<usize>]) -> SqlResult<Self> {
        let apart = self.apart.as_ref().map(|apart| arranged(apart, places)).transpose()?;
        let scan = Arc::new(self.scan.arranged(places));
        Ok(Self { apart, ..Self::new(Arc::clone(&self.statement), scan, Arc::clone(&self.fragment)) })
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
        self.apart.is_some()
    }

    /// One part of a join, to be computed here.
    pub(super) fn apart(&self, part: usize) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let apart = self.apart.as_ref().ok_or_else(|| SqlError::internal("a scan of one table is no join"))?;
        arranged(apart, &[Some(part)])
    }

    pub(super) fn scan(&self) -> &ShardScan {
        &self.scan
    }

    /// What its fragments have cost.
    pub(crate) fn figures(&self) -> &Figures {
        &self.figures
    }
}

/// A plan with its scans' parts in another order.
fn arranged(plan: &Arc<dyn ExecutionPlan>, places: &[Option<usize>]) -> SqlResult<Arc<dyn ExecutionPlan>> {
    if let Some(scan) = plan.downcast_ref::<ShardScanExec>() {
        return Ok(Arc::new(scan.arranged(places)?));
    }
    let children = plan.children().into_iter().map(|child| arranged(child, places)).collect::<SqlResult<Vec<_>>>()?;
    Arc::clone(plan)
        .replace_children(children, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
        .map_err(failed)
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
