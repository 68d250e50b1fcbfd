//! JSON_EXISTS, JSON_VALUE and JSON_QUERY.
//!
//! Arguments: options, document, path, variables, the values ON EMPTY and ON ERROR, and the result's type, modifier and domain.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Extended, Oid, SqlType,
    json_scan::{Kind, unquote},
    text::check_domain,
};

use super::Options;
use crate::{
    EvalContext,
    json::{parse_as, populated},
    jsonpath::{Outcome, Query},
    value::mismatch,
};

/// Applies ON EMPTY if `find` answers `None`, and ON ERROR if it fails for the data.
fn with_behaviors(
    env: &EvalContext,
    args: &[Datum],
    find: impl FnOnce(&Query<'_>, Options<'_>, SqlType) -> SqlResult<Option<Datum>>,
) -> SqlResult<Datum> {
    let [
        Datum::Text(options),
        source,
        path,
        Datum::Jsonb(variables),
        on_empty,
        on_error,
        Datum::Oid(oid),
        Datum::Int4(modifier),
        Datum::Oid(domain),
    ] = args
    else {
        return Err(mismatch(args));
    };
    let (options, sql_type) = (Options(options), SqlType { oid: Oid(*oid), modifier: *modifier, domain: Oid(*domain) });
    let found = match (source, path) {
        (Datum::Jsonb(source), Datum::Extended(Extended::JsonPath(path))) => find(
            &Query { path: &path.0, source, variables: Some(variables), silent: false, uses_zone: false, env },
            options,
            sql_type,
        ),
        _ => Ok(Some(Datum::Null)),
    };
    let value = match found {
        Ok(Some(value)) => value,
        Ok(None) if options.has("error_on_empty") => {
            return Err(SqlError::new(SqlState::NoSqlJsonItem, "no SQL/JSON item found for specified path"));
        }
        Ok(None) => on_empty.clone(),
        Err(error) if error.is_about_data() && !options.has("error_on_error") => on_error.clone(),
        Err(error) => return Err(error),
    };
    check_domain(sql_type, &value, &env.format).map(|()| value)
}

pub(super) fn exists(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    with_behaviors(env, args, |query, _, _| Ok(Some(Datum::Bool(matches!(query.exists()?, Outcome::Found)))))
}

pub(super) fn value(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let not_single = |state| SqlError::new(state, "JSON path expression in JSON_VALUE must return single scalar item");
    with_behaviors(env, args, |query, _, sql_type| {
        let items = query.all()?;
        let Some(item) = items.first() else { return Ok(None) };
        let text = match Kind::of(item) {
            _ if items.len() > 1 => return Err(not_single(SqlState::MoreThanOneSqlJsonItem)),
            Kind::Array | Kind::Object => return Err(not_single(SqlState::SqlJsonScalarRequired)),
            Kind::Null => return Ok(Some(Datum::Null)),
            _ if matches!(sql_type.oid, Oid::JSON | Oid::JSONB) => item,
            Kind::String => &unquote(item),
            // As the type boolean writes it.
            Kind::Boolean => &item[..1],
            Kind::Number => item,
        };
        parse_as(env, text, sql_type).map(Some)
    })
}

pub(super) fn query(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    with_behaviors(env, args, |query, options, sql_type| {
        let mut items = query.all()?;
        let json = match items.len() {
            0 => return Ok(None),
            1 if !options.has("wrapper") => items.swap_remove(0),
            _ if options.has("wrapper") || options.has("conditional_wrapper") => format!("[{}]", items.join(", ")),
            _ => {
                let message = "JSON path expression in JSON_QUERY must return single item when no wrapper is requested";
                return Err(SqlError::new(SqlState::MoreThanOneSqlJsonItem, message)
                    .with_hint("Use the WITH WRAPPER clause to wrap SQL/JSON items into an array."));
            }
        };
        let value = match Kind::of(&json) {
            Kind::String if options.has("omit_quotes") => parse_as(env, &unquote(&json), sql_type),
            kind if kind == Kind::String || sql_type.oid == Oid::JSONB => parse_as(env, &json, sql_type),
            _ => populated(env, &json, sql_type),
        };
        value.map(Some)
    })
}
