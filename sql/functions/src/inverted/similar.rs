//! The terms that a text needs to be similar to another, by the operators of pg_trgm.
//!
//! Similarity counts the trigrams of words that are padded with blanks, but an index has terms for the unpadded text.
//! * A trigram of three letters is a term.
//! * A text with `" ab"` or `"ab "` has a term that begins with `ab`, unless these are its last two characters. That exception
//!   holds for one pair of letters at most, so the trigrams of one pair are assumed to be shared.
//! * Too many terms begin with any one letter, so trigrams such as `"  a"` are all assumed to be shared.
//!
//! Only the rest of the required count is wanted. Short words under a low threshold leave no rest.
//!
//! Trigrams are compared by their letters. Two different ones with the same checksum, which similarity takes for equal, are not.

use std::collections::BTreeSet;

use super::{Wanted, wanted::TERMS_MAX};
use crate::{
    EvalContext,
    extension::trigram::{Measure, padded_trigrams, share},
};

/// What a text needs for a measure of its similarity to `query` to reach the session's threshold.
pub(super) fn wanted(env: &EvalContext, measure: Measure, query: &str) -> Option<Wanted> {
    let trigrams = padded_trigrams(query);
    if trigrams.len() > TERMS_MAX {
        return None;
    }
    let Some(shared) = least_shared(&trigrams, measure, measure.threshold(env)) else {
        return Some(Wanted::Any(Vec::new()));
    };
    let parts: Vec<Wanted> = trigrams.iter().filter_map(wanted_for).collect();
    // A pair of letters that both begins and ends words stands for two trigrams.
    let ends_too = |[blank, a, b]: &[char; 3]| *blank == ' ' && *a != ' ' && trigrams.contains(&[*a, *b, ' ']);
    let of_last_pair = 1 + usize::from(trigrams.iter().any(ends_too));
    match shared.saturating_sub(trigrams.len() - parts.len() + of_last_pair) {
        0 => None,
        1 => Some(Wanted::Any(parts)),
        count => Some(Wanted::AtLeast(count, parts)),
    }
}

/// What a text with a trigram has, except at its very end; `None` for a trigram of one letter.
fn wanted_for(trigram: &[char; 3]) -> Option<Wanted> {
    let letters: String = trigram.iter().filter(|letter| **letter != ' ').collect();
    match letters.chars().count() {
        3 => Some(Wanted::Term(letters.into_bytes())),
        2 => Some(Wanted::Prefix(letters.into_bytes())),
        _ => None,
    }
}

/// How many of a query's trigrams a text has at least if it reaches a threshold; `None` if no text does.
fn least_shared(query: &BTreeSet<[char; 3]>, measure: Measure, threshold: f32) -> Option<usize> {
    let count = query.len();
    let least_with = |others: usize| (0..=count).find(|shared| share(*shared, count, *shared + others) >= threshold);
    let least = least_with(0)?;
    if least == 0 || measure != Measure::Similarity {
        return Some(least);
    }
    // Either the text has a trigram that the query lacks, or it has a whole word made of the query's trigrams.
    Some(least_with(1).unwrap_or(count).min(least.max(shortest_word(query))))
}

/// The number of trigrams in the shortest word that has none but these: a breadth-first search from the padding in front to
/// the padding behind.
fn shortest_word(trigrams: &BTreeSet<[char; 3]>) -> usize {
    let mut ends = BTreeSet::from([[' ', ' ']]);
    for length in 1..trigrams.len() {
        ends = trigrams.iter().filter(|[a, b, _]| ends.contains(&[*a, *b])).map(|[_, b, c]| [*b, *c]).collect();
        if ends.iter().any(|[_, last]| *last == ' ') {
            return length;
        }
    }
    trigrams.len()
}
