//! ORDER BY that leaves rows which compare equal as PostgreSQL does.
//!
//! Nobody promises their order, but applications and their tests come to rely on it. So a small sort runs
//! the same steps ([`order`]) over rows in the order of their table. A larger one is [`packed`], or has a [`cutoff`].
//! What does not fit into memory is DataFusion's work, which goes to disk.

mod cutoff;
mod order;
mod packed;

use std::{cmp::Ordering, fmt, sync::Arc};

use arrow::{
    array::UInt32Array,
    compute::{concat_batches, take_record_batch},
    record_batch::RecordBatch,
    row::{RowConverter, SortField},
};
use datafusion::{
    common::{
        Result,
        runtime::SpawnedTask,
        tree_node::{Transformed, TreeNode, TreeNodeRecursion},
    },
    execution::{
        SendableRecordBatchStream, TaskContext,
        memory_pool::{MemoryConsumer, MemoryReservation},
    },
    physical_expr::{LexOrdering, PhysicalExpr, PhysicalExprRef, ScalarFunctionExpr},
    physical_plan::{
        DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties, ReplaceChildrenOptions,
        execution_plan::ChildrenPropertiesMode,
        metrics::{ExecutionPlanMetricsSet, MetricBuilder, MetricsSet},
        sorts::sort::SortExec,
        stream::RecordBatchStreamAdapter,
    },
};
use futures::{StreamExt, TryStreamExt, stream};

pub(crate) use self::cutoff::Cutoff;
use crate::{Operation, PgScalar, ScanLeaf, cooperative::patient, source::source};

/// Rows up to which equal ones keep PostgreSQL's order: sorting them takes milliseconds, and none yields in between.
const ROWS_MAX: usize = 1 << 16;
/// Memory up to which rows are sorted as one batch, whose offsets have 31 bits.
const BATCH_BYTES_MAX: usize = 1 << 31;

/// A sort of each partition of its input.
#[derive(Debug)]
pub struct PgSort {
    sort: SortExec,
    metrics: ExecutionPlanMetricsSet,
}

impl PgSort {
    /// Does what `sort` says.
    pub fn new(sort: SortExec) -> Self {
        Self { sort, metrics: ExecutionPlanMetricsSet::new() }
    }

    /// A plan with each of DataFusion's sorts replaced.
    pub(crate) fn within(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        let replaced = plan.transform_up(|node| {
            let sort = node.downcast_ref::<SortExec>().map(|sort| over(sort, Arc::clone(sort.input())));
            Ok(match sort {
                Some(sort) => Transformed::yes(Arc::new(Self::new(sort)) as Arc<dyn ExecutionPlan>),
                None => Transformed::no(node),
            })
        });
        replaced.map(|replaced| replaced.data)
    }
}

impl DisplayAs for PgSort {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sort.fmt_as(kind, f)
    }
}

impl ExecutionPlan for PgSort {
    fn name(&self) -> &'static str {
        "PgSort"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.sort.properties()
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        vec![self.sort.input()]
    }

    fn apply_expressions(
        &self,
        visit: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        self.sort.apply_expressions(visit)
    }

    fn replace_children(
        self: Arc<Self>,
        mut children: Vec<Arc<dyn ExecutionPlan>>,
        _: ReplaceChildrenOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(over(&self.sort, children.swap_remove(0)))))
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        self.replace_children(children, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
    }

    fn execute(&self, partition: usize, task: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let input = self.sort.input();
        if input.equivalence_properties().ordering_satisfy(self.sort.expr().clone())? {
            return self.sort.execute(partition, task);
        }
        let memory = MemoryConsumer::new("Sort").with_can_spill(true).register(task.memory_pool());
        let cutoff = Cutoff::of(&self.sort);
        let input = match input.downcast_ref::<ScanLeaf>().filter(|leaf| leaf.spec().columnar) {
            Some(leaf) => leaf
                .with_selection(leaf.selection().with_cutoff(cutoff.clone()))
                .execute(partition, Arc::clone(&task))?,
            None => input.execute(partition, Arc::clone(&task))?,
        };
        let rows = Rows { input, cutoff, batches: Vec::new(), memory };
        let sorted = stream::once(rows.sorted(self.sort.clone(), task)).try_flatten();
        let counter = MetricBuilder::new(&self.metrics).output_rows(partition);
        let counted = sorted.inspect_ok(move |batch| counter.add(batch.num_rows()));
        // Much that is in order already is given without a pause.
        Ok(patient(Box::pin(RecordBatchStreamAdapter::new(self.schema(), counted))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn fetch(&self) -> Option<usize> {
        self.sort.fetch()
    }
}

/// The same sort over another input.
fn over(sort: &SortExec, input: Arc<dyn ExecutionPlan>) -> SortExec {
    SortExec::new(sort.expr().clone(), input)
        .with_fetch(sort.fetch())
        .with_preserve_partitioning(sort.preserve_partitioning())
}

/// What is known of the input.
struct Rows {
    input: SendableRecordBatchStream,
    cutoff: Option<Arc<Cutoff>>,
    batches: Vec<RecordBatch>,
    memory: MemoryReservation,
}

impl Rows {
    async fn sorted(mut self, sort: SortExec, task: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let schema = self.input.schema();
        let mut rows = 0;
        while let Some(batch) = self.input.next().await.transpose()? {
            rows += batch.num_rows();
            // The rows are there twice while they are put in order.
            let for_keys = if rows > ROWS_MAX { packed::ROW_BYTES + 16 * sort.expr().len() } else { 0 };
            let fits = self.memory.try_grow(2 * batch.get_array_memory_size() + for_keys * batch.num_rows()).is_ok()
                && self.memory.size() < BATCH_BYTES_MAX;
            self.batches.push(batch);
            if (rows > ROWS_MAX && sort.fetch().is_some()) || !fits {
                return self.left_to(&sort, task);
            }
        }
        if rows > ROWS_MAX {
            return self.packed(sort.expr().clone(), task.session_config().batch_size()).await;
        }
        let batch = in_order(&concat_batches(&schema, &self.batches)?, sort.expr(), sort.fetch())?;
        let size = task.session_config().batch_size();
        let (rows, memory) = (batch.num_rows(), self.memory);
        let parts = (0..rows).step_by(size).map(move |start| {
            let _held = &memory;
            Ok(batch.slice(start, size.min(rows - start)))
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, stream::iter(parts))))
    }

    /// Sorts on a thread of its own, since that is one long step.
    async fn packed(self, keys: LexOrdering, size: usize) -> Result<SendableRecordBatchStream> {
        let (schema, Self { batches, memory, .. }) = (self.input.schema(), self);
        let sort = move || -> Result<_> {
            let batch = concat_batches(&schema, &batches)?;
            drop(batches);
            let order = UInt32Array::from(packed::order(&batch, &keys)?);
            memory.resize(memory.size().min(batch.get_array_memory_size() + order.values().inner().capacity()));
            Ok((batch, order, memory))
        };
        let sorting = SpawnedTask::spawn_blocking(sort);
        let (batch, order, memory) =
            sorting.join_unwind().await.map_err(|error| datafusion::common::exec_datafusion_err!("{error}"))??;
        let schema = batch.schema();
        let parts = (0..order.len()).step_by(size).map(move |start| {
            let _held = &memory;
            Ok(take_record_batch(&batch, &order.slice(start, size.min(order.len() - start)))?)
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, stream::iter(parts))))
    }

    /// Has DataFusion sort what was read and what is still to come.
    fn left_to(self, sort: &SortExec, task: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let Self { input, cutoff, batches, memory } = self;
        drop(memory);
        let schema = input.schema();
        let rows = stream::iter(batches).map(Ok).chain(input).map(move |batch| match &cutoff {
            Some(cutoff) => cutoff.apply(batch?),
            None => batch,
        });
        over(sort, source(schema, rows)?).execute(0, task)
    }
}

/// The value that a [key](crate::keys) is made of, with its type unless it is its own key.
fn plain_value(key: &PhysicalExprRef) -> (&PhysicalExprRef, Option<types::Oid>) {
    let made = key.downcast_ref::<ScalarFunctionExpr>().and_then(|call| {
        let function: &dyn std::any::Any = call.fun().inner().as_ref();
        let function =
            function.downcast_ref::<PgScalar>().filter(|function| matches!(function.operation(), Operation::Key))?;
        Some((call.args().first()?, Some(function.result().oid)))
    });
    made.unwrap_or((key, None))
}

fn in_order(batch: &RecordBatch, keys: &LexOrdering, wanted: Option<usize>) -> Result<RecordBatch> {
    let columns = keys.iter().map(|key| key.evaluate_to_sort_column(batch)).collect::<Result<Vec<_>>>()?;
    let fields = columns.iter().map(|column| {
        SortField::new_with_options(column.values.data_type().clone(), column.options.unwrap_or_default())
    });
    let values: Vec<_> = columns.iter().map(|column| Arc::clone(&column.values)).collect();
    let keys = RowConverter::new(fields.collect())?.convert_columns(&values)?;
    let compare = |a: u32, b: u32| -> Ordering { keys.row(a as usize).cmp(&keys.row(b as usize)) };
    let mut rows: Vec<u32> = (0..u32::try_from(batch.num_rows()).unwrap_or(u32::MAX)).collect();
    match wanted {
        Some(wanted) => rows = order::first(rows, wanted, &compare),
        None => order::sort(&mut rows, &compare),
    }
    Ok(take_record_batch(batch, &UInt32Array::from(rows))?)
}
