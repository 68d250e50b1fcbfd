//! One partition: its peers, and the value of a call for each of its rows.

use std::ops::Range;

use arrow::{array::ArrayRef, record_batch::RecordBatch};
use fragment::{Column, ColumnBuilder};
use functions::EvalContext;
use plan::WindowFunction;
use sql_error::{SqlError, SqlResult};

use super::{WindowColumn, frame::Frames, moving::Aggregation};
use crate::operators::keys::RowKeys;

/// Rows of a partition by peer group: rows that are equal in ORDER BY.
pub(super) struct Partition<'p> {
    /// Its first row among those that are computed together. Other row numbers count from there.
    pub(super) offset: usize,
    pub(super) rows: usize,
    /// First row of each peer group, then the number of rows.
    pub(super) starts: &'p [usize],
    /// Peer group of each row.
    pub(super) groups: &'p [usize],
}

/// The peer groups of several partitions, one after the other: partitions of a few rows are too many to allocate for each.
#[derive(Default)]
pub(super) struct Peers {
    starts: Vec<usize>,
    groups: Vec<usize>,
    /// The rows of each partition, and its part of `starts`.
    parts: Vec<(Range<usize>, Range<usize>)>,
}

impl Peers {
    /// `keys` are those of ORDER BY. `bounds` has the first row of each partition, from 0, and then the number of rows.
    pub(super) fn new(keys: &RowKeys, bounds: &[usize]) -> Self {
        let mut peers = Self::default();
        for rows in bounds.windows(2).map(|ends| ends[0]..ends[1]) {
            let first = peers.starts.len();
            for row in rows.clone() {
                if row == rows.start || keys.row(row) != keys.row(row - 1) {
                    peers.starts.push(row - rows.start);
                }
                peers.groups.push(peers.starts.len() - 1 - first);
            }
            peers.starts.push(rows.len());
            peers.parts.push((rows, first..peers.starts.len()));
        }
        peers
    }

    pub(super) fn partitions(&self) -> Vec<Partition<'_>> {
        Vec::from_iter(self.parts.iter().cloned().map(|(rows, starts)| Partition {
            offset: rows.start,
            rows: rows.len(),
            starts: &self.starts[starts],
            groups: &self.groups[rows],
        }))
    }
}

impl Partition<'_> {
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
