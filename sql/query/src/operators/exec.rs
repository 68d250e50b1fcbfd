//! A node of a physical plan around an [`Operator`].

use std::{fmt, sync::Arc, task::Poll};

use arrow::{datatypes::SchemaRef, record_batch::RecordBatch};
use datafusion::{
    common::{Result, tree_node::TreeNodeRecursion},
    execution::{
        SendableRecordBatchStream, TaskContext,
        memory_pool::{MemoryConsumer, MemoryReservation},
    },
    physical_expr::{EquivalenceProperties, PhysicalExpr},
    physical_plan::{
        DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties, ReplaceChildrenOptions,
        execution_plan::{Boundedness, ChildrenPropertiesMode, EmissionType},
        metrics::{ExecutionPlanMetricsSet, MetricBuilder, MetricsSet},
        projection::ProjectionExec,
        stream::RecordBatchStreamAdapter,
    },
};
use fragment::{patient, to_datafusion};
use futures::{Stream, StreamExt, stream};
use sql_error::SqlResult;

/// What an operator does with its inputs. It runs once for each partition, of which all inputs have as many.
pub(crate) trait Operator: fmt::Debug + Send + Sync + 'static {
    /// Shown in plans.
    fn name(&self) -> &'static str;

    /// Whether it hands on the rows of its inputs as they are, so that what works on each row, or comes first of two stages, may as
    /// well work on each input.
    fn is_transparent(&self) -> bool {
        false
    }

    /// Whether it is UNION ALL.
    fn is_append(&self) -> bool {
        false
    }

    /// The operator for a reader that takes all rows before it does anything else; `None` if that makes no difference.
    fn at_once(&self) -> Option<Arc<dyn Operator>> {
        None
    }

    /// Whether it hands on single rows because computing one has effects, which must not come before the row is asked for.
    fn has_effects_by_row(&self) -> bool {
        false
    }

    /// Starts. Dropping the stream ends everything it has started.
    fn open(&self, inputs: Inputs) -> SqlResult<SendableRecordBatchStream>;
}

/// What an operator starts with.
pub(crate) struct Inputs {
    pub(crate) streams: Vec<SendableRecordBatchStream>,
    /// Schema of the output.
    pub schema: SchemaRef,
    pub task: Arc<TaskContext>,
    name: &'static str,
}

impl Inputs {
    /// The only input.
    pub(crate) fn single(&mut self) -> SendableRecordBatchStream {
        self.streams.swap_remove(0)
    }

    /// An account for rows that the operator keeps; growing it fails with 53200 once memory is used up.
    pub(crate) fn reservation(&self) -> MemoryReservation {
        MemoryConsumer::new(self.name).register(self.task.memory_pool())
    }

    /// Rows in an output batch.
    pub(crate) fn batch_rows(&self) -> usize {
        self.task.session_config().batch_size()
    }

    /// The output stream.
    pub(crate) fn answer(
        self,
        batches: impl Stream<Item = SqlResult<RecordBatch>> + Send + 'static,
    ) -> SendableRecordBatchStream {
        stream_of(self.schema, batches)
    }
}

/// A stream of DataFusion from one of ours.
pub(crate) fn stream_of(
    schema: SchemaRef,
    batches: impl Stream<Item = SqlResult<RecordBatch>> + Send + 'static,
) -> SendableRecordBatchStream {
    let batches = batches.map(|batch| batch.map_err(to_datafusion));
    Box::pin(RecordBatchStreamAdapter::new(schema, batches))
}

/// An operator as a node.
#[derive(Debug)]
pub(crate) struct OperatorExec {
    operator: Arc<dyn Operator>,
    children: Vec<Arc<dyn ExecutionPlan>>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl OperatorExec {
    pub(crate) fn new(operator: impl Operator, children: Vec<Arc<dyn ExecutionPlan>>, schema: SchemaRef) -> Self {
        Self::from_parts(Arc::new(operator), children, schema)
    }

    fn from_parts(operator: Arc<dyn Operator>, children: Vec<Arc<dyn ExecutionPlan>>, schema: SchemaRef) -> Self {
        let properties = PlanProperties::new(
            EquivalenceProperties::new(schema),
            Partitioning::UnknownPartitioning(
                children.first().map_or(1, |first| first.properties().partitioning.partition_count()),
            ),
            EmissionType::Incremental,
            Boundedness::Bounded,
        );
        Self { operator, children, properties: Arc::new(properties), metrics: ExecutionPlanMetricsSet::new() }
    }
}

/// The same plan for a reader that takes all rows before it does anything else.
pub(crate) fn at_once(plan: Arc<dyn ExecutionPlan>) -> Arc<dyn ExecutionPlan> {
    if let Some(projection) = plan.downcast_ref::<ProjectionExec>() {
        let input = at_once(Arc::clone(projection.input()));
        let projected = ProjectionExec::try_new(projection.expr().iter().cloned(), input);
        return projected.map_or(plan, |projected| Arc::new(projected));
    }
    let Some(node) = plan.downcast_ref::<OperatorExec>() else { return plan };
    let Some(operator) = node.operator.at_once() else { return plan };
    let (children, properties, metrics) = (node.children.clone(), Arc::clone(&node.properties), node.metrics.clone());
    Arc::new(OperatorExec { operator, children, properties, metrics })
}

/// Whether any operator of a plan [has effects by row](Operator::has_effects_by_row).
pub(crate) fn has_effects_by_row(plan: &Arc<dyn ExecutionPlan>) -> bool {
    plan.downcast_ref::<OperatorExec>().is_some_and(|node| node.operator.has_effects_by_row())
        || plan.children().into_iter().any(has_effects_by_row)
}

impl OperatorExec {
    pub(crate) fn is_append(&self) -> bool {
        self.operator.is_append()
    }

    /// Whether a plan is an operator of ours that goes on the same way whatever is above it.
    pub(crate) fn is_simple(plan: &Arc<dyn ExecutionPlan>) -> bool {
        let simple = |node: &Self| node.operator.at_once().is_none() && !node.operator.is_transparent();
        plan.downcast_ref::<Self>().is_some_and(simple)
    }

    /// The same operator over other inputs, whose columns it takes over; `None` if it is not transparent.
    pub(crate) fn over_each(
        &self,
        change: impl FnOnce(&[Arc<dyn ExecutionPlan>]) -> SqlResult<Option<Vec<Arc<dyn ExecutionPlan>>>>,
    ) -> SqlResult<Option<Self>> {
        if !self.operator.is_transparent() || self.children.is_empty() {
            return Ok(None);
        }
        let Some(children) = change(&self.children)? else { return Ok(None) };
        let schema = children[0].schema();
        Ok(Some(Self::from_parts(Arc::clone(&self.operator), children, schema)))
    }
}

impl DisplayAs for OperatorExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.operator.name())
    }
}

impl ExecutionPlan for OperatorExec {
    fn name(&self) -> &str {
        self.operator.name()
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        self.children.iter().collect()
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn replace_children(
        self: Arc<Self>,
        children: Vec<Arc<dyn ExecutionPlan>>,
        _: ReplaceChildrenOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::from_parts(Arc::clone(&self.operator), children, self.schema())))
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        self.replace_children(children, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
    }

    fn execute(&self, partition: usize, task: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let streams = self.children.iter().map(|child| child.execute(partition, Arc::clone(&task)));
        let streams = streams.collect::<Result<Vec<_>>>()?;
        let schema = self.schema();
        let inputs = Inputs { streams, schema: Arc::clone(&schema), task, name: self.operator.name() };
        let mut batches = self.operator.open(inputs).map_err(to_datafusion)?;
        let rows = MetricBuilder::new(&self.metrics).output_rows(partition);
        let time = MetricBuilder::new(&self.metrics).elapsed_compute(partition);
        let counted = stream::poll_fn(move |context| {
            let timer = time.timer();
            let polled = batches.poll_next_unpin(context);
            timer.done();
            if let Poll::Ready(Some(Ok(batch))) = &polled {
                rows.add(batch.num_rows());
            }
            polled
        });
        // Operators may find rows for long without waiting for anything.
        Ok(patient(Box::pin(RecordBatchStreamAdapter::new(schema, counted))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
