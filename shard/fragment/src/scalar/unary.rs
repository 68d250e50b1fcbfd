//! Runs a function that is [specialized](functions::specialize) to its constant arguments over its one column.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Float64Array, Int32Array, StringBuilder, TimestampMicrosecondArray};
use functions::Specialized;
use types::Oid;

use crate::{arrow_type, decimals::array_of_digits, integers::Integers};

/// `None` if some value needs the general form of the function.
pub(super) fn apply(function: &Specialized<'_>, column: &ArrayRef, result: Oid) -> Option<ArrayRef> {
    let nulls = column.nulls().cloned();
    Some(match function {
        Specialized::OfTime(function) => {
            let times = Integers::of(column)?;
            let values: Vec<i64> = (0..column.len()).map(|row| function(times.at(row))).collect::<Option<_>>()?;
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
