//! Hosts, URLs and e-mail addresses.

use super::{Found, Kind, Mode, Source, file, number};

/// No lexeme is longer. Without a bound, each word of `a_a_a…` would be read to the end of the text.
const NAME_BYTES_MAX: usize = 2048;

/// Where one is in a host's name. It ends in a domain: two letters or more after a dot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    Label,
    /// After a hyphen or an underscore.
    AfterHyphen,
    AfterDot,
    /// After the first letter after a dot.
    FirstLetter,
    Domain,
}

impl Place {
    /// Where a character leads.
    fn after(self, c: char) -> Option<Self> {
        match (c, self) {
            ('a'..='z' | 'A'..='Z', Self::AfterDot) => Some(Self::FirstLetter),
            ('a'..='z' | 'A'..='Z', Self::FirstLetter | Self::Domain) => Some(Self::Domain),
            ('a'..='z' | 'A'..='Z' | '0'..='9', _) => Some(Self::Label),
            ('.', Self::Label | Self::FirstLetter | Self::Domain) => Some(Self::AfterDot),
            ('-' | '_', Self::Label | Self::FirstLetter | Self::Domain) => Some(Self::AfterHyphen),
            _ => None,
        }
    }
}

/// Reads on in a host's name. The host of a URL that has been handed out already ends before its path.
pub(super) fn read(source: Source<'_>, mut at: usize, mut place: Place, mut in_url: bool) -> Option<Found> {
    let host = |end: usize, in_url: bool| Found {
        kind: Kind::Host,
        end,
        next: if in_url && source.at(end).is_some() { Mode::Path } else { Mode::Any },
    };
    let mut possible = None;
    for _ in 0..NAME_BYTES_MAX {
        let c = source.at(at);
        let next = c.and_then(|c| place.after(c));
        if c == Some('@') && !matches!(place, Place::AfterDot | Place::AfterHyphen) {
            if !in_url && let Some(end) = domain(source, at + 1) {
                return Some(Found::new(Kind::Email, end));
            }
            in_url = false;
        }
        if place == Place::Domain {
            match c {
                Some(':') if source.is_digit(at + 1) => {
                    return Some(
                        finish(source, source.skip_digits(at + 1), in_url)
                            .unwrap_or_else(|| host(source.skip_digits(at + 1), in_url)),
                    );
                }
                Some('/') if !in_url => return finish(source, at, in_url).or_else(|| Some(host(at, in_url))),
                Some('.' | '-' | '_') => possible = Some(host(at, in_url)),
                _ if next.is_none() => return Some(host(at, in_url)),
                _ => {}
            }
        }
        match next {
            Some(next) => place = next,
            None => return possible,
        }
        at += 1;
    }
    possible
}

/// A host with the path after it, which is more than its slash.
fn finish(source: Source<'_>, at: usize, in_url: bool) -> Option<Found> {
    if in_url || source.at(at) != Some('/') {
        return None;
    }
    let end = file::end_of_path(source, at + 1);
    (end > at + 1).then(|| Found::new(Kind::Url, end))
}

/// The end of an e-mail address's host.
pub(super) fn domain(source: Source<'_>, start: usize) -> Option<usize> {
    let letters = source.skip(start, |c| c.is_ascii_alphabetic());
    let (at, digits) = match letters == start {
        true => (source.skip_digits(start), true),
        false => (letters, false),
    };
    if at == start {
        return None;
    }
    let place = match source.at(at)? {
        '.' => Place::AfterDot,
        '-' | '_' => Place::AfterHyphen,
        'e' | 'E' if digits && number::exponent(source, at + 1).is_some() => return None,
        c if c.is_ascii_alphanumeric() => Place::Label,
        _ => return None,
    };
    read(source, at + 1, place, true).filter(|found| found.kind == Kind::Host).map(|found| found.end)
}
