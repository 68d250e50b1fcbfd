//! Dates and timestamps as PostgreSQL writes them, `2001-02-03 04:05:06.789+01`: nearly all data comes so.
//!
//! Nothing is refused here. Whatever looks otherwise, or has a field out of range, is `parse`'s to read from the beginning.

use super::civil::{DAY_MICROS, days_from_civil, days_in_month};

/// Hours of a zone's offset up to which it needs no further look.
const ZONE_HOURS_MAX: i64 = 14;

/// What such a text says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Plain {
    /// Days since 1970-01-01.
    pub(super) days: i64,
    /// Since midnight.
    micros: i64,
    /// Seconds west of Greenwich, if it names a zone.
    pub(super) west: Option<i64>,
}

impl Plain {
    pub(super) fn read(text: &str) -> Option<Self> {
        let (date, rest) = text.as_bytes().split_first_chunk::<10>()?;
        let [y0, y1, y2, y3, b'-', m0, m1, b'-', d0, d1] = *date else { return None };
        let (year, month, day) = (number(&[y0, y1, y2, y3])?, number(&[m0, m1])?, number(&[d0, d1])?);
        let (year, month, day) = (year as i32, month as u32, day as u32);
        if year == 0 || !(1..=12).contains(&month) || !(1..=days_in_month(year, month)).contains(&day) {
            return None;
        }
        let days = days_from_civil(year, month, day);
        match rest {
            [] => Some(Self { days, micros: 0, west: None }),
            [b' ' | b'T', time @ ..] => {
                let (micros, zone) = clock(time)?;
                let west = if zone.is_empty() { None } else { Some(west(zone)?) };
                Some(Self { days, micros, west })
            }
            _ => None,
        }
    }

    /// Microseconds since 1970-01-01 on the clock that the text tells.
    pub(super) fn local_micros(self) -> i64 {
        self.days * DAY_MICROS + self.micros
    }
}

/// The time of day in microseconds, and what follows it.
fn clock(text: &[u8]) -> Option<(i64, &[u8])> {
    let (clock, rest) = text.split_first_chunk::<8>()?;
    let [h0, h1, b':', m0, m1, b':', s0, s1] = *clock else { return None };
    let (hour, minute, second) = (number(&[h0, h1])?, number(&[m0, m1])?, number(&[s0, s1])?);
    if hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    let micros = ((hour * 60 + minute) * 60 + second) * 1_000_000;
    let [b'.', fraction @ ..] = rest else { return Some((micros, rest)) };
    let digits = fraction.iter().take_while(|byte| byte.is_ascii_digit()).count();
    if !(1..=6).contains(&digits) {
        return None;
    }
    let (fraction, rest) = fraction.split_at(digits);
    Some((micros + number(fraction)? * 10_i64.pow(6 - digits as u32), rest))
}

/// Seconds west of Greenwich of `+hh` or `+hh:mm`.
fn west(zone: &[u8]) -> Option<i64> {
    let (sign, h0, h1, minutes) = match *zone {
        [sign, h0, h1] => (sign, h0, h1, 0),
        [sign, h0, h1, b':', m0, m1] => (sign, h0, h1, number(&[m0, m1])?),
        _ => return None,
    };
    let hours = number(&[h0, h1])?;
    if hours > ZONE_HOURS_MAX || minutes > 59 {
        return None;
    }
    let seconds = (hours * 60 + minutes) * 60;
    match sign {
        b'+' => Some(-seconds),
        b'-' => Some(seconds),
        _ => None,
    }
}

fn number(digits: &[u8]) -> Option<i64> {
    digits.iter().try_fold(0, |value, byte| byte.is_ascii_digit().then(|| value * 10 + i64::from(byte - b'0')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_form_is_read() {
        let read = |text| Plain::read(text).map(|plain| (plain.local_micros(), plain.west));
        assert_eq!(read("1970-01-02"), Some((DAY_MICROS, None)));
        assert_eq!(read("1970-01-01 01:02:03"), Some((3_723_000_000, None)));
        assert_eq!(read("1969-12-31 23:59:59.999"), Some((-1000, None)));
        assert_eq!(read("1970-01-01T00:00:00.000001+02"), Some((1, Some(-7200))));
        assert_eq!(read("1970-01-01 00:00:00-03:30"), Some((0, Some(12600))));
    }

    #[test]
    fn everything_else_is_left() {
        for text in [
            "",
            "infinity",
            "2001-2-3",
            "0000-01-01",
            "2001-02-29",
            "2001-13-01",
            "2001-01-00",
            "2001-02-03 ",
            "2001-02-03 04:05",
            "2001-02-03 24:00:00",
            "2001-02-03 04:05:60",
            "2001-02-03 04:05:06.",
            "2001-02-03 04:05:06.1234567",
            "2001-02-03 04:05:06 BC",
            "2001-02-03 04:05:06+15",
            "2001-02-03 04:05:06+0130",
            "2001-02-03 BC",
            "20010203",
        ] {
            assert_eq!(Plain::read(text), None, "{text}");
        }
    }
}
