//! Configurations: which dictionary is asked for which kind of token.
//!
//! The built-in ones hand words to their language's dictionary, and everything else to the dictionary `simple`, which only folds
//! case. Those of the catalog may ask several dictionaries one after the other.

use std::{borrow::Cow, fmt, sync::Arc};

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    SearchCatalog,
    dictionary::Dictionary,
    language::{LANGUAGES, Language},
    lexed::Lexed,
    parser::{Kind, Parser, Token},
    vector::LEXEME_MAX,
};
use crate::Oid;

/// The OID and name of the configuration that needs no language.
const SIMPLE: (Oid, &str) = (Oid(3748), "simple");
/// Languages of other letters, which take words of ASCII letters for English.
const BESIDE_ENGLISH: [&str; 2] = ["hindi", "russian"];

/// A configuration, ready to use.
#[derive(Clone)]
pub struct Configuration(Of);

#[derive(Clone)]
enum Of {
    Simple,
    Language(&'static Language),
    Own(Arc<Own>),
    /// A parameter names it, and it is not there.
    Missing(Arc<str>),
}

/// One that somebody has made.
struct Own {
    oid: Oid,
    /// Dictionaries by the numbers of kinds of tokens.
    dictionaries: Vec<Vec<Dictionary>>,
}

impl Default for Configuration {
    fn default() -> Self {
        Self::named("english").unwrap_or(Self(Of::Simple))
    }
}

impl fmt::Debug for Configuration {
    /// Says which it is, and not what its dictionaries know.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Configuration").field(&self.oid()).finish()
    }
}

impl PartialEq for Configuration {
    fn eq(&self, other: &Self) -> bool {
        self.oid() == other.oid()
    }
}

impl Configuration {
    /// The configurations that every database has.
    pub fn built_in() -> impl Iterator<Item = Self> {
        [Self(Of::Simple)].into_iter().chain(LANGUAGES.iter().map(|language| Self(Of::Language(language))))
    }

    /// The built-in configuration of this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::built_in().find(|configuration| configuration.name() == Some(name))
    }

    /// The built-in configuration of this OID.
    pub fn of(oid: Oid) -> Option<Self> {
        Self::built_in().find(|configuration| configuration.oid() == oid)
    }

    /// What a name stands for that leads nowhere: using it is an error.
    pub fn missing(name: &str) -> Self {
        Self(Of::Missing(name.into()))
    }

    /// The configuration of this OID.
    ///
    /// # Errors
    /// Files of its dictionaries make no sense.
    pub fn find(oid: Oid, catalog: Option<&impl SearchCatalog>) -> SqlResult<Option<Self>> {
        if let Some(known) = Self::of(oid) {
            return Ok(Some(known));
        }
        let Some(own) = catalog.and_then(|catalog| catalog.configuration(oid)) else { return Ok(None) };
        let mut dictionaries = vec![Vec::new(); Kind::ALL.len() + 1];
        for kind in Kind::ALL {
            for dictionary in own.dictionaries(*kind) {
                let missing =
                    || SqlError::internal(format!("cache lookup failed for text search dictionary {dictionary}"));
                let found = Dictionary::find(*dictionary, catalog)?.ok_or_else(missing)?;
                dictionaries[kind.number() as usize].push(found);
            }
        }
        Ok(Some(Self(Of::Own(Arc::new(Own { oid, dictionaries })))))
    }

    /// Its OID.
    pub fn oid(&self) -> Oid {
        match &self.0 {
            Of::Simple => SIMPLE.0,
            Of::Language(language) => Oid(language.configuration_oid),
            Of::Own(own) => own.oid,
            Of::Missing(_) => Oid::INVALID,
        }
    }

    /// Its name, if it is built in.
    pub fn name(&self) -> Option<&'static str> {
        match &self.0 {
            Of::Simple => Some(SIMPLE.1),
            Of::Language(language) => Some(language.configuration),
            Of::Own(_) | Of::Missing(_) => None,
        }
    }

    /// The dictionaries for a kind of token; none if such tokens are left out.
    pub fn dictionaries(&self, kind: Kind) -> Vec<Dictionary> {
        match &self.0 {
            Of::Own(own) => own.dictionaries[kind.number() as usize].clone(),
            Of::Simple => dictionary(None, kind).into_iter().collect(),
            Of::Language(language) => dictionary(Some(language), kind).into_iter().collect(),
            Of::Missing(_) => Vec::new(),
        }
    }

    /// Reads a text. `take` is given its tokens in order, with what they are; some of them may together be one thing. Tokens that no
    /// dictionary knows, or is asked for, are nothing.
    ///
    /// # Errors
    /// 42704 if there is no such configuration, and what dictionaries answer.
    pub fn read<'t>(&self, text: &'t str, take: &mut dyn FnMut(&[Token<'t>], Option<Lexed>)) -> SqlResult<()> {
        let tokens = Parser::new(text).filter(|token| token.text.len() <= LEXEME_MAX);
        let language = match &self.0 {
            Of::Simple => None,
            Of::Language(language) => Some(*language),
            Of::Own(own) => return own.read(&tokens.collect::<Vec<_>>(), take),
            Of::Missing(name) => {
                let message = format!("text search configuration \"{name}\" does not exist");
                return Err(SqlError::new(SqlState::UndefinedObject, message));
            }
        };
        for token in tokens {
            let lexed = match dictionary(language, token.kind) {
                Some(dictionary) => dictionary.lexed(token.text)?,
                None => None,
            };
            take(&[token], lexed);
        }
        Ok(())
    }
}

/// The dictionary of a built-in configuration for a kind of token.
fn dictionary(language: Option<&'static Language>, kind: Kind) -> Option<Dictionary> {
    let of = |language: Option<&'static Language>| language.map_or_else(Dictionary::simple, Dictionary::of_language);
    match kind {
        Kind::Blank | Kind::Tag | Kind::Protocol | Kind::Entity => None,
        Kind::AsciiWord | Kind::AsciiPart | Kind::AsciiCompound => {
            let english = language.is_some_and(|language| BESIDE_ENGLISH.contains(&language.configuration));
            Some(of(if english { Language::named("english") } else { language }))
        }
        Kind::Word | Kind::Part | Kind::Compound => Some(of(language)),
        _ => Some(Dictionary::simple()),
    }
}

impl Own {
    fn read<'t>(&self, tokens: &[Token<'t>], take: &mut dyn FnMut(&[Token<'t>], Option<Lexed>)) -> SqlResult<()> {
        let mut at = 0;
        while at < tokens.len() {
            let (count, lexed) = self.lexed(&tokens[at..])?;
            take(&tokens[at..at + count], lexed);
            at += count;
        }
        Ok(())
    }

    /// The dictionaries for a token.
    fn asked(&self, token: &Token<'_>) -> &[Dictionary] {
        &self.dictionaries[token.kind.number() as usize]
    }

    /// What the next token is, alone or with some behind it.
    fn lexed(&self, tokens: &[Token<'_>]) -> SqlResult<(usize, Option<Lexed>)> {
        let mut word = Cow::Borrowed(tokens[0].text);
        for dictionary in self.asked(&tokens[0]) {
            if let Some(filtered) = dictionary.filtered(&word) {
                word = Cow::Owned(filtered);
                continue;
            }
            let Some(phrases) = dictionary.phrases() else {
                match dictionary.lexed(&word)? {
                    Some(lexed) => return Ok((1, Some(lexed))),
                    None => continue,
                }
            };
            // A phrase goes on over tokens that nobody is asked for, and ends where its dictionary is not.
            let mut ends = Vec::new();
            let mut rest = tokens.iter().enumerate().filter(|(_, token)| !self.asked(token).is_empty());
            let found = phrases.find(&mut || {
                let (at, token) = rest.next()?;
                ends.push(at + 1);
                self.asked(token).iter().any(|known| known.oid() == dictionary.oid()).then_some(token.text)
            })?;
            if let Some((count, lexed)) = found {
                return Ok((ends[count - 1], Some(lexed)));
            }
        }
        Ok((1, None))
    }
}
