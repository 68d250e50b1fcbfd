//! `armor`, `dearmor` and `pgp_armor_headers`.

use std::io::{Read, Write};

use pgp::{
    armor::{self, BlockType, Dearmor, Headers},
    ser::Serialize,
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid, SqlType};

use super::{B, T, failed, text_at};
use crate::{
    Function, SetFunction, SetRows,
    set::set,
    table::function,
    value::{one, three},
};

const TEXTS: Oid = Oid(1009);

/// Bytes that need not be packets.
struct Raw<'b>(&'b [u8]);

impl Serialize for Raw<'_> {
    fn to_writer<W: Write>(&self, out: &mut W) -> pgp::errors::Result<()> {
        Ok(out.write_all(self.0)?)
    }

    fn write_len(&self) -> usize {
        self.0.len()
    }
}

fn damaged<E>(_: E) -> SqlError {
    failed("Corrupt ascii-armor")
}

fn armored(data: &[u8], headers: &Headers) -> SqlResult<String> {
    let mut text = Vec::new();
    armor::write(&Raw(data), BlockType::Message, &mut text, Some(headers), true).map_err(damaged)?;
    String::from_utf8(text).map_err(damaged)
}

fn with_headers(data: &[u8], keys: &ArrayValue, values: &ArrayValue) -> SqlResult<String> {
    if keys.dims.len().max(values.dims.len()) > 1 || keys.values.len() != values.values.len() {
        return Err(SqlError::new(SqlState::ArraySubscriptError, "mismatched array dimensions"));
    }
    let mut headers = Headers::new();
    for pair in keys.values.iter().zip(&values.values) {
        let (Datum::Text(key), Datum::Text(value)) = pair else {
            return Err(SqlError::new(SqlState::NullValueNotAllowed, "null value not allowed for a header"));
        };
        if key.contains(": ") || [key, value].iter().any(|text| !text.is_ascii() || text.contains('\n')) {
            let message = "a header must be one line of ASCII characters, and its key must not contain \": \"";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        headers.entry(key.to_string()).or_default().push(value.to_string());
    }
    armored(data, &headers)
}

fn dearmor(text: &str) -> SqlResult<Vec<u8>> {
    let options = armor::DearmorOptions::new().enable_crc24_check();
    let mut data = Vec::new();
    Dearmor::with_options(text.as_bytes(), options).read_to_end(&mut data).map_err(damaged)?;
    Ok(data)
}

fn headers(text: &str) -> SqlResult<SetRows> {
    let (_, headers, ..) = Dearmor::new(text.as_bytes()).read_only_header().map_err(damaged)?;
    let rows = |(key, values): (String, Vec<String>)| {
        values.into_iter().map(move |value| Ok(vec![Datum::text(key.as_str()), Datum::text(value)]))
    };
    Ok(Box::new(headers.into_iter().flat_map(rows)))
}

pub(in crate::extension) static ARMOR: &[Function] = &[
    function("armor", &[B], T, |_, args| one(args, |data: &[u8]| armored(data, &Headers::new()))),
    function("armor", &[B, TEXTS, TEXTS], T, |_, args| three(args, with_headers)),
    function("dearmor", &[T], B, |_, args| one(args, dearmor)),
];

pub(in crate::extension) static HEADERS: &[SetFunction] = &[set(
    "pgp_armor_headers",
    &[T],
    Oid::RECORD,
    |_| ["key", "value"].map(|name| (name.to_owned(), SqlType::new(T))).into(),
    |_, args| headers(text_at(args, 0)),
)];
