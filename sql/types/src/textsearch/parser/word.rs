//! Words, and words joined by hyphens.

use super::{Found, Kind, Mode, Source, address, file, is_joiner, is_letter, is_word_character};

/// What begins with an ASCII letter.
pub(super) fn ascii(source: Source<'_>, at: usize, in_url: bool) -> Found {
    let end = source.skip(at, |c| c.is_ascii_alphabetic());
    let after = end + 1;
    let found = match source.at(end) {
        Some('.') => address::read(source, after, address::Place::AfterDot, in_url)
            .or_else(|| file::read(source, after, file::Place::NameDot)),
        Some('-') => address::read(source, after, address::Place::AfterHyphen, in_url)
            .or_else(|| compound(source, after, Kind::AsciiCompound)),
        Some('_') => address::read(source, after, address::Place::AfterHyphen, in_url),
        Some('@') if !in_url => email(source, after),
        Some(':') if source.rest(after).starts_with("//") => Some(Found::new(Kind::Protocol, after + 2)),
        Some('/') => file::read(source, after, file::Place::AfterSlash),
        Some('0'..='9') => address::read(source, after, address::Place::Label, in_url)
            .or_else(|| Some(with_digits(source, end, in_url))),
        Some(c) if is_letter(c) || is_joiner(c) => Some(any(source, end, in_url)),
        _ => None,
    };
    found.unwrap_or_else(|| Found::new(Kind::AsciiWord, end))
}

pub(super) fn email(source: Source<'_>, at: usize) -> Option<Found> {
    address::domain(source, at).map(|end| Found::new(Kind::Email, end))
}

/// A word of any letters.
pub(super) fn any(source: Source<'_>, at: usize, in_url: bool) -> Found {
    let end = source.skip(at, |c| is_letter(c) || is_joiner(c));
    let found = match source.at(end) {
        Some('0'..='9') => Some(with_digits(source, end, in_url)),
        Some('-') => compound(source, end + 1, Kind::Compound),
        _ => None,
    };
    found.unwrap_or_else(|| Found::new(Kind::Word, end))
}

/// A word with digits.
pub(super) fn with_digits(source: Source<'_>, at: usize, in_url: bool) -> Found {
    let end = source.skip(at, |c| is_word_character(c) || is_joiner(c));
    let after = end + 1;
    let found = match source.at(end) {
        Some('@') if !in_url => email(source, after),
        Some('/') => file::read(source, after, file::Place::AfterSlash),
        Some('.') => file::read(source, after, file::Place::NameDot),
        Some('-') => compound(source, after, Kind::NumberCompound),
        _ => None,
    };
    found.unwrap_or_else(|| Found::new(Kind::NumberWord, end))
}

/// Reads the part of a compound from its first character on; the kind it is together with what came before.
fn joined(source: Source<'_>, at: usize, before: Kind) -> Option<(Kind, usize)> {
    let first = source.at(at)?;
    if first.is_ascii_digit() {
        let end = source.skip_digits(at);
        source.at(end).filter(|c| is_letter(*c) || is_joiner(*c))?;
    } else if !is_letter(first) {
        return None;
    }
    let end = source.skip(at, |c| is_word_character(c) || is_joiner(c));
    let part = source.between(at, end);
    let kind = if before == Kind::NumberCompound || part.contains(|c: char| c.is_ascii_digit()) {
        Kind::NumberCompound
    } else if before == Kind::AsciiCompound && part.is_ascii() {
        Kind::AsciiCompound
    } else {
        Kind::Compound
    };
    Some((kind, end))
}

/// Words joined by hyphens, after the first of these.
fn compound(source: Source<'_>, at: usize, first: Kind) -> Option<Found> {
    let (mut kind, mut end) = joined(source, at, first)?;
    while source.at(end) == Some('-')
        && let Some(longer) = joined(source, end + 1, kind)
    {
        (kind, end) = longer;
    }
    Some(Found::new(kind, end))
}

/// A part of a compound that has been handed out already, or the hyphen before one.
pub(super) fn part(source: Source<'_>, at: usize) -> Option<Found> {
    let found = |kind: Kind, end: usize| Some(Found { kind, end, next: Mode::Parts });
    if source.at(at) == Some('-') {
        source.at(at + 1).filter(|c| is_word_character(*c) || is_joiner(*c))?;
        return found(Kind::Blank, at + 1);
    }
    let (kind, end) = joined(source, at, Kind::AsciiCompound)?;
    let kind = match kind {
        Kind::AsciiCompound => Kind::AsciiPart,
        Kind::Compound => Kind::Part,
        _ => Kind::NumberPart,
    };
    found(kind, end)
}
