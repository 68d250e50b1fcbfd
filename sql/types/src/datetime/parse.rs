//! Reading dates, times and timestamps from text.

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    DATE_INFINITY, DATE_NEG_INFINITY, TIMESTAMP_INFINITY, TIMESTAMP_NEG_INFINITY,
    civil::{Civil, DAY_MICROS},
    invalid,
    lexer::{DATE_BYTES, TIMESTAMP_BYTES, fields},
    out_of_range,
    plain::Plain,
    read_date::{Moment, Special, read_date},
    read_time::read_time,
    zone::offset_at,
};
use crate::FormatSettings;

/// Start of the transaction in microseconds, for 'now', 'today' and their kin.
#[derive(Clone, Copy, Debug)]
pub struct Now(pub i64);

/// Earliest and latest days that PostgreSQL's date accepts: 4713-11-24 BC and 5874897-12-31.
const DATE_DAYS: std::ops::RangeInclusive<i64> = -2_440_588..=2_145_042_905;
/// Earliest and latest timestamps: 4713-11-24 BC and January of 294247, where microseconds since 1970 end (PostgreSQL's,
/// counted from 2000, end in 294276).
const TIMESTAMP_MICROS: std::ops::Range<i64> = -210_866_803_200_000_000..i64::MAX;

/// Why a text is no date or time.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Fault {
    /// It does not look like one.
    Format,
    /// A field is out of range.
    Overflow,
    /// A month or day is out of range, perhaps for their order.
    MonthOrDay,
    /// A time zone's offset is out of range.
    Displacement,
    /// There is no such time zone.
    Zone(String),
}

impl Fault {
    pub(super) fn error(self, kind: &str, text: &str) -> SqlError {
        match self {
            Self::Format => invalid(kind, text),
            Self::Overflow => out_of_range(text),
            Self::MonthOrDay => out_of_range(text).with_hint("Perhaps you need a different \"datestyle\" setting."),
            Self::Displacement => SqlError::new(
                SqlState::InvalidTimeZoneDisplacement,
                format!("time zone displacement out of range: \"{text}\""),
            ),
            Self::Zone(name) => {
                SqlError::new(SqlState::InvalidParameterValue, format!("time zone \"{name}\" not recognized"))
            }
        }
    }
}

fn beyond(kind: &str, text: &str) -> SqlError {
    SqlError::new(SqlState::DatetimeFieldOverflow, format!("{kind} out of range: \"{text}\""))
}

fn moment(kind: &str, text: &str, bytes_max: usize, settings: &FormatSettings, now: Now) -> SqlResult<Moment> {
    let fields = fields(text, bytes_max).ok_or(Fault::Format);
    fields.and_then(|fields| read_date(&fields, settings, now)).map_err(|fault| fault.error(kind, text))
}

/// Reads a date: days since 1970-01-01.
pub fn parse_date(text: &str, settings: &FormatSettings, now: Now) -> SqlResult<i32> {
    if let Some(plain) = Plain::read(text) {
        return Ok(plain.days as i32);
    }
    let moment = moment("date", text, DATE_BYTES, settings, now)?;
    match moment.special {
        Some(Special::Infinity) => Ok(DATE_INFINITY),
        Some(Special::NegInfinity) => Ok(DATE_NEG_INFINITY),
        Some(Special::Epoch) => Ok(0),
        None if DATE_DAYS.contains(&moment.days) => Ok(moment.days as i32),
        None => Err(beyond("date", text)),
    }
}

/// Reads a timestamp without time zone; a zone in the input is ignored.
pub fn parse_timestamp(text: &str, settings: &FormatSettings, now: Now) -> SqlResult<i64> {
    if let Some(plain) = Plain::read(text) {
        return Ok(plain.local_micros());
    }
    instant("timestamp", text, settings, now, |moment| moment.local_micros())
}

/// Reads a timestamp with time zone: an instant; without a zone in the input the session's counts.
pub fn parse_timestamptz(text: &str, settings: &FormatSettings, now: Now) -> SqlResult<i64> {
    if let Some((plain, west)) = Plain::read(text).and_then(|plain| Some((plain, plain.west?))) {
        return Ok(plain.local_micros() + west * 1_000_000);
    }
    instant("timestamp with time zone", text, settings, now, |moment| {
        moment.local_micros()?.checked_add(i64::from(moment.west) * 1_000_000)
    })
}

fn instant(
    kind: &str,
    text: &str,
    settings: &FormatSettings,
    now: Now,
    micros: impl FnOnce(&Moment) -> Option<i64>,
) -> SqlResult<i64> {
    let moment = moment(kind, text, TIMESTAMP_BYTES, settings, now)?;
    match moment.special {
        Some(Special::Infinity) => Ok(TIMESTAMP_INFINITY),
        Some(Special::NegInfinity) => Ok(TIMESTAMP_NEG_INFINITY),
        Some(Special::Epoch) => Ok(0),
        None => {
            micros(&moment).filter(|micros| TIMESTAMP_MICROS.contains(micros)).ok_or_else(|| beyond("timestamp", text))
        }
    }
}

/// Reads a time of day: microseconds since midnight.
pub fn parse_time(text: &str, settings: &FormatSettings, now: Now) -> SqlResult<i64> {
    time("time", text, settings, now).map(|(micros, _)| micros)
}

/// Reads a time of day with zone: microseconds since midnight, and seconds west of Greenwich.
pub fn parse_timetz(text: &str, settings: &FormatSettings, now: Now) -> SqlResult<(i64, i32)> {
    time("time with time zone", text, settings, now)
}

fn time(kind: &str, text: &str, settings: &FormatSettings, now: Now) -> SqlResult<(i64, i32)> {
    let fields = fields(text, DATE_BYTES).ok_or(Fault::Format);
    fields.and_then(|fields| read_time(fields, settings, now)).map_err(|fault| fault.error(kind, text))
}

/// The present in the session's zone.
pub(super) fn local_now(settings: &FormatSettings, now: Now) -> i64 {
    now.0 + i64::from(offset_at(&settings.time_zone, now.0)) * 1_000_000
}

/// Days since 1970-01-01 of the present day in the session's zone.
pub(super) fn local_today(settings: &FormatSettings, now: Now) -> i64 {
    local_now(settings, now).div_euclid(DAY_MICROS)
}

/// Whether a timestamp is one PostgreSQL can hold.
pub fn timestamp_in_range(micros: i64) -> bool {
    TIMESTAMP_MICROS.contains(&micros) || micros == TIMESTAMP_INFINITY || micros == TIMESTAMP_NEG_INFINITY
}

/// The fields of a timestamp, for callers that need them.
pub(crate) fn split(micros: i64) -> Civil {
    Civil::from_micros(micros)
}
