//! Time zones spelled out as POSIX has them: `CST6CDT`, `<+03>-3`, `FOO-3BAR-4,M3.2.0/2,M11.1.0`.
//!
//! Offsets count to the west. Without rules daylight saving follows those of the United States, as in PostgreSQL, in
//! every year there is.

use super::civil::{DAY_MICROS, civil_from_days, days_from_civil, days_in_month};

/// A zone made of its specification.
#[derive(Clone, Debug, PartialEq)]
pub struct PosixZone {
    /// Its specification, as SHOW prints it.
    pub name: String,
    standard: Period,
    daylight: Option<Daylight>,
}

/// A name and seconds east of Greenwich.
#[derive(Clone, Debug, PartialEq)]
struct Period {
    name: String,
    east: i32,
}

#[derive(Clone, Debug, PartialEq)]
struct Daylight {
    period: Period,
    start: Rule,
    end: Rule,
}

/// A moment of every year: a day, and seconds since its midnight on the clock that ends then.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Rule {
    day: Day,
    seconds: i32,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Day {
    /// Jn: 1 to 365, never February 29.
    WithoutLeap(i32),
    /// n: 0 to 365.
    OfYear(i32),
    /// Mm.w.d: weekday d of the wth week, 5 for the last.
    Weekday { month: i32, week: i32, weekday: i32 },
}

/// Rules for zones that name daylight saving without any.
const DEFAULT_RULES: &str = ",M3.2.0,M11.1.0";
/// The greatest number of hours in an offset.
const HOURS_MAX: i32 = 167;

impl PosixZone {
    /// A zone without daylight saving, named by its offset as PostgreSQL names those set by number: `<+03>-03`.
    pub fn fixed(east: i32) -> Option<Self> {
        if east.abs() > HOURS_MAX * 3600 {
            return None;
        }
        let abbreviation = signed_clock(east);
        let name = format!("<{abbreviation}>{}", signed_clock(-east));
        Some(Self { name, standard: Period { name: abbreviation, east }, daylight: None })
    }

    /// Reads a specification.
    pub fn parse(text: &str) -> Option<Self> {
        let name = text.to_ascii_uppercase();
        let (standard, rest) = abbreviation(&name)?;
        let (west, rest) = offset(rest)?;
        let standard = Period { name: standard.to_owned(), east: -west };
        if rest.is_empty() {
            return Some(Self { standard, daylight: None, name });
        }
        let (saving, rest) = abbreviation(rest).filter(|(saving, _)| !saving.is_empty())?;
        let (west, rest) =
            if rest.is_empty() || rest.starts_with([',', ';']) { (west - 3600, rest) } else { offset(rest)? };
        let rules = if rest.is_empty() { DEFAULT_RULES } else { rest };
        let (start, rest) = rule(rules.strip_prefix([',', ';'])?)?;
        let (end, rest) = rule(rest.strip_prefix(',')?)?;
        if !rest.is_empty() {
            return None;
        }
        let period = Period { name: saving.to_owned(), east: -west };
        Some(Self { standard, daylight: Some(Daylight { period, start, end }), name })
    }

    /// Name and seconds east of Greenwich at an instant, and whether it is daylight saving time.
    pub(super) fn at(&self, utc_micros: i64) -> (&str, i32, bool) {
        let standard = (self.standard.name.as_str(), self.standard.east, false);
        let Some(daylight) = &self.daylight else { return standard };
        let seconds = utc_micros.div_euclid(1_000_000);
        let local_days = (seconds + i64::from(self.standard.east)).div_euclid(DAY_MICROS / 1_000_000);
        let (year, ..) = civil_from_days(local_days);
        let start = daylight.start.seconds_in(year) - i64::from(self.standard.east);
        let end = daylight.end.seconds_in(year) - i64::from(daylight.period.east);
        let saving = if start < end { (start..end).contains(&seconds) } else { !(end..start).contains(&seconds) };
        if saving { (&daylight.period.name, daylight.period.east, true) } else { standard }
    }
}

impl Rule {
    /// The moment in a year: local seconds since 1970.
    fn seconds_in(self, year: i32) -> i64 {
        let first = days_from_civil(year, 1, 1);
        let day = match self.day {
            Day::OfYear(day) => first + i64::from(day),
            Day::WithoutLeap(day) => {
                let leap = day >= 60 && days_in_month(year, 2) == 29;
                first + i64::from(day) - i64::from(!leap)
            }
            Day::Weekday { month, week, weekday } => {
                let first = days_from_civil(year, month as u32, 1);
                // 1970-01-01 was a Thursday.
                let ahead = (i64::from(weekday) - (first + 4)).rem_euclid(7);
                let length = i64::from(days_in_month(year, month as u32));
                let mut day = ahead + 7 * i64::from(week - 1);
                while day >= length {
                    day -= 7;
                }
                first + day
            }
        };
        day * 86_400 + i64::from(self.seconds)
    }
}

/// `+hh[:mm[:ss]]`
fn signed_clock(seconds: i32) -> String {
    let sign = if seconds < 0 { '-' } else { '+' };
    let (hours, minutes, rest) = (seconds.abs() / 3600, seconds.abs() / 60 % 60, seconds.abs() % 60);
    match (minutes, rest) {
        (0, 0) => format!("{sign}{hours:02}"),
        (_, 0) => format!("{sign}{hours:02}:{minutes:02}"),
        _ => format!("{sign}{hours:02}:{minutes:02}:{rest:02}"),
    }
}

/// A zone's abbreviation, in angle brackets if it has other characters than letters.
fn abbreviation(text: &str) -> Option<(&str, &str)> {
    if let Some(quoted) = text.strip_prefix('<') {
        return quoted.split_once('>');
    }
    let end = text.find(|c: char| c.is_ascii_digit() || matches!(c, ',' | '+' | '-')).unwrap_or(text.len());
    Some(text.split_at(end))
}

/// `[+-]hh[:mm[:ss]]` in seconds.
fn offset(text: &str) -> Option<(i32, &str)> {
    let (sign, mut rest) = match text.as_bytes().first()? {
        b'-' => (-1, &text[1..]),
        b'+' => (1, &text[1..]),
        _ => (1, text),
    };
    let mut seconds = 0;
    for (unit, most) in [(3600, HOURS_MAX), (60, 59), (1, 60)] {
        let (value, after) = number(rest, 0, most)?;
        seconds += value * unit;
        match after.strip_prefix(':') {
            Some(next) if unit > 1 => rest = next,
            _ => return Some((sign * seconds, after)),
        }
    }
    None
}

fn number(text: &str, least: i32, most: i32) -> Option<(i32, &str)> {
    let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let value: i32 = text[..end].parse().ok()?;
    (least..=most).contains(&value).then(|| (value, &text[end..]))
}

fn rule(text: &str) -> Option<(Rule, &str)> {
    let (day, rest) = if let Some(rest) = text.strip_prefix('J') {
        let (day, rest) = number(rest, 1, 365)?;
        (Day::WithoutLeap(day), rest)
    } else if let Some(rest) = text.strip_prefix('M') {
        let (month, rest) = number(rest, 1, 12)?;
        let (week, rest) = number(rest.strip_prefix('.')?, 1, 5)?;
        let (weekday, rest) = number(rest.strip_prefix('.')?, 0, 6)?;
        (Day::Weekday { month, week, weekday }, rest)
    } else {
        let (day, rest) = number(text, 0, 365)?;
        (Day::OfYear(day), rest)
    };
    let (seconds, rest) = match rest.strip_prefix('/') {
        Some(time) => offset(time)?,
        None => (7200, rest),
    };
    Some((Rule { day, seconds }, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn specifications_are_read_as_postgresql_reads_them() {
        for (text, name) in [
            ("foo+3", Some("FOO+3")),
            ("FOO-3BAR-5,M3.2.0/2,J300/3", Some("FOO-3BAR-5,M3.2.0/2,J300/3")),
            ("<a b>3", Some("<A B>3")),
            ("-5:30", Some("-5:30")),
            ("A3", Some("A3")),
            ("foo", None),
            ("foo3bar4,M13.1.1,M1.1.1", None),
            ("foo168", None),
        ] {
            assert_eq!(PosixZone::parse(text).as_ref().map(|zone| zone.name.as_str()), name, "{text}");
        }
        assert_eq!(PosixZone::fixed(-12_600).map(|zone| zone.name).as_deref(), Some("<-03:30>+03:30"));
    }

    #[test]
    fn daylight_saving_follows_the_rules() {
        let zone = PosixZone::parse("CST7CDT").expect("a zone");
        let at = |year, month, day| zone.at(days_from_civil(year, month, day) * DAY_MICROS + 12 * 3_600_000_000);
        assert_eq!(at(2020, 3, 7), ("CST", -25_200, false));
        assert_eq!(at(2020, 3, 8), ("CDT", -21_600, true));
        assert_eq!(at(1900, 10, 31), ("CDT", -21_600, true));
        assert_eq!(at(1900, 11, 5), ("CST", -25_200, false));
        let south = PosixZone::parse("AAA-10BBB,M10.1.0,M4.1.0/3").expect("a zone");
        assert_eq!(south.at(days_from_civil(2020, 1, 1) * DAY_MICROS), ("BBB", 39_600, true));
        assert_eq!(south.at(days_from_civil(2020, 7, 1) * DAY_MICROS), ("AAA", 36_000, false));
    }
}
