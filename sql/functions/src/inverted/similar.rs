//! The terms that a text needs to be similar to another, by the operators of pg_trgm.
//!
//! Similarity counts the trigrams of words that are padded with blanks, but an index has terms for the unpadded text. So every
//! padded trigram is assumed to be shared, and only the rest of the required count is wanted. A short text under a low
//! threshold leaves no rest.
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
    let unpadded = trigrams.iter().filter(|trigram| !trigram.contains(&' '));
    let terms: Vec<Wanted> = unpadded.map(|trigram| Wanted::Term(String::from_iter(trigram).into_bytes())).collect();
    match shared.saturating_sub(trigrams.len() - terms.len()) {
        0 => None,
        1 => Some(Wanted::Any(terms)),
        count => Some(Wanted::AtLeast(count, terms)),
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
