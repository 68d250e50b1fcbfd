//! Rows for a reader that takes them one after the other, a cursor: what is volatile is then computed when its row is asked for.

use std::sync::Arc;

use datafusion::{
    execution::SendableRecordBatchStream,
    physical_plan::{ExecutionPlan, ExecutionPlanProperties, projection::ProjectionExec},
};
use futures::{StreamExt, future::ready, stream};
use sql_error::SqlResult;

use super::{Inputs, Operator, OperatorExec, PlainExec};
use crate::{
    compute_pool::{Pace, apart},
    context::failed,
};

/// Cuts batches into rows.
#[derive(Debug)]
struct OneByOne;

impl Operator for OneByOne {
    fn name(&self) -> &'static str {
        "OneByOne"
    }

    fn has_effects_by_row(&self) -> bool {
        true
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        // What they are made of may be computed ahead.
        let rows = apart(inputs.single(), Pace::Ahead, &inputs.task).flat_map(|batch| match batch {
            Ok(batch) => stream::iter((0..batch.num_rows()).map(move |at| Ok(batch.slice(at, 1)))).left_stream(),
            Err(error) => stream::once(ready(Err(failed(error)))).right_stream(),
        });
        Ok(inputs.answer(rows))
    }
}

/// The rows of a plan with one partition, each in a batch of its own.
pub(crate) fn in_single_rows(input: Arc<dyn ExecutionPlan>) -> Arc<dyn ExecutionPlan> {
    let schema = input.schema();
    Arc::new(OperatorExec::new(OneByOne, vec![input], schema))
}

/// The same plan, with the volatile columns of its rows computed one row after the other; `None` if it has none.
pub(crate) fn one_by_one(plan: &Arc<dyn ExecutionPlan>) -> Option<Arc<dyn ExecutionPlan>> {
    // What is volatile stands below such a node.
    let plain = plan.downcast_ref::<PlainExec>()?;
    let projection = plain.input().downcast_ref::<ProjectionExec>()?;
    let input = projection.input();
    if input.output_partitioning().partition_count() != 1 {
        return None;
    }
    let rows = in_single_rows(Arc::clone(input));
    let projected = ProjectionExec::try_new(projection.expr().iter().cloned(), rows).ok()?;
    Some(Arc::new(PlainExec::new(Arc::new(projected))))
}
