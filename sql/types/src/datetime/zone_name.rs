//! What a zone is called where a value names one: an abbreviation, an IANA name or a POSIX specification.
//!
//! Abbreviations are those of PostgreSQL's default set. Most are an offset; some stand for a zone, at the time that the
//! value is about.

use std::{collections::HashMap, sync::LazyLock};

use super::{
    NamedZone,
    civil::DAY_MICROS,
    zone::{is_daylight, local_to_utc, offset_at, parse_zone, zone_abbreviation},
};
use crate::TimeZone;

/// A zone of a value.
#[derive(Clone, Debug, PartialEq)]
pub enum ZoneName {
    /// An offset in seconds east of Greenwich, and whether it is one of daylight saving time.
    Offset(i32, bool),
    /// A zone, and the abbreviation that stands for it.
    Abbreviation(NamedZone, String),
    /// A zone by its own name.
    Zone(TimeZone),
}

static ABBREVIATIONS: LazyLock<HashMap<&str, ZoneName>> =
    LazyLock::new(|| include_str!("abbreviations.tsv").lines().filter_map(abbreviation).collect());

fn abbreviation(line: &'static str) -> Option<(&'static str, ZoneName)> {
    let mut fields = line.split('\t');
    let (name, value) = (fields.next()?, fields.next()?);
    let zone = match value.parse() {
        Ok(east) => ZoneName::Offset(east, fields.next().is_some()),
        Err(_) => ZoneName::Abbreviation(NamedZone::named(value)?, name.to_ascii_uppercase()),
    };
    Some((name, zone))
}

/// Every abbreviation at an instant: its name, seconds east of Greenwich and whether it is daylight saving time. In no
/// order.
pub fn abbreviations(utc_micros: i64) -> impl Iterator<Item = (String, i32, bool)> {
    ABBREVIATIONS.iter().map(move |(name, zone)| {
        let saving = match zone {
            ZoneName::Offset(_, saving) => *saving,
            ZoneName::Abbreviation(zone, name) => {
                is_daylight(&TimeZone::Named(*zone), moment_named(*zone, name, utc_micros))
            }
            ZoneName::Zone(zone) => is_daylight(zone, utc_micros),
        };
        (name.to_ascii_uppercase(), zone.offset_at(utc_micros), saving)
    })
}

/// Numbers and distances in days of the moments at which a zone is asked whether it has an abbreviation: back over a
/// summer, then forward as far as anything changes.
const PROBES: [(i64, i64); 2] = [(20, -20), (200, 200)];

/// A moment near an instant at which a zone has an abbreviation; the instant itself if it never has.
fn moment_named(zone: NamedZone, name: &str, utc_micros: i64) -> i64 {
    let zone = TimeZone::Named(zone);
    let named = |micros: &i64| zone_abbreviation(&zone, *micros).as_deref() == Some(name);
    let mut moments = PROBES
        .into_iter()
        .flat_map(|(count, days)| (0..count).map(move |step| utc_micros.saturating_add(step * days * DAY_MICROS)));
    moments.find(named).unwrap_or(utc_micros)
}

impl ZoneName {
    /// The zone of an abbreviation in lower case.
    pub(crate) fn of_abbreviation(name: &str) -> Option<Self> {
        ABBREVIATIONS.get(name).cloned()
    }

    /// The zone of any kind of name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::of_abbreviation(&name.to_ascii_lowercase()).or_else(|| parse_zone(name).map(Self::Zone))
    }

    /// Seconds east of Greenwich at an instant.
    pub fn offset_at(&self, utc_micros: i64) -> i32 {
        match self {
            Self::Offset(east, _) => *east,
            Self::Zone(zone) => offset_at(zone, utc_micros),
            Self::Abbreviation(zone, name) => offset_at(&TimeZone::Named(*zone), moment_named(*zone, name, utc_micros)),
        }
    }

    /// The instant of a local time.
    pub fn local_to_utc(&self, local_micros: i64) -> Option<i64> {
        let east = match self {
            Self::Zone(zone) => return local_to_utc(zone, local_micros),
            Self::Offset(east, _) => *east,
            Self::Abbreviation(zone, _) => self.offset_at(local_to_utc(&TimeZone::Named(*zone), local_micros)?),
        };
        local_micros.checked_sub(i64::from(east) * 1_000_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::datetime::{DAY_MICROS, days_from_civil};

    #[test]
    fn abbreviations_mean_what_they_meant_then() {
        assert_eq!(ABBREVIATIONS.len(), 195);
        let east = |name: &str, year, month| {
            ZoneName::parse(name).map(|zone| zone.offset_at(days_from_civil(year, month, 1) * DAY_MICROS) / 3600)
        };
        assert_eq!(east("est", 2020, 7), Some(-5));
        assert_eq!(east("MSK", 2009, 7), Some(3));
        assert_eq!(east("msk", 2012, 7), Some(4));
        assert_eq!(east("msk", 2020, 7), Some(3));
        assert_eq!(east("VET", 2001, 2), Some(-4));
        assert_eq!(east("nowhere", 2001, 2), None);
    }
}
