//! AT TIME ZONE: the functions named timezone.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Interval, Oid,
    datetime::{DAY_MICROS, ZoneName, parse_offset},
};

use super::{is_infinite, out_of_range};
use crate::{
    Function,
    table::function,
    value::{TimeTz, Timestamp, TimestampTz, two},
};

const T: Oid = Oid::TEXT;
const TS: Oid = Oid::TIMESTAMP;
const TSTZ: Oid = Oid::TIMESTAMPTZ;
const TZ: Oid = Oid::TIMETZ;
const I: Oid = Oid::INTERVAL;

/// A zone by abbreviation, IANA name or POSIX specification: 22023 if there is none.
pub(crate) fn named_zone(name: &str) -> SqlResult<ZoneName> {
    ZoneName::parse(name)
        .ok_or_else(|| SqlError::new(SqlState::InvalidParameterValue, format!("time zone \"{name}\" not recognized")))
}

/// A zone of which the offset may be written as a value has it: `+02` lies east of Greenwich.
pub(super) fn zone_of_value(name: &str) -> SqlResult<ZoneName> {
    let invalid = |message: String| SqlError::new(SqlState::InvalidParameterValue, message);
    if name.starts_with(|c: char| c.is_ascii_digit()) {
        let message = format!("invalid input syntax for type numeric time zone: \"{name}\"");
        return Err(invalid(message).with_hint("Numeric time zones must have \"-\" or \"+\" as first character."));
    }
    parse_offset(name)?.map_or_else(|| named_zone(name), |east| Ok(ZoneName::Offset(east, false)))
}

/// A zone as an offset: positive is east of Greenwich.
fn interval_zone(offset: Interval) -> SqlResult<ZoneName> {
    if offset.months != 0 || offset.days != 0 {
        let mut shown = String::new();
        types::datetime::write_interval(&offset, &types::FormatSettings::default(), &mut shown);
        let message = format!("interval time zone \"{shown}\" must not include months or days");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    Ok(ZoneName::Offset((offset.micros / 1_000_000) as i32, false))
}

fn at_zone(value: TimestampTz, zone: &ZoneName) -> Timestamp {
    if is_infinite(value.0) {
        return Timestamp(value.0);
    }
    Timestamp(value.0.saturating_add(i64::from(zone.offset_at(value.0)) * 1_000_000))
}

/// AT TIME ZONE with the zone looked up once.
pub(crate) fn in_zone(name: &str) -> Option<crate::specialized::OfTime<'static>> {
    let zone = ZoneName::parse(name)?;
    Some(Box::new(move |micros| Some(at_zone(TimestampTz(micros), &zone).0)))
}

fn from_zone(value: Timestamp, zone: &ZoneName) -> SqlResult<TimestampTz> {
    if is_infinite(value.0) {
        return Ok(TimestampTz(value.0));
    }
    zone.local_to_utc(value.0).map(TimestampTz).ok_or_else(|| out_of_range("timestamp"))
}

fn move_time(value: TimeTz, east: i32) -> TimeTz {
    let moved = value.0 + (i64::from(value.1) + i64::from(east)) * 1_000_000;
    TimeTz(moved.rem_euclid(DAY_MICROS), -east)
}

/// The functions behind AT TIME ZONE.
pub(crate) static ZONES: &[Function] = &[
    function("timezone", &[T, TSTZ], TS, |_, args| {
        two(args, |zone: &str, value: TimestampTz| Ok(at_zone(value, &named_zone(zone)?)))
    }),
    function("timezone", &[I, TSTZ], TS, |_, args| {
        two(args, |zone: Interval, value: TimestampTz| Ok(at_zone(value, &interval_zone(zone)?)))
    }),
    function("timezone", &[T, TS], TSTZ, |_, args| {
        two(args, |zone: &str, value: Timestamp| from_zone(value, &named_zone(zone)?))
    }),
    function("timezone", &[I, TS], TSTZ, |_, args| {
        two(args, |zone: Interval, value: Timestamp| from_zone(value, &interval_zone(zone)?))
    }),
    function("timezone", &[T, TZ], TZ, |env, args| {
        two(args, |zone: &str, value: TimeTz| Ok(move_time(value, named_zone(zone)?.offset_at(env.transaction_time))))
    })
    .stable(),
    function("timezone", &[I, TZ], TZ, |env, args| {
        two(args, |zone: Interval, value: TimeTz| {
            Ok(move_time(value, interval_zone(zone)?.offset_at(env.transaction_time)))
        })
    }),
];
