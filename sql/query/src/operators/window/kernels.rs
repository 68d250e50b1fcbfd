//! The common window functions over all partitions of a batch at once, without an accumulator or a `Datum` for each argument.

use std::{collections::VecDeque, ops::Range, sync::Arc};

use arrow::{
    array::{Array, ArrayRef, AsArray, Int64Array, UInt64Array, UInt64Builder},
    compute::take,
    record_batch::RecordBatch,
};
use fragment::{ColumnBuilder, Ordinals, from_arrow};
use functions::EvalContext;
use plan::{FrameExclusion, WindowFunction};
use sql_error::SqlResult;
use types::{Datum, Numeric, Oid};

use super::{WindowColumn, frame::Frames, partition::Partition};

pub(super) struct Kernels<'a> {
    pub(super) call: &'a WindowColumn,
    pub(super) eval: &'a EvalContext,
    pub(super) rows: &'a RecordBatch,
    pub(super) partitions: &'a [Partition<'a>],
}

impl Kernels<'_> {
    /// `None` if the call or its values need the general form.
    pub(super) fn compute(&self, args: &[ArrayRef], filter: Option<&ArrayRef>) -> Option<SqlResult<ArrayRef>> {
        let name: &str = match &self.call.function {
            WindowFunction::Builtin(name) => name,
            WindowFunction::Aggregate(function) => function.name,
            WindowFunction::Own(_) => return None,
        };
        let of = self.call.arg_types.first().map(|arg| arg.oid).unwrap_or_default();
        let (nulls, filter) =
            (args.first().and_then(|arg| arg.logical_nulls()), filter.map(|filter| filter.as_boolean()));
        let counts = |row| {
            nulls.as_ref().is_none_or(|nulls| nulls.is_valid(row))
                && filter.is_none_or(|filter| filter.is_valid(row) && filter.value(row))
        };
        Some(match (name, args) {
            ("row_number", []) => Ok(self.numbers(|_, row| row)),
            ("rank", []) => Ok(self.numbers(|partition, row| partition.starts[partition.groups[row]])),
            ("dense_rank", []) => Ok(self.numbers(|partition, row| partition.groups[row])),
            ("lag", [values]) => self.neighbours(values, -1),
            ("lead", [values]) => self.neighbours(values, 1),
            _ if self.call.frame.exclusion != FrameExclusion::NoOthers => return None,
            ("first_value", [values]) => self.chosen(values, |mut frame| frame.next()),
            ("last_value", [values]) => self.chosen(values, |mut frame| frame.next_back()),
            ("count", _) => self.totals(None, counts, |_, count| Ok(Datum::Int8(count))),
            ("sum" | "avg", [values]) if matches!(of, Oid::INT2 | Oid::INT4 | Oid::INT8 | Oid::NUMERIC) => {
                let (Ordinals { values, scale }, averages) = (Ordinals::of(of, values)?, name == "avg");
                self.totals(Some(&values), counts, |digits, count| {
                    let sum = Numeric::Small { digits, scale: scale.unwrap_or(0) };
                    Ok(match count {
                        0 => Datum::Null,
                        _ if averages => Datum::Numeric(sum.div(&count.into())?),
                        _ if self.call.sql_type.oid == Oid::INT8 => Datum::Int8(digits as i64),
                        _ => Datum::Numeric(sum),
                    })
                })
            }
            // Offsets in months can make a frame move backwards.
            ("min" | "max", [values]) if self.call.frame.range.is_none() => {
                self.chosen(values, sliding_extreme(Ordinals::of(of, values)?.values, name == "max", counts))
            }
            _ => return None,
        })
    }

    fn each_row(&self) -> impl Iterator<Item = (&Partition<'_>, usize)> {
        self.partitions.iter().flat_map(|partition| (0..partition.rows).map(move |row| (partition, row)))
    }

    /// Gives the frame of each row in turn, counted from the batch's first row.
    fn each_frame(&self, mut take: impl FnMut(Range<usize>) -> SqlResult<()>) -> SqlResult<()> {
        for partition in self.partitions {
            let frames = Frames::new(partition, &self.call.frame, self.eval, self.rows)?;
            for row in 0..partition.rows {
                types::interrupt::check()?;
                let frame = frames.of(row)?;
                take(partition.offset + frame.start..partition.offset + frame.end)?;
            }
        }
        Ok(())
    }

    fn numbers(&self, from_zero: impl Fn(&Partition<'_>, usize) -> usize) -> ArrayRef {
        Arc::new(Int64Array::from_iter_values(
            self.each_row().map(|(partition, row)| from_zero(partition, row) as i64 + 1),
        ))
    }

    fn neighbours(&self, values: &ArrayRef, distance: isize) -> SqlResult<ArrayRef> {
        let rows = self.each_row().map(|(partition, row)| {
            let other = row.checked_add_signed(distance).filter(|other| *other < partition.rows)?;
            Some((partition.offset + other) as u64)
        });
        take(values, &UInt64Array::from_iter(rows), None).map_err(|error| from_arrow(&error))
    }

    /// The value of one row of each frame.
    fn chosen(&self, values: &ArrayRef, mut choose: impl FnMut(Range<usize>) -> Option<usize>) -> SqlResult<ArrayRef> {
        let mut rows = UInt64Builder::with_capacity(values.len());
        self.each_frame(|frame| {
            rows.append_option(choose(frame).map(|row| row as u64));
            Ok(())
        })?;
        take(values, &rows.finish(), None).map_err(|error| from_arrow(&error))
    }

    /// What the sum and the count of each frame make. Both are differences of prefix sums, which integers keep exact.
    fn totals(
        &self,
        values: Option<&[i64]>,
        counts: impl Fn(usize) -> bool,
        finish: impl Fn(i128, i64) -> SqlResult<Datum>,
    ) -> SqlResult<ArrayRef> {
        let advance = |(row, sum, count): &mut (usize, i128, i64), to: usize| {
            let sign = if to < *row { -1 } else { 1 };
            for passed in (to.min(*row)..to.max(*row)).filter(|passed| counts(*passed)) {
                *sum += i128::from(sign) * values.map_or(0, |values| i128::from(values[passed]));
                *count += sign;
            }
            *row = to;
        };
        let (mut start, mut end, mut value) = ((0, 0, 0), (0, 0, 0), finish(0, 0)?);
        let mut builder = ColumnBuilder::new(self.call.sql_type.oid, self.rows.num_rows());
        self.each_frame(|frame| {
            if frame != (start.0..end.0) {
                advance(&mut start, frame.start);
                advance(&mut end, frame.end);
                value = finish(end.1 - start.1, end.2 - start.2)?;
            }
            builder.append(&value)
        })?;
        Ok(builder.finish())
    }
}

/// Finds the row with the least or greatest value in frames that only move forward, by a monotonic queue.
fn sliding_extreme(
    values: Vec<i64>,
    is_max: bool,
    counts: impl Fn(usize) -> bool,
) -> impl FnMut(Range<usize>) -> Option<usize> {
    let (mut queue, mut end) = (VecDeque::<usize>::new(), 0);
    move |frame| {
        debug_assert!(end <= frame.end);
        for row in (end..frame.end).filter(|row| counts(*row)) {
            while queue
                .back()
                .is_some_and(|last| if is_max { values[*last] <= values[row] } else { values[*last] >= values[row] })
            {
                queue.pop_back();
            }
            queue.push_back(row);
        }
        end = frame.end;
        while queue.front().is_some_and(|first| *first < frame.start) {
            queue.pop_front();
        }
        queue.front().copied()
    }
}
