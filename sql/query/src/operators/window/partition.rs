//! One partition: its peers, and the value of a call for each of its rows.

use arrow::{array::ArrayRef, record_batch::RecordBatch};
use datafusion::physical_expr::PhysicalExprRef;
use fragment::{Column, ColumnBuilder};
use functions::EvalContext;
use plan::WindowFunction;
use sql_error::{SqlError, SqlResult};

use super::{WindowColumn, frame::Frames, moving::Aggregation};
use crate::operators::dedup::row_keys;

/// Rows of a partition by peer group: rows that are equal in ORDER BY.
pub(super) struct Partition {
    pub(super) rows: usize,
    /// First row of each peer group, then the number of rows.
    pub(super) starts: Vec<usize>,
    /// Peer group of each row.
    pub(super) groups: Vec<usize>,
}

impl Partition {
    pub(super) fn new(batch: &RecordBatch, order_by: &[PhysicalExprRef]) -> SqlResult<Self> {
        let rows = batch.num_rows();
        let keys = row_keys(order_by, batch, &mut None)?;
        let (mut starts, mut groups) = (Vec::new(), Vec::with_capacity(rows));
        for row in 0..rows {
            if row == 0 || keys.row(row) != keys.row(row - 1) {
                starts.push(row);
            }
            groups.push(starts.len() - 1);
        }
        starts.push(rows);
        Ok(Self { rows, starts, groups })
    }

    /// The column of a call.
    pub(super) fn compute(
        &self,
        eval: &EvalContext,
        call: &WindowColumn,
        args: &[ArrayRef],
        filter: Option<&ArrayRef>,
        rows: &RecordBatch,
    ) -> SqlResult<ArrayRef> {
        let columns = call.arg_types.iter().zip(args).map(|(arg, array)| Column::new(arg.oid, array.as_ref()));
        let columns = columns.collect::<SqlResult<Vec<_>>>()?;
        let frames = Frames::new(self, &call.frame, eval, rows)?;
        let mut builder = ColumnBuilder::new(call.sql_type.oid, self.rows);
        match &call.function {
            WindowFunction::Aggregate(function) => {
                let aggregation = Aggregation { function, types: &call.arg_types, columns: &columns, filter };
                aggregation.compute(&frames, self.rows, &mut builder)?;
            }
            WindowFunction::Builtin(name) => {
                for row in 0..self.rows {
                    builder.append(&self.builtin(name, &columns, &frames, row)?)?;
                }
            }
            WindowFunction::Own(_) => return Err(SqlError::internal("an aggregate that only the session knows")),
        }
        Ok(builder.finish())
    }
}
