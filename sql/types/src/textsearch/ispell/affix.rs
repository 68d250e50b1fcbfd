//! Affixes: what words get at their beginning or end, and how it is taken off again.

use std::{collections::HashMap, sync::OnceLock};

use regex::Regex;

use super::flags::Role;

/// What a word must look like without its affix.
#[derive(Debug)]
pub(super) enum Mask {
    /// Anything.
    Any,
    /// A character for each place.
    Places(Vec<Place>),
    /// A regular expression, compiled when it is first needed: there may be thousands.
    Pattern(String, OnceLock<Option<Regex>>),
}

/// Which characters may stand in a place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Place {
    chars: Vec<char>,
    negated: bool,
}

impl Place {
    fn takes(&self, c: char) -> bool {
        self.chars.contains(&c) != self.negated
    }
}

impl Mask {
    /// Reads a mask: characters, `.` for any, `[abc]` and `[^abc]`. What has more to it is a regular expression.
    pub(super) fn read(text: &str, is_suffix: bool) -> Self {
        if matches!(text, "" | ".") {
            return Self::Any;
        }
        match places(text) {
            Some(places) => Self::Places(places),
            None => {
                let pattern = if is_suffix { format!("(?:{text})$") } else { format!("^(?:{text})") };
                Self::Pattern(pattern, OnceLock::new())
            }
        }
    }

    fn fits(&self, word: &str, is_suffix: bool) -> bool {
        match self {
            Self::Any => true,
            Self::Places(places) => {
                let count = word.chars().count();
                let skipped = if is_suffix { count.saturating_sub(places.len()) } else { 0 };
                count >= places.len() && places.iter().zip(word.chars().skip(skipped)).all(|(place, c)| place.takes(c))
            }
            Self::Pattern(pattern, compiled) => {
                let regex = compiled.get_or_init(|| crate::interrupt::unwatched(|| Regex::new(pattern).ok()));
                regex.as_ref().is_some_and(|regex| regex.is_match(word))
            }
        }
    }
}

/// The places of a simple mask.
fn places(text: &str) -> Option<Vec<Place>> {
    let mut places = Vec::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        places.push(match c {
            '.' => Place { chars: Vec::new(), negated: true },
            '[' => {
                let negated = chars.next_if_eq(&'^').is_some();
                let mut set = Vec::new();
                loop {
                    match chars.next()? {
                        ']' => break,
                        '-' | '[' | '\\' => return None,
                        c => set.push(c),
                    }
                }
                Place { chars: set, negated }
            }
            c if c.is_alphabetic() || matches!(c, '\'' | '-') => Place { chars: vec![c], negated: false },
            _ => return None,
        });
    }
    Some(places)
}

/// A rule: a word of the dictionary loses `removed` and gets `added`.
#[derive(Debug)]
pub(super) struct Affix {
    /// Words with this flag take it.
    pub(super) flag: Box<str>,
    pub(super) added: Box<str>,
    pub(super) removed: Box<str>,
    pub(super) mask: Mask,
    /// It goes together with one at the other end of the word.
    pub(super) crosses: bool,
    pub(super) role: Role,
}

impl Affix {
    /// Whether a part of a compound may have it; `part` says which part, and nothing outside of compounds.
    fn may_be_in(&self, part: Role, is_suffix: bool) -> bool {
        if part == Role::default() {
            return !self.role.has(Role::ONLY);
        }
        let inner =
            part.has(Role::MIDDLE) || (part.has(Role::FIRST) && is_suffix) || (part.has(Role::LAST) && !is_suffix);
        !self.role.has(Role::FORBIDDEN) && (!inner || self.role.has(part))
    }

    /// A word without this suffix, and how much of it is left as it was.
    pub(super) fn without_suffix(&self, word: &str, part: Role) -> Option<(String, usize)> {
        let kept = word.strip_suffix(&*self.added).filter(|_| self.may_be_in(part, true))?;
        let base = [kept, &*self.removed].concat();
        self.mask.fits(&base, true).then_some((base, kept.len()))
    }

    /// A word without this prefix. Of a word that has lost a suffix something else must be left than the two.
    pub(super) fn without_prefix(&self, word: &str, part: Role, kept: Option<usize>) -> Option<String> {
        let rest = word.strip_prefix(&*self.added).filter(|_| self.may_be_in(part, false))?;
        if kept.is_some_and(|kept| kept + self.removed.len() <= self.added.len()) {
            return None;
        }
        let base = [&*self.removed, rest].concat();
        self.mask.fits(&base, false).then_some(base)
    }
}

/// Affixes of one end by what they add.
#[derive(Debug, Default)]
pub(super) struct Affixes {
    by_text: HashMap<Box<str>, Vec<Affix>>,
    /// Bytes of the longest.
    longest: usize,
}

impl Affixes {
    pub(super) fn add(&mut self, affix: Affix) {
        self.longest = self.longest.max(affix.added.len());
        self.by_text.entry(affix.added.clone()).or_default().push(affix);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Affix> {
        self.by_text.values().flatten()
    }

    /// Those that a word may have at its end, the shortest first.
    pub(super) fn suffixes_of<'a>(&'a self, word: &'a str) -> impl Iterator<Item = &'a Affix> {
        let from = word.len().saturating_sub(self.longest);
        let places = (from..=word.len()).rev().filter(move |at| word.is_char_boundary(*at));
        places.filter_map(move |at| self.by_text.get(&word[at..])).flatten()
    }

    /// Those that a word may have at its beginning, the shortest first.
    pub(super) fn prefixes_of<'a>(&'a self, word: &'a str) -> impl Iterator<Item = &'a Affix> {
        let places = (0..=word.len().min(self.longest)).filter(move |at| word.is_char_boundary(*at));
        places.filter_map(move |at| self.by_text.get(&word[..at])).flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fits(mask: &str, word: &str, is_suffix: bool) -> bool {
        Mask::read(mask, is_suffix).fits(word, is_suffix)
    }

    #[test]
    fn masks_are_about_the_end_or_the_beginning() {
        assert!(fits("[^aeiou]y", "sky", true) && !fits("[^aeiou]y", "boy", true));
        assert!(fits("b.", "bat", false) && !fits("b.", "b", false));
        assert!(fits("k{1}", "book", true) && !fits("k{1}", "boot", true));
        assert!(fits(".", "", true));
    }
}
