//! One column of some thousand rows, in a compact form that conditions can be tested on.

use std::sync::Arc;

use arrow::{
    array::{Array, ArrayRef, AsArray, Int16Array, Int32Array, Int64Array, StringArray, UInt16Array, UInt32Array},
    buffer::{BooleanBuffer, NullBuffer, OffsetBuffer},
    compute::take,
    error::ArrowError,
};
use types::Oid;

use super::keep;
use crate::{
    decimals::{Decimals, array_of_digits},
    dictionary::Dictionary,
    integers::{Integers, extremes, with_integers},
    join::{KeyFilter, Strings},
};

/// Texts up to this length are copied as one block, which is faster than a copy of their own length.
const SHORT_BYTES: usize = 32;

/// Rows by which a runtime filter of strings is judged. Hashing all of them pays only if a quarter of these are left out.
const SAMPLED_ROWS: usize = 64;

/// An encoded column.
#[derive(Debug)]
pub struct Encoded(pub(super) Form);

#[derive(Debug)]
pub(super) enum Form {
    Plain(ArrayRef),
    Numbers(Numbers),
    Dictionary(Dictionary),
}

/// Integers, dates or times, or the digits of numerics.
#[derive(Debug)]
pub(super) struct Numbers {
    pub(super) values: ArrayRef,
    /// Of numerics.
    pub(super) scale: Option<u16>,
    /// The zone map: the least and the greatest value.
    pub(super) zone: (i64, i64),
}

impl Encoded {
    /// An array that is read only once.
    pub fn transient(array: ArrayRef) -> Self {
        Self(match extremes(&array) {
            Some(zone) => Form::Numbers(Numbers { values: array, scale: None, zone }),
            None => Form::Plain(array),
        })
    }

    /// An array of a type, to be kept.
    pub fn new(oid: Oid, mut array: ArrayRef) -> Self {
        if oid == Oid::NUMERIC
            && let Some(decimals) = Decimals::of(array.as_binary())
        {
            return Self(Form::Numbers(Numbers::narrowest(decimals, array.nulls().cloned())));
        }
        if !array.data_type().is_primitive()
            && let Some(dictionary) = Dictionary::of(&array)
        {
            return Self(Form::Dictionary(dictionary));
        }
        array.shrink_to_fit();
        Self::transient(array)
    }

    /// The array, if it is kept as it came.
    pub fn as_plain(&self) -> Option<&ArrayRef> {
        if let Form::Plain(values) = &self.0 { Some(values) } else { None }
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        match &self.0 {
            Form::Plain(values) | Form::Numbers(Numbers { values, .. }) => values.get_array_memory_size(),
            Form::Dictionary(Dictionary { values, codes }) => values.get_array_memory_size() + size_of_val(&codes[..]),
        }
    }

    /// Keeps at least the rows whose values a join's filter has.
    pub(super) fn keep_keys(&self, rows: &mut Vec<u32>, filter: &KeyFilter) {
        let (values, codes) = match &self.0 {
            Form::Numbers(numbers) => return numbers.keep(rows, filter.range(), |key| filter.may_contain(key)),
            Form::Plain(values) => (values, None),
            Form::Dictionary(Dictionary { values, codes }) => (values, Some(codes)),
        };
        let Some(strings) = Strings::of(values) else { return };
        let nulls = values.nulls();
        let has = |at: usize| nulls.is_none_or(|nulls| nulls.is_valid(at)) && filter.may_contain(strings.hash(at));
        let passes = |row: usize| has(codes.map_or(row, |codes| codes[row].into()));
        let sample = rows.iter().step_by(rows.len() / SAMPLED_ROWS + 1);
        if sample.clone().filter(|row| passes(**row as usize)).count() * 4 > sample.len() * 3 {
            return;
        }
        match codes.filter(|_| values.len() < rows.len()) {
            Some(codes) => {
                let passing: Vec<bool> = (0..values.len()).map(has).collect();
                keep(rows, |row| passing[usize::from(codes[row])]);
            }
            None => keep(rows, passes),
        }
    }

    /// Decodes some rows, which ascend.
    pub(super) fn decode(&self, rows: &UInt32Array) -> Result<ArrayRef, ArrowError> {
        let each = rows.values().iter().map(|row| *row as usize);
        match &self.0 {
            Form::Numbers(numbers @ Numbers { scale: Some(scale), values, .. }) => {
                let is_valid = |nulls: &NullBuffer| {
                    BooleanBuffer::collect_bool(rows.len(), |at| nulls.is_valid(rows.value(at) as usize))
                };
                let nulls = values.nulls().map(|nulls| is_valid(nulls).into());
                Ok(with_integers!(numbers.integers(), at => array_of_digits(each.map(at), *scale, nulls)))
            }
            Form::Plain(values) | Form::Numbers(Numbers { values, .. }) if rows.len() == values.len() => {
                Ok(Arc::clone(values))
            }
            Form::Plain(values) | Form::Numbers(Numbers { values, .. }) => take(values, rows, None),
            Form::Dictionary(Dictionary { values, codes }) => {
                let codes: Vec<u16> = each.map(|row| codes[row]).collect();
                short_texts(values, &codes).map_or_else(|| take(values, &UInt16Array::from(codes), None), Ok)
            }
        }
    }
}

/// Decodes a dictionary of short texts without NULL.
fn short_texts(values: &ArrayRef, codes: &[u16]) -> Option<ArrayRef> {
    let block = |text: Option<&str>| {
        let (text, mut block) = (text?.as_bytes(), [0; SHORT_BYTES]);
        block.get_mut(..text.len())?.copy_from_slice(text);
        Some((block, text.len()))
    };
    let values = values.as_string_opt::<i32>().filter(|values| values.len() * 2 < codes.len())?;
    let blocks: Vec<_> = values.iter().map(block).collect::<Option<_>>()?;
    let offsets = match blocks.iter().all(|block| block.1 == blocks[0].1) {
        true => OffsetBuffer::<i32>::from_repeated_length(blocks[0].1, codes.len()),
        false => OffsetBuffer::from_lengths(codes.iter().map(|code| blocks[usize::from(*code)].1)),
    };
    let mut bytes = vec![0; offsets[codes.len()] as usize + SHORT_BYTES];
    for (code, start) in codes.iter().zip(offsets.iter()) {
        bytes[*start as usize..][..SHORT_BYTES].copy_from_slice(&blocks[usize::from(*code)].0);
    }
    bytes.truncate(bytes.len() - SHORT_BYTES);
    Some(Arc::new(StringArray::new(offsets, bytes.into(), None)))
}

impl Numbers {
    fn narrowest(Decimals { digits, scale }: Decimals, nulls: Option<NullBuffer>) -> Self {
        let wide = Int64Array::new(digits.into(), nulls);
        let zone = extremes(&wide).expect("digits are integers");
        let values: ArrayRef = match zone.0.unsigned_abs().max(zone.1.unsigned_abs()) {
            ..0x8000 => Arc::<Int16Array>::new(wide.unary(|digits| digits as i16)),
            0x8000..0x8000_0000 => Arc::<Int32Array>::new(wide.unary(|digits| digits as i32)),
            _ => Arc::new(wide),
        };
        Self { values, scale: Some(scale), zone }
    }

    fn integers(&self) -> Integers<'_> {
        Integers::of(&self.values).expect("only integers have a zone map")
    }

    /// Keeps the rows that are not NULL.
    pub(super) fn keep_valid(&self, rows: &mut Vec<u32>) {
        if let Some(nulls) = self.values.nulls() {
            keep(rows, |row| nulls.is_valid(row));
        }
    }

    /// Keeps the rows whose values pass a test, which no value outside `low..=high` does.
    pub(super) fn keep(&self, rows: &mut Vec<u32>, (low, high): (i64, i64), passes: impl Fn(i64) -> bool) {
        if low.max(self.zone.0) > high.min(self.zone.1) {
            return rows.clear();
        }
        with_integers!(self.integers(), at => keep(rows, |row| passes(at(row))));
        self.keep_valid(rows);
    }
}
