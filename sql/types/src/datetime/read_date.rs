//! Fields of a date or timestamp, in the order they come.
//!
//! Accepts what PostgreSQL accepts, down to its oddities: `Wed Jul 11 2001` is a date and `Wed 2001-07-11` is none,
//! since a date with separators must come before everything else.

use super::{
    civil::{DAY_MICROS, days_from_civil},
    lexer::{Field, Kind},
    parse::{Fault, Now, local_now, local_today},
    reader::{
        CHANGING_ZONE, DATE, DAY, DAYLIGHT, DAYLIGHT_WORD, ERA, HALF, MONTH, Reader, SPECIAL, TIME, WEEKDAY, ZONE,
        offset_west,
    },
    words::{DateWord, Label, date_word},
    zone::{offset_at, parse_zone},
    zone_name::ZoneName,
};
use crate::FormatSettings;

/// A value without fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Special {
    Infinity,
    NegInfinity,
    Epoch,
}

/// What a date or timestamp says.
#[derive(Debug)]
pub(super) struct Moment {
    pub(super) special: Option<Special>,
    /// Days since 1970-01-01.
    pub(super) days: i64,
    /// Since midnight.
    pub(super) micros: i64,
    /// Seconds west of Greenwich.
    pub(super) west: i32,
}

impl Moment {
    /// Microseconds since 1970-01-01 on the clock that the text tells.
    pub(super) fn local_micros(&self) -> Option<i64> {
        self.days.checked_mul(DAY_MICROS)?.checked_add(self.micros)
    }
}

/// Puts the fields of a date or timestamp together.
pub(super) fn read_date(fields: &[Field], settings: &FormatSettings, now: Now) -> Result<Moment, Fault> {
    let mut reader = Reader::new(settings);
    let mut special = None;
    for (at, field) in fields.iter().enumerate() {
        let said = match field.kind {
            Kind::Date => date(&mut reader, &field.text)?,
            Kind::Time => time(&mut reader, &field.text)?,
            Kind::Signed => {
                reader.west = offset_west(&field.text)?;
                ZONE
            }
            Kind::Number => {
                // A labelled number makes a date of it, whatever was said before.
                special = special.filter(|_| reader.label.is_none());
                number(&mut reader, &field.text)?
            }
            Kind::Word | Kind::SignedWord => {
                match word(&mut reader, &field.text, fields.get(at + 1), now, &mut special)? {
                    Some(said) => said,
                    None => continue,
                }
            }
        };
        reader.note(said)?;
    }
    finish(reader, special)
}

/// Digits with separators, or a zone with punctuation where the date is known.
fn date(reader: &mut Reader<'_>, text: &str) -> Result<u32, Fault> {
    match reader.label.take() {
        Some(Label::Julian) => return reader.julian_with_zone(text),
        Some(Label::Time) => {}
        Some(_) => return Err(Fault::Format),
        None if !reader.has(MONTH | DAY) => return reader.date(text),
        None if !text.starts_with(|c: char| c.is_ascii_digit()) => {
            let zone = parse_zone(text).ok_or_else(|| Fault::Zone(text.to_owned()))?;
            reader.zone = Some(ZoneName::Zone(zone));
            return Ok(ZONE);
        }
        None => {}
    }
    if reader.has(TIME) {
        return Err(Fault::Format);
    }
    reader.packed_with_zone(text, reader.seen)
}

fn time(reader: &mut Reader<'_>, text: &str) -> Result<u32, Fault> {
    if !matches!(reader.label.take(), None | Some(Label::Time)) {
        return Err(Fault::Format);
    }
    let said = reader.clock(text)?;
    if reader.time_overflows() { Err(Fault::Overflow) } else { Ok(said) }
}

fn number(reader: &mut Reader<'_>, text: &str) -> Result<u32, Fault> {
    if let Some(label) = reader.label.take() {
        return reader.labelled(label, text);
    }
    let point = text.find('.');
    if point.is_some() && reader.seen & DATE == 0 {
        return reader.date(text);
    }
    let long = text.len() >= 6 && (reader.seen & DATE == 0 || reader.seen & TIME == 0);
    if point.map_or(long, |at| at > 2 || long) {
        return reader.packed(text, reader.seen);
    }
    reader.number(text, reader.named_month, reader.seen)
}

/// A word; `None` if it says nothing at all.
fn word(
    reader: &mut Reader<'_>,
    text: &str,
    next: Option<&Field>,
    now: Now,
    special: &mut Option<Special>,
) -> Result<Option<u32>, Fault> {
    if let Some(zone) = ZoneName::of_abbreviation(text) {
        return Ok(Some(abbreviation(reader, zone)));
    }
    let Some(word) = date_word(text) else {
        reader.zone = Some(ZoneName::Zone(parse_zone(text).ok_or(Fault::Format)?));
        return Ok(Some(ZONE));
    };
    let mut be = |value| {
        *special = value;
        SPECIAL
    };
    Ok(Some(match word {
        DateWord::Nothing => return Ok(None),
        DateWord::Infinity => be(Some(Special::Infinity)),
        DateWord::NegInfinity => be(Some(Special::NegInfinity)),
        DateWord::Epoch => be(Some(Special::Epoch)),
        DateWord::Now => {
            be(None);
            present(reader, now);
            DATE | TIME | ZONE
        }
        DateWord::Today(days) => {
            be(None);
            reader.set_days(local_today(reader.settings, now) + days);
            DATE
        }
        DateWord::AllBalls => {
            be(None);
            (reader.hour, reader.minute, reader.second, reader.west) = (0, 0, 0, 0);
            TIME | ZONE
        }
        DateWord::Month(month) => named_month(reader, month),
        DateWord::Weekday => WEEKDAY,
        DateWord::Daylight => {
            reader.west -= 3600;
            DAYLIGHT | DAYLIGHT_WORD
        }
        DateWord::Half(afternoon) => {
            reader.half = Some(afternoon);
            HALF
        }
        DateWord::Era(before_christ) => {
            reader.before_christ = before_christ;
            ERA
        }
        DateWord::Label(label) => {
            reader.label = Some(label);
            0
        }
        DateWord::Time => {
            if !reader.has(DATE) {
                return Err(Fault::Format);
            }
            time_follows(reader, next)?;
            0
        }
    }))
}

/// After `t` a time must follow, with or without separators.
pub(super) fn time_follows(reader: &mut Reader<'_>, next: Option<&Field>) -> Result<(), Fault> {
    let follows = next.is_some_and(|next| matches!(next.kind, Kind::Number | Kind::Time | Kind::Date));
    reader.label = Some(Label::Time);
    if follows { Ok(()) } else { Err(Fault::Format) }
}

/// Takes an abbreviation's zone.
pub(super) fn abbreviation(reader: &mut Reader<'_>, zone: ZoneName) -> u32 {
    match zone {
        ZoneName::Offset(east, daylight) => {
            reader.west = -east;
            if daylight { ZONE | DAYLIGHT } else { ZONE }
        }
        zone => {
            reader.zone = Some(zone);
            ZONE | CHANGING_ZONE
        }
    }
}

/// A month's name: a number taken for the month before was the day.
fn named_month(reader: &mut Reader<'_>, month: i32) -> u32 {
    let was_day = reader.has(MONTH) && !reader.named_month && !reader.has(DAY) && (1..=31).contains(&reader.month);
    let said = if was_day {
        reader.day = reader.month;
        DAY
    } else {
        MONTH
    };
    (reader.named_month, reader.month) = (true, month);
    said
}

/// The time at which the transaction began.
fn present(reader: &mut Reader<'_>, now: Now) {
    let local = local_now(reader.settings, now);
    reader.set_days(local.div_euclid(DAY_MICROS));
    set_time(reader, local.rem_euclid(DAY_MICROS));
    reader.west = -offset_at(&reader.settings.time_zone, now.0);
}

/// Splits a time of day into its fields.
pub(super) fn set_time(reader: &mut Reader<'_>, micros: i64) {
    let seconds = (micros / 1_000_000) as i32;
    (reader.hour, reader.minute, reader.second) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    reader.micros = micros % 1_000_000;
}

fn finish(mut reader: Reader<'_>, special: Option<Special>) -> Result<Moment, Fault> {
    reader.finish_date()?;
    reader.finish_half()?;
    if special.is_some() {
        return Ok(Moment { special, days: 0, micros: 0, west: 0 });
    }
    if !reader.has(DATE) {
        return Err(Fault::Format);
    }
    let days = days_from_civil(reader.year, reader.month as u32, reader.day as u32);
    let mut moment = Moment { special, days, micros: reader.time_micros(), west: reader.west };
    let zone = match reader.zone.take() {
        None if reader.has(ZONE) => return Ok(moment),
        None => ZoneName::Zone(reader.settings.time_zone.clone()),
        Some(zone) => zone,
    };
    if reader.has(DAYLIGHT_WORD) {
        return Err(Fault::Format);
    }
    moment.west = west_at(&zone, moment.local_micros());
    Ok(moment)
}

/// Seconds west of Greenwich at a local time; 0 where no clock goes.
pub(super) fn west_at(zone: &ZoneName, local: Option<i64>) -> i32 {
    let utc = local.and_then(|local| Some((zone.local_to_utc(local)?, local)));
    utc.map_or(0, |(utc, local)| ((utc - local) / 1_000_000) as i32)
}
