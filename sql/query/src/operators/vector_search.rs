//! A LIMIT whose rows the row interpreter finds through a vector index. The exact plan starts only if that gives up.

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
pub(crate) struct VectorSearch {
    pub(crate) statement: Arc<Statement>,
    pub(crate) search: Arc<RowPlan>,
    /// Of one partition. At SERIALIZABLE its spans count as read in either case, and they hold all rows that the search can return.
    pub(crate) exact: Arc<dyn ExecutionPlan>,
}

impl Operator for VectorSearch {
    fn name(&self) -> &'static str {
        "Vector Search"
    }

    fn open(&self, inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let (Self { statement, search, exact }, task) = (self.clone(), Arc::clone(&inputs.task));
        let batches = async move {
            let context = eval::Context { session: &statement.eval, params: &[] };
            SqlResult::Ok(match search.all_rows(&statement.reader(), &context).await? {
                Some(rows) => stream::iter([batch_of(&exact.schema(), &types_of(&search.columns), &rows)]).boxed(),
                None => exact.execute(0, task).map_err(failed)?.map_err(failed).boxed(),
            })
        };
        Ok(inputs.answer(stream::once(batches).try_flatten()))
    }
}
