//! The terms of a value.

use serde_json::Value;
use sql_error::{SqlError, SqlResult};
use types::{ArrayValue, Datum, Extended, Oid, SqlType, case::lower, extended::Hstore};

use super::{TERM_BYTES_MAX, Terms, cut, label_paths, ranges};
use crate::{range::Spans, value::Arg};

/// What a term of [`Terms::Members`] begins with.
const KEY: u8 = 0;
const SCALAR: u8 = 1;

impl Terms {
    /// The terms of a value, ascending and each once. NULL has none.
    ///
    /// # Errors
    /// 0A000 for elements of a type without an order.
    pub fn of_value(self, value: &Datum) -> SqlResult<Vec<Vec<u8>>> {
        let mismatch = || SqlError::internal("a value of another type than its inverted index has");
        let mut terms = match (self, value) {
            (_, Datum::Null) => Vec::new(),
            (Self::Lexemes, Datum::Extended(Extended::SearchVector(vector))) => {
                vector.lexemes().iter().map(|lexeme| word(&lexeme.text)).collect()
            }
            (Self::Elements, Datum::Array(array)) => elements(array)?,
            (Self::Members, Datum::Jsonb(text)) => {
                let json = parse(text)?;
                [json_keys(&json), json_scalars(&json)].concat()
            }
            (Self::Members, Datum::Extended(Extended::Hstore(store))) => {
                store.pairs().iter().map(|(key, _)| member_key(key)).chain(pairs(store)).collect()
            }
            (Self::Trigrams, Datum::Text(text)) => trigrams(text),
            (Self::Cells, _) => ranges::terms(Spans::get(value).ok_or_else(mismatch)?)?,
            (Self::LabelPath, Datum::Extended(Extended::Ltree(path))) => vec![label_paths::term(path)],
            _ => return Err(mismatch()),
        };
        terms.sort_unstable();
        terms.dedup();
        Ok(terms)
    }
}

/// The term of a lexeme.
pub(super) fn word(text: &str) -> Vec<u8> {
    cut(text.as_bytes().to_vec())
}

/// Terms of the elements that are not NULL. Neither an integer's width nor blanks behind a text count: so the two sides of an
/// operator need not agree in more than their values.
pub(super) fn elements(array: &ArrayValue) -> SqlResult<Vec<Vec<u8>>> {
    let term = |value: &Datum| {
        let mut term = Vec::new();
        types::ordered::write_hashed(SqlType::new(Oid::BPCHAR), value, &mut term).map(|()| cut(term))
    };
    array.values.iter().filter(|value| !value.is_null()).map(term).collect()
}

/// The term that says that there is a key.
pub(super) fn member_key(key: &str) -> Vec<u8> {
    cut([&[KEY], key.as_bytes()].concat())
}

/// Terms of each key with its value.
pub(super) fn pairs(store: &Hstore) -> Vec<Vec<u8>> {
    let term = |key: &str, value: Option<&str>| {
        let mut term = vec![SCALAR];
        [key].into_iter().chain(value).for_each(|text| types::ordered::write_bytes(text.as_bytes(), &mut term));
        cut(term)
    };
    store.pairs().iter().map(|(key, value)| term(key, value.as_deref())).collect()
}

pub(super) fn parse(text: &str) -> SqlResult<Value> {
    types::text::jsonb_value(text)
}

/// What `?` finds: keys of an object, strings of an array, or the string itself.
fn json_keys(json: &Value) -> Vec<Vec<u8>> {
    match json {
        Value::Object(members) => members.keys().map(|key| member_key(key)).collect(),
        Value::Array(elements) => elements.iter().filter_map(Value::as_str).map(member_key).collect(),
        other => other.as_str().map(member_key).into_iter().collect(),
    }
}

/// A term for each scalar. Arrays are no part of the way to it, since `@>` finds their elements in any place.
pub(super) fn json_scalars(json: &Value) -> Vec<Vec<u8>> {
    let (mut terms, mut pending) = (Vec::new(), vec![(vec![SCALAR], json)]);
    while let Some((mut path, value)) = pending.pop() {
        match value {
            Value::Object(members) => pending.extend(members.iter().map(|(key, value)| (longer(&path, key), value))),
            Value::Array(elements) => pending.extend(elements.iter().map(|element| (path.clone(), element))),
            scalar => {
                types::ordered::write_json(scalar, &mut path);
                terms.push(cut(path));
            }
        }
    }
    terms
}

/// The term of one scalar with the keys that lead to it.
pub(super) fn json_scalar(keys: &[&str], scalar: &Value) -> Vec<u8> {
    let mut term = keys.iter().fold(vec![SCALAR], |path, key| longer(&path, key));
    types::ordered::write_json(scalar, &mut term);
    cut(term)
}

fn longer(path: &[u8], key: &str) -> Vec<u8> {
    let mut longer = path.to_vec();
    types::ordered::write_bytes(&key.as_bytes()[..key.len().min(TERM_BYTES_MAX)], &mut longer);
    cut(longer)
}

pub(super) fn trigrams(text: &str) -> Vec<Vec<u8>> {
    let letters: Vec<char> = lower(text).chars().collect();
    letters.windows(3).map(|three| three.iter().collect::<String>().into_bytes()).collect()
}
