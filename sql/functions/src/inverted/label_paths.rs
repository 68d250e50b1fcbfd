//! The term of an ltree: its labels, each followed by a dot. So the term of a path begins with those of its ancestors.

use types::{Datum, FormatSettings, Oid, SqlType, extended::Ltree, text::write_text};

use super::{Wanted, cut};

pub(super) fn term(path: &Ltree) -> Vec<u8> {
    joined(path.labels())
}

fn joined<'l>(labels: impl Iterator<Item = &'l str>) -> Vec<u8> {
    cut(labels.flat_map(|label| label.bytes().chain(std::iter::once(b'.'))).collect())
}

/// A path and its descendants; `None` for the empty path, below which all others are.
pub(super) fn descendants(path: &Ltree) -> Option<Wanted> {
    beginning_with(term(path))
}

/// A path and its ancestors, the empty path among them.
pub(super) fn ancestors(path: &Ltree) -> Wanted {
    let own = term(path);
    let ends = (0..=own.len()).filter(|end| *end == 0 || *end == own.len() || own[*end - 1] == b'.');
    Wanted::Any(ends.map(|end| Wanted::Term(own[..end].to_vec())).collect())
}

/// The paths that begin with the plain labels in front of an lquery; `None` if it has none.
pub(super) fn matching(pattern: &Datum) -> Option<Wanted> {
    let mut text = String::new();
    write_text(pattern, SqlType::new(Oid::LQUERY), &FormatSettings::default(), &mut text);
    let is_plain = |item: &&str| item.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
    beginning_with(joined(text.split('.').take_while(is_plain)))
}

fn beginning_with(start: Vec<u8>) -> Option<Wanted> {
    (!start.is_empty()).then_some(Wanted::Prefix(start))
}
