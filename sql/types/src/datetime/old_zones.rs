//! Zones that are called by what clocks show: EST5EDT, CET.
//!
//! The time zone database has made them other names of cities, whose clocks have a past of their own. To PostgreSQL and to
//! those who use these names they are what they were: the standard time, and daylight saving where the name speaks of it.

use std::sync::LazyLock;

use super::{NamedZone, zone::parse_zone};
use crate::TimeZone;

/// Name, the zone that it is like since a moment, that moment, and the periods before: start, seconds east, abbreviation.
/// Moments are seconds since 1970.
static ZONES: LazyLock<Vec<OldZone>> =
    LazyLock::new(|| include_str!("old_zones.tsv").lines().filter_map(OldZone::read).collect());

struct OldZone {
    zone: NamedZone,
    after: TimeZone,
    since: i64,
    before: Vec<Period>,
}

/// A time without a change of clocks.
pub(super) struct Period {
    start: i64,
    pub(super) east: i32,
    pub(super) name: &'static str,
    pub(super) is_daylight: bool,
}

/// What holds in a zone at an instant.
pub(super) enum Reading {
    Period(&'static Period),
    /// What another zone says.
    As(&'static TimeZone),
}

impl OldZone {
    fn read(line: &'static str) -> Option<Self> {
        let mut fields = line.split('\t');
        let (zone, after) = (NamedZone::named(fields.next()?)?, parse_zone(fields.next()?)?);
        let since = fields.next()?.parse().unwrap_or(i64::MIN);
        let mut before: Vec<Period> = Vec::new();
        for period in fields.next()?.split_terminator(';') {
            let mut parts = period.split(',');
            let start = parts.next()?.parse().unwrap_or(i64::MIN);
            let (east, name) = (parts.next()?.parse().ok()?, parts.next()?);
            let is_daylight = before.first().is_some_and(|standard| standard.east != east);
            before.push(Period { start, east, name, is_daylight });
        }
        Some(Self { zone, after, since, before })
    }
}

/// What clocks show; `None` in a zone that is what the database says.
pub(super) fn reading(zone: NamedZone, utc_micros: i64) -> Option<Reading> {
    let old = ZONES.iter().find(|old| old.zone == zone)?;
    let seconds = utc_micros.div_euclid(1_000_000);
    if seconds >= old.since {
        return Some(Reading::As(&old.after));
    }
    old.before.iter().rfind(|period| period.start <= seconds).map(Reading::Period)
}
