//! Text search in json and jsonb.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Oid,
    interrupt::poll,
    json_scan::{Kind, as_text, elements, string_length, unquote, write_string},
    textsearch::{Document, TsQuery, headline},
};

use super::{C, Q, T, V, configured};
use crate::{EvalContext, Function, table::function, value::mismatch};

const J: Oid = Oid::JSON;
const JB: Oid = Oid::JSONB;

/// What a scalar of a document is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scalar {
    Key,
    String,
    Number,
    Boolean,
    Null,
}

/// Splits json into its scalars and the punctuation between them. Blanks are left out.
fn tokens(json: &str) -> impl Iterator<Item = (Option<Scalar>, &str)> {
    let mut rest = json;
    std::iter::from_fn(move || {
        poll();
        rest = rest.trim_start();
        let first = rest.chars().next()?;
        let (length, scalar) = match first {
            '"' => {
                let length = string_length(rest.as_bytes());
                let is_key = rest[length..].trim_start().starts_with(':');
                (length, Some(if is_key { Scalar::Key } else { Scalar::String }))
            }
            '{' | '}' | '[' | ']' | ',' | ':' => (1, None),
            _ => {
                let ends = |c: char| c.is_ascii_whitespace() || matches!(c, '}' | ']' | ',');
                let kind = match first {
                    't' | 'f' => Scalar::Boolean,
                    'n' => Scalar::Null,
                    _ => Scalar::Number,
                };
                (rest.find(ends).unwrap_or(rest.len()), Some(kind))
            }
        };
        let (token, after) = rest.split_at(length);
        rest = after;
        Some((scalar, token))
    })
}

fn json_text(value: &Datum) -> Option<&str> {
    match value {
        Datum::Json(text) | Datum::Jsonb(text) => Some(text),
        _ => None,
    }
}

/// The scalars that a filter names.
fn filter(json: &str) -> SqlResult<Vec<Scalar>> {
    const HINT: &str = "Possible values are: \"string\", \"numeric\", \"boolean\", \"key\", and \"all\".";
    let invalid = |message: String| SqlError::new(SqlState::InvalidParameterValue, message);
    let flags = match Kind::of(json) {
        Kind::Array => elements(json),
        Kind::Object => return Err(invalid("wrong flag type, only arrays and scalars are allowed".to_owned())),
        _ => vec![json],
    };
    let mut scalars = Vec::new();
    for flag in flags {
        if !flag.starts_with('"') {
            return Err(invalid("flag array element is not a string".to_owned()).with_hint(HINT));
        }
        let flag = unquote(flag);
        match flag.to_ascii_lowercase().as_str() {
            "all" => scalars.extend([Scalar::Key, Scalar::String, Scalar::Number, Scalar::Boolean]),
            "key" => scalars.push(Scalar::Key),
            "string" => scalars.push(Scalar::String),
            "numeric" => scalars.push(Scalar::Number),
            "boolean" => scalars.push(Scalar::Boolean),
            _ => return Err(invalid(format!("wrong flag in flag array: \"{flag}\"")).with_hint(HINT)),
        }
    }
    Ok(scalars)
}

fn to_vector(env: &EvalContext, args: &[Datum], count: usize) -> SqlResult<Datum> {
    let (configuration, rest) = configured(env, args, count)?;
    let json = rest.first().and_then(json_text).ok_or_else(|| mismatch(args))?;
    let wanted = match rest.get(1).and_then(json_text) {
        Some(flags) => filter(flags)?,
        None => vec![Scalar::String],
    };
    let mut document = Document::new(configuration);
    for (scalar, token) in tokens(json) {
        if scalar.is_some_and(|scalar| wanted.contains(&scalar)) {
            document.read_apart(&as_text(token)?.unwrap_or_default())?;
        }
    }
    Ok(Datum::Extended(document.into_vector()?.into()))
}

/// The same json with a headline in place of every string.
fn to_headline(env: &EvalContext, args: &[Datum], count: usize) -> SqlResult<Datum> {
    let (configuration, rest) = configured(env, args, count)?;
    let (json, query, options) = match rest {
        [json, Datum::Extended(query)] => (json, query, ""),
        [json, Datum::Extended(query), Datum::Text(options)] => (json, query, &**options),
        _ => return Err(mismatch(args)),
    };
    let query = <TsQuery as types::extended::Variant>::of(query).ok_or_else(|| mismatch(args))?;
    let binary = matches!(json, Datum::Jsonb(_));
    let mut out = String::new();
    for (scalar, token) in tokens(json_text(json).ok_or_else(|| mismatch(args))?) {
        match scalar {
            Some(Scalar::Key) => write_string(&unquote(token), &mut out),
            Some(Scalar::String) => write_string(&headline(&configuration, &unquote(token), query, options)?, &mut out),
            _ => out.push_str(token),
        }
        if binary && matches!(token, "," | ":") {
            out.push(' ');
        }
    }
    Ok(if binary { Datum::Jsonb(out.into()) } else { Datum::Json(out.into()) })
}

macro_rules! of_json {
    ($($json:ident $filtered:literal;)*) => { &[$(
        function("to_tsvector", &[$json], V, |env, args| to_vector(env, args, 1)).stable(),
        function("to_tsvector", &[C, $json], V, |env, args| to_vector(env, args, 1)),
        function($filtered, &[$json, JB], V, |env, args| to_vector(env, args, 2)).stable(),
        function($filtered, &[C, $json, JB], V, |env, args| to_vector(env, args, 2)),
        function("ts_headline", &[$json, Q], $json, |env, args| to_headline(env, args, 2)).stable(),
        function("ts_headline", &[$json, Q, T], $json, |env, args| to_headline(env, args, 3)).stable(),
        function("ts_headline", &[C, $json, Q], $json, |env, args| to_headline(env, args, 2)),
        function("ts_headline", &[C, $json, Q, T], $json, |env, args| to_headline(env, args, 3)),
    )*] };
}

/// The functions of texts for what json holds.
pub(crate) static JSON: &[Function] = of_json! {
    J "json_to_tsvector";
    JB "jsonb_to_tsvector";
};
