//! The text that is parsed, and what its characters are.

/// A text that can be read from any place on.
#[derive(Clone, Copy, Debug)]
pub(super) struct Source<'a>(pub(super) &'a str);

impl<'a> Source<'a> {
    /// The character at an offset; `None` at the end.
    #[inline]
    pub(super) fn at(self, at: usize) -> Option<char> {
        self.rest(at).chars().next()
    }

    /// Everything from an offset on.
    #[inline]
    pub(super) fn rest(self, at: usize) -> &'a str {
        self.0.get(at..).unwrap_or("")
    }

    pub(super) fn between(self, from: usize, to: usize) -> &'a str {
        self.0.get(from..to).unwrap_or("")
    }

    /// Where characters of a kind end.
    pub(super) fn skip(self, at: usize, is: impl Fn(char) -> bool) -> usize {
        let rest = self.rest(at);
        at + rest.find(|c| !is(c)).unwrap_or(rest.len())
    }

    /// Where digits end.
    pub(super) fn skip_digits(self, at: usize) -> usize {
        self.skip(at, |c| c.is_ascii_digit())
    }

    pub(super) fn is_digit(self, at: usize) -> bool {
        self.at(at).is_some_and(|c| c.is_ascii_digit())
    }
}

/// Whether a character, though no letter, does not end a word.
pub(super) use crate::regex::is_mark as is_joiner;

pub(super) fn is_letter(c: char) -> bool {
    c.is_alphabetic() || !c.is_ascii() && c.is_numeric()
}

pub(super) fn is_word_character(c: char) -> bool {
    c.is_ascii_digit() || is_letter(c)
}
