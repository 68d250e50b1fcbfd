//! Functions of one column with their constant arguments read once, so that a vectorized query needs no `Datum` for each row.

use std::borrow::Cow;

use sql_error::SqlResult;
use types::{
    Datum::{self, Int4, Text},
    Oid,
    case::{lower, upper},
    json_scan::{as_text, member},
};

use crate::{
    EvalContext, Function,
    datetime::{extract::whole_field, truncate::truncation, zones::in_zone},
    text::measure::{characters, count, field, position, window},
};

/// From days or microseconds to a whole number or microseconds; `None` for a value that needs the general form.
pub(crate) type OfTime<'a> = Box<dyn Fn(i64) -> Option<i64> + 'a>;
type OfText<'a> = Box<dyn Fn(&str) -> SqlResult<Option<Cow<'_, str>>> + 'a>;

/// A strict function of one argument.
pub enum Specialized<'a> {
    /// Of a date or timestamp.
    OfTime(OfTime<'a>),
    /// From text to an integer.
    Measure(Box<dyn Fn(&str) -> i32 + 'a>),
    /// From text or JSON to the like.
    Text(OfText<'a>),
}

/// A function of the argument that is `None`, if it has such a form.
pub fn specialize<'a>(function: &Function, args: &'a [Option<Datum>], env: &'a EvalContext) -> Option<Specialized<'a>> {
    if !matches!(*function.args.first()?, Oid::TEXT | Oid::JSON | Oid::JSONB) {
        return None;
    }
    let substring = |start: i32, length| {
        let (from, to) = window(start, length).ok()?;
        Some(text(move |text| characters(text, from, to).into()))
    };
    Some(match (function.name, args) {
        ("extract" | "date_part", [Some(Text(unit)), None]) => {
            Specialized::OfTime(whole_field(unit, function.args[1], env)?)
        }
        ("date_trunc", [Some(Text(unit)), None]) => Specialized::OfTime(truncation(unit, function.args[1], env)?),
        ("timezone", [Some(Text(zone)), None]) if function.args[1] == Oid::TIMESTAMPTZ => {
            Specialized::OfTime(in_zone(zone)?)
        }
        ("length" | "char_length" | "character_length", [None]) => Specialized::Measure(Box::new(count)),
        ("octet_length", [None]) => Specialized::Measure(Box::new(|text| text.len() as i32)),
        ("position" | "strpos", [None, Some(Text(part))]) => {
            Specialized::Measure(Box::new(|text| position(text, part)))
        }
        ("substr" | "substring", [None, Some(Int4(start))]) => substring(*start, None)?,
        ("substr" | "substring", [None, Some(Int4(start)), Some(Int4(length))]) => substring(*start, Some(*length))?,
        ("left", [None, Some(Int4(length))]) => substring(1, Some(*length))?,
        ("btrim", [None]) => text(|text| text.trim_matches(' ').into()),
        ("lower", [None]) => text(|text| lower(text).into()),
        ("upper", [None]) => text(|text| upper(text).into()),
        ("split_part", [None, Some(Text(separator)), Some(Int4(number))]) => {
            Specialized::Text(Box::new(|text| Ok(Some(field(text, separator, *number)?.into()))))
        }
        ("json_object_field" | "jsonb_object_field", [None, Some(Text(key))]) => {
            Specialized::Text(Box::new(|json| Ok(member(json, key).map(Cow::from))))
        }
        ("json_object_field_text" | "jsonb_object_field_text", [None, Some(Text(key))]) => {
            Specialized::Text(Box::new(|json| Ok(member(json, key).map_or(Ok(None), as_text)?.map(Cow::from))))
        }
        _ => return None,
    })
}

fn text<'a>(function: impl Fn(&str) -> Cow<'_, str> + 'a) -> Specialized<'a> {
    Specialized::Text(Box::new(move |text| Ok(Some(function(text)))))
}
