//! hstore from texts, arrays and rows, and as arrays and JSON.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    ArrayValue, Datum, Oid, SqlType,
    extended::{Hstore, Pair, null_key},
    json_scan::write_string as write_json_string,
    text::{normalize_jsonb, write_text},
};

use crate::{
    EvalContext, Function,
    table::{function, operator},
    value::{Json, Jsonb, Value, mismatch, one},
};

const H: Oid = Oid::HSTORE;
const T: Oid = Oid::TEXT;
const ARRAY: Oid = Oid(1009);

/// text[] with one dimension, or none if it is empty.
pub(super) fn texts(values: impl IntoIterator<Item = Option<Arc<str>>>) -> ArrayValue {
    let values: Vec<Datum> = values.into_iter().map(|value| value.map_or(Datum::Null, Datum::Text)).collect();
    let dims = if values.is_empty() { Vec::new() } else { vec![(values.len() as i32, 1)] };
    ArrayValue { element: T, dims, values }
}

fn bad_shape(message: &str) -> SqlError {
    SqlError::new(SqlState::ArraySubscriptError, message)
}

fn text(value: &Datum) -> Option<Arc<str>> {
    match value {
        Datum::Text(text) => Some(text.clone()),
        _ => None,
    }
}

fn pair(key: &Datum, value: &Datum) -> SqlResult<Pair> {
    Ok((text(key).ok_or_else(null_key)?, text(value)))
}

/// Keys and values in turn, or rows of both.
pub(crate) fn from_array(array: &ArrayValue) -> SqlResult<Hstore> {
    match array.dims[..] {
        [] => return Ok(Hstore::default()),
        [(length, _)] if length % 2 != 0 => return Err(bad_shape("array must have even number of elements")),
        [_] | [_, (2, _)] => {}
        [_, _] => return Err(bad_shape("array must have two columns")),
        _ => return Err(bad_shape("wrong number of array subscripts")),
    }
    let pairs = array.values.as_chunks().0.iter().map(|[key, value]| pair(key, value));
    pairs.collect::<SqlResult<_>>().map(Hstore::new)
}

fn from_arrays(args: &[Datum]) -> SqlResult<Datum> {
    let (keys, values) = match args {
        [Datum::Null, _] => return Ok(Datum::Null),
        [Datum::Array(keys), Datum::Null] => (keys, None),
        [Datum::Array(keys), Datum::Array(values)] => (keys, Some(values)),
        _ => return Err(mismatch(args)),
    };
    if keys.dims.len() > 1 || values.is_some_and(|values| values.dims.len() > 1) {
        return Err(bad_shape("wrong number of array subscripts"));
    }
    if values.is_some_and(|values| values.dims != keys.dims) {
        return Err(bad_shape("arrays must have same bounds"));
    }
    let value = |at: usize| values.map_or(&Datum::Null, |values| &values.values[at]);
    let pairs = keys.values.iter().enumerate().map(|(at, key)| pair(key, value(at)));
    Ok(pairs.collect::<SqlResult<_>>().map(Hstore::new)?.into_datum())
}

fn from_texts(args: &[Datum]) -> SqlResult<Datum> {
    match args {
        [Datum::Null, _] => Ok(Datum::Null),
        [key, value] => Ok(Hstore::new(vec![pair(key, value)?]).into_datum()),
        _ => Err(mismatch(args)),
    }
}

/// hstore from what is no hstore.
pub(super) static MAKE: &[Function] = &[
    function("hstore", &[T, T], H, |_, args| from_texts(args)).lenient(),
    function("tconvert", &[T, T], H, |_, args| from_texts(args)).lenient(),
    function("hstore", &[ARRAY, ARRAY], H, |_, args| from_arrays(args)).lenient(),
    function("hstore", &[ARRAY], H, |_, args| one(args, from_array)),
];

/// The name is one that no call can have. Arguments: names of the fields, and the row.
static OF_ROW: Function = function("hstore.row", &[ARRAY, Oid::RECORD], H, |env, args| {
    let [Datum::Array(names), row] = args else { return Err(mismatch(args)) };
    let value = |at: usize| match row {
        Datum::Record(fields) => fields.get(at).filter(|(_, value)| !value.is_null()).map(|(oid, value)| {
            let mut out = String::new();
            write_text(value, SqlType::new(*oid), &env.format, &mut out);
            Arc::from(out)
        }),
        _ => None,
    };
    let pairs = names.values.iter().enumerate().map(|(at, name)| Ok((text(name).ok_or_else(null_key)?, value(at))));
    Ok(pairs.collect::<SqlResult<_>>().map(Hstore::new)?.into_datum())
})
.stable()
.lenient();

/// The function that makes hstore of a row whose fields the binder names.
pub fn hstore_of_row() -> &'static Function {
    &OF_ROW
}

/// The name is one that no call can have. Arguments: the hstore, the new value and its key.
static ASSIGN: Function = function("hstore.assign", &[H, Oid::TEXT, Oid::TEXT], H, |_, args| {
    let [before, value, key] = args else { return Err(mismatch(args)) };
    let message = "hstore subscript in assignment must not be null";
    let key = text(key).ok_or_else(|| SqlError::new(SqlState::NullValueNotAllowed, message))?;
    let mut pairs = vec![(key, text(value))];
    if let Datum::Extended(types::Extended::Hstore(before)) = before {
        pairs.extend_from_slice(before.pairs());
    }
    Ok(Hstore::new(pairs).into_datum())
})
.lenient();

/// The function behind `SET pairs['key'] = …`.
pub fn hstore_assign() -> &'static Function {
    &ASSIGN
}

/// Whether a text is a number as JSON writes them.
fn is_number(text: &str) -> bool {
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let text = text.strip_prefix('-').unwrap_or(text);
    let (number, exponent) = text.split_once(['e', 'E']).map_or((text, None), |(number, rest)| (number, Some(rest)));
    let (whole, fraction) = number.split_once('.').map_or((number, None), |(whole, rest)| (whole, Some(rest)));
    let exponent = exponent.map(|rest| rest.strip_prefix(['+', '-']).unwrap_or(rest));
    digits(whole)
        && (whole == "0" || !whole.starts_with('0'))
        && fraction.is_none_or(digits)
        && exponent.is_none_or(digits)
}

/// A JSON object. `loose`: what looks like a number or boolean is one.
fn json(hstore: &Hstore, loose: bool) -> String {
    let mut out = String::from("{");
    for (at, (key, value)) in hstore.pairs().iter().enumerate() {
        if at > 0 {
            out.push_str(", ");
        }
        write_json_string(key, &mut out);
        out.push_str(": ");
        match value.as_deref() {
            None => out.push_str("null"),
            Some("t") if loose => out.push_str("true"),
            Some("f") if loose => out.push_str("false"),
            Some(number) if loose && is_number(number) => out.push_str(number),
            Some(text) => write_json_string(text, &mut out),
        }
    }
    out.push('}');
    out
}

/// As json: every value is a string.
pub(crate) fn to_json(hstore: &Hstore) -> Datum {
    Json(json(hstore, false)).into_datum()
}

/// As jsonb: every value is a string.
pub(crate) fn to_jsonb(hstore: &Hstore) -> SqlResult<Datum> {
    normalize_jsonb(&json(hstore, false)).map(|json| Jsonb(json).into_datum())
}

/// Keys and values in turn.
fn list(hstore: &Hstore) -> ArrayValue {
    texts(hstore.pairs().iter().flat_map(|(key, value)| [Some(key.clone()), value.clone()]))
}

/// A row for each pair.
fn matrix(hstore: &Hstore) -> ArrayValue {
    let flat = list(hstore);
    let dims = if flat.values.is_empty() { Vec::new() } else { vec![(hstore.pairs().len() as i32, 1), (2, 1)] };
    ArrayValue { dims, ..flat }
}

fn loose_jsonb(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    one(args, |value: &Hstore| normalize_jsonb(&json(value, true)).map(Jsonb))
}

/// hstore as what is no hstore.
pub(super) static CONVERT: &[Function] = &[
    function("hstore_to_json", &[H], Oid::JSON, |_, args| one(args, to_json)),
    function("hstore_to_json_loose", &[H], Oid::JSON, |_, args| one(args, |value: &Hstore| Json(json(value, true)))),
    function("hstore_to_jsonb", &[H], Oid::JSONB, |_, args| one(args, to_jsonb)),
    function("hstore_to_jsonb_loose", &[H], Oid::JSONB, loose_jsonb),
    operator("hstore_to_array", "%%", &[H], ARRAY, |_, args| one(args, list)),
    operator("hstore_to_matrix", "%#", &[H], ARRAY, |_, args| one(args, matrix)),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_those_of_json() {
        assert!(["0", "-3", "1.0", "1e5", "10.25E-3"].into_iter().all(is_number));
        assert!(["", "-", "007", "1.", ".5", "1e", "+1", "0x1", "NaN"].into_iter().all(|text| !is_number(text)));
    }
}
