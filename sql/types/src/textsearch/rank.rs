//! How well a document matches a query: ts_rank.
//!
//! The numbers are PostgreSQL's to the last digit, so what it computes in four bytes is computed in four bytes here.

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    query::{Item, TsQuery, Word},
    vector::{Lexeme, POSITION_MAX, Place, TsVector},
};

/// What a lexeme of each weight counts, from D to A.
pub(crate) type Weights = [f32; 4];

/// The weights if none are given.
pub const WEIGHTS: Weights = [0.1, 0.2, 0.4, 1.0];

/// Checks weights that a user gives; a negative one means the usual one.
pub fn weights(given: &[f32]) -> SqlResult<Weights> {
    let mut weights = WEIGHTS;
    let Some(given) = given.first_chunk::<4>() else {
        return Err(SqlError::new(SqlState::ArraySubscriptError, "array of weight is too short"));
    };
    for (weight, given) in weights.iter_mut().zip(given) {
        if *given >= 0.0 {
            *weight = *given;
        }
        if *weight > 1.0 {
            return Err(SqlError::new(SqlState::InvalidParameterValue, "weight out of range"));
        }
    }
    Ok(weights)
}

/// Bits that say what a rank is divided by.
pub(super) mod normalization {
    /// The logarithm of the document's length.
    pub(crate) const LOG_LENGTH: i32 = 1;
    /// Its length.
    pub(crate) const LENGTH: i32 = 2;
    /// The mean distance of what matches.
    pub(crate) const DISTANCE: i32 = 4;
    /// The number of different words.
    pub(crate) const WORDS: i32 = 8;
    /// The logarithm of that number.
    pub(crate) const LOG_WORDS: i32 = 16;
    /// Itself plus 1.
    pub(crate) const ITSELF: i32 = 32;
}

/// Words of a document, as far as it knows.
pub(super) fn length(vector: &TsVector) -> usize {
    vector.lexemes().iter().map(|lexeme| lexeme.places.len().max(1)).sum()
}

/// The lexemes that a word of a query means.
pub(super) fn lexemes_of<'a>(vector: &'a TsVector, word: &'a Word) -> Vec<&'a Lexeme> {
    crate::interrupt::poll();
    match word.prefix {
        true => vector.with_prefix(&word.text).collect(),
        false => vector.find(&word.text).into_iter().collect(),
    }
}

/// A query's words in order, each text once.
fn distinct(query: &TsQuery) -> Vec<&Word> {
    // Of words with one text PostgreSQL keeps the one that it stores first: its queries begin with their end.
    let mut words: Vec<&Word> = query.words().collect();
    words.reverse();
    words.sort_by(|a, b| a.text.cmp(&b.text));
    words.dedup_by(|a, b| a.text == b.text);
    words
}

/// ts_rank.
pub fn rank(weights: &Weights, vector: &TsVector, query: &TsQuery, normalize: i32) -> f32 {
    let words = vector.lexemes().len();
    let Some(last) = query.items().last().filter(|_| words > 0) else { return 0.0 };
    let together = matches!(last, Item::And | Item::Phrase(_));
    let mut rank = if together { rank_of_all(weights, vector, query) } else { rank_of_any(weights, vector, query) };
    if rank < 0.0 {
        rank = 1e-20;
    }
    let log = |count: usize| ((count + 1) as f64).ln() / 2f64.ln();
    if normalize & normalization::LOG_LENGTH != 0 {
        rank = (f64::from(rank) / log(length(vector))) as f32;
    }
    if normalize & normalization::LENGTH != 0 {
        rank /= length(vector) as f32;
    }
    if normalize & normalization::WORDS != 0 {
        rank /= words as f32;
    }
    if normalize & normalization::LOG_WORDS != 0 {
        rank = (f64::from(rank) / log(words)) as f32;
    }
    if normalize & normalization::ITSELF != 0 {
        rank /= rank + 1.0;
    }
    rank
}

/// The more often words occur, the better; each further time counts less.
fn rank_of_any(weights: &Weights, vector: &TsVector, query: &TsQuery) -> f32 {
    /// The limit of the sum of 1/n².
    const LIMIT: f64 = 1.644_934_066_85;
    let words = distinct(query);
    let mut rank = 0f32;
    for lexeme in words.iter().flat_map(|word| lexemes_of(vector, word)) {
        let square = |at: usize| ((at + 1) * (at + 1)) as f32;
        let (mut sum, mut best, mut best_at) = (0f32, -1f32, 0);
        let unknown = [Place::new(0, 0)];
        let places = if lexeme.places.is_empty() { &unknown[..] } else { &lexeme.places };
        for (at, place) in places.iter().enumerate() {
            let weight = weights[usize::from(place.weight())];
            sum += weight / square(at);
            if weight > best {
                (best, best_at) = (weight, at);
            }
        }
        rank = (f64::from(rank) + f64::from(best + sum - best / square(best_at)) / LIMIT) as f32;
    }
    rank / words.len() as f32
}

/// What words count that are this far from each other.
fn nearness(distance: u16) -> f32 {
    if distance > 100 {
        return 1e-30;
    }
    (1.0 / (1.005 + 0.05 * (f64::from(distance) / 1.5 - 2.0).exp())) as f32
}

/// The nearer different words are to each other, the better. Negative if no two are found.
fn rank_of_all(weights: &Weights, vector: &TsVector, query: &TsQuery) -> f32 {
    let words = distinct(query);
    if words.len() < 2 {
        return rank_of_any(weights, vector, query);
    }
    let unknown = [Place::new(u32::from(POSITION_MAX), 0)];
    let mut rank = -1f32;
    // The places of the words so far, and whether they are known.
    let mut before: Vec<(&[Place], bool)> = Vec::new();
    for word in words {
        let mut last = None;
        for lexeme in lexemes_of(vector, word) {
            let known = !lexeme.places.is_empty();
            let places = if known { &lexeme.places[..] } else { &unknown };
            for (others, others_known) in &before {
                crate::interrupt::poll();
                for (place, other) in places.iter().flat_map(|place| others.iter().map(move |other| (place, other))) {
                    let distance = match place.position().abs_diff(other.position()) {
                        0 if known && *others_known => continue,
                        0 => POSITION_MAX + 1,
                        distance => distance,
                    };
                    let weight = weights[usize::from(place.weight())] * weights[usize::from(other.weight())];
                    let found = f64::from(weight * nearness(distance)).sqrt() as f32;
                    rank = if rank < 0.0 {
                        found
                    } else {
                        (1.0 - (1.0 - f64::from(rank)) * (1.0 - f64::from(found))) as f32
                    };
                }
            }
            last = Some((places, known));
        }
        before.extend(last);
    }
    rank
}
