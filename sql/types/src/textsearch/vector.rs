//! tsvector: the lexemes of a document in order, with their places.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};

/// The highest position; later words have it too.
pub(crate) const POSITION_MAX: u16 = 16_383;
/// Positions kept of one lexeme.
pub(crate) const POSITIONS_MAX: usize = 256;
/// Bytes of a lexeme.
pub(crate) const LEXEME_MAX: usize = 2046;
/// Bytes of all lexemes and positions of a vector.
const BYTES_MAX: usize = (1 << 20) - 1;

/// Where a lexeme is: a position from 1 on, and a weight from 0 for D to 3 for A.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place(u16);

impl Place {
    pub fn new(position: u32, weight: u8) -> Self {
        let position = u16::try_from(position).unwrap_or(u16::MAX).min(POSITION_MAX);
        Self(u16::from(weight & 3) << 14 | position)
    }

    pub fn position(self) -> u16 {
        self.0 & POSITION_MAX
    }

    pub fn weight(self) -> u8 {
        (self.0 >> 14) as u8
    }

    /// As the binary formats have it.
    pub fn bits(self) -> u16 {
        self.0
    }

    pub(crate) fn of_bits(bits: u16) -> Self {
        Self(bits)
    }
}

/// A weight by its letter.
pub fn weight_of(letter: char) -> Option<u8> {
    match letter.to_ascii_uppercase() {
        'A' => Some(3),
        'B' => Some(2),
        'C' => Some(1),
        'D' => Some(0),
        _ => None,
    }
}

/// The letter of a weight.
pub fn weight_letter(weight: u8) -> char {
    ['D', 'C', 'B', 'A'][usize::from(weight & 3)]
}

/// A lexeme and where it is. Without places nobody knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lexeme {
    pub text: Arc<str>,
    /// In order, each position once.
    pub places: Vec<Place>,
}

/// A value of tsvector: lexemes in the order of their bytes, each once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TsVector(Arc<[Lexeme]>);

impl TsVector {
    /// Sorts lexemes and joins the places of equal ones.
    ///
    /// # Errors
    /// 54000 if they are too many.
    pub fn new(mut lexemes: Vec<Lexeme>) -> SqlResult<Self> {
        lexemes.sort_by(|a, b| {
            crate::interrupt::poll();
            a.text.cmp(&b.text)
        });
        let mut merged: Vec<Lexeme> = Vec::with_capacity(lexemes.len());
        for lexeme in lexemes {
            match merged.last_mut().filter(|last| last.text == lexeme.text) {
                Some(last) => last.places.extend(lexeme.places),
                None => merged.push(lexeme),
            }
        }
        merged.iter_mut().for_each(|lexeme| order(&mut lexeme.places));
        Self::of_sorted(merged)
    }

    /// Takes lexemes that are in order already.
    ///
    /// # Errors
    /// 54000 if they are too many.
    pub(crate) fn of_sorted(lexemes: Vec<Lexeme>) -> SqlResult<Self> {
        let bytes = lexeme_bytes(&lexemes);
        if bytes > BYTES_MAX {
            let message = format!("string is too long for tsvector ({bytes} bytes, max {BYTES_MAX} bytes)");
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        Ok(Self(lexemes.into()))
    }

    /// The lexemes.
    pub fn lexemes(&self) -> &[Lexeme] {
        &self.0
    }

    /// The lexeme of this text.
    pub fn find(&self, text: &str) -> Option<&Lexeme> {
        let place = self.0.binary_search_by(|lexeme| (*lexeme.text).cmp(text)).ok()?;
        self.0.get(place)
    }

    /// The lexemes that begin with this text.
    pub(crate) fn with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a Lexeme> + 'a {
        let start = self.0.partition_point(|lexeme| *lexeme.text < *prefix);
        self.0[start..].iter().take_while(move |lexeme| lexeme.text.starts_with(prefix))
    }

    /// Changes every lexeme or leaves it out.
    pub fn map(&self, change: impl FnMut(Lexeme) -> Option<Lexeme>) -> Self {
        Self(self.0.iter().cloned().filter_map(change).collect())
    }

    /// Bytes that PostgreSQL stores.
    pub fn size(&self) -> usize {
        8 + 4 * self.0.len() + lexeme_bytes(&self.0)
    }
}

/// Bytes of lexemes and positions, which begin at even places.
fn lexeme_bytes(lexemes: &[Lexeme]) -> usize {
    lexemes.iter().fold(0, |bytes, lexeme| {
        let text = bytes + lexeme.text.len();
        if lexeme.places.is_empty() { text } else { text.next_multiple_of(2) + 2 + 2 * lexeme.places.len() }
    })
}

/// Sorts places; of those at one position the greatest weight stays.
fn order(places: &mut Vec<Place>) {
    places.sort_by_key(|place| (place.position(), std::cmp::Reverse(place.weight())));
    places.dedup_by_key(|place| place.position());
    places.truncate(POSITIONS_MAX);
}
