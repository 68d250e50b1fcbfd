//! Arithmetic and comparison of [`Decimals`]. Each function declines where 64 bits or one scale do not suffice.

use std::{cmp::Ordering, sync::Arc};

use arrow::{
    array::{Array, AsArray, BinaryArray, BooleanArray, Float64Array},
    buffer::{BooleanBuffer, NullBuffer, OffsetBuffer},
};
use datafusion::{
    common::{Result, ScalarValue},
    logical_expr::ColumnarValue,
};
use types::{
    numeric::{Divisor, small_pow10},
    payload::{SMALL_NUMERIC_BYTES, decode_small_numeric, encode_small_numeric},
};

use crate::{
    decimals::{Decimals, array_of_digits},
    numeric::SCALE_MAX,
};

/// Two operands with a value for each row, and the rows where either is NULL.
struct Operands(Decimals, Decimals, Option<NullBuffer>);

impl Operands {
    /// With `aligned`, both are at the greater scale.
    fn of(args: &[ColumnarValue], aligned: bool) -> Option<Self> {
        let (mut rows, mut nulls) = (None, None);
        let mut read = |arg: &ColumnarValue| match arg {
            ColumnarValue::Array(array) => {
                (rows, nulls) = (Some(array.len()), NullBuffer::union(nulls.as_ref(), array.nulls()));
                Decimals::of(array.as_binary_opt()?)
            }
            ColumnarValue::Scalar(ScalarValue::Binary(Some(bytes))) => {
                let (digits, scale) = decode_small_numeric(bytes)?;
                Some(Decimals { digits: vec![digits.try_into().ok()?], scale })
            }
            ColumnarValue::Scalar(_) => None,
        };
        let (left, right) = (read(args.first()?)?, read(args.get(1)?)?);
        let scale = left.scale.max(right.scale);
        let filled = |side: Decimals| {
            let mut side = if aligned { side.at_scale(scale)? } else { side };
            side.digits.resize(rows?, *side.digits.first()?);
            Some(side)
        };
        Some(Self(filled(left)?, filled(right)?, nulls))
    }

    fn compute(self, scale: u16, op: impl Fn(i64, i64) -> (i64, bool)) -> Option<Result<ColumnarValue>> {
        let (Self(mut left, right, nulls), mut has_overflown) = (self, false);
        for (a, b) in left.digits.iter_mut().zip(right.digits) {
            let (digits, overflows) = op(*a, b);
            *a = digits;
            has_overflown |= overflows;
        }
        (!has_overflown).then(|| Ok(array_of_digits(left.digits.into_iter(), scale, nulls).into()))
    }
}

pub(super) fn sum(args: &[ColumnarValue], op: impl Fn(i64, i64) -> (i64, bool)) -> Option<Result<ColumnarValue>> {
    let operands = Operands::of(args, true)?;
    let scale = operands.0.scale;
    operands.compute(scale, op)
}

pub(super) fn product(args: &[ColumnarValue]) -> Option<Result<ColumnarValue>> {
    let operands = Operands::of(args, false)?;
    let scale = operands.0.scale.checked_add(operands.1.scale).filter(|scale| u32::from(*scale) <= SCALE_MAX)?;
    operands.compute(scale, i64::overflowing_mul)
}

/// By a constant.
pub(super) fn quotient(args: &[ColumnarValue]) -> Option<Result<ColumnarValue>> {
    let [ColumnarValue::Array(array), ColumnarValue::Scalar(ScalarValue::Binary(Some(divisor)))] = args else {
        return None;
    };
    let Decimals { digits, scale } = Decimals::of(array.as_binary_opt()?)?;
    let divisor = Divisor::new(decode_small_numeric(divisor)?, scale)?;
    let (mut bytes, mut offsets, mut end) =
        (vec![0; digits.len() * SMALL_NUMERIC_BYTES], Vec::with_capacity(digits.len() + 1), 0);
    offsets.push(0);
    for dividend in digits {
        let (digits, scale) = divisor.quotient(dividend)?;
        end += encode_small_numeric(digits, scale, bytes[end..].first_chunk_mut()?);
        offsets.push(i32::try_from(end).ok()?);
    }
    Some(Ok(ColumnarValue::Array(Arc::new(BinaryArray::new(
        OffsetBuffer::new(offsets.into()),
        bytes.into(),
        array.nulls().cloned(),
    )))))
}

/// By positive divisors.
pub(super) fn floored_quotient(args: &[ColumnarValue]) -> Option<Result<ColumnarValue>> {
    /// A quotient has at least sixteen digits. With a dividend below this, rounding to those never reaches a whole number.
    const DIVIDEND_MAX: u64 = 10_u64.pow(14);
    Operands::of(args, true)?.compute(0, |a, b| (a.div_euclid(b.max(1)), b <= 0 || a.unsigned_abs() >= DIVIDEND_MAX))
}

pub(super) fn comparison(args: &[ColumnarValue], holds: impl Fn(Ordering) -> bool) -> Option<ColumnarValue> {
    let Operands(left, right, nulls) = Operands::of(args, true)?;
    let answers = BooleanBuffer::collect_bool(left.digits.len(), |row| holds(left.digits[row].cmp(&right.digits[row])));
    Some(ColumnarValue::Array(Arc::new(BooleanArray::new(answers, nulls))))
}

/// A quotient of two floats that are exact is the nearest float to the numeric.
pub(super) fn to_float(args: &[ColumnarValue]) -> Option<Result<ColumnarValue>> {
    let [ColumnarValue::Array(array)] = args else { return None };
    let Decimals { digits, scale } = Decimals::of(array.as_binary_opt()?)?;
    let unit = 10_i64.checked_pow(scale.into())? as f64;
    if digits.iter().any(|digits| digits.unsigned_abs() > 1 << f64::MANTISSA_DIGITS) {
        return None;
    }
    let values = digits.into_iter().map(|digits| digits as f64 / unit).collect();
    Some(Ok(ColumnarValue::Array(Arc::new(Float64Array::new(values, array.nulls().cloned())))))
}

pub(super) fn from_whole_floats(args: &[ColumnarValue]) -> Option<Result<ColumnarValue>> {
    let [ColumnarValue::Array(array)] = args else { return None };
    let floats = array.as_any().downcast_ref::<Float64Array>()?.values();
    let are_whole = floats.iter().all(|float| f64::from(*float as i32) == *float);
    are_whole.then(|| Ok(array_of_digits(floats.iter().map(|float| *float as i64), 0, array.nulls().cloned()).into()))
}

/// The values may have different scales, as quotients do.
pub(super) fn floor(args: &[ColumnarValue]) -> Option<Result<ColumnarValue>> {
    let [ColumnarValue::Array(array)] = args else { return None };
    let whole = |bytes| {
        let (digits, scale) = decode_small_numeric(bytes)?;
        let unit = small_pow10(scale.into())?;
        if (0..unit).contains(&digits) {
            return Some(0);
        }
        // Floats divide several times faster than wide integers do, and a product checks their guess.
        if let (Ok(digits), Ok(unit)) = (i64::try_from(digits), i64::try_from(unit))
            && let guess = (digits as f64 / unit as f64) as i64
            && (0..unit.into()).contains(&(i128::from(digits) - i128::from(guess) * i128::from(unit)))
        {
            return Some(guess);
        }
        i64::try_from(digits.div_euclid(unit)).ok()
    };
    let values: Vec<i64> =
        array.as_binary_opt::<i32>()?.iter().map(|bytes| bytes.map_or(Some(0), whole)).collect::<Option<_>>()?;
    Some(Ok(array_of_digits(values.into_iter(), 0, array.nulls().cloned()).into()))
}
