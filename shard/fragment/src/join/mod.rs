//! The hash join of every plan, at the session's node and at shards. DataFusion's does the joining; this node adds four things.
//!
//! * It spills. The build side is read first; if it does not fit into memory, both sides are partitioned on disk ([`grace`]).
//! * It claims nothing of its rows. DataFusion takes a column that is constant on the nullable side of an outer join for constant
//!   above the join, where it is NULL in other rows, and a sort or aggregate there would rely on an order that is none.
//! * It tells the scans of its probe side which keys it has ([`key_filter`]).
//! * It gives way by time. DataFusion's does after a number of batches, which takes seconds where conditions are costly.
//!
//! A serialized fragment holds DataFusion's join in its place ([`HashJoin::unwrapped`], [`HashJoin::within`]).

mod bucket;
mod grace;
mod key_filter;

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use datafusion::{
    common::{
        DataFusionError, JoinType, NullEquality, Result,
        tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion},
    },
    execution::{SendableRecordBatchStream, TaskContext},
    physical_expr::{EquivalenceProperties, PhysicalExpr},
    physical_plan::{
        DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, Partitioning, PlanProperties,
        ReplaceChildrenOptions, execute_stream,
        execution_plan::{Boundedness, ChildrenPropertiesMode, EmissionType},
        joins::{HashJoinExec, PartitionMode},
        metrics::{ExecutionPlanMetricsSet, MetricBuilder, MetricsSet},
        stream::{EmptyRecordBatchStream, RecordBatchStreamAdapter},
    },
};
use futures::{
    FutureExt, StreamExt, TryStreamExt,
    future::{BoxFuture, Shared},
    stream,
};

pub(crate) use self::key_filter::{Strings, unwidened};
pub use self::{
    bucket::InBucket,
    key_filter::{FilteredNodes, KeyFilter, KeyFilters},
};
use self::{
    grace::{Built, Grace},
    key_filter::{Slot, column_of, push_down},
};
use crate::cooperative::patient;

type Plan = Arc<dyn ExecutionPlan>;

type Building = Shared<BoxFuture<'static, Result<Built, Arc<DataFusionError>>>>;

/// A hash join that builds its left side, which has one partition.
pub struct HashJoin {
    /// Says what is joined and how; it never runs itself.
    join: Arc<HashJoinExec>,
    properties: Arc<PlanProperties>,
    /// The build side, read once for all partitions of the probe side.
    built: OnceLock<Building>,
    /// Keys of the build side that a scan wants a filter of. A copy of the node has none: it may build other rows.
    filters: OnceLock<Vec<(Arc<dyn PhysicalExpr>, Slot)>>,
    metrics: ExecutionPlanMetricsSet,
}

impl HashJoin {
    /// Does what `join` says.
    pub fn new(join: HashJoinExec) -> Self {
        let properties = PlanProperties::new(
            EquivalenceProperties::new(join.schema()),
            Partitioning::UnknownPartitioning(join.right().output_partitioning().partition_count()),
            EmissionType::Incremental,
            Boundedness::Bounded,
        );
        let (built, filters, metrics) = Default::default();
        Self { join: Arc::new(join), properties: Arc::new(properties), built, filters, metrics }
    }

    /// Has the scans of the probe side leave out rows without a partner, unless the join gives these.
    pub fn filter_probe(&self, nodes: FilteredNodes) {
        let (join, probe) = (&self.join, self.join.right());
        let gives_unmatched = matches!(join.join_type(), JoinType::Right | JoinType::Full | JoinType::RightAnti);
        if gives_unmatched || join.null_equality() == NullEquality::NullEqualsNull {
            return;
        }
        let filters = join.on().iter().filter_map(|(built, probed)| {
            // A computed key may be volatile.
            let (column, slot) = (column_of(built).and(column_of(probed))?, Slot::default());
            push_down(probe, column, &slot, nodes).map(|()| (Arc::clone(built), slot))
        });
        self.filters.get_or_init(|| filters.collect());
    }

    /// A plan with each of DataFusion's hash joins replaced.
    pub(crate) fn within(plan: Plan) -> Result<Plan> {
        let replace = |node: Plan| {
            let Some(join) = node.downcast_ref::<HashJoinExec>() else { return Ok(Transformed::no(node)) };
            let join = over(join, Arc::clone(join.left()), Arc::clone(join.right()))?;
            Ok(Transformed::yes(Arc::new(Self::new(join)) as Plan))
        };
        plan.transform_up(replace).data()
    }

    /// The reverse: a plan that is only good for being serialized.
    pub(crate) fn unwrapped(plan: Plan) -> Result<Plan> {
        let replace = |node: Plan| {
            let inner = node.downcast_ref::<Self>().map(|own| Arc::clone(&own.join) as Plan);
            Ok(inner.map_or(Transformed::no(node), Transformed::yes))
        };
        plan.transform_up(replace).data()
    }
}

/// The same join of other inputs.
fn over(join: &HashJoinExec, build: Plan, probe: Plan) -> Result<HashJoinExec> {
    let (on, filter, mode) = (join.on().to_vec(), join.filter().cloned(), PartitionMode::CollectLeft);
    HashJoinExec::try_new(build, probe, on, filter, join.join_type(), None, mode, join.null_equality(), false)
}

impl fmt::Debug for HashJoin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.join.fmt(f)
    }
}

impl DisplayAs for HashJoin {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.join.fmt_as(kind, f)
    }
}

impl ExecutionPlan for HashJoin {
    fn name(&self) -> &'static str {
        "HashJoin"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Plan> {
        vec![self.join.left(), self.join.right()]
    }

    fn apply_expressions(
        &self,
        visit: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        self.join.apply_expressions(visit)
    }

    fn replace_children(self: Arc<Self>, children: Vec<Plan>, _: ReplaceChildrenOptions) -> Result<Plan> {
        Ok(Arc::new(Self::new(over(&self.join, Arc::clone(&children[0]), Arc::clone(&children[1]))?)))
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        self.replace_children(children, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
    }

    fn execute(&self, partition: usize, task: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let grace = Grace::new(Arc::clone(&self.join), Arc::clone(&task));
        let built = self.built.get_or_init(|| {
            let (grace, build, probe) = (grace.clone(), Arc::clone(self.join.left()), Arc::clone(self.join.right()));
            let rows = build.execute(0, Arc::clone(&task));
            let filters = self.filters.get().cloned().unwrap_or_default();
            async move { grace.build(rows?, probe, &filters).await.map_err(Arc::new) }.boxed().shared()
        });
        let (built, probe, schema) = (built.clone(), Arc::clone(self.join.right()), self.schema());
        let rows = stream::once(async move {
            match built.await.map_err(DataFusionError::Shared)? {
                Built::InMemory(join) => join.execute(partition, task),
                // Which rows of the build side have no partner is known only of all rows of the other side.
                Built::Spilled(parts) if partition == 0 => Ok(grace.probe(parts, execute_stream(probe, task)?)),
                Built::Spilled(_) => Ok(Box::pin(EmptyRecordBatchStream::new(schema)) as SendableRecordBatchStream),
            }
        });
        let counter = MetricBuilder::new(&self.metrics).output_rows(partition);
        let time = MetricBuilder::new(&self.metrics).elapsed_compute(partition);
        let mut rows = Box::pin(rows.try_flatten().inspect_ok(move |batch| counter.add(batch.num_rows())));
        let counted = stream::poll_fn(move |context| {
            let _timer = time.timer();
            rows.poll_next_unpin(context)
        });
        Ok(patient(Box::pin(RecordBatchStreamAdapter::new(self.schema(), counted))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
