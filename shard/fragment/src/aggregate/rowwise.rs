//! Aggregates without a typed implementation: one built-in accumulator a group, fed with datums.

use std::{ops::Range, sync::Arc};

use arrow::{
    array::{Array, ArrayRef, BooleanArray},
    datatypes::DataType,
};
use datafusion::common::Result;
use functions::Accumulator;
use sql_error::SqlResult;
use types::{Datum, Oid, interrupt};

use super::{AggregateSpec, Groups};
use crate::{builder::ColumnBuilder, column::Column, error::to_datafusion};

/// Estimated bytes of one accumulator beside the values that it keeps; they do not tell.
const ACCUMULATOR_BYTES: usize = 128;

/// How often kept values are in memory at the end: in the accumulator, and in the result that it makes of them.
const COPIES: usize = 2;

#[derive(Debug)]
pub(super) struct Rowwise {
    spec: AggregateSpec,
    groups: Vec<Box<dyn Accumulator>>,
    held: Held,
}

/// Bytes of the values that each group keeps.
#[derive(Debug, Default)]
pub(super) struct Held {
    groups: Vec<usize>,
    total: usize,
}

impl Held {
    pub(super) fn add(&mut self, group: usize, bytes: usize) {
        if self.groups.len() <= group {
            self.groups.resize(group + 1, 0);
        }
        self.groups[group] += bytes;
        self.total += bytes;
    }

    /// Notes values that a group was given. Unless it `collects` them all, it keeps the largest at most.
    fn note(&mut self, group: usize, values: &[Datum], collects: bool) {
        let bytes: usize = values.iter().map(Datum::heap_bytes).sum();
        let known = || self.groups.get(group).copied().unwrap_or(0);
        self.add(group, if collects { bytes + size_of_val(values) } else { bytes.saturating_sub(known()) });
    }

    pub(super) fn drop_first(&mut self, groups: usize) {
        self.total -= self.groups.drain(..groups.min(self.groups.len())).sum::<usize>();
    }

    pub(super) fn bytes(&self) -> usize {
        self.total * COPIES
    }
}

/// Whether a row of a filtered update counts.
pub(super) fn passes(filter: Option<&BooleanArray>, row: usize) -> bool {
    filter.is_none_or(|filter| filter.is_valid(row) && filter.value(row))
}

pub(super) fn columns<'a>(types: &[Oid], values: &'a [ArrayRef]) -> SqlResult<Vec<Column<'a>>> {
    types.iter().zip(values).map(|(oid, array)| Column::new(*oid, array.as_ref())).collect()
}

impl Rowwise {
    pub(super) fn new(spec: AggregateSpec) -> Self {
        Self { spec, groups: Vec::new(), held: Held::default() }
    }

    fn try_update(&mut self, values: &[ArrayRef], groups: &[usize], filter: Option<&BooleanArray>) -> SqlResult<()> {
        let types: Vec<Oid> = self.spec.args.iter().map(|arg| arg.oid).collect();
        let columns = columns(&types, values)?;
        let (mut args, collects) = (vec![Datum::Null; columns.len()], self.spec.function.collects());
        let skips_nulls = self.spec.function.strict && values.iter().any(|column| column.logical_null_count() > 0);
        let holds_values = collects
            || values
                .iter()
                .any(|column| !column.data_type().is_primitive() && *column.data_type() != DataType::Boolean);
        for (row, group) in groups.iter().enumerate() {
            if !passes(filter, row) || (skips_nulls && columns.iter().any(|column| column.is_null(row))) {
                continue;
            }
            for (arg, column) in args.iter_mut().zip(&columns) {
                *arg = column.datum(row)?;
            }
            interrupt::check()?;
            interrupt::catching(|| self.groups[*group].update(&args))?;
            if holds_values {
                self.held.note(*group, &args, collects);
            }
        }
        Ok(())
    }

    fn try_merge(&mut self, states: &[ArrayRef], groups: &[usize]) -> SqlResult<()> {
        let columns = columns(self.spec.function.state, states)?;
        let (mut state, collects) = (vec![Datum::Null; columns.len()], self.spec.function.collects());
        for (row, group) in groups.iter().enumerate() {
            for (value, column) in state.iter_mut().zip(&columns) {
                *value = column.datum(row)?;
            }
            interrupt::check()?;
            interrupt::catching(|| self.groups[*group].merge(&state))?;
            self.held.note(*group, &state, collects);
        }
        Ok(())
    }

    fn try_state(&self, range: Range<usize>) -> SqlResult<Vec<ArrayRef>> {
        let types = self.spec.function.state;
        let mut builders: Vec<_> = types.iter().map(|oid| ColumnBuilder::new(*oid, range.len())).collect();
        for group in &self.groups[range] {
            for (builder, value) in builders.iter_mut().zip(group.state()?) {
                builder.append(&value)?;
            }
        }
        Ok(builders.iter_mut().map(ColumnBuilder::finish).collect())
    }

    fn try_result(&self, range: Range<usize>) -> SqlResult<ArrayRef> {
        let mut builder = ColumnBuilder::new(self.spec.result.oid, range.len());
        for group in &self.groups[range] {
            builder.append(&interrupt::catching(|| group.finish())?)?;
        }
        Ok(builder.finish())
    }
}

impl Groups for Rowwise {
    fn resize(&mut self, groups: usize) {
        let spec = &self.spec;
        self.groups.resize_with(groups.max(self.groups.len()), || (spec.function.accumulator)(&spec.args));
    }

    fn update(&mut self, values: &[ArrayRef], groups: &[usize], filter: Option<&BooleanArray>) -> Result<()> {
        self.try_update(values, groups, filter).map_err(to_datafusion)
    }

    fn merge(&mut self, states: &[ArrayRef], groups: &[usize]) -> Result<()> {
        self.try_merge(states, groups).map_err(to_datafusion)
    }

    fn state(&self, range: Range<usize>) -> Result<Vec<ArrayRef>> {
        self.try_state(range).map_err(to_datafusion)
    }

    fn result(&self, range: Range<usize>) -> Result<ArrayRef> {
        self.try_result(range).map_err(to_datafusion)
    }

    fn drop_first(&mut self, groups: usize) {
        self.groups.drain(..groups);
        self.held.drop_first(groups);
    }

    fn groups(&self) -> usize {
        self.groups.len()
    }

    fn size(&self) -> usize {
        self.groups.len() * ACCUMULATOR_BYTES + self.held.bytes()
    }

    fn fresh(&self) -> Box<dyn Groups> {
        Box::new(Self::new(self.spec.clone()))
    }
}

/// Builds a Binary array of one blob a group.
pub(super) fn blobs(values: impl ExactSizeIterator<Item = Vec<u8>>) -> ArrayRef {
    let mut builder = arrow::array::BinaryBuilder::with_capacity(values.len(), values.len() * 64);
    values.for_each(|value| builder.append_value(value));
    Arc::new(builder.finish())
}
