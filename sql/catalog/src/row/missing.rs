//! The value that a column added later has in older rows, as its descriptor stores it.

use sql_error::{SqlError, SqlResult};
use types::{
    CastContext, Datum, FormatSettings, Oid, SqlType,
    datetime::Now,
    names::needs_names,
    payload::{decode_payload, encode_payload},
    text::{parse_datum, write_text},
};

/// What [`ColumnDescriptor::missing`](crate::ColumnDescriptor::missing) keeps of a value: its text, or its encoding where only a
/// session could read the text.
pub fn missing_text(value: &Datum, sql_type: SqlType) -> String {
    let mut out = String::new();
    if !needs_names(sql_type) {
        write_text(value, sql_type, &FormatSettings::default(), &mut out);
        return out;
    }
    let mut bytes = Vec::new();
    encode_payload(value, &mut bytes);
    write_text(&Datum::Bytes(bytes.into()), SqlType::new(Oid::BYTEA), &FormatSettings::default(), &mut out);
    out
}

pub(super) fn parse_missing(sql_type: SqlType, text: &str) -> SqlResult<Datum> {
    let read = |sql_type| parse_datum(sql_type, text, &FormatSettings::default(), Now(0), CastContext::Assignment);
    if !needs_names(sql_type) {
        return read(sql_type.base());
    }
    match read(SqlType::new(Oid::BYTEA))? {
        Datum::Bytes(bytes) => decode_payload(&bytes),
        _ => Err(SqlError::internal("stored default of a column is malformed")),
    }
}
