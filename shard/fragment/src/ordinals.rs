//! Values as integers of the same order, which sorts, windows and percentiles work on.

use arrow::{
    array::{Array, AsArray},
    datatypes::Float64Type,
};
use types::Oid;

use crate::{
    decimals::Decimals,
    integers::{Integers, with_integers},
};

/// Those of one array. The values of NULLs are arbitrary.
pub struct Ordinals {
    pub values: Vec<i64>,
    /// Of numerics, whose values are their digits. Ordinals of different scales cannot be compared.
    pub scale: Option<u16>,
}

impl Ordinals {
    pub fn of(oid: Oid, array: &dyn Array) -> Option<Self> {
        let values = match oid {
            Oid::NUMERIC => {
                let Decimals { digits, scale } = Decimals::of(array.as_binary_opt()?)?;
                return Some(Self { values: digits, scale: Some(scale) });
            }
            Oid::FLOAT8 => {
                array.as_primitive_opt::<Float64Type>()?.values().iter().map(|value| of_float(value + 0.0)).collect()
            }
            _ => with_integers!(Integers::of(array)?, at => (0..array.len()).map(at).collect()),
        };
        Some(Self { values, scale: None })
    }
}

/// NaN is the greatest, as in PostgreSQL.
fn of_float(value: f64) -> i64 {
    mirrored(if value.is_nan() { f64::NAN.abs() } else { value }.to_bits().cast_signed())
}

pub(crate) fn to_float(ordinal: i64) -> f64 {
    f64::from_bits(mirrored(ordinal).cast_unsigned())
}

/// Between sign with magnitude and two's complement.
fn mirrored(bits: i64) -> i64 {
    if bits < 0 { bits ^ i64::MAX } else { bits }
}
