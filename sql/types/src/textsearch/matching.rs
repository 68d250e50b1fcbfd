//! Whether a document matches a query, and where.

use std::borrow::Cow;

use super::{
    query::{Item, TsQuery, Word},
    vector::{Lexeme, TsVector},
};

/// Where an operand of a phrase is found.
#[derive(Clone, Debug)]
pub(super) enum Found<'a> {
    Nowhere,
    /// Somewhere, but the document does not say where.
    Somewhere,
    At(Places<'a>),
}

/// Positions of an operand.
#[derive(Clone, Debug, Default)]
pub(super) struct Places<'a> {
    /// In order. The last word's if there are several.
    pub(super) positions: Cow<'a, [u32]>,
    /// Whether it is everywhere but at these positions.
    pub(super) except: bool,
    /// Positions from its first to its last word.
    pub(super) width: u32,
}

impl Places<'_> {
    fn is_somewhere(&self) -> bool {
        self.except || !self.positions.is_empty()
    }
}

/// What a query comes to outside of phrases.
pub(super) trait Outcome<'a> {
    /// A word by its item, wherever it is.
    fn word(&mut self, item: usize) -> Self::Value;
    /// A phrase.
    fn phrase(&mut self, found: Found<'a>) -> Self::Value;
    fn not(&mut self, operand: Self::Value) -> Self::Value;
    fn and(&mut self, left: Self::Value, right: Self::Value) -> Self::Value;
    fn or(&mut self, left: Self::Value, right: Self::Value) -> Self::Value;
    type Value;
    /// Where a phrase's word is.
    fn places(&mut self, item: usize) -> Found<'a>;
}

/// For every item whether it is an operand of a phrase.
pub(super) fn within_phrases(items: &[Item]) -> Vec<bool> {
    let mut within = vec![false; items.len()];
    let mut pending = vec![false];
    for (at, item) in items.iter().enumerate().rev() {
        let inherited = pending.pop().unwrap_or_default();
        within[at] = inherited;
        let operands = inherited || matches!(item, Item::Phrase(_));
        pending.extend(std::iter::repeat_n(operands, item.operands()));
    }
    within
}

/// Evaluates a query; `None` for an empty one. `within` is what [`within_phrases`] says.
pub(super) fn evaluate<'a, O: Outcome<'a>>(items: &[Item], within: &[bool], outcome: &mut O) -> Option<O::Value> {
    let mut values = Vec::new();
    let mut phrases: Vec<Found<'a>> = Vec::new();
    for (at, item) in items.iter().enumerate() {
        crate::interrupt::poll();
        if within[at] || matches!(item, Item::Phrase(_)) {
            let found = match item {
                Item::Word(_) => outcome.places(at),
                Item::Not => negate(phrases.pop()?),
                _ => {
                    let right = phrases.pop()?;
                    combine(item, phrases.pop()?, right)
                }
            };
            if within[at] {
                phrases.push(found)
            } else {
                values.push(outcome.phrase(found))
            }
            continue;
        }
        let value = match item {
            Item::Word(_) => outcome.word(at),
            Item::Not => {
                let operand = values.pop()?;
                outcome.not(operand)
            }
            _ => {
                let right = values.pop()?;
                let left = values.pop()?;
                if matches!(item, Item::And) { outcome.and(left, right) } else { outcome.or(left, right) }
            }
        };
        values.push(value);
    }
    values.pop()
}

fn negate(found: Found<'_>) -> Found<'_> {
    match found {
        Found::Nowhere => Found::At(Places { except: true, ..Places::default() }),
        Found::Somewhere => Found::Somewhere,
        Found::At(places) => {
            let places = Places { except: !places.except, ..places };
            if places.is_somewhere() { Found::At(places) } else { Found::Nowhere }
        }
    }
}

/// Joins operands within a phrase. Positions of the narrower one count from its end.
fn combine<'a>(item: &Item, left: Found<'a>, right: Found<'a>) -> Found<'a> {
    let is_or = matches!(item, Item::Or);
    let (left, right) = match (left, right) {
        (Found::Nowhere, Found::Nowhere) => return Found::Nowhere,
        (Found::Nowhere, _) | (_, Found::Nowhere) if !is_or => return Found::Nowhere,
        (Found::Somewhere, _) | (_, Found::Somewhere) => return Found::Somewhere,
        (Found::At(left), Found::At(right)) => (left, right),
        (Found::At(left), Found::Nowhere) => (left, Places::default()),
        (Found::Nowhere, Found::At(right)) => (Places::default(), right),
    };
    let widest = left.width.max(right.width);
    let (width, left_by, right_by) = match item {
        Item::Phrase(distance) => {
            let distance = u32::from(*distance);
            (distance + left.width + right.width, distance + right.width, 0)
        }
        _ => (widest, widest - left.width, widest - right.width),
    };
    // Positions only in the left one, only in the right one, in both.
    let (emit, except) = match (is_or, left.except, right.except) {
        (false, false, false) => ([false, false, true], false),
        (false, true, false) => ([false, true, false], false),
        (false, false, true) => ([true, false, false], false),
        (false, true, true) => ([true, true, true], true),
        (true, false, false) => ([true, true, true], false),
        (true, true, false) => ([true, false, false], true),
        (true, false, true) => ([false, true, false], true),
        (true, true, true) => ([false, false, true], true),
    };
    let positions = merge(&left.positions, left_by, &right.positions, right_by, emit);
    let places = Places { positions: positions.into(), except, width };
    if places.is_somewhere() { Found::At(places) } else { Found::Nowhere }
}

/// Merges two lists in order; `emit` says which positions stay: those only on the left, only on the right, on both sides.
fn merge(left: &[u32], left_by: u32, right: &[u32], right_by: u32, emit: [bool; 3]) -> Vec<u32> {
    let mut merged = Vec::new();
    let mut left = left.iter().map(|position| position + left_by).peekable();
    let mut right = right.iter().map(|position| position + right_by).peekable();
    loop {
        let (position, side) = match (left.peek().copied(), right.peek().copied()) {
            (None, None) => return merged,
            (Some(a), Some(b)) if a == b => (a, 2),
            (Some(a), Some(b)) if a > b => (b, 1),
            (None, Some(b)) => (b, 1),
            (Some(a), _) => (a, 0),
        };
        if side != 1 {
            left.next();
        }
        if side != 0 {
            right.next();
        }
        if emit[side] {
            merged.push(position);
        }
    }
}

/// A vector that is looked through for words.
struct Vector<'a> {
    vector: &'a TsVector,
    items: &'a [Item],
}

/// Whether a lexeme has a place that a word allows. One without places has.
fn is_allowed(word: &Word, lexeme: &Lexeme) -> bool {
    let allowed = |weight: u8| word.weights & (1 << weight) != 0;
    word.weights == 0 || lexeme.places.is_empty() || lexeme.places.iter().any(|place| allowed(place.weight()))
}

fn positions(word: &Word, lexeme: &Lexeme) -> Vec<u32> {
    let places = lexeme.places.iter();
    let places = places.filter(|place| word.weights == 0 || word.weights & (1 << place.weight()) != 0);
    places.map(|place| u32::from(place.position())).collect()
}

impl<'a> Vector<'a> {
    fn word_of(&self, item: usize) -> Option<&'a Word> {
        match self.items.get(item) {
            Some(Item::Word(word)) => Some(word),
            _ => None,
        }
    }
}

impl<'a> Outcome<'a> for Vector<'a> {
    type Value = bool;

    fn word(&mut self, item: usize) -> bool {
        let Some(word) = self.word_of(item) else { return false };
        match word.prefix {
            true => self.vector.with_prefix(&word.text).any(|lexeme| is_allowed(word, lexeme)),
            false => self.vector.find(&word.text).is_some_and(|lexeme| is_allowed(word, lexeme)),
        }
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
        let Some(word) = self.word_of(item) else { return Found::Nowhere };
        let mut all = Vec::new();
        let found: Vec<&Lexeme> = match word.prefix {
            true => self.vector.with_prefix(&word.text).collect(),
            false => self.vector.find(&word.text).into_iter().collect(),
        };
        for lexeme in found {
            if lexeme.places.is_empty() {
                return Found::Somewhere;
            }
            all.extend(positions(word, lexeme));
        }
        all.sort_unstable();
        all.dedup();
        if all.is_empty() { Found::Nowhere } else { Found::At(Places { positions: all.into(), ..Places::default() }) }
    }
}

/// Whether a document matches a query: `@@`. An empty query matches nothing.
pub fn matches(vector: &TsVector, query: &TsQuery) -> bool {
    let items = query.items();
    evaluate(items, &within_phrases(items), &mut Vector { vector, items }).unwrap_or(false)
}
