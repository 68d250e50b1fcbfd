//! Aggregates with ORDER BY: a group is a buffer of its rows, which are sorted only at the end. States merge by concatenation.
//!
//! A row is its sort key and its arguments, each behind its length. A percentile keeps its fraction once, before the
//! rows, and selects instead of sorting. It needs no keys for numerics. Like a mode, it keeps only the ordinals of other numbers and times.

use std::ops::Range;

use arrow::array::{ArrayRef, AsArray, BinaryArray, BooleanArray};
use datafusion::common::Result;
use sql_error::{SqlError, SqlResult};
use types::{
    Datum, Oid, interrupt,
    payload::{decode_payload, encode_payload},
};

use super::{
    AggregateSpec, Groups,
    collected::write_key,
    rowwise::{columns, passes},
};
use crate::{Column, ColumnBuilder, Ordinals, numeric::Value, ordinals::to_float, to_datafusion};

/// How often the rows are in memory at the end: in their buffer, sorted, and in the accumulator.
const COPIES: usize = 3;
/// The most that a Binary array holds.
const STATE_BYTES_MAX: usize = i32::MAX as usize;

#[derive(Debug)]
pub(super) struct Ordered {
    spec: AggregateSpec,
    is_percentile: bool,
    /// Of a percentile or mode that keeps ordinals.
    from_ordinal: Option<fn(i64) -> Datum>,
    groups: Vec<Vec<u8>>,
    bytes: usize,
}

fn malformed() -> SqlError {
    SqlError::internal("aggregate state is malformed")
}

fn write_part<T>(out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>) -> T) -> T {
    let start = out.len();
    out.extend([0; 4]);
    let outcome = write(out);
    let length = (out.len() - start - 4) as u32;
    out[start..start + 4].copy_from_slice(&length.to_le_bytes());
    outcome
}

fn read_part<'b>(bytes: &mut &'b [u8]) -> SqlResult<&'b [u8]> {
    let (length, rest) = bytes.split_first_chunk().ok_or_else(malformed)?;
    let part;
    (part, *bytes) = rest.split_at_checked(u32::from_le_bytes(*length) as usize).ok_or_else(malformed)?;
    Ok(part)
}

/// NULL is the empty part.
fn write_value(value: &Datum, out: &mut Vec<u8>) {
    write_part(out, |out| {
        if !value.is_null() {
            encode_payload(value, out);
        }
    });
}

fn read_value(bytes: &mut &[u8]) -> SqlResult<Datum> {
    match read_part(bytes)? {
        [] => Ok(Datum::Null),
        payload => decode_payload(payload),
    }
}

fn ordinals(bytes: &[u8]) -> Vec<i64> {
    bytes.as_chunks().0.iter().copied().map(i64::from_le_bytes).collect()
}

impl Ordered {
    pub(super) fn new(spec: AggregateSpec) -> Self {
        let is_percentile = spec.function.name.starts_with("percentile_");
        let from_ordinal: Option<fn(i64) -> Datum> =
            match (is_percentile || spec.function.name == "mode").then(|| spec.args[spec.arity() - 1].oid) {
                Some(Oid::FLOAT8) => Some(|value| Datum::Float8(to_float(value))),
                Some(Oid::INT2) => Some(|value| Datum::Int2(value as i16)),
                Some(Oid::INT4) => Some(|value| Datum::Int4(value as i32)),
                Some(Oid::INT8) => Some(Datum::Int8),
                Some(Oid::DATE) => Some(|value| Datum::Date(value as i32)),
                Some(Oid::TIMESTAMP) => Some(Datum::Timestamp),
                Some(Oid::TIMESTAMPTZ) => Some(Datum::TimestampTz),
                _ => None,
            };
        Self { spec, is_percentile, from_ordinal, groups: Vec::new(), bytes: 0 }
    }

    fn add(&mut self, values: &[ArrayRef], rows: impl Iterator<Item = (usize, usize)>) -> SqlResult<()> {
        let types = Vec::from_iter(self.spec.args.iter().map(|arg| arg.oid));
        let columns = columns(&types, values)?;
        let (args, keys) = columns.split_at(self.spec.arity());
        let (arity, (fraction, args)) = (args.len(), args.split_at(usize::from(self.is_percentile)));
        let ordinals = self.from_ordinal.and_then(|_| Ordinals::of(types[arity - 1], &values[arity - 1]));
        let skips_nulls = self.is_percentile || ordinals.is_some() || self.spec.function.strict;
        let required: &[Column<'_>] = if skips_nulls { args } else { &[] };
        let numerics = self.keeps_numerics().then(|| values[1].as_binary::<i32>());
        for (row, group) in rows.filter(|(row, _)| !required.iter().any(|column| column.is_null(*row))) {
            let out = &mut self.groups[group];
            let before = out.len();
            if let ([fraction], true) = (fraction, out.is_empty()) {
                write_value(&fraction.datum(row)?, out);
            }
            if let Some(numerics) = numerics {
                write_part(out, |out| out.extend_from_slice(numerics.value(row)));
            } else if let Some(ordinals) = &ordinals {
                out.extend(ordinals.values[row].to_le_bytes());
            } else {
                let mut keys = keys.iter().zip(&types[arity..]).zip(&self.spec.order);
                write_part(out, |out| {
                    keys.try_for_each(|((key, oid), order)| write_key(*oid, *order, &key.datum(row)?, out))
                })?;
                write_part(out, |out| {
                    args.iter().try_for_each(|arg| arg.datum(row).map(|value| write_value(&value, out)))
                })?;
            }
            self.bytes += out.len() - before;
        }
        Ok(())
    }

    fn keeps_numerics(&self) -> bool {
        self.is_percentile && self.spec.args[1].oid == Oid::NUMERIC
    }

    fn percentile(&self, mut bytes: &[u8]) -> SqlResult<Datum> {
        if bytes.is_empty() {
            return Ok(Datum::Null);
        }
        let fraction = read_value(&mut bytes)?;
        let of = |count: usize, nth: &mut dyn FnMut(usize) -> Datum| {
            functions::percentile(
                &fraction,
                self.spec.function.name == "percentile_disc",
                (self.spec.args[1].oid, count),
                nth,
            )
        };
        let place = |nth: usize, count: usize| if self.spec.order[0].descending { count - 1 - nth } else { nth };
        if let Some(from_ordinal) = self.from_ordinal {
            let mut values = ordinals(bytes);
            let count = values.len();
            return of(count, &mut |nth| from_ordinal(*values.select_nth_unstable(place(nth, count)).1));
        }
        if self.keeps_numerics() {
            let mut values = Vec::new();
            while !bytes.is_empty() {
                values.push(Value::read(read_part(&mut bytes)?)?);
            }
            let count = values.len();
            return of(count, &mut |nth| {
                Datum::Numeric(values.select_nth_unstable_by(place(nth, count), Value::compare).1.to_numeric())
            });
        }
        let mut rows = Vec::new();
        while !bytes.is_empty() {
            rows.push((read_part(&mut bytes)?, read_value(&mut read_part(&mut bytes)?)?));
        }
        of(rows.len(), &mut |nth| rows.select_nth_unstable_by_key(nth, |(key, _)| *key).1.1.clone())
    }

    /// Of equally frequent values, the first in the order.
    fn mode(&self, bytes: &[u8]) -> Option<i64> {
        let mut values = ordinals(bytes);
        values.sort_unstable();
        if self.spec.order[0].descending {
            values.reverse();
        }
        values.chunk_by(i64::eq).rev().max_by_key(|run| run.len()).map(|run| run[0])
    }

    fn aggregated(&self, mut bytes: &[u8]) -> SqlResult<Datum> {
        let mut rows = Vec::new();
        while !bytes.is_empty() {
            rows.push((read_part(&mut bytes)?, read_part(&mut bytes)?));
        }
        rows.sort_by_key(|(key, _)| *key);
        let mut args = vec![Datum::Null; self.spec.arity()];
        let mut accumulator = (self.spec.function.accumulator)(&self.spec.args[..args.len()]);
        for (_, mut row) in rows {
            for arg in &mut args {
                *arg = read_value(&mut row)?;
            }
            interrupt::check()?;
            interrupt::catching(|| accumulator.update(&args))?;
        }
        interrupt::catching(|| accumulator.finish())
    }
}

impl Groups for Ordered {
    fn resize(&mut self, groups: usize) {
        self.groups.resize_with(groups.max(self.groups.len()), Vec::new);
    }

    fn update(&mut self, values: &[ArrayRef], groups: &[usize], filter: Option<&BooleanArray>) -> Result<()> {
        self.add(values, groups.iter().copied().enumerate().filter(|(row, _)| passes(filter, *row)))
            .map_err(to_datafusion)
    }

    fn merge(&mut self, states: &[ArrayRef], groups: &[usize]) -> Result<()> {
        for (state, group) in states[0].as_binary::<i32>().iter().zip(groups) {
            let (mut state, out) = (state.unwrap_or_default(), &mut self.groups[*group]);
            if self.is_percentile && !state.is_empty() && !out.is_empty() {
                read_part(&mut state).map_err(to_datafusion)?;
            }
            out.extend_from_slice(state);
            self.bytes += state.len();
        }
        Ok(())
    }

    fn state(&self, range: Range<usize>) -> Result<Vec<ArrayRef>> {
        let groups = &self.groups[range];
        if groups.iter().map(Vec::len).sum::<usize>() > STATE_BYTES_MAX {
            return datafusion::common::resources_err!("the rows of an ordered aggregate exceed 2 GB");
        }
        Ok(vec![std::sync::Arc::new(BinaryArray::from_iter_values(groups))])
    }

    fn result(&self, range: Range<usize>) -> Result<ArrayRef> {
        let mut builder = ColumnBuilder::new(self.spec.result.oid, range.len());
        for group in &self.groups[range] {
            let value = match self.from_ordinal {
                _ if self.is_percentile => self.percentile(group),
                Some(from_ordinal) => Ok(self.mode(group).map_or(Datum::Null, from_ordinal)),
                None => self.aggregated(group),
            };
            value.and_then(|value| builder.append(&value)).map_err(to_datafusion)?;
        }
        Ok(builder.finish())
    }

    fn drop_first(&mut self, groups: usize) {
        self.bytes -= self.groups.drain(..groups).map(|group| group.len()).sum::<usize>();
    }

    fn groups(&self) -> usize {
        self.groups.len()
    }

    fn size(&self) -> usize {
        size_of_val(&self.groups[..]) + COPIES * self.bytes
    }

    fn fresh(&self) -> Box<dyn Groups> {
        Box::new(Self::new(self.spec.clone()))
    }
}
