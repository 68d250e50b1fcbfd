//! Dates and times of `.datetime()`: how they are read, shown and compared.

use std::cmp::Ordering;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    CastContext, DateStyle, Datum, FormatSettings, Oid, SqlType,
    compare::compare,
    datetime::{write_date, write_time, write_timestamp},
};

use crate::{EvalContext, cast::cast};

/// A date, time or timestamp with the offset it was written with, in seconds east of Greenwich.
#[derive(Clone, Debug)]
pub(super) struct Moment {
    pub(super) value: Datum,
    pub(super) east: i32,
}

/// Formats of ISO 8601 that are tried one after the other.
pub(super) const FORMATS: [&str; 19] = [
    "yyyy-mm-dd",
    "HH24:MI:SS.USTZH:TZM",
    "HH24:MI:SS.USTZH",
    "HH24:MI:SSTZH:TZM",
    "HH24:MI:SSTZH",
    "HH24:MI:SS.US",
    "HH24:MI:SS",
    "yyyy-mm-dd HH24:MI:SS.USTZH:TZM",
    "yyyy-mm-dd HH24:MI:SS.USTZH",
    "yyyy-mm-dd HH24:MI:SSTZH:TZM",
    "yyyy-mm-dd HH24:MI:SSTZH",
    "yyyy-mm-dd\"T\"HH24:MI:SS.USTZH:TZM",
    "yyyy-mm-dd\"T\"HH24:MI:SS.USTZH",
    "yyyy-mm-dd\"T\"HH24:MI:SSTZH:TZM",
    "yyyy-mm-dd\"T\"HH24:MI:SSTZH",
    "yyyy-mm-dd HH24:MI:SS.US",
    "yyyy-mm-dd HH24:MI:SS",
    "yyyy-mm-dd\"T\"HH24:MI:SS.US",
    "yyyy-mm-dd\"T\"HH24:MI:SS",
];

impl Moment {
    pub(super) fn oid(&self) -> Oid {
        match self.value {
            Datum::Date(_) => Oid::DATE,
            Datum::Time(_) => Oid::TIME,
            Datum::TimeTz(..) => Oid::TIMETZ,
            Datum::Timestamp(_) => Oid::TIMESTAMP,
            _ => Oid::TIMESTAMPTZ,
        }
    }

    pub(super) fn kind(&self) -> &'static str {
        self.oid().type_info().map_or("", |info| info.sql_name)
    }

    /// Appends the text of ISO 8601, with a T before the time.
    pub(super) fn write(&self, out: &mut String) {
        let settings = FormatSettings { date_style: DateStyle::Iso, ..FormatSettings::default() };
        let local = |micros: i64, out: &mut String| {
            let mut text = String::new();
            write_timestamp(micros, &settings, &mut text);
            out.push_str(&text.replacen(' ', "T", 1));
        };
        match &self.value {
            Datum::Date(days) => write_date(*days, &settings, out),
            Datum::Time(micros) => write_time(*micros, out),
            Datum::TimeTz(micros, west) => {
                write_time(*micros, out);
                write_offset(-west, out);
            }
            Datum::Timestamp(micros) => local(*micros, out),
            Datum::TimestampTz(micros) => {
                local(micros.saturating_add(i64::from(self.east) * 1_000_000), out);
                write_offset(self.east, out);
            }
            _ => {}
        }
    }

    /// The order of two values; `None` if they have none. Where only the session's zone tells, it must be asked for.
    pub(super) fn compare(&self, other: &Self, uses_zone: bool, env: &EvalContext) -> SqlResult<Option<Ordering>> {
        use Oid as O;
        let (a, b) = (self.oid(), other.oid());
        // The type that both are taken to.
        let common = match (a, b) {
            (a, b) if a == b => a,
            (O::DATE, O::TIMESTAMP) | (O::TIMESTAMP, O::DATE) => O::TIMESTAMP,
            (O::TIME, O::TIMETZ) | (O::TIMETZ, O::TIME) => O::TIMETZ,
            (O::DATE | O::TIMESTAMP, O::TIMESTAMPTZ) | (O::TIMESTAMPTZ, O::DATE | O::TIMESTAMP) => O::TIMESTAMPTZ,
            _ => return Ok(None),
        };
        let zoned = matches!(common, O::TIMETZ | O::TIMESTAMPTZ) && a != b;
        if zoned && !uses_zone {
            return Err(needs_zone(if a == common { b } else { a }, common));
        }
        let convert = |moment: &Self| {
            let (from, to) = (SqlType::new(moment.oid()), SqlType::new(common));
            cast(&moment.value, from, to, CastContext::Implicit, env)
        };
        Ok(Some(compare(&convert(self)?, &convert(other)?)))
    }
}

pub(super) fn needs_zone(from: Oid, to: Oid) -> SqlError {
    let name = |oid: Oid| oid.type_info().map_or("", |info| info.name);
    let message = format!("cannot convert value from {} to {} without time zone usage", name(from), name(to));
    SqlError::new(SqlState::FeatureNotSupported, message).with_hint("Use *_tz() function for time zone support.")
}

/// `+hh:mm`, with seconds where there are any.
fn write_offset(east: i32, out: &mut String) {
    let (sign, seconds) = if east < 0 { ('-', -east) } else { ('+', east) };
    out.push_str(&format!("{sign}{:02}:{:02}", seconds / 3600, seconds / 60 % 60));
    if seconds % 60 != 0 {
        out.push_str(&format!(":{:02}", seconds % 60));
    }
}
