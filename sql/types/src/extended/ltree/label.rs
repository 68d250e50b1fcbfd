//! Labels, as paths have them and patterns look for them.

use std::{iter::Peekable, str::Chars};

use sql_error::{SqlError, SqlResult, SqlState};

use crate::case::lower;

/// Characters that a label may have.
const LENGTH_MAX: usize = 255;

pub(super) fn is_part(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// 42601 for the character at a place, counted from one.
pub(super) fn syntax_error(kind: &str, place: usize) -> SqlError {
    SqlError::new(SqlState::SyntaxError, format!("{kind} syntax error at character {place}"))
}

/// 42601 for a text that should go on.
pub(super) fn unexpected_end(kind: &str) -> SqlError {
    SqlError::new(SqlState::SyntaxError, format!("{kind} syntax error")).with_detail("Unexpected end of input.")
}

/// 42622 for a label, which ends before `place`, that is too long.
pub(super) fn check_length(length: usize, place: usize) -> SqlResult<()> {
    if length <= LENGTH_MAX {
        return Ok(());
    }
    let detail = format!("Label length is {length}, must be at most {LENGTH_MAX}, at character {place}.");
    Err(SqlError::new(SqlState::NameTooLong, "label string is too long").with_detail(detail))
}

/// A text that is read character by character.
pub(super) struct Reader<'t> {
    rest: Peekable<Chars<'t>>,
    /// Place of the next character, counted from one.
    pub(super) place: usize,
}

impl<'t> Reader<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        Self { rest: text.chars().peekable(), place: 1 }
    }

    pub(super) fn peek(&mut self) -> Option<char> {
        self.rest.peek().copied()
    }

    /// The next character, if a condition holds for it.
    pub(super) fn take_if(&mut self, wanted: impl Fn(char) -> bool) -> Option<char> {
        let taken = self.rest.next_if(|c| wanted(*c));
        self.place += usize::from(taken.is_some());
        taken
    }

    pub(super) fn take(&mut self, wanted: char) -> bool {
        self.take_if(|c| c == wanted).is_some()
    }

    pub(super) fn take_while(&mut self, wanted: impl Fn(char) -> bool) -> String {
        std::iter::from_fn(|| self.take_if(&wanted)).collect()
    }
}

/// A label that a pattern looks for.
#[derive(Clone, Debug)]
pub(super) struct Wanted {
    text: String,
    /// `@`: case does not count.
    folded: bool,
    /// `*`: the beginning is enough.
    prefix: bool,
    /// `%`: its words, between underscores, are enough, wherever they stand.
    words: bool,
}

impl Wanted {
    /// The label of this text, with the flags that follow.
    pub(super) fn read(text: String, reader: &mut Reader<'_>) -> Self {
        let mut wanted = Self { text, folded: false, prefix: false, words: false };
        while let Some(flag) = reader.take_if(|c| "@*%".contains(c)) {
            match flag {
                '@' => wanted.folded = true,
                '*' => wanted.prefix = true,
                _ => wanted.words = true,
            }
        }
        wanted
    }

    pub(super) fn write(&self, out: &mut String) {
        out.push_str(&self.text);
        let flags = [(self.words, '%'), (self.folded, '@'), (self.prefix, '*')];
        out.extend(flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag));
    }

    /// Whether a label of a path is what is wanted.
    pub(super) fn fits(&self, label: &str) -> bool {
        crate::interrupt::poll();
        if !self.words {
            return self.is_like(&self.text, label);
        }
        words(&self.text).all(|wanted| words(label).any(|word| self.is_like(wanted, word)))
    }

    fn is_like(&self, wanted: &str, found: &str) -> bool {
        let compare = |wanted: &str, found: &str| if self.prefix { found.starts_with(wanted) } else { found == wanted };
        if self.folded { compare(&lower(wanted), &lower(found)) } else { compare(wanted, found) }
    }
}

fn words(label: &str) -> impl Iterator<Item = &str> {
    label.split('_').filter(|word| !word.is_empty())
}
