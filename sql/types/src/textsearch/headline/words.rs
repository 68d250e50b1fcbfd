//! The words of a text with the words of the query that they are, and the parts that match it.

use sql_error::SqlResult;

use crate::textsearch::{
    configuration::Configuration,
    lexed::Lexed,
    matching::{Found, Outcome, Places, evaluate, within_phrases},
    parser::Kind,
    query::{Item, TsQuery},
    vector::POSITION_MAX,
};

/// A token of a text.
#[derive(Clone, Copy, Debug)]
pub(super) struct Word<'a> {
    pub(super) kind: Kind,
    pub(super) text: &'a str,
    /// The query's word that it is.
    pub(super) item: Option<usize>,
    /// Whether it stands here once more, for another word of the query.
    pub(super) repeated: bool,
    position: u32,
}

impl Word<'_> {
    /// Whether it counts among the words of a headline.
    pub(super) fn counts(&self) -> bool {
        !self.kind.is_whole() && !matches!(self.kind, Kind::Blank | Kind::Tag)
    }

    pub(super) fn is_tag(&self) -> bool {
        self.kind == Kind::Tag
    }

    pub(super) fn is_wanted(&self) -> bool {
        self.item.is_some() && !self.repeated
    }

    /// Whether a headline looks odd that begins or ends here.
    fn is_minor(&self, short: usize) -> bool {
        use crate::textsearch::parser::Kind::{Decimal, Entity, Protocol, Scientific, Signed, Unsigned, Version};
        let is_number = matches!(self.kind, Decimal | Scientific | Signed | Unsigned | Version);
        !self.counts() || is_number || matches!(self.kind, Entity | Protocol) || self.text.len() <= short
    }
}

/// The words of a text.
#[derive(Debug)]
pub(super) struct Words<'a> {
    words: Vec<Word<'a>>,
    query: &'a TsQuery,
    within: Vec<bool>,
    short: usize,
}

/// Words from one on to another, as an operand of the query sees them.
struct Part<'w, 'a>(&'w [Word<'a>]);

impl Part<'_, '_> {
    fn positions(&self, item: usize) -> Vec<u32> {
        let mut positions: Vec<u32> =
            self.0.iter().filter(|word| word.item == Some(item)).map(|word| word.position).collect();
        positions.dedup();
        positions
    }

    fn find<'f>(&self, item: usize) -> Found<'f> {
        let positions = self.positions(item);
        if positions.is_empty() {
            return Found::Nowhere;
        }
        Found::At(Places { positions: positions.into(), ..Places::default() })
    }
}

/// Whether a part matches.
struct Matches<'w, 'a>(Part<'w, 'a>);

impl<'f> Outcome<'f> for Matches<'_, '_> {
    type Value = bool;

    fn word(&mut self, item: usize) -> bool {
        self.0.0.iter().any(|word| word.item == Some(item))
    }

    fn phrase(&mut self, found: Found<'f>) -> bool {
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

    fn places(&mut self, item: usize) -> Found<'f> {
        self.0.find(item)
    }
}

/// Notes for a token which words of the query its lexeme is. For all but the first the token is there once more.
fn find_items(words: &mut Vec<Word<'_>>, first: usize, query: &TsQuery, (lexeme, position): (&str, u32)) {
    let is_meant = |item: &Item| match item {
        Item::Word(word) if word.prefix => lexeme.starts_with(&*word.text),
        Item::Word(word) => lexeme == &*word.text,
        _ => false,
    };
    // A query's items are numbered from its last one on, as PostgreSQL stores them.
    for (at, _) in query.items().iter().enumerate().rev().filter(|(_, item)| is_meant(item)) {
        let repeated = words[first].item.is_some();
        let found = Word { item: Some(at), repeated, position, ..words[first] };
        if repeated { words.push(found) } else { words[first] = found }
    }
}

impl<'a> Words<'a> {
    /// Reads a text.
    pub(super) fn read(
        configuration: &Configuration,
        text: &'a str,
        query: &'a TsQuery,
        short: usize,
    ) -> SqlResult<Self> {
        let mut words: Vec<Word<'a>> = Vec::new();
        let mut position = 0u32;
        configuration.read(text, &mut |tokens, lexed| {
            position = (position + u32::from(lexed.is_some())).min(u32::from(POSITION_MAX));
            let normals = lexed.map_or_else(Vec::new, Lexed::into_normals);
            for token in tokens {
                let first = words.len();
                words.push(Word { kind: token.kind, text: token.text, item: None, repeated: false, position: 0 });
                let mut place = position;
                for normal in &normals {
                    crate::interrupt::poll();
                    place += u32::from(normal.moves);
                    find_items(&mut words, first, query, (normal.text.as_str(), place));
                }
            }
            position += normals.iter().map(|normal| u32::from(normal.moves)).sum::<u32>();
        })?;
        Ok(Self { words, query, within: within_phrases(query.items()), short })
    }

    pub(super) fn len(&self) -> usize {
        self.words.len()
    }

    pub(super) fn iter(&self) -> std::slice::Iter<'_, Word<'a>> {
        self.words.iter()
    }

    pub(super) fn get(&self, at: usize) -> Option<&Word<'a>> {
        self.words.get(at)
    }

    pub(super) fn counts(&self, at: usize) -> bool {
        self.words[at].counts()
    }

    pub(super) fn is_wanted(&self, at: usize) -> bool {
        self.words[at].is_wanted()
    }

    /// Whether no headline should begin or end here.
    pub(super) fn is_bad_end(&self, at: usize) -> bool {
        let word = &self.words[at];
        word.is_minor(self.short) && !word.is_wanted()
    }

    /// Words that count up to a number of them, from the first on: where they end.
    pub(super) fn beginning(&self, count: usize) -> usize {
        let mut left = count;
        let is_over = |word: &Word<'_>| {
            let over = left == 0;
            left -= usize::from(!over && word.counts());
            over
        };
        self.words.iter().position(is_over).unwrap_or(self.words.len())
    }

    /// Parts that match the query, from left to right: for every word of the query the shortest that begins with it. None
    /// has more than so many tokens.
    pub(super) fn covers(&self, longest: usize) -> Vec<(usize, usize)> {
        let items = self.query.items();
        let wanted: Vec<usize> = (0..self.words.len()).filter(|at| self.words[*at].item.is_some()).collect();
        let mut covers = Vec::new();
        for (number, first) in wanted.iter().enumerate() {
            let matches = |last: &&usize| {
                evaluate(items, &self.within, &mut Matches(Part(&self.words[*first..=**last]))).unwrap_or(false)
            };
            let mut within = wanted[number..].iter().take_while(|last| **last - first < longest);
            covers.extend(within.find(matches).map(|last| (*first, *last)));
        }
        covers
    }
}
