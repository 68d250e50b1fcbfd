//! Methods of a path: `.size()`, `.double()`, `.keyvalue()`, `.datetime()` and so on.

use std::sync::Arc;

use sql_error::{SqlError, SqlState};
use types::{
    Numeric,
    json_scan::{members, write_string as write_json_string},
    jsonpath::tree::{Method, Step},
    text::parse_float8,
};

use super::{
    item::{Item, Piece},
    layout,
    moment::{FORMATS, Moment},
    run::{Base, Fault, Found, List, Run, soft},
};
use crate::{Refusal, read_by_template};

/// What an object's number is multiplied by to make room for places in it.
const IDS_OF_OBJECT: i64 = 10_000_000_000;

impl Run<'_> {
    pub(super) fn method(&mut self, method: Method, rest: &[Step], item: &Item, found: List<'_>) -> Found {
        let value = match method {
            Method::Type => Item::Text(item.kind().into()),
            Method::Size => match item {
                Item::Array(_) => {
                    let length = item.children().map_err(Fault::Hard)?.len();
                    Item::Number(i64::try_from(length).unwrap_or(i64::MAX).into())
                }
                _ if self.lax => Item::Number(1.into()),
                _ if self.forgiving => return Ok(false),
                _ => {
                    let message = "jsonpath item method .size() can only be applied to an array";
                    return Err(soft(SqlState::SqlJsonArrayNotFound, message));
                }
            },
            Method::Abs | Method::Floor | Method::Ceiling => {
                let Item::Number(number) = item else {
                    let message =
                        format!("jsonpath item method .{}() can only be applied to a numeric value", method.name());
                    return Err(soft(SqlState::NonNumericSqlJsonItem, message));
                };
                Item::Number(match method {
                    Method::Abs => number.abs(),
                    Method::Floor => number.floor(),
                    _ => number.ceil(),
                })
            }
            Method::Double => double(item)?,
            Method::KeyValue => return self.key_value(rest, item, found),
        };
        self.steps(rest, &value, found)
    }

    /// An object for each member: key, value, and which object it was.
    fn key_value(&mut self, rest: &[Step], item: &Item, mut found: List<'_>) -> Found {
        let Item::Object(piece) = item else {
            let message = "jsonpath item method .keyvalue() can only be applied to an object";
            return Err(soft(SqlState::SqlJsonObjectNotFound, message));
        };
        let place = match &self.base.source {
            Some(source) if Arc::ptr_eq(source, &piece.source) => layout::place(source, piece.from),
            _ => 0,
        };
        let id = self.base.id * IDS_OF_OBJECT + i64::try_from(place).unwrap_or(0);
        let mut any = false;
        for (key, value) in members(piece.text()) {
            let mut text = format!("{{\"id\": {id}, \"key\": ");
            write_json_string(&key, &mut text);
            text.push_str(&format!(", \"value\": {value}}}"));
            let made = Item::Object(Piece::whole(&text.into()));
            let source = match &made {
                Item::Object(piece) => Some(piece.source.clone()),
                _ => None,
            };
            let before = std::mem::replace(&mut self.base, Base { source, id: self.next_id });
            self.next_id += 1;
            let result = self.steps(rest, &made, found.as_deref_mut());
            self.base = before;
            any = result?;
            if any && found.is_none() {
                break;
            }
        }
        Ok(any)
    }

    pub(super) fn datetime(&mut self, template: Option<&str>, rest: &[Step], item: &Item, found: List<'_>) -> Found {
        let Item::Text(text) = item else {
            let message = "jsonpath item method .datetime() can only be applied to a string";
            return Err(soft(SqlState::InvalidArgumentForSqlJsonDatetimeFunction, message));
        };
        let read = match template {
            Some(template) => read_by_template(text, template).map_err(|refusal| match refusal {
                Refusal::Template(error) => Fault::Hard(error),
                Refusal::Input(error) => Fault::Soft(error),
            }),
            None => FORMATS.iter().find_map(|format| read_by_template(text, format).ok()).ok_or_else(|| {
                let message = format!("datetime format is not recognized: \"{text}\"");
                let error = SqlError::new(SqlState::InvalidArgumentForSqlJsonDatetimeFunction, message);
                Fault::Soft(error.with_hint("Use a datetime template argument to specify the input data format."))
            }),
        };
        let (value, east) = read?;
        self.steps(rest, &Item::Moment(Moment { value, east }), found)
    }
}

/// A number of double precision; a numeric one stays as it is.
fn double(item: &Item) -> Result<Item, Fault> {
    let refused = |message: &str| soft(SqlState::NonNumericSqlJsonItem, message);
    let text = match item {
        Item::Number(number) => number.to_string(),
        Item::Text(text) => text.to_string(),
        _ => {
            let message = "jsonpath item method .double() can only be applied to a string or numeric value";
            return Err(refused(message));
        }
    };
    let value = parse_float8(&text).ok().filter(|value| value.is_finite()).ok_or_else(|| {
        refused(match item {
            Item::Number(_) => {
                "numeric argument of jsonpath item method .double() is out of range for type double precision"
            }
            _ => {
                "string argument of jsonpath item method .double() is not a valid representation of a double precision \
                 number"
            }
        })
    })?;
    Ok(match item {
        Item::Number(number) => Item::Number(number.clone()),
        _ => Item::Number(Numeric::from_f64(value)),
    })
}
