//! Fields of a time of day, in the order they come.
//!
//! A date may stand before or behind it, so that a zone's offset is known.

use super::{
    civil::{DAY_MICROS, days_from_civil},
    lexer::{Field, Kind},
    parse::{Fault, Now, local_now, local_today},
    read_date::{abbreviation, set_time, time_follows, west_at},
    reader::{DATE, DAYLIGHT, DAYLIGHT_WORD, ERA, HALF, Reader, TIME, ZONE, offset_west},
    words::{DateWord, date_word},
    zone::parse_zone,
    zone_name::ZoneName,
};
use crate::{FormatSettings, TimeZone};

/// Puts the fields of a time together: microseconds since midnight, seconds west of Greenwich.
pub(super) fn read_time(mut fields: Vec<Field>, settings: &FormatSettings, now: Now) -> Result<(i64, i32), Fault> {
    let mut reader = Reader::new(settings);
    for at in 0..fields.len() {
        let text = std::mem::take(&mut fields[at].text);
        let said = match fields[at].kind {
            Kind::Date => date(&mut reader, &text, at, &mut fields)?,
            Kind::Time => reader.clock(&text)?,
            Kind::Signed => {
                reader.west = offset_west(&text)?;
                ZONE
            }
            Kind::Number => number(&mut reader, &text, at, &mut fields)?,
            Kind::Word | Kind::SignedWord => match word(&mut reader, &text, at, &mut fields, now)? {
                Some(said) => said,
                None => continue,
            },
        };
        reader.note(said)?;
    }
    finish(reader, now)
}

/// A date where one may stand, else a packed time with an offset or a zone's name.
fn date(reader: &mut Reader<'_>, text: &str, at: usize, fields: &mut [Field]) -> Result<u32, Fault> {
    let time_next = fields.get(1).is_some_and(|next| next.kind == Kind::Time);
    let date_last = fields.last().is_some_and(|last| last.kind == Kind::Date);
    if at == 0 && fields.len() >= 2 && (date_last || time_next) {
        return reader.date(text);
    }
    if !text.starts_with(|c: char| c.is_ascii_digit()) {
        let zone = parse_zone(text).ok_or_else(|| Fault::Zone(text.to_owned()))?;
        reader.zone = Some(ZoneName::Zone(zone));
        fields[at].kind = Kind::Signed;
        return Ok(ZONE);
    }
    if reader.has(TIME) {
        return Err(Fault::Format);
    }
    let said = reader.packed_with_zone(text, reader.seen | DATE)?;
    fields[at].kind = Kind::Time;
    Ok(said)
}

fn number(reader: &mut Reader<'_>, text: &str, at: usize, fields: &mut [Field]) -> Result<u32, Fault> {
    if let Some(label) = reader.label.take() {
        return reader.labelled(label, text);
    }
    let date_last = fields.last().is_some_and(|last| last.kind == Kind::Date);
    match text.find('.') {
        Some(_) if at == 0 && fields.len() >= 2 && date_last => return reader.date(text),
        Some(..=2) => return Err(Fault::Format),
        None if text.len() <= 4 => return reader.number(text, false, reader.seen | DATE),
        _ => {}
    }
    fields[at].kind = Kind::Time;
    reader.packed(text, reader.seen | DATE)
}

/// A word; `None` if it says nothing at all.
fn word(reader: &mut Reader<'_>, text: &str, at: usize, fields: &mut [Field], now: Now) -> Result<Option<u32>, Fault> {
    if let Some(zone) = ZoneName::of_abbreviation(text) {
        fields[at].kind = Kind::Signed;
        return Ok(Some(abbreviation(reader, zone)));
    }
    let Some(word) = date_word(text) else {
        reader.zone = Some(ZoneName::Zone(parse_zone(text).ok_or(Fault::Format)?));
        return Ok(Some(ZONE));
    };
    Ok(Some(match word {
        DateWord::Nothing => return Ok(None),
        DateWord::Now => {
            set_time(reader, local_now(reader.settings, now).rem_euclid(DAY_MICROS));
            TIME
        }
        DateWord::AllBalls => {
            (reader.hour, reader.minute, reader.second) = (0, 0, 0);
            TIME | ZONE
        }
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
            time_follows(reader, fields.get(at + 1))?;
            0
        }
        DateWord::Infinity
        | DateWord::NegInfinity
        | DateWord::Epoch
        | DateWord::Today(_)
        | DateWord::Month(_)
        | DateWord::Weekday => return Err(Fault::Format),
    }))
}

fn finish(mut reader: Reader<'_>, now: Now) -> Result<(i64, i32), Fault> {
    reader.finish_date()?;
    reader.finish_half()?;
    if reader.time_overflows() {
        return Err(Fault::Overflow);
    }
    if !reader.has(TIME) {
        return Err(Fault::Format);
    }
    let micros = reader.time_micros();
    let (zone, from_session) = match reader.zone.take() {
        None if reader.has(ZONE) => return Ok((micros, reader.west)),
        None => (ZoneName::Zone(reader.settings.time_zone.clone()), true),
        Some(zone) => (zone, false),
    };
    if reader.has(DAYLIGHT_WORD) {
        return Err(Fault::Format);
    }
    // A zone with its own name needs a date, unless its offset never changes.
    let by_name = !from_session && matches!(zone, ZoneName::Zone(_));
    if by_name && is_steady(&zone) {
        return Ok((micros, -zone.offset_at(now.0)));
    }
    let days = match reader.seen & DATE {
        DATE => days_from_civil(reader.year, reader.month as u32, reader.day as u32),
        0 if !by_name => local_today(reader.settings, now),
        _ => return Err(Fault::Format),
    };
    Ok((micros, west_at(&zone, days.checked_mul(DAY_MICROS).and_then(|days| days.checked_add(micros)))))
}

/// Whether a zone has had one offset all the time.
fn is_steady(zone: &ZoneName) -> bool {
    const STEP: i64 = 90 * DAY_MICROS;
    match zone {
        ZoneName::Zone(zone @ (TimeZone::Named(_) | TimeZone::Posix(_))) => {
            let offset = super::zone::offset_at(zone, 0);
            // From 1880 to 2060, so often that no summer is missed.
            (-365..365).all(|step: i64| super::zone::offset_at(zone, step * STEP) == offset)
        }
        _ => true,
    }
}
