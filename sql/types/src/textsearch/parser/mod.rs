//! The default parser: cuts a text into words, numbers, addresses and what lies between them.
//!
//! A token is the first that its beginning allows, in a fixed order: `a.b-c.com` is a host before `a` is a word. Each
//! kind of token reads ahead as long as it can and remembers where it could have ended. A compound token is handed out
//! whole and then once more in parts: `foo-bar`, `foo`, `-`, `bar`, and `host/path`, `host`, `/path`.
//!
//! No part calls itself, so a text of any length is read on a small stack.

mod address;
mod file;
mod kind;
mod markup;
mod number;
mod source;
mod word;

pub use kind::Kind;
use source::{Source, is_joiner, is_letter, is_word_character};

/// A piece of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token<'a> {
    /// What it is.
    pub kind: Kind,
    /// Its characters.
    pub text: &'a str,
}

/// What the next token may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    /// Anything.
    Any,
    /// The host of the URL before.
    Host,
    /// The path of the URL before.
    Path,
    /// Parts of the compound word before.
    Parts,
    /// A number without the sign before it.
    Number,
}

/// Where a token ends, what it is and what comes after it.
#[derive(Clone, Copy, Debug)]
struct Found {
    kind: Kind,
    end: usize,
    next: Mode,
}

impl Found {
    fn new(kind: Kind, end: usize) -> Self {
        let next = match kind {
            Kind::Url => Mode::Host,
            Kind::AsciiCompound | Kind::Compound | Kind::NumberCompound => Mode::Parts,
            _ => Mode::Any,
        };
        Self { kind, end, next }
    }
}

/// The tokens of a text.
#[derive(Debug)]
pub struct Parser<'a> {
    source: Source<'a>,
    at: usize,
    mode: Mode,
    /// Within `<script>` or `<style>`, whose text is blank.
    hidden: bool,
    /// Whether a comment that begins later may have an end.
    comments: bool,
}

impl<'a> Parser<'a> {
    /// Reads from the beginning of a text.
    pub fn new(text: &'a str) -> Self {
        Self { source: Source(text), at: 0, mode: Mode::Any, hidden: false, comments: true }
    }

    fn find(&mut self) -> Option<Found> {
        let (source, at) = (self.source, self.at);
        let first = source.at(at)?;
        match self.mode {
            Mode::Path => return Some(Found::new(Kind::UrlPath, file::end_of_path(source, at + first.len_utf8()))),
            Mode::Parts => {
                if let Some(found) = word::part(source, at) {
                    return Some(found);
                }
            }
            Mode::Number => return Some(number::unsigned(source, at, false)),
            Mode::Any | Mode::Host => {}
        }
        let in_url = self.mode == Mode::Host;
        let found = match first {
            '<' => self.tag(),
            _ if self.hidden => None,
            'a'..='z' | 'A'..='Z' => Some(word::ascii(source, at, in_url)),
            _ if is_letter(first) => Some(word::any(source, at, in_url)),
            '0'..='9' => Some(number::unsigned(source, at, in_url)),
            '-' | '+' => number::signed(source, at),
            '&' => markup::entity(source, at + 1).map(|end| Found::new(Kind::Entity, end)),
            '~' => file::read(source, at + 1, file::Place::AfterTilde),
            '/' => file::read(source, at + 1, file::Place::AfterSlash),
            '.' => file::read(source, at + 1, file::Place::LeadingDot),
            _ => None,
        };
        Some(found.unwrap_or_else(|| self.blank(at + first.len_utf8())))
    }

    fn tag(&mut self) -> Option<Found> {
        if self.source.rest(self.at).starts_with("<!--") {
            let end = self.comments.then(|| self.source.rest(self.at + 4).find("-->")).flatten();
            self.comments &= end.is_some();
            return end.map(|length| Found::new(Kind::Tag, self.at + 4 + length + 3));
        }
        let tag = markup::tag(self.source, self.at);
        if let Some(hides) = tag.hides {
            self.hidden = hides;
        }
        tag.end.map(|end| Found::new(Kind::Tag, end))
    }

    /// What is between other tokens.
    fn blank(&self, mut at: usize) -> Found {
        while let Some(c) = self.source.at(at) {
            let ends = c == '<' || !self.hidden && (matches!(c, '-' | '+' | '&' | '/') || is_word_character(c));
            if ends {
                break;
            }
            at += c.len_utf8();
        }
        Found::new(Kind::Blank, at)
    }
}

impl<'a> Iterator for Parser<'a> {
    type Item = Token<'a>;

    fn next(&mut self) -> Option<Token<'a>> {
        crate::interrupt::poll();
        let found = self.find()?;
        let text = self.source.between(self.at, found.end);
        self.mode = found.next;
        if !found.kind.is_whole() {
            self.at = found.end;
        }
        Some(Token { kind: found.kind, text })
    }
}

#[cfg(test)]
mod tests;
