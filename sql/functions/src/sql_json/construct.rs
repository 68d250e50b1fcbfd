//! JSON_ARRAY, JSON_OBJECT, JSON, JSON_SERIALIZE and IS JSON. The binder has made json of the values in arrays and objects.

use std::{collections::HashSet, sync::Arc};

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Oid, SqlType,
    json_scan::{Kind, elements, members},
};

use super::Options;
use crate::{
    EvalContext,
    json::{parse_as, write_key},
    value::mismatch,
};

fn split(args: &[Datum]) -> SqlResult<(Options<'_>, &[Datum])> {
    let [Datum::Text(options), rest @ ..] = args else { return Err(mismatch(args)) };
    Ok((Options(options), rest))
}

/// `None` for a NULL that is to be absent.
fn member<'v>(value: &'v Datum, options: Options<'_>) -> Option<&'v str> {
    if let Datum::Json(json) = value { Some(json) } else { (!options.has("strict")).then_some("null") }
}

pub(super) fn array(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let (options, values) = split(args)?;
    let items: Vec<&str> = match values {
        [Datum::Json(rows)] if options.has("elements") && Kind::of(rows) == Kind::Array => {
            elements(rows).into_iter().filter(|item| Kind::of(item) != Kind::Null).collect()
        }
        _ => values.iter().filter_map(|value| member(value, options)).collect(),
    };
    Ok(Datum::Json(format!("[{}]", items.join(", ")).into()))
}

pub(super) fn object(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let (options, pairs) = split(args)?;
    let (mut keys, mut items) = (Vec::new(), Vec::new());
    for [key, value] in pairs.as_chunks().0 {
        if key.is_null() {
            return Err(SqlError::new(SqlState::NullValueNotAllowed, "null value not allowed for object key"));
        }
        let mut name = String::new();
        write_key(env, key, &mut name)?;
        items.extend(member(value, options).map(|value| format!("{name} : {value}")));
        keys.push(name);
    }
    if options.has("unique") {
        check_unique(keys)?;
    }
    Ok(Datum::Json(format!("{{{}}}", items.join(", ")).into()))
}

/// 22030 for a key that comes twice.
pub(crate) fn check_unique(keys: impl IntoIterator<Item = String>) -> SqlResult<()> {
    let mut seen = HashSet::new();
    let Some(twice) = keys.into_iter().find_map(|key| seen.replace(key)) else { return Ok(()) };
    Err(SqlError::new(SqlState::DuplicateJsonObjectKeyValue, format!("duplicate JSON object key value: {twice}")))
}

/// The same at any depth.
fn check_all_unique(json: &str) -> SqlResult<()> {
    let mut open = vec![json];
    while let Some(piece) = open.pop() {
        match Kind::of(piece) {
            Kind::Array => open.extend(elements(piece)),
            Kind::Object => {
                let (keys, values): (Vec<_>, Vec<_>) = members(piece).into_iter().unzip();
                check_unique(keys)?;
                open.extend(values);
            }
            _ => {}
        }
    }
    Ok(())
}

/// The text of the one argument, which has to be JSON; `None` for NULL.
fn checked(env: &EvalContext, args: &[Datum]) -> SqlResult<Option<Arc<str>>> {
    let (options, value) = split(args)?;
    let valid = |text: &str| parse_as(env, text, SqlType::new(Oid::JSON)).map(|_| Arc::from(text));
    let json = match value {
        [Datum::Null] => return Ok(None),
        [Datum::Json(json) | Datum::Jsonb(json)] => Arc::clone(json),
        [Datum::Text(text)] => valid(text)?,
        [Datum::Bytes(bytes)] => valid(types::wire::decode_utf8(bytes)?)?,
        _ => return Err(mismatch(args)),
    };
    if options.has("unique") {
        check_all_unique(json.trim())?;
    }
    Ok(Some(json))
}

pub(super) fn parse(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    Ok(checked(env, args)?.map_or(Datum::Null, Datum::Json))
}

pub(super) fn serialize(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    Ok(checked(env, args)?.map_or(Datum::Null, Datum::Text))
}

pub(super) fn is_json(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let (options, _) = split(args)?;
    let kind = match checked(env, args).map(|json| json.map(|json| Kind::of(json.trim()))) {
        Err(error) if error.is_about_data() => return Ok(Datum::Bool(false)),
        Err(error) => return Err(error),
        Ok(None) => return Ok(Datum::Null),
        Ok(Some(Kind::Array)) => "array",
        Ok(Some(Kind::Object)) => "object",
        Ok(Some(_)) => "scalar",
    };
    Ok(Datum::Bool(["array", "object", "scalar"].into_iter().all(|wanted| wanted == kind || !options.has(wanted))))
}
