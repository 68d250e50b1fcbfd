//! From texts to vectors, queries and headlines.

use sql_error::{SqlError, SqlResult};
use types::{
    ArrayValue, Datum, Oid,
    textsearch::{Configuration, Dictionary, Document, Lexed, QuerySyntax, TsQuery, TsVector, headline, matches},
};

use super::{B, C, Q, T, V, configured};
use crate::{
    EvalContext, Function,
    array::list,
    table::{function, operator},
    value::{ObjectId, mismatch, one, two},
};

const TEXTS_TYPE: Oid = Oid(1009);

fn vector_of(configuration: &Configuration, text: &str) -> SqlResult<TsVector> {
    let mut document = Document::new(configuration.clone());
    document.read(text)?;
    document.into_vector()
}

fn to_vector(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let (configuration, rest) = configured(env, args, 1)?;
    one(rest, |text: &str| vector_of(&configuration, text))
}

fn to_query(env: &EvalContext, args: &[Datum], syntax: QuerySyntax) -> SqlResult<Datum> {
    let (configuration, rest) = configured(env, args, 1)?;
    one(rest, |text: &str| TsQuery::of_text(text, syntax, &configuration))
}

fn to_headline(env: &EvalContext, args: &[Datum], count: usize) -> SqlResult<Datum> {
    let (configuration, rest) = configured(env, args, count)?;
    let (rest, options) = match rest {
        [rest @ .., Datum::Text(options)] if count == 3 => (rest, &**options),
        _ => (rest, ""),
    };
    two(rest, |text: &str, query: &TsQuery| headline(&configuration, text, query, options))
}

/// The lexemes that a dictionary makes of a word: none for a stop word, NULL for one that it does not know.
fn lexize(env: &EvalContext, dictionary: ObjectId, word: &str) -> SqlResult<Option<ArrayValue>> {
    let missing = || SqlError::internal(format!("cache lookup failed for text search dictionary {}", dictionary.0));
    let catalog = env.host.as_deref().map(|host| host.catalog());
    let dictionary = Dictionary::find(Oid(dictionary.0), catalog.as_deref())?.ok_or_else(missing)?;
    Ok(dictionary.lexed(word)?.map(lexemes))
}

/// Lexemes as an array of text.
pub(super) fn lexemes(lexed: Lexed) -> ArrayValue {
    list(T, lexed.into_normals().into_iter().map(|normal| Datum::text(normal.text)).collect())
}

fn match_text(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let configuration = &env.format.text_search;
    match args {
        [Datum::Text(_), Datum::Text(_)] => two(args, |text: &str, words: &str| {
            let query = TsQuery::of_text(words, QuerySyntax::Plain, configuration)?;
            Ok(matches(&vector_of(configuration, text)?, &query))
        }),
        [Datum::Text(_), _] => {
            two(args, |text: &str, query: &TsQuery| Ok(matches(&vector_of(configuration, text)?, query)))
        }
        _ => Err(mismatch(args)),
    }
}

macro_rules! queries {
    ($($name:literal $syntax:ident;)*) => { &[$(
        function($name, &[T], Q, |env, args| to_query(env, args, QuerySyntax::$syntax)).stable(),
        function($name, &[C, T], Q, |env, args| to_query(env, args, QuerySyntax::$syntax)),
    )*] };
}

/// to_tsquery and its kin.
pub(crate) static TEXT_QUERIES: &[Function] = queries! {
    "to_tsquery" Standard;
    "plainto_tsquery" Plain;
    "phraseto_tsquery" Phrase;
    "websearch_to_tsquery" Web;
};

/// to_tsvector, ts_headline, and `@@` between texts.
pub(crate) static TEXTS: &[Function] = &[
    function("get_current_ts_config", &[], C, |env, _| Ok(Datum::Oid(env.format.text_search.oid().0))).stable(),
    function("to_tsvector", &[T], V, to_vector).stable(),
    function("to_tsvector", &[C, T], V, to_vector),
    function("ts_headline", &[T, Q], T, |env, args| to_headline(env, args, 2)).stable(),
    function("ts_headline", &[T, Q, T], T, |env, args| to_headline(env, args, 3)).stable(),
    function("ts_headline", &[C, T, Q], T, |env, args| to_headline(env, args, 2)),
    function("ts_headline", &[C, T, Q, T], T, |env, args| to_headline(env, args, 3)),
    function("ts_lexize", &[Oid::REGDICTIONARY, T], TEXTS_TYPE, |env, args| {
        two(args, |dictionary: ObjectId, word: &str| lexize(env, dictionary, word))
    }),
    operator("ts_match_tt", "@@", &[T, T], B, match_text).stable(),
    operator("ts_match_tq", "@@", &[T, Q], B, match_text).stable(),
];
