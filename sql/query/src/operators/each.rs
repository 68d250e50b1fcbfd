//! Filters and projections over other operators of ours, whose rows have no known order.
//!
//! DataFusion's own work out at planning what they do to orders, constants and statistics. That takes longer than to run a query
//! over a few rows of the system catalog.

use std::sync::Arc;

use arrow::{array::AsArray, compute::filter_record_batch};
use datafusion::{execution::SendableRecordBatchStream, physical_expr::PhysicalExprRef};
use fragment::from_arrow;
use futures::StreamExt;
use sql_error::SqlResult;

use super::{Inputs, Operator, keys::evaluate, rows::batch};
use crate::context::failed;

/// Rows for which a condition is true.
#[derive(Debug)]
pub(crate) struct Keep {
    pub condition: PhysicalExprRef,
}

impl Operator for Keep {
    fn name(&self) -> &'static str {
        "Filter"
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let condition = Arc::clone(&self.condition);
        let batches = inputs.single().map(move |rows| {
            let rows = rows.map_err(failed)?;
            let kept = evaluate(std::slice::from_ref(&condition), &rows)?;
            filter_record_batch(&rows, kept[0].as_boolean()).map_err(|error| from_arrow(&error))
        });
        Ok(inputs.answer(batches))
    }
}

/// Columns computed from each row.
#[derive(Debug)]
pub(crate) struct Columns {
    pub exprs: Arc<Vec<PhysicalExprRef>>,
}

impl Operator for Columns {
    fn name(&self) -> &'static str {
        "Projection"
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let (exprs, schema) = (Arc::clone(&self.exprs), Arc::clone(&inputs.schema));
        let batches = inputs.single().map(move |rows| {
            let rows = rows.map_err(failed)?;
            batch(&schema, evaluate(&exprs, &rows)?, rows.num_rows())
        });
        Ok(inputs.answer(batches))
    }
}
