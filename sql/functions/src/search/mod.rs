//! Functions and operators of full-text search.

mod json;
mod query;
mod rank;
mod rewrite;
mod rows;
mod text;
mod vector;

pub(crate) use json::JSON;
pub(crate) use query::QUERIES;
pub(crate) use rank::RANKS;
pub(crate) use rows::ROWS;
use sql_error::{SqlError, SqlResult, SqlState};
pub(crate) use text::{TEXT_QUERIES, TEXTS};
use types::{Datum, Oid, textsearch::Configuration};
pub(crate) use vector::VECTORS;

use crate::{
    EvalContext,
    value::{ObjectId, mismatch},
};

const V: Oid = Oid::TSVECTOR;
const Q: Oid = Oid::TSQUERY;
const C: Oid = Oid::REGCONFIG;
const T: Oid = Oid::TEXT;
const B: Oid = Oid::BOOL;

/// The configuration of this OID.
fn configuration(env: &EvalContext, oid: ObjectId) -> SqlResult<Configuration> {
    let missing = || SqlError::internal(format!("cache lookup failed for text search configuration {}", oid.0));
    let catalog = env.host.as_deref().map(|host| host.catalog());
    Configuration::find(Oid(oid.0), catalog.as_deref())?.ok_or_else(missing)
}

/// Takes the configuration off the arguments; without one the session's counts.
fn configured<'a>(env: &EvalContext, args: &'a [Datum], count: usize) -> SqlResult<(Configuration, &'a [Datum])> {
    match args {
        [Datum::Oid(oid), rest @ ..] if rest.len() == count => Ok((configuration(env, ObjectId(*oid))?, rest)),
        _ if args.len() == count => Ok((env.format.text_search.clone(), args)),
        _ => Err(mismatch(args)),
    }
}

/// Texts of an array that must not have NULLs.
fn texts<'a>(values: &'a [Datum], what: &str) -> SqlResult<Vec<&'a str>> {
    let text = |value: &'a Datum| match value {
        Datum::Text(text) => Ok(&**text),
        Datum::Null => Err(SqlError::new(SqlState::NullValueNotAllowed, format!("{what} array may not contain nulls"))),
        _ => Err(mismatch(values)),
    };
    values.iter().map(text).collect()
}
