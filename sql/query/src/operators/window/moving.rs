//! Aggregates over frames that move through a partition.
//!
//! A frame is kept as a two-stack queue. Rows that enter at its end are added to one accumulator. Its first rows have a stack of
//! partial states, one for each suffix of them, so a row leaves by a pop. When the stack runs out it is rebuilt from the whole
//! frame. Each row is thus aggregated at most twice however wide the frame is, and nothing is ever subtracted, which could not
//! undo a maximum, a NaN or a numeric's display scale.
//!
//! That regroups the rows, so it needs an associative merge. Sums of floats have none, and collections grow with the frame anyway:
//! as in PostgreSQL, they start again whenever a row leaves.

use std::ops::Range;

use arrow::array::{Array, ArrayRef, AsArray};
use fragment::{Column, ColumnBuilder};
use functions::{Accumulator, Aggregate};
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType, interrupt};

use super::frame::Frames;

/// An aggregate with its arguments for each row of a partition.
pub(super) struct Aggregation<'a> {
    pub(super) function: &'static Aggregate,
    pub(super) types: &'a [SqlType],
    pub(super) columns: &'a [Column<'a>],
    pub(super) filter: Option<&'a ArrayRef>,
}

impl Aggregation<'_> {
    /// Appends the aggregate's value for each of the partition's rows.
    pub(super) fn compute(&self, frames: &Frames<'_>, rows: usize, builder: &mut ColumnBuilder) -> SqlResult<()> {
        interrupt::catching(|| match (frames.excludes(), self.is_associative()) {
            (false, _) => self.over_whole_frames(frames, rows, builder),
            (true, true) => self.over_parts(frames, rows, builder),
            (true, false) => self.over_parts_anew(frames, rows, builder),
        })
    }

    fn over_whole_frames(&self, frames: &Frames<'_>, rows: usize, builder: &mut ColumnBuilder) -> SqlResult<()> {
        let mut queue = Queue::new(self);
        let mut value = queue.finish()?;
        for row in 0..rows {
            interrupt::check()?;
            let frame = frames.of(row)?;
            if frame != queue.rows {
                queue.move_to(frame)?;
                value = queue.finish()?;
            }
            builder.append(&value)?;
        }
        Ok(())
    }

    /// With EXCLUDE, each part of a frame moves forward as a frame of its own does.
    fn over_parts(&self, frames: &Frames<'_>, rows: usize, builder: &mut ColumnBuilder) -> SqlResult<()> {
        let mut queues = [Queue::new(self), Queue::new(self), Queue::new(self)];
        for row in 0..rows {
            let mut whole = self.accumulator();
            for (queue, part) in queues.iter_mut().zip(frames.parts(row)?) {
                queue.move_to(part)?;
                queue.merge_into(whole.as_mut())?;
            }
            builder.append(&whole.finish()?)?;
        }
        Ok(())
    }

    fn over_parts_anew(&self, frames: &Frames<'_>, rows: usize, builder: &mut ColumnBuilder) -> SqlResult<()> {
        for row in 0..rows {
            let mut whole = self.accumulator();
            for part in frames.parts(row)? {
                self.add(part, whole.as_mut())?;
            }
            builder.append(&whole.finish()?)?;
        }
        Ok(())
    }

    /// Whether the state is small, and merging the states of consecutive rows gives exactly what adding the rows in order does.
    fn is_associative(&self) -> bool {
        let is_exact =
            |oid: &Oid| matches!(*oid, Oid::INT2 | Oid::INT4 | Oid::INT8 | Oid::NUMERIC | Oid::INTERVAL | Oid::MONEY);
        match self.function.name {
            "count" | "regr_count" | "min" | "max" => true,
            "bool_and" | "bool_or" | "every" | "bit_and" | "bit_or" | "bit_xor" => true,
            "sum" | "avg" | "variance" | "var_samp" | "var_pop" | "stddev" | "stddev_samp" | "stddev_pop" => {
                self.function.args.iter().all(is_exact)
            }
            _ => false,
        }
    }

    fn accumulator(&self) -> Box<dyn Accumulator> {
        (self.function.accumulator)(self.types)
    }

    /// Adds those of some rows that count.
    fn add(&self, rows: Range<usize>, accumulator: &mut dyn Accumulator) -> SqlResult<()> {
        let mut args = Vec::new();
        for row in rows.filter(|row| self.counts(*row)) {
            interrupt::check()?;
            args.clear();
            for column in self.columns {
                args.push(column.datum(row)?);
            }
            accumulator.update(&args)?;
        }
        Ok(())
    }

    fn counts(&self, row: usize) -> bool {
        let passes = self.filter.is_none_or(|filter| filter.is_valid(row) && filter.as_boolean().value(row));
        passes && !(self.function.strict && self.columns.iter().any(|column| column.is_null(row)))
    }
}

/// The aggregate of consecutive rows.
struct Queue<'a> {
    aggregation: &'a Aggregation<'a>,
    rows: Range<usize>,
    /// For the first `front.len()` rows, the state of each suffix, the longest on top. Empty unless the aggregate is associative.
    front: Vec<Vec<Datum>>,
    /// The other rows.
    back: Box<dyn Accumulator>,
}

impl<'a> Queue<'a> {
    fn new(aggregation: &'a Aggregation<'a>) -> Self {
        Self { aggregation, rows: 0..0, front: Vec::new(), back: aggregation.accumulator() }
    }

    fn move_to(&mut self, rows: Range<usize>) -> SqlResult<()> {
        let leaving = rows.start.checked_sub(self.rows.start);
        match leaving.and_then(|leaving| self.front.len().checked_sub(leaving)) {
            Some(staying) if rows.end >= self.rows.end => {
                self.front.truncate(staying);
                self.aggregation.add(self.rows.end..rows.end, self.back.as_mut())?;
            }
            // Besides an empty stack: offsets in months can make a frame move backwards.
            _ => self.rebuild(rows.clone())?,
        }
        self.rows = rows;
        Ok(())
    }

    fn rebuild(&mut self, rows: Range<usize>) -> SqlResult<()> {
        self.front.clear();
        self.back = self.aggregation.accumulator();
        if !self.aggregation.is_associative() {
            return self.aggregation.add(rows, self.back.as_mut());
        }
        for row in rows.rev() {
            // Earlier rows go first, because of equal minima or maxima the last one is shown.
            let mut suffix = self.aggregation.accumulator();
            self.aggregation.add(row..row + 1, suffix.as_mut())?;
            if let Some(later) = self.front.last() {
                suffix.merge(later)?;
            }
            self.front.push(suffix.state()?);
        }
        Ok(())
    }

    fn merge_into(&self, accumulator: &mut dyn Accumulator) -> SqlResult<()> {
        if let Some(first) = self.front.last() {
            accumulator.merge(first)?;
        }
        accumulator.merge(&self.back.state()?)
    }

    fn finish(&self) -> SqlResult<Datum> {
        if self.front.is_empty() {
            return self.back.finish();
        }
        let mut whole = self.aggregation.accumulator();
        self.merge_into(whole.as_mut())?;
        whole.finish()
    }
}
