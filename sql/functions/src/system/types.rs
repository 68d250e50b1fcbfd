//! pg_typeof, format_type, and types by their names.

use sql_error::SqlResult;
use types::{Datum, Oid, SqlType, type_names::format_type};

use crate::{EvalContext, Function, table::function, value::mismatch};

fn type_of<const OID: u32>(_: &EvalContext, _: &[Datum]) -> SqlResult<Datum> {
    Ok(Datum::Oid(OID))
}

macro_rules! type_of {
    ($($oid:ident $array:literal)*) => { &[$(
        function("pg_typeof", &[Oid::$oid], Oid::REGTYPE, type_of::<{ Oid::$oid.0 }>).lenient().stable(),
        function("pg_typeof", &[Oid($array)], Oid::REGTYPE, type_of::<$array>).lenient().stable(),
    )*] };
}

/// pg_typeof: one for each type, since a value alone does not tell varchar from text.
pub(crate) static TYPE_OF: &[Function] = type_of! {
    UNKNOWN 0
    BOOL 1000 BYTEA 1001 CHAR 1002 NAME 1003 INT8 1016 INT2 1005 INT4 1007 REGPROC 1008 TEXT 1009 OID 1028
    INT2VECTOR 1006 OIDVECTOR 1013 XID 1011 CID 1012 JSON 199 JSONB 3807 FLOAT4 1021 FLOAT8 1022 BPCHAR 1014 VARCHAR 1015
    DATE 1182 TIME 1183 TIMESTAMP 1115 TIMESTAMPTZ 1185 INTERVAL 1187 TIMETZ 1270 NUMERIC 1231 UUID 2951 REGCLASS 2210
    REGTYPE 2211 REGNAMESPACE 4090 REGROLE 4097 RECORD 2287 BIT 1561 VARBIT 1563 INET 1041 CIDR 651 MACADDR 1040
    MACADDR8 775 MONEY 791 INT4RANGE 3905 INT8RANGE 3927 NUMRANGE 3907 TSRANGE 3909 TSTZRANGE 3911 DATERANGE 3913
    POINT 1017 LSEG 1018 PATH 1019 BOX 1020 POLYGON 1027 LINE 629 CIRCLE 719
    JSONPATH 4073 TSVECTOR 3643 TSQUERY 3645 REGCONFIG 3735 REGDICTIONARY 3770
    XID8 271 PG_LSN 3221 TID 1010 PG_SNAPSHOT 5039 TXID_SNAPSHOT 2949
    INT4MULTIRANGE 6150 INT8MULTIRANGE 6157 NUMMULTIRANGE 6151 TSMULTIRANGE 6152 TSTZMULTIRANGE 6153 DATEMULTIRANGE 6155
};

fn format_args(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    Ok(match args {
        [Datum::Null, _] => Datum::Null,
        [Datum::Oid(0), _] => Datum::text("-"),
        // char without a length is char(1) in SQL; the internal name tells them apart.
        [Datum::Oid(1042), Datum::Int4(-1)] => Datum::text("bpchar"),
        [Datum::Oid(1560), Datum::Int4(-1)] => Datum::text("\"bit\""),
        [Datum::Oid(oid), Datum::Int4(modifier)] => {
            Datum::text(type_text(env, SqlType::with_modifier(Oid(*oid), *modifier)))
        }
        [Datum::Oid(oid), Datum::Null] => Datum::text(type_text(env, SqlType::new(Oid(*oid)))),
        _ => return Err(mismatch(args)),
    })
}

/// A type's name as the session sees it.
pub fn type_text(env: &EvalContext, sql_type: SqlType) -> String {
    let text = format_type(sql_type);
    match &env.format.names {
        Some(names) => names.spell(&text).into_owned(),
        None => text,
    }
}

/// Names of the types in an oidvector.
fn vector_types(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Array(vector)] = args else { return Err(mismatch(args)) };
    let names = vector.values.iter().map(|value| match value {
        Datum::Oid(oid) => type_text(env, SqlType::new(Oid(*oid))),
        _ => String::new(),
    });
    Ok(Datum::text(names.collect::<Vec<_>>().join(", ")))
}

/// format_type
pub(crate) static FORMAT: &[Function] = &[
    function("format_type", &[Oid::OID, Oid::INT4], Oid::TEXT, format_args).lenient().stable(),
    function("oidvectortypes", &[Oid::OIDVECTOR], Oid::TEXT, vector_types).stable(),
];
