//! Dictionary encoding of arrays with few distinct values.

use std::hash::Hash;

use ahash::AHashMap;
use arrow::{
    array::{Array, ArrayRef, AsArray, UInt32Array},
    compute::take,
};

use crate::{
    decimals::Decimals,
    integers::{Integers, with_integers},
};

/// An array whose first so many values all differ is not read further.
const SAMPLE_ROWS: usize = 512;

/// An array as its distinct values, NULL among them, and for each row the position of its value.
#[derive(Debug)]
pub(crate) struct Dictionary {
    pub(crate) values: ArrayRef,
    pub(crate) codes: Vec<u16>,
}

impl Dictionary {
    /// `None` if more than half of the values are distinct, or they are neither strings nor integers.
    pub(crate) fn of(array: &dyn Array) -> Option<Self> {
        Self::new(array, encode_array(array)?)
    }

    /// The same for numerics of one scale.
    pub(crate) fn of_numerics(array: &dyn Array) -> Option<Self> {
        let digits = Decimals::of(array.as_binary_opt()?)?.digits;
        Self::new(array, encode_integers(array, |row| digits[row])?)
    }

    fn new(array: &dyn Array, (firsts, codes): (Vec<u32>, Vec<u16>)) -> Option<Self> {
        Some(Self { values: take(array, &UInt32Array::from(firsts), None).ok()?, codes })
    }
}

/// The first row of each combination of values in some arrays, and the code of each row. `None` as for [`Dictionary::of`].
pub(crate) fn encode_rows(arrays: &[&ArrayRef]) -> Option<(Vec<u32>, Vec<u16>)> {
    let (first, others) = arrays.split_first()?;
    if !others.is_empty() && first.len() > SAMPLE_ROWS {
        // Arrays with few values each may still have many combinations.
        let samples: Vec<ArrayRef> = arrays.iter().map(|array| array.slice(0, SAMPLE_ROWS)).collect();
        encode_rows(&Vec::from_iter(&samples))?;
    }
    let combine = |(_, codes): (Vec<u32>, Vec<u16>), array: &&ArrayRef| {
        encode(codes.into_iter().zip(encode_array(array.as_ref())?.1))
    };
    others.iter().try_fold(encode_array(first.as_ref())?, combine)
}

fn encode_array(array: &dyn Array) -> Option<(Vec<u32>, Vec<u16>)> {
    if let Some(texts) = array.as_string_opt::<i32>() {
        encode(texts.iter())
    } else if let Some(strings) = array.as_binary_opt::<i32>() {
        encode(strings.iter())
    } else {
        with_integers!(Integers::of(array)?, at => encode_integers(array, at))
    }
}

/// The first row of each value, and the code of each row.
fn encode<T: Hash + Eq>(values: impl ExactSizeIterator<Item = T>) -> Option<(Vec<u32>, Vec<u16>)> {
    let distinct_max = (values.len() / 2).min(u16::MAX.into());
    let (mut known, mut firsts, mut codes) = (AHashMap::new(), Vec::new(), Vec::with_capacity(values.len()));
    for (row, value) in values.enumerate() {
        codes.push(*known.entry(value).or_insert_with(|| {
            firsts.push(row as u32);
            (firsts.len() - 1) as u16
        }));
        if firsts.len() > distinct_max || (row == SAMPLE_ROWS && firsts.len() > row) {
            return None;
        }
    }
    Some((firsts, codes))
}

/// Values that lie close together index a table, and need no hash.
fn encode_integers(array: &dyn Array, at: impl Fn(usize) -> i64) -> Option<(Vec<u32>, Vec<u16>)> {
    let (rows, nulls) = (0..array.len(), array.nulls().filter(|nulls| nulls.null_count() > 0));
    let (min, max) =
        rows.clone().map(&at).fold((i64::MAX, i64::MIN), |(min, max), value| (min.min(value), max.max(value)));
    if nulls.is_some() || max.abs_diff(min) >= (rows.len() as u64 / 2).min(u16::MAX.into()) {
        return encode(rows.map(|row| nulls.is_none_or(|nulls| nulls.is_valid(row)).then(|| at(row))));
    }
    let (mut known, mut firsts) = (vec![None; (max - min) as usize + 1], Vec::new());
    let codes = Vec::from_iter(rows.map(|row| {
        *known[(at(row) - min) as usize].get_or_insert_with(|| {
            firsts.push(row as u32);
            (firsts.len() - 1) as u16
        })
    }));
    Some((firsts, codes))
}
