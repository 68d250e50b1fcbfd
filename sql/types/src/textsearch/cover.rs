//! How dense the parts of a document are that match a query: ts_rank_cd.

use super::{
    matching::{Found, Outcome, Places, evaluate, within_phrases},
    query::{Item, TsQuery},
    rank::{Weights, length, lexemes_of, normalization},
    vector::{Place, TsVector},
};

/// A place of a document with a word of the query.
#[derive(Debug)]
struct Occurrence {
    place: Place,
    /// The query's words that are there.
    items: Vec<usize>,
}

/// The places of a document that have words of a query, in order.
fn occurrences(vector: &TsVector, query: &TsQuery) -> Vec<Occurrence> {
    let mut all: Vec<(Place, &str, usize)> = Vec::new();
    for (at, item) in query.items().iter().enumerate() {
        let Item::Word(word) = item else { continue };
        for lexeme in lexemes_of(vector, word) {
            let places = lexeme.places.iter();
            let places = places.filter(|place| word.weights == 0 || word.weights & (1 << place.weight()) != 0);
            crate::interrupt::poll();
            all.extend(places.map(|place| (*place, &*lexeme.text, at)));
        }
    }
    all.sort_unstable_by_key(|(place, lexeme, at)| {
        crate::interrupt::poll();
        (place.position(), place.weight(), *lexeme, *at)
    });
    let mut found: Vec<Occurrence> = Vec::new();
    let mut last = None;
    for (place, lexeme, item) in all {
        crate::interrupt::poll();
        match found.last_mut().filter(|_| last == Some((place, lexeme))) {
            Some(occurrence) => occurrence.items.push(item),
            None => found.push(Occurrence { place, items: vec![item] }),
        }
        last = Some((place, lexeme));
    }
    found
}

/// A part of a document that grows until it matches.
struct Part {
    /// For every item of the query the positions where it is, in the order in which they were added.
    positions: Vec<Vec<u32>>,
    backwards: bool,
}

impl Part {
    fn new(query: &TsQuery, backwards: bool) -> Self {
        Self { positions: vec![Vec::new(); query.items().len()], backwards }
    }

    fn add(&mut self, occurrence: &Occurrence) {
        let position = u32::from(occurrence.place.position());
        for item in &occurrence.items {
            if self.positions[*item].last() != Some(&position) {
                self.positions[*item].push(position);
            }
        }
    }
}

impl<'a> Outcome<'a> for &Part {
    type Value = bool;

    fn word(&mut self, item: usize) -> bool {
        !self.positions[item].is_empty()
    }

    fn phrase(&mut self, found: Found<'a>) -> bool {
        matches!(found, Found::At(_))
    }

    fn not(&mut self, operand: bool) -> bool {
        !operand
    }

    fn and(&mut self, left: bool, right: bool) -> bool {
        left && right
    }

    fn or(&mut self, left: bool, right: bool) -> bool {
        left || right
    }

    fn places(&mut self, item: usize) -> Found<'a> {
        let mut positions = self.positions[item].clone();
        if positions.is_empty() {
            return Found::Nowhere;
        }
        if self.backwards {
            positions.reverse();
        }
        Found::At(Places { positions: positions.into(), ..Places::default() })
    }
}

/// Finds the shortest parts that match a query, one after the other.
struct Covers<'a> {
    query: &'a TsQuery,
    within: Vec<bool>,
    occurrences: &'a [Occurrence],
    at: usize,
}

impl Covers<'_> {
    fn grow(&self, backwards: bool, mut over: impl Iterator<Item = usize>) -> Option<usize> {
        let mut part = Part::new(self.query, backwards);
        over.find(|at| {
            part.add(&self.occurrences[*at]);
            evaluate(self.query.items(), &self.within, &mut &part).unwrap_or(false)
        })
    }
}

impl Iterator for Covers<'_> {
    /// First and last occurrence.
    type Item = (usize, usize);

    fn next(&mut self) -> Option<(usize, usize)> {
        loop {
            let end = self.grow(false, self.at..self.occurrences.len())?;
            if let Some(start) = self.grow(true, (self.at..=end).rev()) {
                self.at = start + 1;
                return Some((start, end));
            }
            self.at += 1;
        }
    }
}

/// ts_rank_cd.
pub fn cover_rank(weights: &Weights, vector: &TsVector, query: &TsQuery, normalize: i32) -> f32 {
    let occurrences = occurrences(vector, query);
    if occurrences.is_empty() {
        return 0.0;
    }
    let covers = Covers { query, within: within_phrases(query.items()), occurrences: &occurrences, at: 0 };
    let (mut rank, mut nearness, mut count, mut before) = (0f64, 0f64, 0f64, 0f64);
    for (start, end) in covers {
        let words = &occurrences[start..=end];
        let inverse: f64 = words.iter().map(|word| 1.0 / f64::from(weights[usize::from(word.place.weight())])).sum();
        let (first, last) = (words[0].place.position(), words[words.len() - 1].place.position());
        let between = words.len() - 1;
        // Behind the highest position all words have the same: half of them are taken for others then.
        let others = usize::from(last - first).checked_sub(between).unwrap_or(between / 2);
        rank += words.len() as f64 / inverse / (1 + others) as f64;
        let middle = f64::from(u32::from(first) + u32::from(last)) / 2.0;
        if count > 0.0 && middle > before {
            nearness += 1.0 / (middle - before);
        }
        before = middle;
        count += 1.0;
    }
    let words = vector.lexemes().len();
    if normalize & normalization::LOG_LENGTH != 0 {
        rank /= ((length(vector) + 1) as f64).ln();
    }
    if normalize & normalization::LENGTH != 0 {
        rank /= length(vector) as f64;
    }
    if normalize & normalization::DISTANCE != 0 && nearness > 0.0 {
        rank /= count / nearness;
    }
    if normalize & normalization::WORDS != 0 {
        rank /= words as f64;
    }
    if normalize & normalization::LOG_WORDS != 0 {
        rank /= ((words + 1) as f64).ln() / 2f64.ln();
    }
    if normalize & normalization::ITSELF != 0 {
        rank /= rank + 1.0;
    }
    rank as f32
}
