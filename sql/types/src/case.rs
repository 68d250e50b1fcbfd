//! Upper and lower case, one character at a time.

use crate::interrupt::Polled;

/// One character's other case, where that is one character.
fn single(mut mapped: impl Iterator<Item = char>, original: char) -> char {
    match (mapped.next(), mapped.next()) {
        (Some(c), None) => c,
        _ => original,
    }
}

/// A character in upper case.
pub fn upper_char(c: char) -> char {
    single(c.to_uppercase(), c)
}

/// A character in lower case.
pub fn lower_char(c: char) -> char {
    // Only İ has two characters in lower case, of which the first is its simple mapping.
    c.to_lowercase().next().unwrap_or(c)
}

/// Lower case as the keys and hashes of `citext` have it, with İ unchanged. Part of the disk format.
pub(crate) fn stored_lower(text: &str) -> String {
    if text.is_ascii() {
        text.to_ascii_lowercase()
    } else {
        text.chars().polled().map(|c| single(c.to_lowercase(), c)).collect()
    }
}

/// Upper case, character by character as the C library does it.
pub fn upper(text: &str) -> String {
    if text.is_ascii() { text.to_ascii_uppercase() } else { text.chars().polled().map(upper_char).collect() }
}

/// Lower case, character by character as the C library does it.
pub fn lower(text: &str) -> String {
    if text.is_ascii() { text.to_ascii_lowercase() } else { text.chars().polled().map(lower_char).collect() }
}

/// Unicode's simple case folding.
pub fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mapper = icu_casemap::CaseMapper::new();
    text.chars().polled().map(|c| mapper.simple_fold(c)).collect()
}

/// Its full folding, in which a character may become several.
pub fn fold_fully(text: &str) -> String {
    icu_casemap::CaseMapper::new().fold_string(text).into_owned()
}
