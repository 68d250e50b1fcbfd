//! jsonb_path_query and its kin, `@?` and `@@`.

use std::sync::Arc;

use sql_error::SqlResult;
use types::{Datum, Extended, Oid};

use crate::{
    EvalContext, Function,
    jsonpath::{Outcome, Query},
    table::{function, operator},
    value::mismatch,
};

const B: Oid = Oid::JSONB;
const P: Oid = Oid::JSONPATH;
const L: Oid = Oid::BOOL;

/// What variables are without the argument for them.
const NO_VARIABLES: &str = "{}";

/// Runs a query over the arguments that all of the functions share: data, path, variables, silent.
pub(crate) fn query<T>(
    env: &EvalContext,
    args: &[Datum],
    uses_zone: bool,
    run: impl FnOnce(&Query<'_>) -> SqlResult<T>,
) -> SqlResult<T> {
    let [Datum::Jsonb(source), Datum::Extended(Extended::JsonPath(path)), rest @ ..] = args else {
        return Err(mismatch(args));
    };
    let (variables, silent) = match rest {
        [] => (Arc::from(NO_VARIABLES), false),
        [Datum::Jsonb(variables)] => (variables.clone(), false),
        [Datum::Jsonb(variables), Datum::Bool(silent)] => (variables.clone(), *silent),
        _ => return Err(mismatch(args)),
    };
    run(&Query { path: &path.0, source, variables: Some(&variables), silent, uses_zone, env })
}

/// An operator is silent and knows no variables.
fn operation<T>(env: &EvalContext, args: &[Datum], run: impl FnOnce(&Query<'_>) -> SqlResult<T>) -> SqlResult<T> {
    let [Datum::Jsonb(source), Datum::Extended(Extended::JsonPath(path))] = args else { return Err(mismatch(args)) };
    run(&Query { path: &path.0, source, variables: None, silent: true, uses_zone: false, env })
}

fn exists(query: &Query<'_>) -> SqlResult<Datum> {
    Ok(match query.exists()? {
        Outcome::Found => Datum::Bool(true),
        Outcome::Nothing => Datum::Bool(false),
        Outcome::Unknown => Datum::Null,
    })
}

fn matches(query: &Query<'_>) -> SqlResult<Datum> {
    Ok(query.truth()?.map_or(Datum::Null, Datum::Bool))
}

fn array(query: &Query<'_>) -> SqlResult<Datum> {
    Ok(Datum::Jsonb(format!("[{}]", query.all()?.join(", ")).into()))
}

fn first(query: &Query<'_>) -> SqlResult<Datum> {
    Ok(query.all()?.into_iter().next().map_or(Datum::Null, |item| Datum::Jsonb(item.into())))
}

/// Functions with their last arguments left out, from `jsonb_path_exists(data, path)` on, and the same with a time zone.
macro_rules! functions {
    ($($name:literal $result:ident $run:ident;)*) => { &[$(
        function($name, &[B, P], $result, |env, args| query(env, args, false, $run)),
        function($name, &[B, P, B], $result, |env, args| query(env, args, false, $run)),
        function($name, &[B, P, B, L], $result, |env, args| query(env, args, false, $run)),
        function(concat!($name, "_tz"), &[B, P], $result, |env, args| query(env, args, true, $run)).stable(),
        function(concat!($name, "_tz"), &[B, P, B], $result, |env, args| query(env, args, true, $run)).stable(),
        function(concat!($name, "_tz"), &[B, P, B, L], $result, |env, args| query(env, args, true, $run)).stable(),
    )*] };
}

/// Functions over paths that answer one value.
pub(crate) static PATHS: &[Function] = functions! {
    "jsonb_path_exists" L exists;
    "jsonb_path_match" L matches;
    "jsonb_path_query_array" B array;
    "jsonb_path_query_first" B first;
};

/// `@?` and `@@`.
pub(crate) static PATH_OPERATORS: &[Function] = &[
    operator("jsonb_path_exists_opr", "@?", &[B, P], L, |env, args| operation(env, args, exists)),
    operator("jsonb_path_match_opr", "@@", &[B, P], L, |env, args| operation(env, args, matches)),
];
