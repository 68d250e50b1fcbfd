//! `pg_timezone_names` and `pg_timezone_abbrevs`: zones as they are when the statement begins.

use types::{
    Datum, Interval, TimeZone,
    datetime::{NamedZone, abbreviations, is_daylight, offset_at, zone_abbreviation},
};

use crate::{Rows, Source};

fn offset(east: i32) -> Datum {
    Datum::Interval(Interval { months: 0, days: 0, micros: i64::from(east) * 1_000_000 })
}

pub(crate) fn fill_names(source: &Source<'_>, rows: &mut Rows) {
    let now = source.eval.statement_time;
    for zone in NamedZone::all() {
        let name = zone.name();
        let zone = TimeZone::Named(zone);
        rows.add([
            ("name", Datum::text(name)),
            ("abbrev", zone_abbreviation(&zone, now).map_or(Datum::Null, Datum::text)),
            ("utc_offset", offset(offset_at(&zone, now))),
            ("is_dst", Datum::Bool(is_daylight(&zone, now))),
        ]);
    }
}

pub(crate) fn fill_abbreviations(source: &Source<'_>, rows: &mut Rows) {
    let mut all: Vec<_> = abbreviations(source.eval.statement_time).collect();
    all.sort();
    for (name, east, saving) in all {
        rows.add([("abbrev", Datum::text(name)), ("utc_offset", offset(east)), ("is_dst", Datum::Bool(saving))]);
    }
}
