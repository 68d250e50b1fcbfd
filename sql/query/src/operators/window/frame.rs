//! Which rows of a partition are in a row's frame.

use std::{cmp::Ordering, ops::Range};

use arrow::record_batch::RecordBatch;
use fragment::Column;
use functions::{EvalContext, Function, resolve_operator};
use plan::{FrameExclusion, FrameUnit};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, SqlType, compare, datetime::DAY_MICROS};

use super::{Bound, Frame, RangeOrder, partition::Partition};
use crate::operators::keys::evaluate;

/// Frames of a partition's rows.
pub(super) struct Frames<'a> {
    partition: &'a Partition<'a>,
    frame: &'a Frame,
    eval: &'a EvalContext,
    range: Option<Values<'a>>,
}

/// The order column for RANGE with offsets.
struct Values<'a> {
    order: &'a RangeOrder,
    values: Vec<Datum>,
    /// Rows whose value is not NULL: they are contiguous.
    known: Range<usize>,
}

impl<'a> Frames<'a> {
    pub(super) fn new(
        partition: &'a Partition<'a>,
        frame: &'a Frame,
        eval: &'a EvalContext,
        rows: &RecordBatch,
    ) -> SqlResult<Self> {
        let range = match &frame.range {
            None => None,
            Some(order) => {
                let rows = rows.slice(partition.offset, partition.rows);
                let array = evaluate(std::slice::from_ref(&order.value), &rows)?.swap_remove(0);
                let column = Column::new(order.sql_type.oid, array.as_ref())?;
                let values = (0..partition.rows).map(|row| column.datum(row)).collect::<SqlResult<Vec<_>>>()?;
                let first = values.iter().position(|value| !value.is_null()).unwrap_or(values.len());
                let count = values[first..].iter().take_while(|value| !value.is_null()).count();
                Some(Values { order, values, known: first..first + count })
            }
        };
        Ok(Self { partition, frame, eval, range })
    }

    /// The frame of a row; empty ones start and end at the same row.
    pub(super) fn of(&self, row: usize) -> SqlResult<Range<usize>> {
        let start = self.bound(&self.frame.start, row, true)?;
        let end = self.bound(&self.frame.end, row, false)?;
        Ok(start..end.max(start))
    }

    /// The rows of a frame without those that EXCLUDE leaves out, as up to three parts in order; some may be empty.
    pub(super) fn parts(&self, row: usize) -> SqlResult<[Range<usize>; 3]> {
        let frame = self.of(row)?;
        let group = self.partition.groups[row];
        let peers = self.partition.starts[group]..self.partition.starts[group + 1];
        let (excluded, kept) = match self.frame.exclusion {
            FrameExclusion::NoOthers => return Ok([frame, 0..0, 0..0]),
            FrameExclusion::CurrentRow => (row..row + 1, 0..0),
            FrameExclusion::Group => (peers, 0..0),
            FrameExclusion::Ties => (peers, row..row + 1),
        };
        let within = |from: usize, to: usize| {
            let from = from.max(frame.start);
            from..to.min(frame.end).max(from)
        };
        Ok([within(0, excluded.start), within(kept.start, kept.end), within(excluded.end, usize::MAX)])
    }

    /// Whether rows may be left out of frames.
    pub(super) fn excludes(&self) -> bool {
        self.frame.exclusion != FrameExclusion::NoOthers
    }

    fn bound(&self, bound: &Bound, row: usize, start: bool) -> SqlResult<usize> {
        let partition = self.partition;
        match bound {
            Bound::UnboundedPreceding => Ok(0),
            Bound::UnboundedFollowing => Ok(partition.rows),
            Bound::CurrentRow if self.frame.unit == FrameUnit::Rows => Ok(if start { row } else { row + 1 }),
            Bound::CurrentRow => {
                let group = partition.groups[row];
                Ok(if start { partition.starts[group] } else { partition.starts[group + 1] })
            }
            Bound::Preceding(offset, sql_type) => self.offset(row, offset, *sql_type, true, start),
            Bound::Following(offset, sql_type) => self.offset(row, offset, *sql_type, false, start),
        }
    }

    fn offset(&self, row: usize, offset: &Datum, sql_type: SqlType, preceding: bool, start: bool) -> SqlResult<usize> {
        let partition = self.partition;
        if let Some(values) = &self.range {
            return values.offset(self, row, offset, sql_type, preceding, start);
        }
        let offset = count(offset)?;
        let moved = |at: usize, limit: usize| {
            if preceding { at.checked_sub(offset) } else { Some(at.saturating_add(offset).min(limit)) }
        };
        Ok(match self.frame.unit {
            FrameUnit::Groups => {
                let groups = partition.starts.len() - 1;
                match moved(partition.groups[row], groups) {
                    None => 0,
                    Some(group) if start || group == groups => partition.starts[group],
                    Some(group) => partition.starts[group + 1],
                }
            }
            _ => match moved(row, partition.rows) {
                None => 0,
                Some(at) if start || at == partition.rows => at,
                Some(at) => at + 1,
            },
        })
    }
}

impl Values<'_> {
    fn offset(
        &self,
        frames: &Frames<'_>,
        row: usize,
        offset: &Datum,
        offset_type: SqlType,
        preceding: bool,
        start: bool,
    ) -> SqlResult<usize> {
        let partition = frames.partition;
        if self.values[row].is_null() {
            // NULLs are peers of each other and within no distance of anything else.
            let group = partition.groups[row];
            return Ok(if start { partition.starts[group] } else { partition.starts[group + 1] });
        }
        // Towards smaller values: preceding in ascending order, following in descending order.
        let smaller = preceding != self.order.descending;
        let symbol = if smaller { "-" } else { "+" };
        let resolve = || Ok(resolve_operator(symbol, Some(self.order.sql_type), offset_type)?.function);
        let function = self.order.operators[usize::from(start)].get_or_init(resolve).clone()?;
        let limit = time_limit(&self.values[row], offset, smaller);
        let limit = match limit.map_or_else(|| apply(function, frames.eval, &self.values[row], offset), Ok) {
            Ok(limit) => limit,
            // Beyond the type's range: beyond every value.
            Err(error) if out_of_range(error.state()) => {
                return Ok(if preceding { self.known.start } else { self.known.end });
            }
            Err(error) => return Err(error),
        };
        let known = &self.values[self.known.clone()];
        if is_nan(&limit) && !is_nan(&self.values[row]) {
            // An infinite distance from infinity reaches every number; what is none lies behind all of them.
            return Ok(match (start, self.order.descending) {
                (true, false) => self.known.start,
                (false, false) => self.known.start + known.partition_point(|value| !is_nan(value)),
                (true, true) => self.known.start + known.partition_point(is_nan),
                (false, true) => self.known.end,
            });
        }
        let before = |value: &Datum| {
            let order = ordering(value, &limit);
            let order = if self.order.descending { order.reverse() } else { order };
            if start { order == Ordering::Less } else { order != Ordering::Greater }
        };
        Ok(self.known.start + known.partition_point(before))
    }
}

fn apply(function: &Function, eval: &EvalContext, value: &Datum, offset: &Datum) -> SqlResult<Datum> {
    function.call(eval, &[value.clone(), offset.clone()])
}

/// A time of day moved by the hours of an interval. Unlike the operators it goes on past midnight, where no value lies.
fn time_limit(value: &Datum, offset: &Datum, is_earlier: bool) -> Option<Datum> {
    let Datum::Interval(offset) = offset else { return None };
    // No two times are farther apart, whatever their zones.
    let distance = offset.micros.min(3 * DAY_MICROS) * if is_earlier { -1 } else { 1 };
    match value {
        Datum::Time(micros) => Some(Datum::Time(micros + distance)),
        Datum::TimeTz(micros, west) => Some(Datum::TimeTz(micros + distance, *west)),
        _ => None,
    }
}

fn out_of_range(state: SqlState) -> bool {
    matches!(
        state,
        SqlState::NumericValueOutOfRange | SqlState::DatetimeFieldOverflow | SqlState::IntervalFieldOverflow
    )
}

fn is_nan(value: &Datum) -> bool {
    match value {
        Datum::Float4(value) => value.is_nan(),
        Datum::Float8(value) => value.is_nan(),
        Datum::Numeric(value) => value.is_nan(),
        _ => false,
    }
}

/// Order of a value and a limit, which may be of a wider type.
fn ordering(value: &Datum, limit: &Datum) -> Ordering {
    let integer = |datum: &Datum| match datum {
        Datum::Int2(v) => Some(i64::from(*v)),
        Datum::Int4(v) => Some(i64::from(*v)),
        Datum::Int8(v) => Some(*v),
        _ => None,
    };
    let micros = |datum: &Datum| match datum {
        Datum::Date(days) => Some(i64::from(*days).saturating_mul(86_400_000_000)),
        Datum::Timestamp(at) => Some(*at),
        _ => None,
    };
    let float = |datum: &Datum| match datum {
        Datum::Float4(v) => Some(Datum::Float8(f64::from(*v))),
        Datum::Float8(v) => Some(Datum::Float8(*v)),
        _ => None,
    };
    if let (Some(a), Some(b)) = (integer(value), integer(limit)) {
        return a.cmp(&b);
    }
    if let (Some(a), Some(b)) = (micros(value), micros(limit)) {
        return a.cmp(&b);
    }
    match (float(value), float(limit)) {
        (Some(a), Some(b)) => compare::compare(&a, &b),
        _ => compare::compare(value, limit),
    }
}

fn count(offset: &Datum) -> SqlResult<usize> {
    let value = match offset {
        Datum::Int2(v) => i64::from(*v),
        Datum::Int4(v) => i64::from(*v),
        Datum::Int8(v) => *v,
        _ => return Err(SqlError::internal("a frame offset is no integer")),
    };
    usize::try_from(value).map_err(|_| SqlError::internal("a frame offset is negative"))
}
