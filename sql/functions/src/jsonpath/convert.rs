//! The methods of a path that convert an item: `.integer()`, `.string()`, `.timestamp()` and their kin.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Datum, Oid, SqlType, datetime::offset_at, jsonpath::tree::Conversion, type_names::type_name};

use super::{
    item::Item,
    moment::{FORMATS, Moment, needs_zone},
    run::{Fault, Run, soft},
};
use crate::{cast::cast, read_by_template};

/// Of a declared numeric type, and of its scale in either direction.
const PRECISION_MAX: i32 = 1000;
const SECOND_DIGITS_MAX: i32 = 6;

pub(super) fn convert(run: &Run<'_>, method: &Conversion, arguments: &[i32], item: &Item) -> Result<Item, Fault> {
    let refused = |state, kinds: &str| {
        Err(soft(state, format!("jsonpath item method .{}() can only be applied to {kinds}", method.name)))
    };
    let (value, from) = match (method.to, item) {
        (Oid::TEXT, Item::Text(_)) | (Oid::BOOL, Item::Bool(_)) => return Ok(item.clone()),
        (Oid::TEXT, Item::Bool(_) | Item::Number(_) | Item::Moment(_)) => return Ok(Item::Text(text_of(item).into())),
        (Oid::TEXT, _) => {
            return refused(SqlState::NonNumericSqlJsonItem, "a boolean, string, numeric, or datetime value");
        }
        (Oid::DATE | Oid::TIME | Oid::TIMETZ | Oid::TIMESTAMP | Oid::TIMESTAMPTZ, _) => {
            let Item::Text(text) = item else {
                return refused(SqlState::InvalidArgumentForSqlJsonDatetimeFunction, "a string");
            };
            return moment(run, method, arguments.first().copied(), text).map(Item::Moment);
        }
        (_, Item::Text(text)) => (Datum::text(text.as_ref()), Oid::TEXT),
        (_, Item::Number(number)) => (Datum::Numeric(number.clone()), Oid::NUMERIC),
        (Oid::BOOL, _) => return refused(SqlState::NonNumericSqlJsonItem, "a boolean, string, or numeric value"),
        _ => return refused(SqlState::NonNumericSqlJsonItem, "a string or numeric value"),
    };
    let digits = digits(arguments).map_err(Fault::Soft)?;
    let converted = match (method.to, from) {
        (Oid::BOOL, Oid::NUMERIC) => text_of(item).parse::<i32>().ok().map(|number| Datum::Bool(number != 0)),
        (to, from) => cast(&value, SqlType::new(from), SqlType::new(to), CastContext::Explicit, run.env).ok(),
    };
    let converted = match (converted, digits) {
        (Some(Datum::Bool(value)), _) => Some(Item::Bool(value)),
        (Some(Datum::Int4(value)), _) => Some(Item::Number(i64::from(value).into())),
        (Some(Datum::Int8(value)), _) => Some(Item::Number(value.into())),
        // JSON has neither NaN nor infinity.
        (Some(Datum::Numeric(value)), _) if value.to_big().is_none() => None,
        (Some(Datum::Numeric(value)), Some((precision, scale))) => {
            value.apply_typmod(precision, scale).ok().map(Item::Number)
        }
        (Some(Datum::Numeric(value)), None) => Some(Item::Number(value)),
        _ => None,
    };
    converted.ok_or_else(|| {
        let (text, name, to) = (text_of(item), method.name, type_name(method.to));
        let message = format!("argument \"{text}\" of jsonpath item method .{name}() is invalid for type {to}");
        soft(SqlState::NonNumericSqlJsonItem, message)
    })
}

fn text_of(item: &Item) -> String {
    let mut text = String::new();
    match item {
        Item::Text(own) => text.push_str(own),
        Item::Moment(moment) => moment.write(&mut text),
        other => other.write(&mut text),
    }
    text
}

/// The precision and scale of `.decimal()`.
fn digits(arguments: &[i32]) -> SqlResult<Option<(i32, i32)>> {
    let Some(&precision) = arguments.first() else { return Ok(None) };
    let scale = arguments.get(1).copied().unwrap_or(0);
    let message = if !(1..=PRECISION_MAX).contains(&precision) {
        format!("NUMERIC precision {precision} must be between 1 and {PRECISION_MAX}")
    } else if scale.abs() > PRECISION_MAX {
        format!("NUMERIC scale {scale} must be between -{PRECISION_MAX} and {PRECISION_MAX}")
    } else {
        return Ok(Some((precision, scale)));
    };
    Err(SqlError::new(SqlState::InvalidParameterValue, message))
}

fn moment(run: &Run<'_>, method: &Conversion, precision: Option<i32>, text: &str) -> Result<Moment, Fault> {
    let unknown = || {
        let message = format!("{} format is not recognized: \"{text}\"", method.name);
        soft(SqlState::InvalidArgumentForSqlJsonDatetimeFunction, message)
    };
    let (value, east) = FORMATS.iter().find_map(|format| read_by_template(text, format).ok()).ok_or_else(unknown)?;
    let read = Moment { value, east };
    let (from, to) = (read.oid(), method.to);
    let has_zone = |oid| matches!(oid, Oid::TIMETZ | Oid::TIMESTAMPTZ);
    match (from, to) {
        (Oid::TIME | Oid::TIMETZ, Oid::DATE | Oid::TIMESTAMP | Oid::TIMESTAMPTZ)
        | (Oid::DATE, Oid::TIME | Oid::TIMETZ)
        | (Oid::TIMESTAMP, Oid::TIMETZ) => return Err(unknown()),
        _ if has_zone(from) != has_zone(to) && !run.uses_zone => return Err(Fault::Hard(needs_zone(from, to))),
        _ => {}
    }
    let target = SqlType::with_modifier(to, precision.map_or(-1, |digits| digits.min(SECOND_DIGITS_MAX)));
    let value = cast(&read.value, SqlType::new(from), target, CastContext::Explicit, run.env).map_err(Fault::Hard)?;
    let east = match value {
        Datum::TimestampTz(instant) if from != to => offset_at(&run.env.time_zone, instant),
        _ => east,
    };
    Ok(Moment { value, east })
}
