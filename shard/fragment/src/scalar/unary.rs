//! Runs a function that is [specialized](functions::specialize) to its constant arguments over its one column.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Float64Array, Int32Array, StringBuilder, TimestampMicrosecondArray};
use functions::Specialized;
use types::Oid;

use crate::{
    arrow_type,
    decimals::array_of_digits,
    integers::{Integers, with_integers},
};

/// `None` if some value needs the general form of the function.
pub(super) fn apply(function: &Specialized<'_>, column: &ArrayRef, result: Oid) -> Option<ArrayRef> {
    let nulls = column.nulls().cloned();
    Some(match function {
        Specialized::OfTime(function) => {
            let times = with_integers!(Integers::of(column)?, at => (0..column.len()).map(at).collect());
            let values = tabulated(times, function)?;
            match result {
                Oid::NUMERIC => array_of_digits(values.into_iter(), 0, nulls),
                Oid::FLOAT8 => {
                    Arc::new(Float64Array::new(values.into_iter().map(|value| value as f64).collect(), nulls))
                }
                _ => Arc::new(TimestampMicrosecondArray::new(values.into(), nulls).with_data_type(arrow_type(result))),
            }
        }
        Specialized::Measure(function) => Arc::new(Int32Array::from_unary(column.as_string_opt::<i32>()?, function)),
        Specialized::Text(function) => {
            let mut built = StringBuilder::with_capacity(column.len(), column.len() * 8);
            for text in column.as_string_opt::<i32>()? {
                built.append_option(text.map_or(Ok(None), function).ok()?);
            }
            Arc::new(built.finish())
        }
    })
}

/// Computes each value of a narrow range once, as for the dates of rows that were written in turn.
fn tabulated(mut values: Vec<i64>, function: impl Fn(i64) -> Option<i64>) -> Option<Vec<i64>> {
    let (least, greatest) =
        values.iter().fold((i64::MAX, i64::MIN), |(least, greatest), value| (least.min(*value), greatest.max(*value)));
    if greatest.abs_diff(least) < values.len() as u64 / 2 {
        let table: Vec<i64> = (least..=greatest).map(function).collect::<Option<_>>()?;
        values.iter_mut().for_each(|value| *value = table[(*value - least) as usize]);
    } else {
        for value in &mut values {
            *value = function(*value)?;
        }
    }
    Some(values)
}
