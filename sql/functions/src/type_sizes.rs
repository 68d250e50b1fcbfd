//! Lengths and precisions of types, as `information_schema` shows them and its helper functions answer.

use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use crate::{Function, table::function, value::mismatch};

/// Longest text in characters and bytes.
pub fn character_size(sql_type: SqlType) -> (Datum, Datum) {
    const LONGEST: i32 = 1 << 30;
    match sql_type.oid {
        Oid::VARCHAR | Oid::BPCHAR if sql_type.modifier >= 4 => {
            let length = sql_type.modifier - 4;
            (Datum::Int4(length), Datum::Int4(length.saturating_mul(4)))
        }
        Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR => (Datum::Null, Datum::Int4(LONGEST)),
        Oid::BIT | Oid::VARBIT if sql_type.modifier > 0 => (Datum::Int4(sql_type.modifier), Datum::Null),
        _ => (Datum::Null, Datum::Null),
    }
}

/// Digits of seconds, and the fields of an interval if they are limited.
pub fn moment_size(sql_type: SqlType) -> (Datum, Datum) {
    match (sql_type.oid, sql_type.modifier) {
        (Oid::DATE, _) => (Datum::Int4(0), Datum::Null),
        (Oid::TIME | Oid::TIMETZ | Oid::TIMESTAMP | Oid::TIMESTAMPTZ, modifier) => {
            (Datum::Int4(if modifier < 0 { 6 } else { modifier }), Datum::Null)
        }
        (Oid::INTERVAL, modifier) => {
            let precision = modifier & 0xFFFF;
            let shown = types::type_names::format_type(sql_type);
            let fields = shown.strip_prefix("interval ").unwrap_or_default();
            let fields = if fields.is_empty() { Datum::Null } else { Datum::text(fields.to_uppercase()) };
            (Datum::Int4(if modifier < 0 || precision == 0xFFFF { 6 } else { precision }), fields)
        }
        _ => (Datum::Null, Datum::Null),
    }
}

/// Precision, radix and scale.
pub fn numeric_size(sql_type: SqlType) -> (Datum, Datum, Datum) {
    let binary = |bits, scale| (Datum::Int4(bits), Datum::Int4(2), scale);
    match sql_type.oid {
        Oid::INT2 => binary(16, Datum::Int4(0)),
        Oid::INT4 => binary(32, Datum::Int4(0)),
        Oid::INT8 => binary(64, Datum::Int4(0)),
        Oid::FLOAT4 => binary(24, Datum::Null),
        Oid::FLOAT8 => binary(53, Datum::Null),
        Oid::NUMERIC if sql_type.modifier >= 4 => {
            let packed = sql_type.modifier - 4;
            (Datum::Int4((packed >> 16) & 0xFFFF), Datum::Int4(10), Datum::Int4(((packed & 0x7FF) ^ 1024) - 1024))
        }
        Oid::NUMERIC => (Datum::Null, Datum::Int4(10), Datum::Null),
        _ => (Datum::Null, Datum::Null, Datum::Null),
    }
}

const TYPE: &[Oid] = &[Oid::OID, Oid::INT4];

fn given(args: &[Datum]) -> SqlResult<SqlType> {
    let [Datum::Oid(oid), Datum::Int4(modifier)] = args else { return Err(mismatch(args)) };
    Ok(SqlType::with_modifier(Oid(*oid), *modifier))
}

pub(crate) static FUNCTIONS: &[Function] = &[
    function("_pg_char_max_length", TYPE, Oid::INT4, |_, args| Ok(character_size(given(args)?).0)),
    function("_pg_char_octet_length", TYPE, Oid::INT4, |_, args| Ok(character_size(given(args)?).1)),
    function("_pg_numeric_precision", TYPE, Oid::INT4, |_, args| Ok(numeric_size(given(args)?).0)),
    function("_pg_numeric_precision_radix", TYPE, Oid::INT4, |_, args| Ok(numeric_size(given(args)?).1)),
    function("_pg_numeric_scale", TYPE, Oid::INT4, |_, args| Ok(numeric_size(given(args)?).2)),
    function("_pg_datetime_precision", TYPE, Oid::INT4, |_, args| Ok(moment_size(given(args)?).0)),
    function("_pg_interval_type", TYPE, Oid::TEXT, |_, args| Ok(moment_size(given(args)?).1)),
];
