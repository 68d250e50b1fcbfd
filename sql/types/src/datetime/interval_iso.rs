//! Intervals of ISO 8601: `P1Y2M3DT4H5M6S` and `P0001-02-03T04:05:06`, with what PostgreSQL allows besides.
//!
//! Any field may have a sign and a fraction, and weeks go with everything.

use super::{
    interval_text::{HOUR, MINUTE, SECOND, Sums, Unit},
    parse::Fault,
};

/// Numbers beyond this are refused, so that every whole part is exact.
const NUMBER_MAX: f64 = 1e15;

/// What is left to read, and whether dates or times are.
struct Iso<'t> {
    rest: &'t str,
    sums: Sums,
}

/// A number of the text.
struct Number {
    whole: i64,
    fraction: f64,
    /// Digits before the point.
    digits: usize,
}

/// Reads an interval from `P` on.
pub(super) fn read_iso(text: &str) -> Result<Sums, Fault> {
    let rest = text.strip_prefix('P').filter(|rest| !rest.is_empty()).ok_or(Fault::Format)?;
    let mut iso = Iso { rest, sums: Sums::default() };
    let mut date = true;
    let mut first = true;
    while !iso.rest.is_empty() {
        if iso.accept('T') {
            (date, first) = (false, true);
            continue;
        }
        let number = iso.number()?;
        let unit = iso.next();
        let named = if date { date_unit(unit) } else { time_unit(unit) };
        match named {
            Some(named) => iso.sums.add(number.whole, number.fraction, named)?,
            None if date && matches!(unit, None | Some('T' | '-')) => {
                let ends = iso.date(&number, unit, first)?;
                if ends {
                    return Ok(iso.sums);
                }
                (date, first) = (false, true);
                continue;
            }
            None if !date && matches!(unit, None | Some(':')) => {
                iso.time(&number, unit, first)?;
                return Ok(iso.sums);
            }
            None => return Err(Fault::Format),
        }
        first = false;
    }
    Ok(iso.sums)
}

fn date_unit(letter: Option<char>) -> Option<Unit> {
    match letter? {
        'Y' => Some(Unit::Year),
        'M' => Some(Unit::Month),
        'W' => Some(Unit::Week),
        'D' => Some(Unit::Day),
        _ => None,
    }
}

fn time_unit(letter: Option<char>) -> Option<Unit> {
    match letter? {
        'H' => Some(Unit::Hour),
        'M' => Some(Unit::Minute),
        'S' => Some(Unit::Second),
        _ => None,
    }
}

impl Iso<'_> {
    fn next(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.rest = &self.rest[next.len_utf8()..];
        Some(next)
    }

    fn accept(&mut self, letter: char) -> bool {
        let rest = self.rest.strip_prefix(letter);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn number(&mut self) -> Result<Number, Fault> {
        let bytes = self.rest.as_bytes();
        let digits_from = |at: usize| bytes[at..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        let start = usize::from(bytes.first() == Some(&b'-'));
        let digits = digits_from(start);
        let mut end = start + digits;
        let mut found = digits;
        if bytes.get(end) == Some(&b'.') {
            let decimals = digits_from(end + 1);
            found += decimals;
            end += 1 + decimals;
        }
        if found == 0 {
            return Err(Fault::Format);
        }
        if matches!(bytes.get(end), Some(b'e' | b'E')) {
            let sign = usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
            let exponent = bytes.get(end + 1 + sign..).map_or(0, |_| digits_from(end + 1 + sign));
            end += if exponent > 0 { 1 + sign + exponent } else { 0 };
        }
        let value: f64 = self.rest[..end].parse().map_err(|_| Fault::Format)?;
        self.rest = &self.rest[end..];
        if value.is_infinite() {
            return Err(Fault::Format);
        }
        if value.abs() > NUMBER_MAX {
            return Err(Fault::Overflow);
        }
        Ok(Number { whole: value as i64, fraction: value - value.trunc(), digits })
    }

    /// `yyyymmdd` or `yyyy[-mm[-dd]]`; answers whether the interval ends there.
    fn date(&mut self, number: &Number, behind: Option<char>, first: bool) -> Result<bool, Fault> {
        if number.digits == 8 && first && behind != Some('-') {
            self.sums.add(number.whole / 10_000, 0.0, Unit::Year)?;
            self.sums.add(number.whole / 100 % 100, 0.0, Unit::Month)?;
            self.sums.add(number.whole % 100, number.fraction, Unit::Day)?;
            return Ok(behind.is_none());
        }
        if !first {
            return Err(Fault::Format);
        }
        self.sums.add(number.whole, number.fraction, Unit::Year)?;
        let mut behind = behind;
        for unit in [Unit::Month, Unit::Day] {
            match behind {
                None => return Ok(true),
                Some('T') => return Ok(false),
                Some('-') => {}
                Some(_) => return Err(Fault::Format),
            }
            let number = self.number()?;
            self.sums.add(number.whole, number.fraction, unit)?;
            behind = self.next();
        }
        match behind {
            None => Ok(true),
            Some('T') => Ok(false),
            Some(_) => Err(Fault::Format),
        }
    }

    /// `hhmmss` or `hh[:mm[:ss]]`, with which the interval ends.
    fn time(&mut self, number: &Number, behind: Option<char>, first: bool) -> Result<(), Fault> {
        if number.digits == 6 && first && behind.is_none() {
            let whole = number.whole;
            let seconds = whole / 10_000 * (HOUR / SECOND) + whole / 100 % 100 * (MINUTE / SECOND) + whole % 100;
            self.sums.add(seconds, 0.0, Unit::Second)?;
            return self.sums.add(0, number.fraction, Unit::Microsecond);
        }
        if !first {
            return Err(Fault::Format);
        }
        self.sums.add(number.whole, number.fraction, Unit::Hour)?;
        let mut behind = behind;
        for unit in [Unit::Minute, Unit::Second] {
            match behind {
                None => return Ok(()),
                Some(':') => {}
                Some(_) => return Err(Fault::Format),
            }
            let number = self.number()?;
            self.sums.add(number.whole, number.fraction, unit)?;
            behind = self.next();
        }
        if behind.is_none() { Ok(()) } else { Err(Fault::Format) }
    }
}
