//! Rows from json and jsonb: elements, members, keys.

use sql_error::SqlResult;
use types::{
    Datum, Oid, SqlType,
    json_scan::{Kind, as_text, elements, members},
};

use super::{column, rows, set};
use crate::{
    EvalContext, SetFunction, SetRows,
    json::{invalid, objects, query_path},
    value::mismatch,
};

const J: Oid = Oid::JSON;
const B: Oid = Oid::JSONB;
const T: Oid = Oid::TEXT;

fn source(args: &[Datum]) -> SqlResult<(&str, bool)> {
    match args {
        [Datum::Json(text)] => Ok((text, false)),
        [Datum::Jsonb(text)] => Ok((text, true)),
        _ => Err(mismatch(args)),
    }
}

/// A piece in the type of what it was cut from.
fn piece(text: &str, binary: bool) -> Datum {
    if binary { Datum::Jsonb(text.into()) } else { Datum::Json(text.into()) }
}

fn text(text: &str) -> SqlResult<Datum> {
    Ok(as_text(text)?.map_or(Datum::Null, Datum::text))
}

fn checked_elements<'t>(json: &'t str, binary: bool, name: &str) -> SqlResult<Vec<&'t str>> {
    match (Kind::of(json), binary) {
        (Kind::Array, _) => Ok(elements(json)),
        (Kind::Object, true) => Err(invalid("cannot extract elements from an object")),
        (_, true) => Err(invalid("cannot extract elements from a scalar")),
        (Kind::Object, false) => Err(invalid(format!("cannot call {name} on a non-array"))),
        (_, false) => Err(invalid(format!("cannot call {name} on a scalar"))),
    }
}

fn element_rows(args: &[Datum], name: &str, as_text: bool) -> SqlResult<SetRows> {
    let (json, binary) = source(args)?;
    let show = |element: &str| if as_text { text(element) } else { Ok(piece(element, binary)) };
    let values = checked_elements(json, binary, name)?.into_iter().map(show).collect::<SqlResult<Vec<Datum>>>()?;
    Ok(rows(values))
}

fn checked_members<'t>(json: &'t str, binary: bool, name: &str) -> SqlResult<Vec<(String, &'t str)>> {
    match (Kind::of(json), binary) {
        (Kind::Object, _) => Ok(members(json)),
        (_, true) => Err(invalid(format!("cannot call {name} on a non-object"))),
        (Kind::Array, false) => Err(invalid("cannot deconstruct an array as an object")),
        (_, false) => Err(invalid("cannot deconstruct a scalar")),
    }
}

fn member_rows(args: &[Datum], name: &str, as_text: bool) -> SqlResult<SetRows> {
    let (json, binary) = source(args)?;
    let show = |(key, value): (String, &str)| {
        Ok(vec![Datum::text(key), if as_text { text(value)? } else { piece(value, binary) }])
    };
    let found: Vec<SqlResult<Vec<Datum>>> = checked_members(json, binary, name)?.into_iter().map(show).collect();
    Ok(Box::new(found.into_iter()))
}

fn key_rows(args: &[Datum], name: &str) -> SqlResult<SetRows> {
    let (json, _) = source(args)?;
    match Kind::of(json) {
        Kind::Object => {
            let keys: Vec<Datum> = members(json).into_iter().map(|(key, _)| Datum::text(key)).collect();
            Ok(rows(keys))
        }
        Kind::Array => Err(invalid(format!("cannot call {name} on an array"))),
        _ => Err(invalid(format!("cannot call {name} on a scalar"))),
    }
}

fn pair(value: Oid) -> Vec<(String, SqlType)> {
    vec![("key".to_owned(), SqlType::new(T)), ("value".to_owned(), SqlType::new(value))]
}

macro_rules! functions {
    ($($prefix:literal $json:ident;)*) => { &[$(
        set(concat!($prefix, "_array_elements"), &[$json], $json, |_| column("value", $json), |_, args| {
            element_rows(args, concat!($prefix, "_array_elements"), false)
        }),
        set(concat!($prefix, "_array_elements_text"), &[$json], T, |_| column("value", T), |_, args| {
            element_rows(args, concat!($prefix, "_array_elements_text"), true)
        }),
        set(concat!($prefix, "_each"), &[$json], Oid::RECORD, |_| pair($json), |_, args| {
            member_rows(args, concat!($prefix, "_each"), false)
        }),
        set(concat!($prefix, "_each_text"), &[$json], Oid::RECORD, |_| pair(T), |_, args| {
            member_rows(args, concat!($prefix, "_each_text"), true)
        }),
        set(concat!($prefix, "_object_keys"), &[$json], T, |_| column(concat!($prefix, "_object_keys"), T), |_, args| {
            key_rows(args, concat!($prefix, "_object_keys"))
        }),
    )*] };
}

/// Rows from json and jsonb.
pub(crate) static JSON: &[SetFunction] = functions! {
    "json" J;
    "jsonb" B;
};

const P: Oid = Oid::JSONPATH;

fn path_rows(env: &EvalContext, args: &[Datum], uses_zone: bool) -> SqlResult<SetRows> {
    let items = query_path(env, args, uses_zone, |query| query.all())?;
    Ok(rows(items.into_iter().map(|item| Datum::Jsonb(item.into()))))
}

macro_rules! path_queries {
    ($($args:expr;)*) => { &[$(
        set("jsonb_path_query", $args, B, |_| column("jsonb_path_query", B), |env, args| path_rows(env, args, false)),
        set("jsonb_path_query_tz", $args, B, |_| column("jsonb_path_query_tz", B), |env, args| path_rows(env, args, true))
            .stable(),
    )*] };
}

/// The items that a path finds.
pub(crate) static PATHS: &[SetFunction] = path_queries! {
    &[B, P];
    &[B, P, B];
    &[B, P, B, Oid::BOOL];
};

/// The objects that rows are to be made of; the binder puts [`json_record`](crate::json_record) on top.
fn object_rows(args: &[Datum], name: &str) -> SqlResult<SetRows> {
    let Some(json) = args.last().filter(|json| !json.is_null()) else { return Ok(rows([])) };
    let (text, binary) = source(std::slice::from_ref(json))?;
    let objects: Vec<Datum> = objects(text, binary, name)?.into_iter().map(|object| piece(object, binary)).collect();
    Ok(rows(objects))
}

macro_rules! recordsets {
    ($($json:ident $to:literal $populate:literal;)*) => { &[$(
        set($to, &[$json], Oid::RECORD, |_| column($to, $json), |_, args| object_rows(args, $to)).stable(),
        set($populate, &[Oid::ANYELEMENT, $json], Oid::ANYELEMENT, |_| column($populate, $json), |_, args| {
            object_rows(args, $populate)
        })
        .stable()
        .lenient(),
    )*] };
}

/// json_to_recordset, json_populate_recordset and their kin.
pub(crate) static OBJECTS: &[SetFunction] = recordsets! {
    J "json_to_recordset" "json_populate_recordset";
    B "jsonb_to_recordset" "jsonb_populate_recordset";
};
