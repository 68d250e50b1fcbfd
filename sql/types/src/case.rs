//! Upper and lower case, one character at a time.

use crate::interrupt::Polled;

/// Bytes that are mapped between two checkpoints.
const CHUNK_BYTES: usize = 256;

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

/// A text in chunks of whole characters, with a checkpoint before each.
fn chunks(mut text: &str) -> impl Iterator<Item = &str> {
    let next = move || {
        let chunk;
        (chunk, text) = text.split_at(text.floor_char_boundary(CHUNK_BYTES));
        (!chunk.is_empty()).then_some(chunk)
    };
    std::iter::from_fn(next).polled()
}

/// Maps each character. `ascii` does the same as `each` for many ASCII characters at once.
fn mapped(text: &str, ascii: impl Fn(&mut str), each: impl Fn(char) -> char) -> String {
    let mut out = String::with_capacity(text.len());
    for chunk in chunks(text) {
        if chunk.is_ascii() {
            let start = out.len();
            out.push_str(chunk);
            ascii(&mut out[start..]);
        } else {
            out.extend(chunk.chars().map(&each));
        }
    }
    out
}

/// Lower case as the keys and hashes of `citext` have it, with İ unchanged. Part of the disk format.
pub(crate) fn stored_lower(text: &str) -> String {
    mapped(text, str::make_ascii_lowercase, |c| single(c.to_lowercase(), c))
}

/// Upper case, character by character as the C library does it.
pub fn upper(text: &str) -> String {
    mapped(text, str::make_ascii_uppercase, upper_char)
}

/// Lower case, character by character as the C library does it.
pub fn lower(text: &str) -> String {
    mapped(text, str::make_ascii_lowercase, lower_char)
}

/// Unicode's simple case folding.
pub fn fold(text: &str) -> String {
    let mapper = icu_casemap::CaseMapper::new();
    mapped(text, str::make_ascii_lowercase, |c| mapper.simple_fold(c))
}

/// Its full folding, in which a character may become several. What it becomes does not depend on its neighbors.
pub fn fold_fully(text: &str) -> String {
    let mapper = icu_casemap::CaseMapper::new();
    chunks(text).map(|chunk| mapper.fold_string(chunk)).collect()
}
