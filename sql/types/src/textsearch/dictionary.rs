//! Dictionaries: what makes lexemes of words.

use std::{collections::HashSet, sync::Arc};

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    SearchCatalog,
    ispell::Ispell,
    language::{LANGUAGES, Language},
    lexed::Lexed,
    objects::{DictionaryDescriptor, Template},
    synonyms::Synonyms,
    thesaurus::Thesaurus,
    without_accents,
};
use crate::Oid;

/// The OID and name of the dictionary that needs no language.
const SIMPLE: (Oid, &str) = (Oid(3765), "simple");

/// A dictionary, ready to use.
#[derive(Clone, Debug)]
pub struct Dictionary(Of);

#[derive(Clone, Debug)]
enum Of {
    /// Folds case.
    Simple,
    /// Finds stems.
    Language(&'static Language),
    /// Somebody has made it.
    Own(Oid, Arc<Words>),
}

impl Dictionary {
    /// The dictionaries that every database has.
    pub fn built_in() -> impl Iterator<Item = Self> {
        [Self::simple()].into_iter().chain(LANGUAGES.iter().map(Self::of_language))
    }

    pub(super) fn simple() -> Self {
        Self(Of::Simple)
    }

    pub(super) fn of_language(language: &'static Language) -> Self {
        Self(Of::Language(language))
    }

    /// The built-in dictionary of this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::built_in().find(|dictionary| dictionary.name() == Some(name))
    }

    /// The built-in dictionary of this OID.
    pub fn of(oid: Oid) -> Option<Self> {
        Self::built_in().find(|dictionary| dictionary.oid() == oid)
    }

    /// The dictionary of this OID.
    ///
    /// # Errors
    /// Its files make no sense.
    pub fn find(oid: Oid, catalog: Option<&impl SearchCatalog>) -> SqlResult<Option<Self>> {
        if let Some(known) = Self::of(oid) {
            return Ok(Some(known));
        }
        let own = catalog.and_then(|catalog| Some((catalog, catalog.dictionary(oid)?)));
        own.map(|(catalog, found)| Ok(Self(Of::Own(oid, found.words(catalog)?)))).transpose()
    }

    /// Its OID.
    pub fn oid(&self) -> Oid {
        match &self.0 {
            Of::Simple => SIMPLE.0,
            Of::Language(language) => Oid(language.dictionary_oid),
            Of::Own(oid, _) => *oid,
        }
    }

    /// Its name, if it is built in.
    pub fn name(&self) -> Option<&'static str> {
        match &self.0 {
            Of::Simple => Some(SIMPLE.1),
            Of::Language(language) => Some(language.dictionary),
            Of::Own(..) => None,
        }
    }

    /// The template of a built-in one, and the options that made it of this, as `pg_ts_dict` shows them.
    pub fn made_of(&self) -> (Template, Option<String>) {
        let Of::Language(language) = &self.0 else { return (Template::Simple, None) };
        let name = language.configuration;
        let stop_words = language.stop_words().map_or_else(String::new, |_| format!(", stopwords = '{name}'"));
        (Template::Snowball, Some(format!("language = '{name}'{stop_words}")))
    }

    /// What it makes of a word; `None` if it does not know it.
    pub fn lexed(&self, word: &str) -> SqlResult<Option<Lexed>> {
        match &self.0 {
            Of::Simple => Ok(Some(Lexed::One(word.to_lowercase()))),
            Of::Language(language) => language.lexed(word.to_lowercase()).map(Some),
            Of::Own(_, words) => words.lexed(word),
        }
    }

    /// A word as the dictionaries behind this one are to see it, if it only prepares words for them and changes this one.
    pub(super) fn filtered(&self, word: &str) -> Option<String> {
        match &self.0 {
            Of::Own(_, words) if matches!(**words, Words::Unaccent) => {
                Some(without_accents(word)).filter(|plain| plain != word)
            }
            _ => None,
        }
    }

    /// The phrases that it knows, if it is about phrases.
    pub(super) fn phrases(&self) -> Option<&Thesaurus> {
        match &self.0 {
            Of::Own(_, words) => match &**words {
                Words::Thesaurus(thesaurus) => Some(thesaurus),
                _ => None,
            },
            Of::Simple | Of::Language(_) => None,
        }
    }
}

/// Words that do not count.
#[derive(Debug)]
pub(super) struct StopWords(HashSet<Box<str>>);

impl StopWords {
    /// Reads a list, with a word at the beginning of each line.
    fn read(text: &str) -> Self {
        let word = |line: &str| Some(line.split_whitespace().next()?.to_lowercase().into_boxed_str());
        Self(text.lines().filter_map(word).collect())
    }

    fn has(&self, word: &str) -> bool {
        word.is_empty() || self.0.contains(word)
    }
}

/// What a dictionary of the catalog knows.
#[derive(Debug)]
pub(super) enum Words {
    Simple { stop_words: StopWords, accepts: bool },
    Synonym(Synonyms),
    Ispell(Ispell, StopWords),
    Thesaurus(Thesaurus),
    Snowball(&'static Language, StopWords),
    Unaccent,
}

impl Words {
    /// Reads the options and files of a dictionary.
    pub(super) fn read(of: &DictionaryDescriptor, catalog: &impl SearchCatalog) -> SqlResult<Self> {
        of.check_options()?;
        let stop_words = StopWords::read(of.file("stopwords"));
        Ok(match of.template {
            Template::Simple => Self::Simple { stop_words, accepts: of.flag("accept", true)? },
            Template::Synonym => Self::Synonym(Synonyms::read(of.file("synonyms"), of.flag("casesensitive", false)?)),
            Template::Ispell => Self::Ispell(Ispell::read(of.file("dictfile"), of.file("afffile"))?, stop_words),
            Template::Thesaurus => Self::Thesaurus(Thesaurus::read(of.file("dictfile"), below(of, catalog)?)?),
            Template::Snowball => {
                let name = of.option("language").unwrap_or_default();
                let missing = || {
                    let message =
                        format!("no Snowball stemmer available for language \"{name}\" and encoding \"UTF8\"");
                    SqlError::new(SqlState::UndefinedObject, message)
                };
                if name.eq_ignore_ascii_case("estonian") {
                    return Err(SqlError::unsupported("the Estonian stemmer"));
                }
                let language = Language::named(&name.to_ascii_lowercase()).ok_or_else(missing)?;
                language.check()?;
                Self::Snowball(language, stop_words)
            }
            Template::Unaccent => Self::Unaccent,
        })
    }

    fn lexed(&self, word: &str) -> SqlResult<Option<Lexed>> {
        let lower = word.to_lowercase();
        Ok(match self {
            Self::Simple { stop_words, .. } | Self::Snowball(_, stop_words) if stop_words.has(&lower) => {
                Some(Lexed::stop())
            }
            Self::Simple { accepts, .. } => accepts.then_some(Lexed::One(lower)),
            Self::Snowball(language, _) => Some(Lexed::One(language.stem(lower)?)),
            Self::Synonym(synonyms) => synonyms.lexed(word),
            Self::Ispell(dictionary, stop_words) => {
                let mut normals = dictionary.normals(word);
                let is_known = !normals.is_empty();
                normals.retain(|normal| !stop_words.has(&normal.text));
                is_known.then_some(Lexed::Many(normals))
            }
            Self::Unaccent => Some(without_accents(word)).filter(|plain| plain != word).map(Lexed::One),
            Self::Thesaurus(thesaurus) => {
                let mut word = Some(word);
                thesaurus.find(&mut || word.take())?.map(|(_, lexed)| lexed)
            }
        })
    }
}

/// The dictionary that a thesaurus reads words with.
fn below(of: &DictionaryDescriptor, catalog: &impl SearchCatalog) -> SqlResult<Dictionary> {
    let oid = of.below.unwrap_or_default();
    if catalog.dictionary(oid).is_some_and(|found| found.template == Template::Thesaurus) {
        return Err(SqlError::unsupported("a thesaurus that reads words with a thesaurus"));
    }
    let missing = || {
        let name = of.option("dictionary").unwrap_or_default();
        SqlError::new(SqlState::UndefinedObject, format!("text search dictionary \"{name}\" does not exist"))
    };
    Dictionary::find(oid, Some(catalog))?.ok_or_else(missing)
}
