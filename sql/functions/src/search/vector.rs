//! Functions and operators on tsvector.

use std::collections::HashSet;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    ArrayValue, Datum, Oid,
    interrupt::Polled,
    textsearch::{Lexeme, Place, TsQuery, TsVector, matches, weight_of},
};

use super::{B, Q, T, V, texts};
use crate::{
    Function,
    array::list,
    table::{function, operator},
    value::{mismatch, one, two},
};

const TEXTS: Oid = Oid(1009);
const CHARS: Oid = Oid(1002);

/// A weight by the letter that a "char" holds.
fn weight(letter: u8) -> SqlResult<u8> {
    weight_of(char::from(letter)).ok_or_else(|| SqlError::internal(format!("unrecognized weight: {letter}")))
}

fn with_weight(lexeme: Lexeme, weight: u8) -> Lexeme {
    let places = lexeme.places.iter().map(|place| Place::new(u32::from(place.position()), weight)).collect();
    Lexeme { places, ..lexeme }
}

/// Texts of an array, NULLs left out.
fn present(values: &[Datum]) -> Vec<&str> {
    values.iter().filter_map(|value| if let Datum::Text(text) = value { Some(&**text) } else { None }).collect()
}

fn set_weight(args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Extended(vector), Datum::Char(letter), only @ ..] = args else { return Err(mismatch(args)) };
    let vector = <TsVector as types::extended::Variant>::of(vector).ok_or_else(|| mismatch(args))?;
    let weight = weight(*letter)?;
    let changed = match only {
        [] => vector.map(|lexeme| Some(with_weight(lexeme, weight))),
        [Datum::Array(only)] => {
            let only: HashSet<&str> = present(&only.values).into_iter().polled().collect();
            let is_meant = |lexeme: &Lexeme| only.contains(&*lexeme.text);
            vector.map(|lexeme| Some(if is_meant(&lexeme) { with_weight(lexeme, weight) } else { lexeme }))
        }
        _ => return Err(mismatch(args)),
    };
    Ok(Datum::Extended(changed.into()))
}

fn strip(vector: &TsVector) -> TsVector {
    vector.map(|lexeme| Some(Lexeme { places: Vec::new(), ..lexeme }))
}

fn delete(vector: &TsVector, texts: &[&str]) -> TsVector {
    let texts: HashSet<&str> = texts.iter().copied().polled().collect();
    vector.map(|lexeme| (!texts.contains(&*lexeme.text)).then_some(lexeme))
}

/// Keeps places of some weights, and the lexemes that have any.
fn filter(vector: &TsVector, letters: &ArrayValue) -> SqlResult<TsVector> {
    let mut weights = 0u8;
    for letter in &letters.values {
        let Datum::Char(letter) = letter else {
            return Err(SqlError::new(SqlState::NullValueNotAllowed, "weight array may not contain nulls"));
        };
        let weight = weight_of(char::from(*letter)).ok_or_else(|| {
            let message = format!("unrecognized weight: \"{}\"", char::from(*letter));
            SqlError::new(SqlState::InvalidParameterValue, message)
        })?;
        weights |= 1 << weight;
    }
    Ok(vector.map(|mut lexeme| {
        lexeme.places.retain(|place| weights & (1 << place.weight()) != 0);
        (!lexeme.places.is_empty()).then_some(lexeme)
    }))
}

/// Both documents, one after the other.
fn concat(first: &TsVector, second: &TsVector) -> SqlResult<TsVector> {
    let places = first.lexemes().iter().flat_map(|lexeme| &lexeme.places);
    let end = places.map(|place| place.position()).max().unwrap_or(0);
    let moved = second.lexemes().iter().cloned().map(|mut lexeme| {
        for place in &mut lexeme.places {
            *place = Place::new(u32::from(place.position()) + u32::from(end), place.weight());
        }
        lexeme
    });
    TsVector::new(first.lexemes().iter().cloned().chain(moved).collect())
}

fn of_array(array: &ArrayValue) -> SqlResult<TsVector> {
    let texts = texts(&array.values, "lexeme")?;
    if texts.contains(&"") {
        let message = "lexeme array may not contain empty strings";
        return Err(SqlError::new(SqlState::ZeroLengthCharacterString, message));
    }
    TsVector::new(texts.into_iter().map(|text| Lexeme { text: text.into(), places: Vec::new() }).collect())
}

fn to_array(vector: &TsVector) -> ArrayValue {
    list(T, vector.lexemes().iter().map(|lexeme| Datum::Text(lexeme.text.clone())).collect())
}

/// What changes vectors or asks them, and `@@`.
pub(crate) static VECTORS: &[Function] = &[
    function("setweight", &[V, Oid::CHAR], V, |_, args| set_weight(args)),
    function("setweight", &[V, Oid::CHAR, TEXTS], V, |_, args| set_weight(args)),
    function("strip", &[V], V, |_, args| one(args, strip)),
    function("length", &[V], Oid::INT4, |_, args| one(args, |vector: &TsVector| vector.lexemes().len() as i32)),
    function("ts_delete", &[V, T], V, |_, args| two(args, |vector, text: &str| delete(vector, &[text]))),
    function("ts_delete", &[V, TEXTS], V, |_, args| {
        two(args, |vector, array: &ArrayValue| delete(vector, &present(&array.values)))
    }),
    function("ts_filter", &[V, CHARS], V, |_, args| two(args, filter)),
    function("tsvector_to_array", &[V], TEXTS, |_, args| one(args, to_array)),
    function("array_to_tsvector", &[TEXTS], V, |_, args| one(args, of_array)),
    operator("tsvector_concat", "||", &[V, V], V, |_, args| two(args, concat)),
    operator("ts_match_vq", "@@", &[V, Q], B, |_, args| two(args, matches)),
    operator("ts_match_qv", "@@", &[Q, V], B, |_, args| {
        two(args, |query: &TsQuery, vector: &TsVector| matches(vector, query))
    }),
];
