//! What dictionaries make of words.

/// A word that a dictionary knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lexed {
    /// The one lexeme that it is.
    One(String),
    /// Several lexemes; none for a stop word.
    Many(Vec<Normal>),
}

/// One of several lexemes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Normal {
    pub text: String,
    /// Lexemes with the same number belong together; others are alternatives to them.
    pub(crate) variant: usize,
    /// It stands one place behind the lexeme before it.
    pub(crate) moves: bool,
    /// It stands for every word that begins with it.
    pub prefix: bool,
}

impl Lexed {
    /// A word that does not count.
    pub(super) fn stop() -> Self {
        Self::Many(Vec::new())
    }

    /// Its lexemes.
    pub fn into_normals(self) -> Vec<Normal> {
        match self {
            Self::One(text) => vec![Normal { text, ..Normal::default() }],
            Self::Many(normals) => normals,
        }
    }
}
