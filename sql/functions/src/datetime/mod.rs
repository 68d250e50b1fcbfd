//! Functions and operators on dates, times and intervals.

mod arithmetic;
mod compare;
pub(crate) mod extract;
mod make;
mod now;
mod overlaps;
pub(crate) mod truncate;
mod unit;
pub(crate) mod zones;

pub(crate) use arithmetic::{ARITHMETIC, INTERVAL};
pub(crate) use compare::COMPARE;
pub(crate) use extract::EXTRACT;
pub(crate) use make::{MAKE, SPANS};
pub(crate) use now::{NOW, clock};
pub(crate) use overlaps::{OVERLAPS, OVERLAPS_TIMETZ};
use sql_error::{SqlError, SqlResult, SqlState};
pub(crate) use truncate::TRUNCATE;
use types::datetime::{
    DATE_INFINITY, DATE_NEG_INFINITY, DAY_MICROS, TIMESTAMP_INFINITY, TIMESTAMP_NEG_INFINITY, local_to_utc, offset_at,
};
pub(crate) use unit::iso_week;
pub(crate) use zones::{ZONES, named_zone};

use crate::EvalContext;

/// 22008.
#[cold]
pub(crate) fn out_of_range(what: &str) -> SqlError {
    SqlError::new(SqlState::DatetimeFieldOverflow, format!("{what} out of range"))
}

/// Whether a timestamp is infinity or -infinity.
pub(crate) fn is_infinite(micros: i64) -> bool {
    micros == TIMESTAMP_INFINITY || micros == TIMESTAMP_NEG_INFINITY
}

/// A date's midnight, infinities kept. Dates beyond the timestamps' range are taken for infinities when `lossy`, as
/// comparisons want it, and 22008 otherwise.
pub(crate) fn midnight(days: i32, lossy: bool) -> SqlResult<i64> {
    match days {
        DATE_INFINITY => Ok(TIMESTAMP_INFINITY),
        DATE_NEG_INFINITY => Ok(TIMESTAMP_NEG_INFINITY),
        days => match i64::from(days).checked_mul(DAY_MICROS) {
            Some(micros) => Ok(micros),
            None if lossy => Ok(TIMESTAMP_INFINITY - 1),
            None => Err(SqlError::new(SqlState::DatetimeFieldOverflow, "date out of range for timestamp")),
        },
    }
}

/// A local time of the session as an instant.
pub(crate) fn to_instant(env: &EvalContext, local: i64) -> SqlResult<i64> {
    if is_infinite(local) {
        return Ok(local);
    }
    local_to_utc(&env.time_zone, local).ok_or_else(|| out_of_range("timestamp"))
}

/// An instant as local time of the session.
pub(crate) fn to_local(env: &EvalContext, instant: i64) -> i64 {
    if is_infinite(instant) {
        return instant;
    }
    instant.saturating_add(i64::from(offset_at(&env.time_zone, instant)) * 1_000_000)
}
