//! width_bucket over an array of thresholds.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid, compare};

use super::subscript_error;
use crate::{Function, table::function, value::two};

/// How many thresholds are not above a value. They must be in order.
fn bucket(value: &Datum, thresholds: &ArrayValue) -> SqlResult<i32> {
    if thresholds.dims.len() > 1 {
        return Err(subscript_error("thresholds must be one-dimensional array"));
    }
    if thresholds.values.iter().any(Datum::is_null) {
        return Err(SqlError::new(SqlState::NullValueNotAllowed, "thresholds array must not contain NULLs"));
    }
    Ok(thresholds.values.partition_point(|threshold| compare::compare(threshold, value).is_le()) as i32)
}

/// width_bucket
pub(crate) static THRESHOLDS: &[Function] =
    &[function("width_bucket", &[Oid::ANYCOMPATIBLE, Oid::ANYCOMPATIBLEARRAY], Oid::INT4, |_, args| two(args, bucket))];
