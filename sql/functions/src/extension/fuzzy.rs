//! fuzzystrmatch: edit distances and Soundex.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::{
    EvalContext, Function,
    table::function,
    value::{mismatch, one, two},
};

const I: Oid = Oid::INT4;
const T: Oid = Oid::TEXT;

/// Characters of a text whose edit distance is computed, as in PostgreSQL.
const CHARACTERS_MAX: usize = 255;

/// The costs of an insertion, a deletion and a substitution.
type Costs = [i32; 3];

fn characters(text: &str) -> SqlResult<Vec<char>> {
    let characters: Vec<char> = text.chars().take(CHARACTERS_MAX + 1).collect();
    if characters.len() > CHARACTERS_MAX {
        let message = format!("levenshtein argument exceeds maximum length of {CHARACTERS_MAX} characters");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    Ok(characters)
}

fn distance(source: &str, target: &str, costs: Costs) -> SqlResult<i32> {
    let (source, target) = (characters(source)?, characters(target)?);
    let [insertion, deletion, substitution] = costs.map(i64::from);
    // The costs of making each beginning of the source into the beginning of the target that was read so far.
    let mut row: Vec<i64> = (0..).take(source.len() + 1).map(|length: i64| length * deletion).collect();
    for wanted in target {
        let mut diagonal = row[0];
        row[0] += insertion;
        for (at, given) in source.iter().enumerate() {
            let replaced = diagonal + if *given == wanted { 0 } else { substitution };
            diagonal = row[at + 1];
            row[at + 1] = replaced.min(diagonal + insertion).min(row[at] + deletion);
        }
    }
    i32::try_from(row[source.len()])
        .map_err(|_| SqlError::new(SqlState::NumericValueOutOfRange, "integer out of range"))
}

/// Two texts, then perhaps three costs, then perhaps a bound, past which the answer is the bound plus one.
fn levenshtein(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Text(source), Datum::Text(target), rest @ ..] = args else { return Err(mismatch(args)) };
    let (costs, bound) = match rest {
        [Datum::Int4(a), Datum::Int4(b), Datum::Int4(c), bound @ ..] => ([*a, *b, *c], bound),
        bound => ([1; 3], bound),
    };
    let found = distance(source, target, costs)?;
    Ok(Datum::Int4(match bound {
        [Datum::Int4(bound @ 0..)] => found.min(bound.saturating_add(1)),
        _ => found,
    }))
}

/// The digit for a letter's sound; `None` for vowels, H, W and Y, and for what is no letter.
fn sound(letter: u8) -> Option<char> {
    const GROUPS: [&[u8]; 6] = [b"BFPV", b"CGJKQSXZ", b"DT", b"L", b"MN", b"R"];
    GROUPS.iter().zip('1'..).find(|(group, _)| group.contains(&letter.to_ascii_uppercase())).map(|(_, digit)| digit)
}

/// As in PostgreSQL, anything between two letters of one sound makes both count, H and W too.
fn soundex(text: &str) -> String {
    let word = text.trim_start_matches(|character: char| !character.is_ascii_alphabetic()).as_bytes();
    let Some(first) = word.first() else { return String::new() };
    let digits = word.windows(2).filter_map(|pair| sound(pair[1]).filter(|digit| Some(*digit) != sound(pair[0])));
    std::iter::once(char::from(first.to_ascii_uppercase())).chain(digits).chain(['0'; 3]).take(4).collect()
}

/// In how many of their four places two Soundex codes agree.
fn difference(a: &str, b: &str) -> i32 {
    let (a, b) = (soundex(a), soundex(b));
    (0..4).map(|at| i32::from(a.as_bytes().get(at) == b.as_bytes().get(at))).sum()
}

pub(super) static FUNCTIONS: &[Function] = &[
    function("levenshtein", &[T, T], I, levenshtein),
    function("levenshtein", &[T, T, I, I, I], I, levenshtein),
    function("levenshtein_less_equal", &[T, T, I], I, levenshtein),
    function("levenshtein_less_equal", &[T, T, I, I, I, I], I, levenshtein),
    function("soundex", &[T], T, |_, args| one(args, soundex)),
    function("text_soundex", &[T], T, |_, args| one(args, soundex)),
    function("difference", &[T, T], I, |_, args| two(args, difference)),
    function("metaphone", &[T, I], T, |_, _| Err(SqlError::unsupported("metaphone"))),
    function("dmetaphone", &[T], T, |_, _| Err(SqlError::unsupported("dmetaphone"))),
    function("dmetaphone_alt", &[T], T, |_, _| Err(SqlError::unsupported("dmetaphone_alt"))),
];
