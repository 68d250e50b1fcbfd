//! Aggregates that the catalog defines as window functions: the session goes through the frames of a partition.

use std::sync::Arc;

use arrow::{
    array::{Array, ArrayRef, AsArray},
    record_batch::RecordBatch,
};
use fragment::{Column, ColumnBuilder};
use functions::EvalContext;
use sql_error::{SqlError, SqlResult};
use types::{ArrayValue, Datum, Oid};

use super::{WindowColumn, frame::Frames, partition::Partition};

impl Partition<'_> {
    /// What the session is told of a partition: the argument of each row, the bounds of each row's frame (six numbers where rows
    /// may be left out, two elsewhere), and which rows count.
    pub(super) fn request(
        &self,
        eval: &EvalContext,
        call: &WindowColumn,
        args: &[ArrayRef],
        filter: Option<&ArrayRef>,
        rows: &RecordBatch,
    ) -> SqlResult<Vec<Datum>> {
        let (Some(of), Some(array)) = (call.arg_types.first(), args.first()) else {
            return Err(SqlError::internal("an aggregate of no argument"));
        };
        let column = Column::new(of.oid, array.as_ref())?;
        let values = (0..self.rows).map(|row| column.datum(row)).collect::<SqlResult<Vec<_>>>()?;
        let frames = Frames::new(self, &call.frame, eval, rows)?;
        let mut bounds = Vec::with_capacity(self.rows * 2);
        for row in 0..self.rows {
            let parts = if frames.excludes() { frames.parts(row)?.to_vec() } else { vec![frames.of(row)?] };
            let places = parts.into_iter().flat_map(|part| [part.start, part.end]);
            bounds.extend(places.map(|place| Datum::Int8(place as i64)));
        }
        let passes = |row| filter.is_none_or(|filter| filter.is_valid(row) && filter.as_boolean().value(row));
        let counts = (0..self.rows).map(|row| Datum::Bool(passes(row))).collect();
        Ok(vec![array_of(of.oid, values), array_of(Oid::INT8, bounds), array_of(Oid::BOOL, counts)])
    }
}

fn array_of(element: Oid, values: Vec<Datum>) -> Datum {
    let dims = vec![(values.len() as i32, 1)];
    Datum::Array(Arc::new(ArrayValue { element, dims, values }))
}

/// Appends the values that the session has answered.
pub(super) fn append(answers: Vec<Vec<Datum>>, rows: usize, builder: &mut ColumnBuilder) -> SqlResult<()> {
    let answer = answers.into_iter().next().and_then(|row| row.into_iter().next());
    let Some(Datum::Array(values)) =
        answer.filter(|answer| matches!(answer, Datum::Array(all) if all.values.len() == rows))
    else {
        return Err(SqlError::internal("a window without its values"));
    };
    values.values.iter().try_for_each(|value| builder.append(value))
}
