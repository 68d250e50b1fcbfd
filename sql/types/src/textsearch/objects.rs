//! Dictionaries and configurations that the catalog defines. Both are parts of a schema.

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use serde::{Deserialize, Serialize};
use sql_error::SqlResult;

use super::{dictionary::Words, parser::Kind};
use crate::Oid;

macro_rules! templates {
    ($($template:ident $name:literal $oid:literal $init:literal $lexize:literal;)*) => {
        /// What dictionaries are made of.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Template { $(#[doc = concat!("`", $name, "`")] $template,)* }

        impl Template {
            /// All of them.
            pub const ALL: &'static [Self] = &[$(Self::$template,)*];

            /// Its name.
            pub fn name(self) -> &'static str {
                match self { $(Self::$template => $name,)* }
            }

            /// OIDs of the template, of what reads the options of its dictionaries, and of what they do with a word.
            pub fn oids(self) -> [Oid; 3] {
                match self { $(Self::$template => [Oid($oid), Oid($init), Oid($lexize)],)* }
            }
        }
    };
}

templates! {
    Simple "simple" 3727 3725 3726;
    Synonym "synonym" 3730 3728 3729;
    Ispell "ispell" 3733 3731 3732;
    Thesaurus "thesaurus" 3742 3740 3741;
    Snowball "snowball" 13150 13148 13149;
    Unaccent "unaccent" 15902 15900 15901;
}

impl Template {
    /// Those that every database has. Of the one for unaccent there is only the extension's own dictionary.
    pub fn built_in() -> impl Iterator<Item = Self> {
        Self::ALL.iter().copied().filter(|template| *template != Self::Unaccent)
    }

    /// The template of this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::built_in().find(|template| template.name() == name)
    }
}

/// An option of a dictionary.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DictionaryOption {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: String,
    /// The value is shown as a number.
    pub is_number: bool,
}

/// CREATE TEXT SEARCH DICTIONARY.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DictionaryDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// What it is made of.
    pub template: Template,
    /// What it was made with.
    pub options: Vec<DictionaryOption>,
    /// The dictionary that a thesaurus reads words with.
    #[serde(default)]
    pub below: Option<Oid>,
    /// Names and contents of the files that its options name, as they were when it was made or altered: so every node has the
    /// same.
    #[serde(default)]
    pub files: Vec<(String, String)>,
    /// What it knows.
    #[serde(skip)]
    pub(super) words: Known,
}

/// What was read of a dictionary's files. Says nothing in comparisons: the files do.
#[derive(Clone, Default)]
pub(super) struct Known(OnceLock<SqlResult<Arc<Words>>>);

impl PartialEq for Known {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl fmt::Debug for Known {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Known")
    }
}

impl DictionaryDescriptor {
    /// A dictionary without OID and owner, of whose files nothing was read.
    pub fn new(name: String, template: Template, options: Vec<DictionaryOption>, below: Option<Oid>) -> Self {
        let (files, words) = Default::default();
        Self { oid: Oid::INVALID, name, owner: Oid::INVALID, template, options, below, files, words }
    }

    /// Has its files read anew when it is used next.
    pub fn forget_words(&mut self) {
        self.words = Known::default();
    }

    /// What it knows.
    ///
    /// # Errors
    /// Its options or files make no sense.
    pub(super) fn words(&self, catalog: &impl SearchCatalog) -> SqlResult<Arc<Words>> {
        self.words.0.get_or_init(|| crate::interrupt::unwatched(|| Words::read(self, catalog)).map(Arc::new)).clone()
    }

    /// Whether it can be used.
    ///
    /// # Errors
    /// Its options or files make no sense.
    pub fn check(&self, catalog: &impl SearchCatalog) -> SqlResult<()> {
        self.words(catalog).map(drop)
    }
}

/// CREATE TEXT SEARCH CONFIGURATION.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ConfigurationDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// Dictionaries for kinds of tokens, in the order of these: each is asked until one knows a word.
    pub mappings: Vec<(i32, Vec<Oid>)>,
}

impl ConfigurationDescriptor {
    /// The dictionaries for a kind of token.
    pub fn dictionaries(&self, kind: Kind) -> &[Oid] {
        let found = self.mappings.iter().find(|(number, _)| *number == kind.number());
        found.map_or(&[], |(_, dictionaries)| dictionaries)
    }
}

/// What a schema has for text search.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SearchObjects {
    /// CREATE TEXT SEARCH DICTIONARY.
    pub dictionaries: Vec<DictionaryDescriptor>,
    /// CREATE TEXT SEARCH CONFIGURATION.
    pub configurations: Vec<ConfigurationDescriptor>,
}

impl SearchObjects {
    /// Whether there is nothing.
    pub fn is_empty(&self) -> bool {
        self.dictionaries.is_empty() && self.configurations.is_empty()
    }
}

/// Where the dictionaries and configurations that users have made are found.
pub trait SearchCatalog {
    /// The dictionary with this OID.
    fn dictionary(&self, oid: Oid) -> Option<&DictionaryDescriptor>;
    /// The configuration with this OID.
    fn configuration(&self, oid: Oid) -> Option<&ConfigurationDescriptor>;
}
