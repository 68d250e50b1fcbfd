//! Where PostgreSQL has a part of a jsonb value: `.keyvalue()` shows that as the id of an object.
//!
//! PostgreSQL stores a container as a word for its size, a word for each key and value, and then keys and values, of
//! which numbers and containers begin at words.

use types::{
    Numeric,
    json_scan::{Kind, elements, members, unquote},
};

/// Bytes of a word.
const WORD: usize = 4;

/// Searches a text for the container that begins at a place.
struct Search<'t> {
    text: &'t str,
    wanted: usize,
    /// Bytes so far.
    length: usize,
}

/// The place of the container that begins at `from` of a jsonb text.
pub(super) fn place(text: &str, from: usize) -> usize {
    let mut search = Search { text, wanted: from, length: 0 };
    search.value(text).unwrap_or(0)
}

impl Search<'_> {
    fn align(&mut self) {
        self.length = self.length.next_multiple_of(WORD);
    }

    /// Passes a value, or answers where it begins if it is the one.
    fn value(&mut self, text: &str) -> Option<usize> {
        let kind = Kind::of(text);
        match kind {
            Kind::Null | Kind::Boolean => {}
            Kind::String => self.length += unquote(text).len(),
            Kind::Number => {
                self.align();
                self.length += number_bytes(text);
            }
            Kind::Array | Kind::Object => {
                self.align();
                if text.as_ptr().addr() - self.text.as_ptr().addr() == self.wanted {
                    return Some(self.length);
                }
                return if kind == Kind::Array { self.array(text) } else { self.object(text) };
            }
        }
        None
    }

    fn array(&mut self, text: &str) -> Option<usize> {
        let elements = elements(text);
        self.length += WORD * (1 + elements.len());
        elements.into_iter().find_map(|element| self.value(element))
    }

    fn object(&mut self, text: &str) -> Option<usize> {
        let members = members(text);
        self.length += WORD * (1 + 2 * members.len()) + members.iter().map(|(key, _)| key.len()).sum::<usize>();
        members.into_iter().find_map(|(_, value)| self.value(value))
    }
}

/// Bytes of a stored numeric: its length, a header and two bytes for each four digits.
fn number_bytes(text: &str) -> usize {
    let mut sent = Vec::new();
    let Ok(number) = Numeric::parse(text) else { return 0 };
    number.write_binary(&mut sent);
    let field = |at: usize| i16::from_be_bytes([sent[at], sent[at + 1]]);
    let (digits, weight, scale) = (field(0), field(2), field(6));
    // A short header has room for these.
    let short = (0..=63).contains(&scale) && (-64..=63).contains(&weight);
    WORD + if short { 2 } else { 4 } + 2 * usize::try_from(digits).unwrap_or(0)
}
