//! Functions and operators of hstore: what is in a value, what is left of it, and comparisons.

use std::{cmp::Ordering, collections::HashSet, sync::Arc};

use sql_error::SqlResult;
use types::{
    ArrayValue, Datum, Oid, SqlType,
    extended::{Hstore, Pair},
    interrupt::Polled,
};

use super::hstore_make::texts;
use crate::{
    Function, SetFunction, SetRows,
    compare::{answer, order},
    set::{column, set},
    table::{function, operator},
    value::{mismatch, one, two},
};

const H: Oid = Oid::HSTORE;
const T: Oid = Oid::TEXT;
const ARRAY: Oid = Oid(1009);

/// Keys of an array; NULLs name none.
fn keys(array: &ArrayValue) -> impl Iterator<Item = &Arc<str>> {
    array.values.iter().filter_map(|value| match value {
        Datum::Text(key) => Some(key),
        _ => None,
    })
}

fn value(found: Option<&Option<Arc<str>>>) -> Datum {
    found.and_then(Option::clone).map_or(Datum::Null, Datum::Text)
}

/// The values under the keys of an array, in its shape.
fn values_at(hstore: &Hstore, wanted: &ArrayValue) -> ArrayValue {
    let at = |key: &Datum| match key {
        Datum::Text(key) => value(hstore.get(key)),
        _ => Datum::Null,
    };
    ArrayValue { element: T, dims: wanted.dims.clone(), values: wanted.values.iter().map(at).collect() }
}

/// The pairs that an array has the keys of.
fn slice(hstore: &Hstore, wanted: &ArrayValue) -> Hstore {
    let pair = |key: &Arc<str>| Some((key.clone(), hstore.get(key)?.clone()));
    Hstore::new(keys(wanted).filter_map(pair).collect())
}

fn has(hstore: &Hstore, key: &str) -> bool {
    hstore.get(key).is_some()
}

fn is_defined(hstore: &Hstore, key: &str) -> bool {
    hstore.get(key).is_some_and(Option::is_some)
}

fn contains(whole: &Hstore, part: &Hstore) -> bool {
    part.pairs().iter().all(|(key, value)| whole.get(key) == Some(value))
}

/// Of a key that both have the second value counts.
fn concat(first: &Hstore, second: &Hstore) -> Hstore {
    Hstore::new(second.pairs().iter().chain(first.pairs()).cloned().collect())
}

fn without(hstore: &Hstore, gone: impl Fn(&Pair) -> bool) -> Hstore {
    hstore.filtered(|pair| !gone(pair))
}

fn without_keys(hstore: &Hstore, gone: &ArrayValue) -> Hstore {
    let gone: HashSet<_> = keys(gone).polled().collect();
    without(hstore, |(key, _)| gone.contains(key))
}

fn key_list(hstore: &Hstore) -> ArrayValue {
    texts(hstore.pairs().iter().map(|(key, _)| Some(key.clone())))
}

fn value_list(hstore: &Hstore) -> ArrayValue {
    texts(hstore.pairs().iter().map(|(_, value)| value.clone()))
}

/// Looking into a value.
pub(super) static ACCESS: &[Function] = &[
    operator("fetchval", "->", &[H, T], T, |_, args| two(args, |all: &Hstore, key: &str| value(all.get(key)))),
    operator("slice_array", "->", &[H, ARRAY], ARRAY, |_, args| two(args, values_at)),
    function("slice", &[H, ARRAY], H, |_, args| two(args, slice)),
    operator("exist", "?", &[H, T], Oid::BOOL, |_, args| two(args, has)),
    function("isexists", &[H, T], Oid::BOOL, |_, args| two(args, has)),
    operator("exists_any", "?|", &[H, ARRAY], Oid::BOOL, |_, args| {
        two(args, |all: &Hstore, wanted: &ArrayValue| keys(wanted).any(|key| has(all, key)))
    }),
    operator("exists_all", "?&", &[H, ARRAY], Oid::BOOL, |_, args| {
        two(args, |all: &Hstore, wanted: &ArrayValue| keys(wanted).all(|key| has(all, key)))
    }),
    function("defined", &[H, T], Oid::BOOL, |_, args| two(args, is_defined)),
    function("isdefined", &[H, T], Oid::BOOL, |_, args| two(args, is_defined)),
    operator("hs_contains", "@>", &[H, H], Oid::BOOL, |_, args| two(args, contains)),
    operator("hs_contained", "<@", &[H, H], Oid::BOOL, |_, args| {
        two(args, |part: &Hstore, whole: &Hstore| contains(whole, part))
    }),
    function("akeys", &[H], ARRAY, |_, args| one(args, key_list)),
    function("avals", &[H], ARRAY, |_, args| one(args, value_list)),
];

/// Values made of others.
pub(super) static CHANGE: &[Function] = &[
    operator("hs_concat", "||", &[H, H], H, |_, args| two(args, concat)),
    operator("delete", "-", &[H, T], H, |_, args| {
        two(args, |all: &Hstore, gone: &str| without(all, |(key, _)| **key == *gone))
    }),
    operator("delete", "-", &[H, ARRAY], H, |_, args| two(args, without_keys)),
    operator("delete", "-", &[H, H], H, |_, args| {
        two(args, |all: &Hstore, gone: &Hstore| without(all, |(key, value)| gone.get(key) == Some(value)))
    }),
];

/// Comparisons. The signs of the order are not the usual ones.
pub(super) static COMPARE: &[Function] = &[
    operator("hstore_eq", "=", &[H, H], Oid::BOOL, |env, args| answer(order(env, args), Ordering::is_eq)),
    operator("hstore_ne", "<>", &[H, H], Oid::BOOL, |env, args| answer(order(env, args), Ordering::is_ne)),
    operator("hstore_lt", "#<#", &[H, H], Oid::BOOL, |env, args| answer(order(env, args), Ordering::is_lt)),
    operator("hstore_le", "#<=#", &[H, H], Oid::BOOL, |env, args| answer(order(env, args), Ordering::is_le)),
    operator("hstore_gt", "#>#", &[H, H], Oid::BOOL, |env, args| answer(order(env, args), Ordering::is_gt)),
    operator("hstore_ge", "#>=#", &[H, H], Oid::BOOL, |env, args| answer(order(env, args), Ordering::is_ge)),
    function("hstore_cmp", &[H, H], Oid::INT4, |env, args| Ok(Datum::Int4(order(env, args)? as i32))),
];

/// One row for each pair.
fn rows(args: &[Datum], row: fn(Pair) -> Vec<Datum>) -> SqlResult<SetRows> {
    let [Datum::Extended(types::Extended::Hstore(hstore))] = args else { return Err(mismatch(args)) };
    let pairs = hstore.pairs().to_vec();
    Ok(Box::new(pairs.into_iter().map(move |pair| Ok(row(pair)))))
}

fn shown(value: Option<Arc<str>>) -> Datum {
    value.map_or(Datum::Null, Datum::Text)
}

fn key_and_value() -> Vec<(String, SqlType)> {
    ["key", "value"].map(|name| (name.to_owned(), SqlType::new(T))).to_vec()
}

/// skeys, svals and each.
pub(super) static ROWS: &[SetFunction] = &[
    set("skeys", &[H], T, |_| column("skeys", T), |_, args| rows(args, |(key, _)| vec![Datum::Text(key)])),
    set("svals", &[H], T, |_| column("svals", T), |_, args| rows(args, |(_, value)| vec![shown(value)])),
    set(
        "each",
        &[H],
        Oid::RECORD,
        |_| key_and_value(),
        |_, args| rows(args, |(key, value)| vec![Datum::Text(key), shown(value)]),
    ),
];
