//! Reading intervals from text: PostgreSQL's units and SQL's year-month and day-time forms.
//!
//! Fields are read from the last to the first, so that a unit is known before its number. What PostgreSQL finds no
//! interval in is tried as ISO 8601 (`interval_iso`).

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    civil::DAY_MICROS,
    interval_iso::read_iso,
    lexer::{Field, INTERVAL_BYTES, Kind, fields},
    parse::Fault,
    reader::{clock, fraction, integer},
    words::{IntervalWord, interval_word},
};
use crate::{FormatSettings, Interval, IntervalStyle, interval::IntervalFields};

pub(super) const SECOND: i64 = 1_000_000;
pub(super) const MINUTE: i64 = 60 * SECOND;
pub(super) const HOUR: i64 = 60 * MINUTE;

/// What a number of an interval counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Microsecond,
    Millisecond,
    Second,
    Minute,
    Hour,
    Day,
    Week,
    Month,
    Year,
    Decade,
    Century,
    Millennium,
    /// A word that no number goes with.
    Other,
}

/// Units that hours, minutes and seconds with a fraction say.
const CLOCK: u32 = unit_bit(Unit::Hour) | unit_bit(Unit::Minute) | SECONDS;
const SECONDS: u32 = unit_bit(Unit::Second) | unit_bit(Unit::Millisecond) | unit_bit(Unit::Microsecond);

const fn unit_bit(unit: Unit) -> u32 {
    1 << unit as u32
}

/// An interval being read; years apart from months, as PostgreSQL's limits are.
#[derive(Debug, Default)]
pub(super) struct Sums {
    pub(super) years: i32,
    pub(super) months: i32,
    pub(super) days: i32,
    pub(super) micros: i64,
}

/// Reads an interval of a type with this modifier.
pub fn parse_interval(text: &str, modifier: i32, settings: &FormatSettings) -> SqlResult<Interval> {
    let word = text.trim();
    if word.strip_prefix(['+', '-']).unwrap_or(word).eq_ignore_ascii_case("infinity") {
        return Ok(Interval::infinite(word.starts_with('-')));
    }
    let wanted = IntervalFields::of_modifier(modifier);
    let found = fields(text, INTERVAL_BYTES).ok_or(Fault::Format);
    let read = match found.and_then(|fields| read_fields(&fields, wanted, settings)) {
        Err(Fault::Format) => read_iso(text),
        read => read,
    };
    let sums = read.map_err(|fault| match fault {
        Fault::Overflow => {
            let message = format!("interval field value out of range: \"{text}\"");
            SqlError::new(SqlState::IntervalFieldOverflow, message)
        }
        fault => fault.error("interval", text),
    })?;
    let months = sums.years.checked_mul(12).and_then(|months| months.checked_add(sums.months));
    let months = months.ok_or_else(|| super::result_out_of_range("interval"))?;
    Ok(Interval { months, days: sums.days, micros: sums.micros })
}

impl Sums {
    /// Adds `whole` and a fraction of a unit; fractions go into smaller units.
    pub(super) fn add(&mut self, whole: i64, fraction: f64, unit: Unit) -> Result<(), Fault> {
        let added = match unit {
            Unit::Microsecond => self.add_micros(whole, fraction, 1),
            Unit::Millisecond => self.add_micros(whole, fraction, 1000),
            Unit::Second => self.add_micros(whole, fraction, SECOND),
            Unit::Minute => self.add_micros(whole, fraction, MINUTE),
            Unit::Hour => self.add_micros(whole, fraction, HOUR),
            Unit::Day => add(&mut self.days, whole, 1).and_then(|()| self.add_micros(0, fraction, DAY_MICROS)),
            Unit::Week => add(&mut self.days, whole, 7).and_then(|()| self.add_part_of_days(fraction * 7.0)),
            Unit::Month => add(&mut self.months, whole, 1).and_then(|()| self.add_part_of_days(fraction * 30.0)),
            Unit::Year => self.add_years(whole, fraction, 1),
            Unit::Decade => self.add_years(whole, fraction, 10),
            Unit::Century => self.add_years(whole, fraction, 100),
            Unit::Millennium => self.add_years(whole, fraction, 1000),
            Unit::Other => return Err(Fault::Format),
        };
        added.ok_or(Fault::Overflow)
    }

    fn add_micros(&mut self, whole: i64, fraction: f64, size: i64) -> Option<()> {
        let scaled = fraction * size as f64;
        let rest = scaled - scaled.trunc();
        let rounded = if rest.abs() > 0.5 { rest.signum() as i64 } else { 0 };
        let part = scaled as i64 + rounded;
        self.micros = self.micros.checked_add(whole.checked_mul(size)?)?.checked_add(part)?;
        Some(())
    }

    fn add_part_of_days(&mut self, days: f64) -> Option<()> {
        add(&mut self.days, days as i64, 1)?;
        self.add_micros(0, days - days.trunc(), DAY_MICROS)
    }

    fn add_years(&mut self, whole: i64, fraction: f64, size: i32) -> Option<()> {
        add(&mut self.years, whole, size)?;
        add(&mut self.months, (fraction * f64::from(size) * 12.0).round_ties_even() as i64, 1)
    }

    fn negate(&mut self) -> Option<()> {
        self.years = self.years.checked_neg()?;
        self.months = self.months.checked_neg()?;
        self.days = self.days.checked_neg()?;
        self.micros = self.micros.checked_neg()?;
        Some(())
    }
}

fn add(sum: &mut i32, value: i64, size: i32) -> Option<()> {
    *sum = sum.checked_add(i32::try_from(value).ok()?.checked_mul(size)?)?;
    Some(())
}

fn read_fields(fields: &[Field], wanted: IntervalFields, settings: &FormatSettings) -> Result<Sums, Fault> {
    let mut sums = Sums::default();
    let mut seen = 0;
    let mut unit = None;
    let mut ago = false;
    let signed = |field: &Field| field.text.starts_with(['-', '+']);
    // In SQL's standard form a leading minus counts for every field if no other has a sign.
    let minus = settings.interval_style == IntervalStyle::SqlStandard
        && fields.first().is_some_and(|first| first.text.starts_with('-'))
        && !fields[1..].iter().any(signed);
    for field in fields.iter().rev() {
        let said = match field.kind {
            Kind::Word | Kind::SignedWord => {
                match interval_word(&field.text).ok_or(Fault::Format)? {
                    IntervalWord::Unit(word) => unit = Some(word),
                    IntervalWord::Ago => (ago, unit) = (true, Some(Unit::Other)),
                }
                continue;
            }
            Kind::Time => {
                add_clock(&mut sums, &field.text, wanted, minus)?;
                unit = Some(Unit::Day);
                CLOCK
            }
            Kind::Signed if field.text.contains(':') && clock_after_sign(&field.text, wanted).is_ok() => {
                let negative = field.text.starts_with('-') || minus;
                add_clock(&mut sums, &field.text[1..], wanted, negative)?;
                unit = Some(Unit::Day);
                CLOCK
            }
            Kind::Signed | Kind::Date | Kind::Number => {
                let counted = unit.unwrap_or_else(|| wanted.last_unit());
                let (said, next) = add_number(&mut sums, &field.text, counted, minus)?;
                unit = Some(next);
                said
            }
        };
        if seen & said != 0 {
            return Err(Fault::Format);
        }
        seen |= said;
    }
    if seen == 0 {
        return Err(Fault::Format);
    }
    if ago {
        sums.negate().ok_or(Fault::Overflow)?;
    }
    Ok(sums)
}

fn clock_after_sign(text: &str, wanted: IntervalFields) -> Result<i64, Fault> {
    let (hours, minutes, seconds, micros) = clock(&text[1..], wanted == IntervalFields::MINUTE_TO_SECOND)?;
    let rest = i64::from(minutes) * MINUTE + i64::from(seconds) * SECOND + micros;
    hours.checked_mul(HOUR).and_then(|hours| hours.checked_add(rest)).ok_or(Fault::Overflow)
}

/// hh:mm[:ss[.fraction]]: replaces what was said of hours and less, which would be an error anyway.
fn add_clock(sums: &mut Sums, text: &str, wanted: IntervalFields, negative: bool) -> Result<(), Fault> {
    let micros = clock_after_sign(&format!("+{text}"), wanted)?;
    sums.micros = if negative { -micros } else { micros };
    Ok(())
}

/// A number with its unit, or years and months: what it says, and the unit of a number before it without one.
fn add_number(sums: &mut Sums, text: &str, unit: Unit, minus: bool) -> Result<(u32, Unit), Fault> {
    let digits = text.trim_start_matches(['-', '+']);
    let negative = text.starts_with('-') || minus;
    let end = digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len());
    // The sign belongs to the digits: the lowest number has no positive counterpart.
    let size: u64 = if end == 0 { 0 } else { digits[..end].parse().map_err(|_| Fault::Overflow)? };
    let whole = if negative { 0i64.checked_sub_unsigned(size) } else { 0i64.checked_add_unsigned(size) };
    let whole = whole.ok_or(Fault::Overflow)?;
    let rest = &digits[end..];
    let sign = if negative { -1 } else { 1 };
    if let Some(months) = rest.strip_prefix('-') {
        let (months, rest) = integer(months)?;
        if months >= 12 {
            return Err(Fault::Overflow);
        }
        if !rest.is_empty() {
            return Err(Fault::Format);
        }
        let total = whole.checked_mul(12).and_then(|years| years.checked_add(sign * i64::from(months)));
        sums.add(total.ok_or(Fault::Overflow)?, 0.0, Unit::Month)?;
        return Ok((unit_bit(Unit::Month), Unit::Month));
    }
    let part = match rest {
        "" => 0.0,
        rest if rest.starts_with('.') => fraction(rest)?,
        _ => return Err(Fault::Format),
    };
    sums.add(whole, sign as f64 * part, unit)?;
    Ok(match unit {
        Unit::Second if part != 0.0 => (SECONDS, unit),
        Unit::Hour => (unit_bit(unit), Unit::Day),
        unit => (unit_bit(unit), unit),
    })
}
