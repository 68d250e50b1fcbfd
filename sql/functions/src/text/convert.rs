//! Conversions between encodings, and what encodings are called.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Encoding, Oid};

use crate::{
    Function,
    table::function,
    value::{one, three, two},
};

/// The encoding of this name; `role` is what an error calls it.
fn encoding(name: &str, role: &str) -> SqlResult<Encoding> {
    let unknown = || {
        let message = format!("invalid {role}encoding name \"{name}\"");
        SqlError::new(SqlState::InvalidParameterValue, message)
    };
    Encoding::named(name).ok_or_else(unknown)
}

fn convert_from(bytes: &[u8], name: &str) -> SqlResult<String> {
    let encoding = encoding(name, "source ")?;
    // That the bytes form characters is checked before it is looked what these are.
    encoding.count(bytes)?;
    encoding.decode(bytes).map(|text| text.into_owned())
}

fn convert_to(text: &str, name: &str) -> SqlResult<Vec<u8>> {
    encoding(name, "destination ")?.encode(text).map(|bytes| bytes.into_owned())
}

fn convert(bytes: &[u8], from: &str, to: &str) -> SqlResult<Vec<u8>> {
    let (from, to) = (encoding(from, "source ")?, encoding(to, "destination ")?);
    from.convert(bytes, to)
}

fn length(bytes: &[u8], name: &str) -> SqlResult<i32> {
    encoding(name, "")?.count(bytes).map(|count| count as i32)
}

/// convert and its kin.
pub(crate) static CONVERT: &[Function] = &[
    function("convert_from", &[Oid::BYTEA, Oid::NAME], Oid::TEXT, |_, args| two(args, convert_from)).stable(),
    function("convert_to", &[Oid::TEXT, Oid::NAME], Oid::BYTEA, |_, args| two(args, convert_to)).stable(),
    function("convert", &[Oid::BYTEA, Oid::NAME, Oid::NAME], Oid::BYTEA, |_, args| three(args, convert)).stable(),
    function("length", &[Oid::BYTEA, Oid::NAME], Oid::INT4, |_, args| two(args, length)).stable(),
    function("pg_encoding_to_char", &[Oid::INT4], Oid::NAME, |_, args| {
        one(args, |number: i32| Encoding::numbered(number).map_or("", Encoding::name))
    })
    .stable(),
    function("pg_char_to_encoding", &[Oid::NAME], Oid::INT4, |_, args| {
        one(args, |name: &str| Encoding::named(name).map_or(-1, Encoding::number))
    })
    .stable(),
    function("pg_encoding_max_length", &[Oid::INT4], Oid::INT4, |_, args| {
        one(args, |number: i32| Encoding::numbered(number).map(Encoding::bytes_max))
    }),
];
