//! A cursor's scan, one shard after the other.
//!
//! Every running fragment reads ahead until its buffers and its stream's window are full. A cursor that began them all would
//! have its shards read megabytes each, though it may never be fetched from again.

use std::sync::Arc;

use datafusion::{
    execution::SendableRecordBatchStream,
    physical_plan::{
        ExecutionPlan, ExecutionPlanProperties, coalesce_partitions::CoalescePartitionsExec,
        stream::RecordBatchStreamAdapter,
    },
};
use futures::{StreamExt, TryStreamExt, stream};

use super::ShardScanExec;
use crate::context::Statement;

/// The rows of a plan that only gathers a scan; `None` for any other plan.
pub(crate) fn sequential(plan: &Arc<dyn ExecutionPlan>, statement: &Statement) -> Option<SendableRecordBatchStream> {
    let gather = plan.downcast_ref::<CoalescePartitionsExec>().filter(|gather| gather.fetch().is_none())?;
    let scan = Arc::clone(gather.input());
    scan.downcast_ref::<ShardScanExec>()?;
    let (task, shards) = (statement.task(), scan.output_partitioning().partition_count());
    let rows = stream::iter(0..shards).map(move |shard| scan.execute(shard, Arc::clone(&task))).try_flatten();
    Some(Box::pin(RecordBatchStreamAdapter::new(plan.schema(), rows)))
}
