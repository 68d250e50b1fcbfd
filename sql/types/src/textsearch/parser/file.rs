//! Names of files, and the paths of URLs.

use super::{Found, Kind, Source};

/// Where one is in a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    AfterSlash,
    AfterTilde,
    /// After the dot that a text begins with.
    LeadingDot,
    /// After `/.`.
    Dot,
    TwoDots,
    Name,
    /// After a dot within a name.
    NameDot,
}

impl Place {
    /// Where a character leads.
    fn after(self, c: char) -> Option<Self> {
        match (c, self) {
            ('.', Self::AfterSlash) => Some(Self::Dot),
            ('.', Self::Dot | Self::LeadingDot) => Some(Self::TwoDots),
            ('.', Self::Name) => Some(Self::NameDot),
            ('/', Self::AfterTilde | Self::LeadingDot | Self::Dot | Self::TwoDots | Self::Name) => {
                Some(Self::AfterSlash)
            }
            ('~', Self::AfterSlash) => Some(Self::AfterTilde),
            ('-', Self::Name) => Some(Self::Name),
            (_, Self::LeadingDot | Self::TwoDots) => None,
            ('a'..='z' | 'A'..='Z' | '0'..='9' | '_', _) => Some(Self::Name),
            _ => None,
        }
    }
}

/// Reads on in a path.
pub(super) fn read(source: Source<'_>, mut at: usize, mut place: Place) -> Option<Found> {
    let file = |end: usize| Some(Found::new(Kind::File, end));
    let mut possible = None;
    loop {
        let c = source.at(at);
        let next = c.and_then(|c| place.after(c));
        match (place, next) {
            (Place::Name, None) => return file(at),
            (Place::TwoDots, None) if c.is_none_or(char::is_whitespace) => return file(at),
            (Place::Name | Place::TwoDots, Some(Place::NameDot | Place::AfterSlash)) => possible = file(at),
            _ => {}
        }
        match next {
            Some(next) => place = next,
            None => return possible,
        }
        at += 1;
    }
}

/// Where a URL's path ends: at a blank or a character that no URL has.
pub(super) fn end_of_path(source: Source<'_>, at: usize) -> usize {
    source.skip(at, |c| c.is_ascii_graphic() && !matches!(c, '"' | '<' | '>' | '\\' | '^' | '`' | '{' | '|' | '}'))
}
