//! unaccent: text without accents, and with letters of our alphabet for others that look or sound like them.

use sql_error::{SqlError, SqlResult};
use types::{
    Oid,
    textsearch::{Dictionary, Lexed, without_accents},
};

use crate::{
    EvalContext, Function,
    table::function,
    value::{ObjectId, one, two},
};

/// What a dictionary makes of a text as one word.
fn unaccent_by(env: &EvalContext, dictionary: ObjectId, text: &str) -> SqlResult<String> {
    let catalog = env.host.as_deref().map(|host| host.catalog());
    let missing = || SqlError::internal(format!("cache lookup failed for text search dictionary {}", dictionary.0));
    let found = Dictionary::find(Oid(dictionary.0), catalog.as_deref())?.ok_or_else(missing)?;
    let normals = found.lexed(text)?.map(Lexed::into_normals).unwrap_or_default();
    Ok(normals.into_iter().next().map_or_else(|| text.to_owned(), |normal| normal.text))
}

/// PostgreSQL calls them stable, since the dictionary's file may change. Here it cannot.
pub(super) static FUNCTIONS: &[Function] = &[
    function("unaccent", &[Oid::TEXT], Oid::TEXT, |_, args| one(args, without_accents)),
    function("unaccent", &[Oid::REGDICTIONARY, Oid::TEXT], Oid::TEXT, |env, args| {
        two(args, |dictionary: ObjectId, text: &str| unaccent_by(env, dictionary, text))
    }),
];
