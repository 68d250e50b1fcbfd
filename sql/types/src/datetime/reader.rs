//! What the fields of a date or time say, put together field by field.
//!
//! The meaning of a number depends on what is known when it is met: `seen` holds that as a set, and no field may say
//! again what another has said. [`read_date`](super::read_date) and [`read_time`](super::read_time) go through the
//! fields; this is what both do with one of them.

use super::{
    civil::{DAY_MICROS, civil_from_days, days_from_civil, days_in_month},
    parse::Fault,
    words::{DateWord, Label, date_word},
    zone_name::ZoneName,
};
use crate::{DateOrder, FormatSettings};

pub(super) const SPECIAL: u32 = 1;
pub(super) const MONTH: u32 = 1 << 1;
pub(super) const YEAR: u32 = 1 << 2;
pub(super) const DAY: u32 = 1 << 3;
pub(super) const ZONE: u32 = 1 << 4;
/// An hour of daylight saving, in a zone's abbreviation or by `dst`.
pub(super) const DAYLIGHT: u32 = 1 << 5;
pub(super) const DAYLIGHT_WORD: u32 = 1 << 6;
pub(super) const HALF: u32 = 1 << 7;
pub(super) const HOUR: u32 = 1 << 8;
pub(super) const MINUTE: u32 = 1 << 9;
pub(super) const SECOND: u32 = 1 << 10;
pub(super) const FRACTION: u32 = 1 << 11;
pub(super) const DAY_OF_YEAR: u32 = 1 << 12;
pub(super) const WEEKDAY: u32 = 1 << 13;
pub(super) const ERA: u32 = 1 << 14;
/// A zone's abbreviation whose offset has changed.
pub(super) const CHANGING_ZONE: u32 = 1 << 15;
pub(super) const DATE: u32 = YEAR | MONTH | DAY;
pub(super) const TIME: u32 = HOUR | MINUTE | SECOND | FRACTION;

/// Julian day of 1970-01-01.
const JULIAN_EPOCH: i64 = 2_440_588;

/// The fields of a moment.
pub(super) struct Reader<'a> {
    pub(super) settings: &'a FormatSettings,
    /// What has been said.
    pub(super) seen: u32,
    pub(super) year: i32,
    pub(super) month: i32,
    pub(super) day: i32,
    pub(super) day_of_year: i32,
    pub(super) hour: i32,
    pub(super) minute: i32,
    pub(super) second: i32,
    pub(super) micros: i64,
    /// Seconds west of Greenwich, as far as an offset or an abbreviation tells.
    pub(super) west: i32,
    /// A zone whose offset depends on the date.
    pub(super) zone: Option<ZoneName>,
    pub(super) named_month: bool,
    pub(super) julian: bool,
    pub(super) short_year: bool,
    pub(super) before_christ: bool,
    pub(super) half: Option<bool>,
    /// What the next number is.
    pub(super) label: Option<Label>,
}

/// The leading digits of a text as a number, and what follows; 0 if there are none.
pub(super) fn integer(text: &str) -> Result<(i32, &str), Fault> {
    let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (digits, rest) = text.split_at(end);
    if digits.is_empty() {
        return Ok((0, text));
    }
    Ok((digits.parse().map_err(|_| Fault::Overflow)?, rest))
}

/// A fraction with its point, to the end of the text.
pub(super) fn fraction(text: &str) -> Result<f64, Fault> {
    match text {
        "." => Ok(0.0),
        // The digits go on to the end, with nothing that a number may have besides.
        _ if text[1..].bytes().all(|byte| byte.is_ascii_digit()) => text.parse().map_err(|_| Fault::Format),
        _ => Err(Fault::Format),
    }
}

/// A fraction of a second in microseconds.
pub(super) fn fraction_micros(text: &str) -> Result<i64, Fault> {
    Ok((fraction(text)? * 1e6).round_ties_even() as i64)
}

impl<'a> Reader<'a> {
    pub(super) fn new(settings: &'a FormatSettings) -> Self {
        Self {
            settings,
            seen: 0,
            year: 0,
            month: 0,
            day: 0,
            day_of_year: 0,
            hour: 0,
            minute: 0,
            second: 0,
            micros: 0,
            west: 0,
            zone: None,
            named_month: false,
            julian: false,
            short_year: false,
            before_christ: false,
            half: None,
            label: None,
        }
    }

    /// Whether all of these are known.
    pub(super) fn has(&self, fields: u32) -> bool {
        self.seen & fields == fields
    }

    /// Notes what a field has said.
    pub(super) fn note(&mut self, fields: u32) -> Result<(), Fault> {
        if self.seen & fields != 0 {
            return Err(Fault::Format);
        }
        self.seen |= fields;
        Ok(())
    }

    /// A date with separators; answers what it says.
    pub(super) fn date(&mut self, text: &str) -> Result<u32, Fault> {
        let before = self.seen;
        let parts = parts(text)?;
        let named = |part: &&str| part.starts_with(|c: char| c.is_ascii_alphabetic());
        let mut named_month = false;
        for word in parts.iter().copied().filter(named) {
            let Some(DateWord::Month(month)) = date_word(word) else { return Err(Fault::Format) };
            self.month = month;
            named_month = true;
            self.note(MONTH)?;
        }
        for number in parts.iter().copied().filter(|part| !named(part)) {
            let said = self.number(number, named_month, self.seen)?;
            self.note(said)?;
        }
        let complete = self.seen & !(DAY_OF_YEAR | ZONE) == DATE;
        let said = self.seen & !before;
        self.seen = before;
        if complete { Ok(said) } else { Err(Fault::Format) }
    }

    /// A number by itself; answers what it says. `seen` is what it takes for known.
    pub(super) fn number(&mut self, text: &str, named_month: bool, seen: u32) -> Result<u32, Fault> {
        let (value, rest) = integer(text)?;
        if rest.len() == text.len() {
            return Err(Fault::Format);
        }
        if rest.starts_with('.') {
            if text.len() - rest.len() > 2 {
                return self.packed(text, seen | DATE);
            }
            self.micros = fraction_micros(rest)?;
        } else if !rest.is_empty() {
            return Err(Fault::Format);
        }
        if text.len() == 3 && seen & DATE == YEAR && (1..=366).contains(&value) {
            self.day_of_year = value;
            return Ok(DAY_OF_YEAR | MONTH | DAY);
        }
        let long = text.len() >= 3;
        let said = match seen & DATE {
            0 if long => YEAR,
            0 => match self.settings.date_order {
                DateOrder::Ymd => YEAR,
                DateOrder::Dmy => DAY,
                DateOrder::Mdy => MONTH,
            },
            YEAR | DAY => MONTH,
            MONTH if named_month && (long || self.settings.date_order == DateOrder::Ymd) => YEAR,
            MONTH => DAY,
            known if known == YEAR | MONTH => {
                if named_month && long && self.short_year {
                    // What was taken for a year was the day.
                    (self.day, self.year, self.short_year) = (self.year, value, false);
                    return Ok(DAY);
                }
                DAY
            }
            known if known == MONTH | DAY => YEAR,
            DATE => return self.packed(text, seen),
            _ => return Err(Fault::Format),
        };
        match said {
            YEAR => (self.year, self.short_year) = (value, text.len() <= 2),
            MONTH => self.month = value,
            _ => self.day = value,
        }
        Ok(said)
    }

    /// Digits that run together: yymmdd and longer, or hhmm and hhmmss once the date is known.
    pub(super) fn packed(&mut self, text: &str, seen: u32) -> Result<u32, Fault> {
        let (digits, point) = text.find('.').map_or((text, ""), |at| text.split_at(at));
        let field = |from: usize, to: usize| digits.get(from..to).map_or(0, |part| integer(part).map_or(0, |n| n.0));
        if !point.is_empty() {
            self.micros = fraction_micros(point)?;
        } else if seen & DATE != DATE && digits.len() >= 6 {
            let year_end = digits.len() - 4;
            self.year = field(0, year_end);
            self.month = field(year_end, year_end + 2);
            self.day = field(year_end + 2, digits.len());
            self.short_year |= year_end == 2;
            return Ok(DATE);
        }
        if seen & TIME == TIME || !matches!(digits.len(), 4 | 6) {
            return Err(Fault::Format);
        }
        (self.hour, self.minute, self.second) = (field(0, 2), field(2, 4), field(4, 6));
        Ok(TIME)
    }

    /// hh:mm[:ss[.fraction]] or mm:ss.fraction
    pub(super) fn clock(&mut self, text: &str) -> Result<u32, Fault> {
        let (hour, minute, second, micros) = clock(text, false)?;
        self.hour = i32::try_from(hour).map_err(|_| Fault::Overflow)?;
        (self.minute, self.second, self.micros) = (minute, second, micros);
        Ok(TIME)
    }

    /// A number behind its label; answers what it says. The label `t` takes the date for known.
    pub(super) fn labelled(&mut self, label: Label, text: &str) -> Result<u32, Fault> {
        let (value, rest) = integer(text)?;
        let may_have_fraction = matches!(label, Label::Julian | Label::Time | Label::Second);
        if !(rest.is_empty() || may_have_fraction && rest.starts_with('.')) {
            return Err(Fault::Format);
        }
        let (slot, said) = match label {
            Label::Year => (&mut self.year, YEAR),
            // An m after an hour is a minute.
            Label::Month if self.seen & MONTH != 0 && self.seen & HOUR != 0 => (&mut self.minute, MINUTE),
            Label::Month => (&mut self.month, MONTH),
            Label::Day => (&mut self.day, DAY),
            Label::Hour => (&mut self.hour, HOUR),
            Label::Minute => (&mut self.minute, MINUTE),
            Label::Second if rest.is_empty() => (&mut self.second, SECOND),
            Label::Second => {
                self.micros = fraction_micros(rest)?;
                (&mut self.second, SECOND | FRACTION)
            }
            Label::Julian => return self.julian_day(value, rest),
            Label::Time => {
                let said = self.packed(text, self.seen | DATE)?;
                return if said == TIME { Ok(said) } else { Err(Fault::Format) };
            }
            Label::Other => return Err(Fault::Format),
        };
        *slot = value;
        Ok(said)
    }

    /// A day counted since 4714 BC, with its time of day as a fraction.
    fn julian_day(&mut self, day: i32, rest: &str) -> Result<u32, Fault> {
        self.set_days(i64::from(day) - JULIAN_EPOCH);
        self.julian = true;
        if rest.is_empty() {
            return Ok(DATE);
        }
        let micros = (fraction(rest)? * DAY_MICROS as f64) as i64;
        let seconds = micros / 1_000_000;
        self.hour = (seconds / 3600) as i32;
        (self.minute, self.second) = ((seconds / 60 % 60) as i32, (seconds % 60) as i32);
        self.micros = micros % 1_000_000;
        Ok(DATE | TIME)
    }

    /// A Julian day with an offset behind it.
    pub(super) fn julian_with_zone(&mut self, text: &str) -> Result<u32, Fault> {
        let (day, offset) = integer(text)?;
        self.set_days(i64::from(day) - JULIAN_EPOCH);
        self.julian = true;
        self.west = offset_west(offset)?;
        Ok(DATE | TIME | ZONE)
    }

    /// A packed time with an offset behind it: 040506-08.
    pub(super) fn packed_with_zone(&mut self, text: &str, seen: u32) -> Result<u32, Fault> {
        let at = text.find('-').ok_or(Fault::Format)?;
        self.west = offset_west(&text[at..])?;
        Ok(self.packed(&text[..at], seen)? | ZONE)
    }

    /// Year, month and day of days since 1970-01-01.
    pub(super) fn set_days(&mut self, days: i64) {
        let (year, month, day) = civil_from_days(days);
        (self.year, self.month, self.day) = (year, month as i32, day as i32);
    }

    /// Brings the year into astronomical count and checks month and day.
    pub(super) fn finish_date(&mut self) -> Result<(), Fault> {
        if self.has(YEAR) && !self.julian {
            if !self.before_christ && self.short_year {
                self.year += match self.year {
                    ..70 => 2000,
                    70..100 => 1900,
                    _ => 0,
                };
            } else if self.year <= 0 {
                return Err(Fault::Overflow);
            } else if self.before_christ {
                self.year = 1 - self.year;
            }
        }
        if self.has(DAY_OF_YEAR) {
            self.set_days(days_from_civil(self.year, 1, 1) + i64::from(self.day_of_year) - 1);
        }
        if self.has(MONTH) && !(1..=12).contains(&self.month) || self.has(DAY) && !(1..=31).contains(&self.day) {
            return Err(Fault::MonthOrDay);
        }
        if self.has(DATE) && self.day > days_in_month(self.year, self.month as u32) as i32 {
            return Err(Fault::Overflow);
        }
        Ok(())
    }

    /// Applies am and pm.
    pub(super) fn finish_half(&mut self) -> Result<(), Fault> {
        let Some(afternoon) = self.half else { return Ok(()) };
        match (afternoon, self.hour) {
            (_, 13..) => return Err(Fault::Overflow),
            (false, 12) => self.hour = 0,
            (false, _) | (true, 12) => {}
            (true, _) => self.hour += 12,
        }
        Ok(())
    }

    /// Microseconds since midnight.
    pub(super) fn time_micros(&self) -> i64 {
        (i64::from(self.hour) * 60 + i64::from(self.minute)) * 60_000_000
            + i64::from(self.second) * 1_000_000
            + self.micros
    }

    /// Whether the time of day is beyond 24:00:00 or one of its fields is too great.
    pub(super) fn time_overflows(&self) -> bool {
        !(0..=24).contains(&self.hour)
            || !(0..60).contains(&self.minute)
            || !(0..=60).contains(&self.second)
            || !(0..=1_000_000).contains(&self.micros)
            || self.time_micros() > DAY_MICROS
    }
}

/// Digits and letters between separators.
fn parts(text: &str) -> Result<Vec<&str>, Fault> {
    let mut found = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        rest = rest.trim_start_matches(|c: char| !c.is_ascii_alphanumeric());
        let first = rest.chars().next().ok_or(Fault::Format)?;
        let belongs = |c: char| if first.is_ascii_digit() { c.is_ascii_digit() } else { c.is_ascii_alphabetic() };
        let end = rest.find(|c: char| !belongs(c)).unwrap_or(rest.len());
        found.push(&rest[..end]);
        // PostgreSQL drops the character behind a part, whatever it is.
        rest = rest.get(end + 1..).unwrap_or_default();
    }
    Ok(found)
}

/// Hours, minutes, seconds and microseconds. Two fields are hours and minutes, or minutes and seconds if `short` or if
/// there is a fraction.
pub(super) fn clock(text: &str, short: bool) -> Result<(i64, i32, i32, i64), Fault> {
    let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let hour: i64 = if end == 0 { 0 } else { text[..end].parse().map_err(|_| Fault::Overflow)? };
    let rest = text[end..].strip_prefix(':').ok_or(Fault::Format)?;
    let (minute, rest) = integer(rest)?;
    let mut micros = 0;
    let (hour, minute, second) = match rest.strip_prefix(':') {
        Some(seconds) => {
            let (second, rest) = integer(seconds)?;
            if rest.starts_with('.') {
                micros = fraction_micros(rest)?;
            } else if !rest.is_empty() {
                return Err(Fault::Format);
            }
            (hour, minute, second)
        }
        None if rest.is_empty() && !short => (hour, minute, 0),
        None => {
            if rest.starts_with('.') {
                micros = fraction_micros(rest)?;
            } else if !rest.is_empty() {
                return Err(Fault::Format);
            }
            (0, i32::try_from(hour).map_err(|_| Fault::Overflow)?, minute)
        }
    };
    if !(0..60).contains(&minute) || !(0..=60).contains(&second) || !(0..=1_000_000).contains(&micros) {
        return Err(Fault::Overflow);
    }
    Ok((hour, minute, second, micros))
}

/// Seconds west of Greenwich of `+hh[:mm[:ss]]` or `+hhmm`.
pub(super) fn offset_west(text: &str) -> Result<i32, Fault> {
    let sign = match text.as_bytes().first() {
        Some(b'+') => -1,
        Some(b'-') => 1,
        _ => return Err(Fault::Format),
    };
    let far = |fault| if matches!(fault, Fault::Overflow) { Fault::Displacement } else { fault };
    if text[1..].strip_prefix('-').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit())) {
        return Err(Fault::Displacement);
    }
    let (mut hours, mut rest) = integer(&text[1..]).map_err(far)?;
    let (mut minutes, mut seconds) = (0, 0);
    if let Some(after) = rest.strip_prefix(':') {
        (minutes, rest) = integer(after).map_err(far)?;
        if let Some(after) = rest.strip_prefix(':') {
            (seconds, rest) = integer(after).map_err(far)?;
        }
    } else if rest.is_empty() && text.len() > 3 {
        (hours, minutes) = (hours / 100, hours % 100);
    }
    // PostgreSQL allows displacements below 16 hours.
    if hours >= 16 || minutes >= 60 || seconds >= 60 {
        return Err(Fault::Displacement);
    }
    if rest.is_empty() { Ok(sign * (hours * 3600 + minutes * 60 + seconds)) } else { Err(Fault::Format) }
}
