//! Names: which words may stand for one depends on the place.

use std::sync::LazyLock;

use ahash::AHashMap;
use functions::{Keyword, KeywordClass, keywords};
use sql_error::SqlResult;
use sqlparser::{
    ast::{Ident, ObjectName, ObjectNamePart},
    tokenizer::{Token, Word},
};

use crate::cursor::Cursor;

static KEYWORDS: LazyLock<AHashMap<&'static str, Keyword>> =
    LazyLock::new(|| keywords().map(|keyword| (keyword.word, keyword)).collect());

/// Letters of the longest keyword.
const LONGEST: usize = 17;

/// What the grammar knows of a word; `None` for one that is no keyword, and for quoted ones.
fn keyword(word: &Word) -> Option<Keyword> {
    if word.quote_style.is_some() || word.value.len() > LONGEST {
        return None;
    }
    let mut folded = [0; LONGEST];
    let folded = &mut folded[..word.value.len()];
    folded.copy_from_slice(word.value.as_bytes());
    folded.make_ascii_lowercase();
    KEYWORDS.get(std::str::from_utf8(folded).ok()?).copied()
}

/// Places that differ in which keywords they take as names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// Columns, tables, aliases behind AS.
    Column,
    /// Functions and types.
    Function,
    /// Column labels behind AS, and names behind a dot: every word.
    Label,
    /// Column labels without AS.
    BareLabel,
}

impl Place {
    fn takes(self, keyword: Keyword) -> bool {
        match self {
            Self::Column => matches!(keyword.class, KeywordClass::Unreserved | KeywordClass::ColumnName),
            Self::Function => matches!(keyword.class, KeywordClass::Unreserved | KeywordClass::FunctionName),
            Self::Label => true,
            Self::BareLabel => keyword.bare_label,
        }
    }
}

impl Cursor<'_> {
    /// What the grammar knows of the next word.
    pub(super) fn keyword(&self) -> Option<Keyword> {
        match self.peek() {
            Some(Token::Word(word)) => keyword(word),
            _ => None,
        }
    }

    /// Whether the next token, or one behind it, is a name at such a place.
    pub(super) fn names_ahead(&self, ahead: usize, place: Place) -> bool {
        match self.peek_at(ahead) {
            Some(Token::Word(word)) => keyword(word).is_none_or(|keyword| place.takes(keyword)),
            _ => false,
        }
    }

    /// Reads a name.
    pub(super) fn ident(&mut self, place: Place) -> SqlResult<Ident> {
        if !self.names_ahead(0, place) {
            return self.error();
        }
        self.word()
    }

    /// Reads a name if one is next.
    pub(super) fn take_ident(&mut self, place: Place) -> SqlResult<Option<Ident>> {
        if self.names_ahead(0, place) { self.word().map(Some) } else { Ok(None) }
    }

    /// Reads any word.
    pub(super) fn word(&mut self) -> SqlResult<Ident> {
        let span = self.span();
        match self.peek() {
            Some(Token::Word(word)) => {
                let ident = Ident { value: word.value.clone(), quote_style: word.quote_style, span };
                self.next();
                Ok(ident)
            }
            _ => self.error(),
        }
    }

    /// A name of a relation or another object, with schema or without.
    pub(super) fn object_name(&mut self) -> SqlResult<ObjectName> {
        let first = self.ident(Place::Column)?;
        self.object_name_from(first)
    }

    /// The rest of a name behind its first part.
    pub(super) fn object_name_from(&mut self, first: Ident) -> SqlResult<ObjectName> {
        let mut parts = vec![ObjectNamePart::Identifier(first)];
        while self.take_token(&Token::Period) {
            parts.push(ObjectNamePart::Identifier(self.ident(Place::Label)?));
        }
        Ok(ObjectName(parts))
    }

    /// `(a, b)` if a bracket is next; nothing otherwise.
    pub(super) fn bracketed_names(&mut self) -> SqlResult<Vec<Ident>> {
        if !self.take_token(&Token::LParen) {
            return Ok(Vec::new());
        }
        let names = self.list(|cursor| cursor.ident(Place::Column))?;
        self.expect_token(&Token::RParen)?;
        Ok(names)
    }
}
