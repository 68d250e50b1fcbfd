//! SQL values as text in XML.

use base64::{Engine, engine::general_purpose::STANDARD};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Extended,
    datetime::{DATE_INFINITY, DATE_NEG_INFINITY, TIMESTAMP_INFINITY, TIMESTAMP_NEG_INFINITY},
    xml::escape,
};

use crate::{EvalContext, json::iso_8601, text::write_as_text};

/// A value as content of an element: what is XML stays as it is.
pub(super) fn content(env: &EvalContext, value: &Datum) -> SqlResult<String> {
    match value {
        Datum::Extended(Extended::Xml(xml)) => Ok(xml.shown()),
        Datum::Array(array) => {
            let elements = array.values.iter().filter(|element| !element.is_null());
            elements.map(|element| Ok(format!("<element>{}</element>", content(env, element)?))).collect()
        }
        other => plain(env, other).map(|text| escape(&text)),
    }
}

/// A value as XML Schema writes it, without escapes.
pub(super) fn plain(env: &EvalContext, value: &Datum) -> SqlResult<String> {
    Ok(match value {
        Datum::Bool(value) => value.to_string(),
        Datum::Date(DATE_INFINITY | DATE_NEG_INFINITY) => return Err(infinite("date")),
        Datum::Timestamp(TIMESTAMP_INFINITY | TIMESTAMP_NEG_INFINITY)
        | Datum::TimestampTz(TIMESTAMP_INFINITY | TIMESTAMP_NEG_INFINITY) => return Err(infinite("timestamp")),
        Datum::Date(_) | Datum::Timestamp(_) | Datum::TimestampTz(_) => iso_8601(env, value),
        Datum::Bytes(bytes) if env.format.xml_hex => bytes.iter().map(|byte| format!("{byte:02X}")).collect(),
        Datum::Bytes(bytes) => STANDARD.encode(bytes),
        Datum::Array(_) => content(env, value)?,
        other => {
            let mut text = String::new();
            write_as_text(env, other, &mut text);
            text
        }
    })
}

fn infinite(kind: &str) -> SqlError {
    SqlError::new(SqlState::DatetimeFieldOverflow, format!("{kind} out of range"))
        .with_detail(format!("XML does not support infinite {kind} values."))
}
