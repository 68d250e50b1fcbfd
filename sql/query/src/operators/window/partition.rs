//! One partition: its peers, and the value of a call for each of its rows.

use std::ops::Range;

use arrow::{array::ArrayRef, record_batch::RecordBatch};
use fragment::{Column, ColumnBuilder};
use functions::EvalContext;
use plan::WindowFunction;
use sql_error::{SqlError, SqlResult};

use super::{WindowColumn, frame::Frames, moving::Aggregation};
use crate::operators::dedup::RowKeys;

/// Rows of a partition by peer group: rows that are equal in ORDER BY.
pub(super) struct Partition {
    /// Its first row among those that are computed together. Other row numbers count from there.
    pub(super) offset: usize,
    pub(super) rows: usize,
    /// First row of each peer group, then the number of rows.
    pub(super) starts: Vec<usize>,
    /// Peer group of each row.
    pub(super) groups: Vec<usize>,
}

impl Partition {
    /// `keys` are those of ORDER BY.
    pub(super) fn new(keys: &RowKeys, rows: Range<usize>) -> Self {
        let (offset, rows) = (rows.start, rows.len());
        let (mut starts, mut groups) = (Vec::new(), Vec::with_capacity(rows));
        for row in 0..rows {
            if row == 0 || keys.row(offset + row) != keys.row(offset + row - 1) {
                starts.push(row);
            }
            groups.push(starts.len() - 1);
        }
        starts.push(rows);
        Self { offset, rows, starts, groups }
    }

    pub(super) fn sliced(&self, columns: &[ArrayRef]) -> Vec<ArrayRef> {
        columns.iter().map(|column| column.slice(self.offset, self.rows)).collect()
    }

    /// Appends the values of a call.
    pub(super) fn compute(
        &self,
        eval: &EvalContext,
        call: &WindowColumn,
        args: &[ArrayRef],
        filter: Option<&ArrayRef>,
        rows: &RecordBatch,
        builder: &mut ColumnBuilder,
    ) -> SqlResult<()> {
        let columns = call.arg_types.iter().zip(args).map(|(arg, array)| Column::new(arg.oid, array.as_ref()));
        let columns = columns.collect::<SqlResult<Vec<_>>>()?;
        let frames = Frames::new(self, &call.frame, eval, rows)?;
        match &call.function {
            WindowFunction::Aggregate(function) => {
                let aggregation = Aggregation { function, types: &call.arg_types, columns: &columns, filter };
                aggregation.compute(&frames, self.rows, builder)?;
            }
            WindowFunction::Builtin(name) => {
                for row in 0..self.rows {
                    builder.append(&self.builtin(name, &columns, &frames, row)?)?;
                }
            }
            WindowFunction::Own(_) => return Err(SqlError::internal("an aggregate that only the session knows")),
        }
        Ok(())
    }
}
