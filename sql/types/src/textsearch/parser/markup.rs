//! Tags and entities.

use super::{Source, is_word_character};

/// A tag that may have been found.
#[derive(Debug, Default)]
pub(super) struct Tag {
    pub(super) end: Option<usize>,
    /// Whether what follows is hidden, if the tag's name says.
    pub(super) hides: Option<bool>,
}

/// Reads a tag from its `<` on.
pub(super) fn tag(source: Source<'_>, start: usize) -> Tag {
    let is_first = |c: char| c.is_ascii_alphabetic();
    match source.at(start + 1) {
        Some('/') if source.at(start + 2).is_some_and(is_first) => named(source, start, start + 3),
        Some('!') if matches!(source.at(start + 2), Some('d' | 'D')) => plain(source, start + 3),
        Some('?') if source.at(start + 2) == Some('x') => plain(source, start + 3),
        Some(c) if is_first(c) || matches!(c, ':' | '_') => named(source, start, start + 2),
        _ => Tag::default(),
    }
}

fn plain(source: Source<'_>, at: usize) -> Tag {
    Tag { end: attributes(source, at), hides: None }
}

fn named(source: Source<'_>, start: usize, at: usize) -> Tag {
    let at = source.skip(at, |c| is_word_character(c) || matches!(c, ':' | '_' | '.' | '-'));
    let hides = match source.between(start, at).to_ascii_lowercase().as_str() {
        "<script" | "<style" => Some(true),
        "</script" | "</style" => Some(false),
        _ => None,
    };
    match source.at(at) {
        Some('>') => Tag { end: Some(at + 1), hides },
        Some('/') => Tag { end: source.rest(at).starts_with("/>").then_some(at + 2), hides: None },
        Some(c) if c.is_whitespace() => Tag { end: attributes(source, at + c.len_utf8()), hides },
        _ => Tag::default(),
    }
}

/// What may follow a tag's name, up to its `>`.
fn attributes(source: Source<'_>, mut at: usize) -> Option<usize> {
    loop {
        let c = source.at(at)?;
        at += c.len_utf8();
        match c {
            '>' => return Some(at),
            '\'' | '"' => at = quoted(source, at, c)?,
            'a'..='z' | 'A'..='Z' | '0'..='9' => {}
            '=' | '-' | '_' | '#' | '/' | ':' | '.' | '&' | '?' | '%' | '~' => {}
            _ if c.is_whitespace() => {}
            _ => return None,
        }
    }
}

/// The end of a quoted value, in which a backslash stands before any character.
fn quoted(source: Source<'_>, mut at: usize, quote: char) -> Option<usize> {
    loop {
        let c = source.at(at)?;
        at += c.len_utf8();
        if c == quote {
            return Some(at);
        }
        if c == '\\' {
            at += source.at(at)?.len_utf8();
        }
    }
}

/// The end of an entity, read from after its `&` on.
pub(super) fn entity(source: Source<'_>, at: usize) -> Option<usize> {
    let from = match source.at(at)? {
        '#' if matches!(source.at(at + 1), Some('x' | 'X')) => {
            some(at + 2, source.skip(at + 2, |c| c.is_ascii_hexdigit()))
        }
        '#' => some(at + 1, source.skip_digits(at + 1)),
        'a'..='z' | 'A'..='Z' | ':' | '_' => {
            Some(source.skip(at + 1, |c| is_word_character(c) || matches!(c, ':' | '_' | '.' | '-')))
        }
        _ => None,
    }?;
    (source.at(from) == Some(';')).then_some(from + 1)
}

/// The end of what has at least one character.
fn some(start: usize, end: usize) -> Option<usize> {
    (end > start).then_some(end)
}
