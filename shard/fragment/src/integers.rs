//! Arrays of integers, dates and times, read as the integers that they consist of.

use arrow::{
    array::{Array, AsArray},
    datatypes::{
        DataType, Date32Type, Int16Type, Int32Type, Int64Type, Time64MicrosecondType, TimeUnit,
        TimestampMicrosecondType,
    },
};

/// The values of such an array. Those of NULLs are arbitrary.
#[derive(Clone, Copy)]
pub(crate) enum Integers<'a> {
    Narrow(&'a [i16]),
    Medium(&'a [i32]),
    Wide(&'a [i64]),
}

/// Evaluates `$body` with `$at` bound to a function from a row to its `i64`, compiled for each width.
macro_rules! with_integers {
    ($integers:expr, $at:ident => $body:expr) => {
        match $integers {
            $crate::integers::Integers::Narrow(values) => {
                let $at = |row: usize| i64::from(values[row]);
                $body
            }
            $crate::integers::Integers::Medium(values) => {
                let $at = |row: usize| i64::from(values[row]);
                $body
            }
            $crate::integers::Integers::Wide(values) => {
                let $at = |row: usize| values[row];
                $body
            }
        }
    };
}
pub(crate) use with_integers;

impl<'a> Integers<'a> {
    pub(crate) fn of(array: &'a dyn Array) -> Option<Self> {
        Some(match array.data_type() {
            DataType::Int16 => Self::Narrow(array.as_primitive::<Int16Type>().values()),
            DataType::Int32 => Self::Medium(array.as_primitive::<Int32Type>().values()),
            DataType::Date32 => Self::Medium(array.as_primitive::<Date32Type>().values()),
            DataType::Int64 => Self::Wide(array.as_primitive::<Int64Type>().values()),
            DataType::Time64(TimeUnit::Microsecond) => {
                Self::Wide(array.as_primitive::<Time64MicrosecondType>().values())
            }
            DataType::Timestamp(TimeUnit::Microsecond, _) => {
                Self::Wide(array.as_primitive::<TimestampMicrosecondType>().values())
            }
            _ => return None,
        })
    }

    #[inline]
    pub(crate) fn at(self, row: usize) -> i64 {
        with_integers!(self, at => at(row))
    }
}

/// Whether arrays of a type can be read so.
pub(crate) fn is_integral(data_type: &DataType) -> bool {
    data_type.is_signed_integer() || data_type.is_temporal()
}

/// The least and the greatest value. The least is the greater one if all are NULL.
pub(crate) fn extremes(array: &dyn Array) -> Option<(i64, i64)> {
    let widen = |(min, max): (i64, i64), value: i64| (min.min(value), max.max(value));
    Some(with_integers!(Integers::of(array)?, at => match array.nulls() {
        Some(nulls) => nulls.valid_indices().map(at).fold((i64::MAX, i64::MIN), widen),
        None => (0..array.len()).map(at).fold((i64::MAX, i64::MIN), widen),
    }))
}

/// A hash that is the same on every node and in every version.
#[inline]
pub(crate) fn stable_hash(value: i64) -> u64 {
    let product = u128::from(value as u64 ^ 0x2545_f491_4f6c_dd1d) * 0x9e37_79b9_7f4a_7c15;
    product as u64 ^ (product >> 64) as u64
}
