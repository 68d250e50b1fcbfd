//! A part of a vectorized query that the row interpreter tries first: a search in a vector index, or the input of routines. The
//! vectorized plan of that part starts only if the interpreter gives up.

use std::sync::Arc;

use access::eval;
use datafusion::{execution::SendableRecordBatchStream, physical_plan::ExecutionPlan};
use futures::{StreamExt, TryStreamExt, stream};
use sql_error::SqlResult;

use super::{Inputs, Operator, batch_of};
use crate::{
    context::{Statement, failed},
    interpreter::RowPlan,
    lower::types_of,
};

#[derive(Clone, Debug)]
pub(crate) struct Interpreted {
    pub(crate) statement: Arc<Statement>,
    pub(crate) plan: Arc<RowPlan>,
    /// Of one partition. At SERIALIZABLE its spans count as read in either case, and they hold all rows that the interpreter can return.
    pub(crate) fallback: Arc<dyn ExecutionPlan>,
}

impl Operator for Interpreted {
    fn name(&self) -> &'static str {
        "Interpreted"
    }

    fn open(&self, inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let (Self { statement, plan, fallback }, task) = (self.clone(), Arc::clone(&inputs.task));
        let batches = async move {
            let context = eval::Context { session: &statement.eval, params: &[] };
            SqlResult::Ok(match plan.all_rows(&statement.reader(), &context).await? {
                Some(rows) => stream::iter([batch_of(&fallback.schema(), &types_of(&plan.columns), &rows)]).boxed(),
                None => fallback.execute(0, task).map_err(failed)?.map_err(failed).boxed(),
            })
        };
        Ok(inputs.answer(stream::once(batches).try_flatten()))
    }
}
