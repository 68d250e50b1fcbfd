//! Time zones: names, offsets, what clocks show.

use std::sync::Arc;

use super::{
    NamedZone,
    civil::DAY_MICROS,
    old_zones::{Reading, reading},
    posix::PosixZone,
};
use crate::TimeZone;

/// A zone by its IANA name in any case or as a POSIX specification.
pub fn parse_zone(text: &str) -> Option<TimeZone> {
    if let Some(zone) = NamedZone::named(text) {
        return Some(TimeZone::Named(zone));
    }
    PosixZone::parse(text).map(|zone| TimeZone::Posix(Arc::new(zone)))
}

/// A zone as `SET TIME ZONE` takes it: also a number of hours east of Greenwich.
pub fn parse_zone_setting(text: &str) -> Option<TimeZone> {
    let text = text.trim();
    if let Ok(hours) = text.parse::<f64>() {
        return PosixZone::fixed((hours * 3600.0) as i32).map(|zone| TimeZone::Posix(Arc::new(zone)));
    }
    parse_zone(text)
}

/// Seconds east of Greenwich at an instant.
pub fn offset_at(zone: &TimeZone, utc_micros: i64) -> i32 {
    match zone {
        TimeZone::Fixed(offset, _) => *offset,
        TimeZone::Named(zone) if *zone == NamedZone::utc() => 0,
        TimeZone::Posix(zone) => zone.at(utc_micros).1,
        TimeZone::Named(zone) => match reading(*zone, utc_micros) {
            Some(Reading::Period(period)) => period.east,
            Some(Reading::As(other)) => offset_at(other, utc_micros),
            None => zone.offset(utc_micros),
        },
    }
}

/// Whether clocks show daylight saving time at an instant.
pub fn is_daylight(zone: &TimeZone, utc_micros: i64) -> bool {
    match zone {
        TimeZone::Fixed(..) => false,
        TimeZone::Posix(zone) => zone.at(utc_micros).2,
        TimeZone::Named(zone) => match reading(*zone, utc_micros) {
            Some(Reading::Period(period)) => period.is_daylight,
            Some(Reading::As(other)) => is_daylight(other, utc_micros),
            None => zone.is_daylight(utc_micros),
        },
    }
}

/// What a zone is called at an instant: CET, EST; the offset where it has no letters.
pub fn zone_abbreviation(zone: &TimeZone, utc_micros: i64) -> Option<String> {
    match zone {
        TimeZone::Fixed(..) => None,
        TimeZone::Posix(zone) => Some(zone.at(utc_micros).0.to_owned()),
        TimeZone::Named(zone) => match reading(*zone, utc_micros) {
            Some(Reading::Period(period)) => Some(period.name.to_owned()),
            Some(Reading::As(other)) => zone_abbreviation(other, utc_micros),
            None => Some(zone.abbreviation(utc_micros)),
        },
    }
}

/// The instant of a local time. In a gap the clock is taken to have gone on with the offset before it, in an overlap the
/// later reading (standard time) counts, both as in PostgreSQL.
pub fn local_to_utc(zone: &TimeZone, local_micros: i64) -> Option<i64> {
    let offset = match zone {
        TimeZone::Fixed(offset, _) => *offset,
        TimeZone::Named(zone) if *zone == NamedZone::utc() => 0,
        TimeZone::Posix(_) | TimeZone::Named(_) => around(zone, local_micros),
    };
    local_micros.checked_sub(i64::from(offset) * 1_000_000)
}

/// The offset of a local time, from those a day before and after: one of them holds, or both do.
fn around(zone: &TimeZone, local_micros: i64) -> i32 {
    let before = offset_at(zone, local_micros.saturating_sub(DAY_MICROS));
    let after = offset_at(zone, local_micros.saturating_add(DAY_MICROS));
    let holds = |offset: i32| offset_at(zone, local_micros.saturating_sub(i64::from(offset) * 1_000_000)) == offset;
    if before == after || holds(after) { after } else { before }
}
