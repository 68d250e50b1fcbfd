//! Numbers and versions.

use super::{Found, Kind, Mode, Source, address, file, is_joiner, is_letter, word};

/// A number without a sign, or a word or an address that begins with digits.
pub(super) fn unsigned(source: Source<'_>, at: usize, in_url: bool) -> Found {
    let end = source.skip_digits(at);
    let found = match source.at(end) {
        Some('.') => address::read(source, end + 1, address::Place::AfterDot, in_url)
            .or_else(|| source.is_digit(end + 1).then(|| fraction(source, end + 1))),
        Some(c @ ('a'..='z' | 'A'..='Z')) => scientific(source, c, end)
            .or_else(|| address::read(source, end + 1, address::Place::Label, in_url))
            .or_else(|| Some(word::with_digits(source, end, in_url))),
        Some(c) if is_letter(c) || is_joiner(c) => Some(word::with_digits(source, end, in_url)),
        Some('-' | '_') => address::read(source, end + 1, address::Place::AfterHyphen, in_url),
        Some('@') if !in_url => word::email(source, end + 1),
        Some('/') => file::read(source, end + 1, file::Place::AfterSlash),
        _ => None,
    };
    found.unwrap_or_else(|| Found::new(Kind::Unsigned, end))
}

/// What follows the decimal point; a second point makes it a version.
fn fraction(source: Source<'_>, at: usize) -> Found {
    let mut end = source.skip_digits(at);
    let mut kind = Kind::Decimal;
    while source.at(end) == Some('.') && source.is_digit(end + 1) {
        end = source.skip_digits(end + 1);
        kind = Kind::Version;
    }
    match source.at(end).filter(|_| kind == Kind::Decimal) {
        Some(c) => scientific(source, c, end).unwrap_or_else(|| Found::new(kind, end)),
        None => Found::new(kind, end),
    }
}

/// A number with a sign. The sign of a version is no part of it.
pub(super) fn signed(source: Source<'_>, at: usize) -> Option<Found> {
    if !source.is_digit(at + 1) {
        return None;
    }
    let mut end = source.skip_digits(at + 1);
    let mut kind = Kind::Signed;
    if source.at(end) == Some('.') && source.is_digit(end + 1) {
        end = source.skip_digits(end + 1);
        kind = Kind::Decimal;
        if source.at(end) == Some('.') && source.is_digit(end + 1) {
            return Some(Found { kind: Kind::Blank, end: at + 1, next: Mode::Number });
        }
    }
    let scientific = source.at(end).and_then(|c| scientific(source, c, end));
    scientific.or_else(|| Some(Found::new(kind, end)))
}

fn scientific(source: Source<'_>, c: char, at: usize) -> Option<Found> {
    let end = matches!(c, 'e' | 'E').then(|| exponent(source, at + 1)).flatten();
    end.map(|end| Found::new(Kind::Scientific, end))
}

/// The end of an exponent.
pub(super) fn exponent(source: Source<'_>, at: usize) -> Option<usize> {
    let at = if matches!(source.at(at), Some('+' | '-')) { at + 1 } else { at };
    source.is_digit(at).then(|| source.skip_digits(at))
}
