//! Values as text: PostgreSQL's input and output functions for every built-in type.
//!
//! [`parse_datum`] is what a literal or a text parameter goes through, [`write_text`] what a client sees. Messages and
//! SQLSTATEs are PostgreSQL's.

mod array;
mod bytes;
mod character;
mod json;
mod modifier;
mod number;
mod output;
mod quoted;
mod record;
#[cfg(test)]
mod tests;

pub use array::{parse_array, write_array};
pub use bytes::{parse as parse_bytea, parse_escaped as parse_bytea_escaped};
pub use character::{fit_length, pad_bpchar, truncate_name};
pub use json::{check_json, jsonb_value, normalize_jsonb, write as write_jsonb};
pub use modifier::fit;
pub use number::{fit_numeric, parse_bool, parse_float8, plain_digits, write_float4, write_float8};
pub(crate) use number::{parse_float4, parse_int, write_double};
pub use output::write_text;
pub(crate) use quoted::{write_part, write_quoted};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{
    CastContext, Datum, Extended, FormatSettings, Oid, SqlType, UserType,
    datetime::{self, Now},
    extended::{Reading, parse_c_number},
    names::{known_names, read_object},
    type_names::type_name,
};

/// Reads a value of a type from text and applies the type's modifier: too long strings fail when assigned and are cut
/// when cast explicitly. If the type was declared as a domain, the value is checked.
pub fn parse_datum(
    sql_type: SqlType,
    text: &str,
    settings: &FormatSettings,
    now: Now,
    context: CastContext,
) -> SqlResult<Datum> {
    let value = if sql_type.oid.is_user_defined() {
        parse_user_defined(sql_type, text, settings, now, context)?
    } else {
        parse_built_in(sql_type, text, settings, now, context)?
    };
    check_domain(sql_type, &value, settings)?;
    Ok(value)
}

/// Checks the constraints of the domain that a type was declared as, if it was.
pub fn check_domain(sql_type: SqlType, value: &Datum, settings: &FormatSettings) -> SqlResult<()> {
    if !sql_type.domain.is_user_defined() {
        return Ok(());
    }
    known_names(settings)?.check_domain(sql_type.domain, value)
}

fn parse_user_defined(
    sql_type: SqlType,
    text: &str,
    settings: &FormatSettings,
    now: Now,
    context: CastContext,
) -> SqlResult<Datum> {
    let names = || known_names(settings);
    match (sql_type.oid.user_type(), sql_type.oid.element_type()) {
        (Some(UserType::Enum), _) => names()?.enum_value(sql_type.oid, text),
        (Some(UserType::Row), _) => record::parse_record(sql_type.oid, text, settings, now, context),
        // A parameter of a domain: clients know nothing but its OID.
        (Some(UserType::Domain), _) => parse_datum(names()?.declared_type(sql_type.oid), text, settings, now, context),
        (None, Some(element)) if element.user_type() == Some(UserType::Domain) => {
            parse_datum(names()?.declared_type(sql_type.oid), text, settings, now, context)
        }
        // Arrays, ranges and multiranges are like built-in ones, and types of extensions are built in.
        (Some(UserType::Range | UserType::Base) | None, _) => parse_built_in(sql_type, text, settings, now, context),
    }
}

fn parse_built_in(
    sql_type: SqlType,
    text: &str,
    settings: &FormatSettings,
    now: Now,
    context: CastContext,
) -> SqlResult<Datum> {
    if let Some(element) = sql_type.element() {
        return parse_array(element, text, settings, now, context);
    }
    Ok(match sql_type.oid {
        Oid::BOOL => Datum::Bool(number::parse_bool(text)?),
        Oid::INT2 => Datum::Int2(number::parse_int(text, "smallint")?),
        Oid::INT4 => Datum::Int4(number::parse_int(text, "integer")?),
        Oid::INT8 => Datum::Int8(number::parse_int(text, "bigint")?),
        Oid::FLOAT4 => Datum::Float4(parse_float4(text)?),
        Oid::FLOAT8 => Datum::Float8(number::parse_float8(text)?),
        Oid::NUMERIC => Datum::Numeric(number::fit_numeric(crate::Numeric::parse(text)?, sql_type.modifier)?),
        Oid::TEXT | Oid::UNKNOWN | Oid::CSTRING => Datum::text(text),
        Oid::NAME => Datum::text(character::truncate_name(text)),
        Oid::VARCHAR | Oid::BPCHAR => Datum::text(fit_length(text, sql_type, context)?),
        Oid::CHAR => Datum::Char(character::parse_char(text)),
        Oid::BYTEA => Datum::Bytes(bytes::parse(text)?.into()),
        Oid::UUID => Datum::Uuid(bytes::parse_uuid(text)?),
        Oid::JSON => {
            check_json(text, "json")?;
            Datum::Json(text.into())
        }
        Oid::JSONB => Datum::Jsonb(normalize_jsonb(text)?.into()),
        Oid::ACLITEM => Datum::text(acl_item(text, settings)?),
        Oid::XID | Oid::CID => Datum::Oid(parse_c_number(text) as u32),
        Oid::INT2VECTOR => vector(Oid::INT2, text, |text| number::parse_int(text, "smallint").map(Datum::Int2))?,
        Oid::OIDVECTOR => vector(Oid::OID, text, |text| number::parse_oid(text).map(Datum::Oid))?,
        oid if oid.is_object_name() => Datum::Oid(read_object(settings, oid, text)?),
        oid if oid.is_unsigned() => Datum::Oid(number::parse_oid(text)?),
        Oid::DATE => Datum::Date(datetime::parse_date(text, settings, now)?),
        Oid::TIME => Datum::Time(fit_time(datetime::parse_time(text, settings, now)?, sql_type.modifier)),
        Oid::TIMETZ => {
            let (micros, west) = datetime::parse_timetz(text, settings, now)?;
            Datum::TimeTz(fit_time(micros, sql_type.modifier), west)
        }
        Oid::TIMESTAMP => {
            Datum::Timestamp(fit_timestamp(datetime::parse_timestamp(text, settings, now)?, sql_type.modifier))
        }
        Oid::TIMESTAMPTZ => {
            Datum::TimestampTz(fit_timestamp(datetime::parse_timestamptz(text, settings, now)?, sql_type.modifier))
        }
        Oid::INTERVAL => Datum::Interval(fit_interval(
            datetime::parse_interval(text, sql_type.modifier, settings)?,
            sql_type.modifier,
        )),
        Oid::RECORD => return Err(SqlError::unsupported("input of anonymous composite types")),
        other => {
            if let Some(value) = Extended::read(sql_type, text, Reading { settings, now, context }) {
                return value.map(Datum::Extended);
            }
            return Err(SqlError::unsupported(format!("input of a value of type {}", type_name(other))));
        }
    })
}

/// An entry of an access control list in its normal form; its roles must exist.
fn acl_item(text: &str, settings: &FormatSettings) -> SqlResult<String> {
    let Some(names) = &settings.names else {
        return Err(SqlError::unsupported("input of a value of type aclitem outside of a session"));
    };
    names.acl_item(text)
}

/// int2vector and oidvector: numbers between blanks, counted from 0.
fn vector(element: Oid, text: &str, read: impl Fn(&str) -> SqlResult<Datum>) -> SqlResult<Datum> {
    let values = text.split_ascii_whitespace().map(read).collect::<SqlResult<Vec<_>>>()?;
    let dims = vec![(values.len() as i32, 0)];
    Ok(Datum::Array(crate::ArrayValue { element, dims, values }.into()))
}

/// 22P02.
pub(crate) fn invalid_input(kind: &str, text: &str) -> SqlError {
    SqlError::new(SqlState::InvalidTextRepresentation, format!("invalid input syntax for type {kind}: \"{text}\""))
}

/// Rounds microseconds to a precision of 0 to 6 digits; -1 leaves them.
pub fn fit_time(micros: i64, precision: i32) -> i64 {
    if !(0..6).contains(&precision) {
        return micros;
    }
    let unit = 10_i64.pow(6 - precision as u32);
    let (base, rest) = (micros - micros.rem_euclid(unit), micros.rem_euclid(unit));
    if rest * 2 >= unit { base.saturating_add(unit) } else { base }
}

/// Rounds a timestamp; infinities stay.
pub fn fit_timestamp(micros: i64, precision: i32) -> i64 {
    if micros == i64::MAX || micros == i64::MIN { micros } else { fit_time(micros, precision) }
}

/// Limits an interval to the fields of its modifier and rounds its microseconds by the precision.
pub fn fit_interval(interval: crate::Interval, modifier: i32) -> crate::Interval {
    if interval.is_infinite() {
        return interval;
    }
    let interval = crate::IntervalFields::of_modifier(modifier).cut(interval);
    let precision = if modifier < 0 { -1 } else { modifier & 0xffff };
    if !(0..6).contains(&precision) {
        return interval;
    }
    // Halves go away from zero.
    let micros = fit_time(interval.micros.saturating_abs(), precision) * interval.micros.signum();
    crate::Interval { micros, ..interval }
}
