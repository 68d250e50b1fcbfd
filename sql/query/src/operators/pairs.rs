//! Pairs of rows of a [nested loop](super::nested_loop), by their positions on its two sides.

use std::ops::Range;

use arrow::{
    array::{ArrayRef, AsArray, BooleanArray, UInt32Array},
    compute::filter,
};
use fragment::from_arrow;
use sql_error::SqlResult;

use super::repetition::{gather, rows_that_fit};

#[derive(Clone, Copy)]
pub(super) enum Side {
    Streamed,
    Kept,
}

pub(super) struct Pairs {
    pub(super) streamed: UInt32Array,
    pub(super) kept: UInt32Array,
}

impl Default for Pairs {
    fn default() -> Self {
        Self::new(Vec::new(), Vec::new())
    }
}

impl Pairs {
    pub(super) fn new(streamed: Vec<u32>, kept: Vec<u32>) -> Self {
        debug_assert_eq!(streamed.len(), kept.len(), "a pair has a row of each side");
        Self { streamed: streamed.into(), kept: kept.into() }
    }

    /// Each of some rows with each of the others.
    pub(super) fn product(streamed: Range<usize>, kept: Range<usize>) -> Self {
        let count = streamed.len() * kept.len();
        let (mut a, mut b) = (Vec::with_capacity(count), Vec::with_capacity(count));
        for row in streamed {
            a.extend(std::iter::repeat_n(row as u32, kept.len()));
            b.extend(kept.clone().map(|row| row as u32));
        }
        Self::new(a, b)
    }

    pub(super) fn len(&self) -> usize {
        self.kept.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    fn positions(&self, side: Side) -> &UInt32Array {
        match side {
            Side::Streamed => &self.streamed,
            Side::Kept => &self.kept,
        }
    }

    fn slice(&self, offset: usize, count: usize) -> Self {
        Self { streamed: self.streamed.slice(offset, count), kept: self.kept.slice(offset, count) }
    }

    pub(super) fn take_first(&mut self, count: usize) -> Self {
        let first = self.slice(0, count);
        *self = self.slice(count, self.len() - count);
        first
    }

    /// Takes as many of the first pairs as make a batch of these columns, and answers with them and their values.
    pub(super) fn take_batch(&mut self, columns: &[(&ArrayRef, Side)]) -> SqlResult<(Self, Vec<ArrayRef>)> {
        let count = rows_that_fit(self.len(), columns.iter().map(|(column, side)| (*column, self.positions(*side))));
        let first = self.take_first(count);
        let values =
            columns.iter().map(|(column, side)| gather(column, first.positions(*side))).collect::<SqlResult<_>>()?;
        Ok((first, values))
    }

    pub(super) fn filter(&self, passes: &BooleanArray) -> SqlResult<Self> {
        let keep = |positions: &UInt32Array| -> SqlResult<UInt32Array> {
            Ok(filter(positions, passes).map_err(|error| from_arrow(&error))?.as_primitive().clone())
        };
        Ok(Self { streamed: keep(&self.streamed)?, kept: keep(&self.kept)? })
    }
}
