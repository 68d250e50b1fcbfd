//! Lengths and precisions of types, applied to values.

use sql_error::SqlResult;

use super::{fit_interval, fit_length, fit_numeric, fit_time, fit_timestamp};
use crate::{CastContext, Datum, Oid, SqlType};

/// Applies the target's modifier.
pub fn fit(value: Datum, to: SqlType, context: CastContext) -> SqlResult<Datum> {
    if to.modifier < 0 {
        return Ok(value);
    }
    Ok(match value {
        Datum::Numeric(value) => Datum::Numeric(fit_numeric(value, to.modifier)?),
        Datum::Text(text) if matches!(to.oid, Oid::VARCHAR | Oid::BPCHAR) => {
            let fitted = fit_length(&text, to, context)?;
            if *fitted == *text { Datum::Text(text) } else { Datum::text(fitted.as_ref()) }
        }
        Datum::Time(micros) => Datum::Time(fit_time(micros, to.modifier)),
        Datum::TimeTz(micros, west) => Datum::TimeTz(fit_time(micros, to.modifier), west),
        Datum::Timestamp(micros) => Datum::Timestamp(fit_timestamp(micros, to.modifier)),
        Datum::TimestampTz(micros) => Datum::TimestampTz(fit_timestamp(micros, to.modifier)),
        Datum::Interval(value) => Datum::Interval(fit_interval(value, to.modifier)),
        Datum::Extended(value) => Datum::Extended(value.fit(to, context)?),
        other => other,
    })
}
