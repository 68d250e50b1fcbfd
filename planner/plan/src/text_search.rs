//! Statements about dictionaries and configurations of text search. Names have one part or two, of which the first is the schema.

use types::textsearch::DictionaryOption;

use crate::RoleName;

/// Which kind of object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchKind {
    /// A dictionary.
    Dictionary,
    /// A configuration.
    Configuration,
}

impl SearchKind {
    /// As messages write it.
    pub fn word(self) -> &'static str {
        match self {
            Self::Dictionary => "text search dictionary",
            Self::Configuration => "text search configuration",
        }
    }
}

/// What becomes of which dictionaries are asked for which kinds of tokens.
#[derive(Clone, Debug)]
pub enum MappingChange {
    /// ADD MAPPING FOR … WITH …
    Add {
        /// Names of kinds of tokens.
        kinds: Vec<String>,
        /// The dictionaries, in order.
        dictionaries: Vec<Vec<String>>,
    },
    /// ALTER MAPPING FOR … WITH …
    Alter {
        /// Names of kinds of tokens.
        kinds: Vec<String>,
        /// The dictionaries, in order.
        dictionaries: Vec<Vec<String>>,
    },
    /// ALTER MAPPING … REPLACE … WITH …
    Replace {
        /// Names of kinds of tokens; none for all.
        kinds: Vec<String>,
        /// The dictionary that goes.
        old: Vec<String>,
        /// The one that takes its place.
        new: Vec<String>,
    },
    /// DROP MAPPING FOR …
    Drop {
        /// Names of kinds of tokens.
        kinds: Vec<String>,
        /// IF EXISTS.
        if_exists: bool,
    },
}

/// What ALTER does to an object of either kind.
#[derive(Clone, Debug)]
pub enum SearchAlteration {
    /// RENAME TO.
    Rename(String),
    /// OWNER TO.
    Owner(RoleName),
    /// SET SCHEMA.
    SetSchema(String),
}

/// What becomes of dictionaries and configurations.
#[derive(Clone, Debug)]
pub enum SearchChange {
    /// CREATE TEXT SEARCH DICTIONARY.
    CreateDictionary {
        /// Its name.
        name: Vec<String>,
        /// TEMPLATE.
        template: Option<Vec<String>>,
        /// The other options.
        options: Vec<DictionaryOption>,
    },
    /// ALTER TEXT SEARCH DICTIONARY with options.
    AlterDictionary {
        /// Its name.
        name: Vec<String>,
        /// Options that get a value, or lose the one they have.
        options: Vec<(String, Option<DictionaryOption>)>,
    },
    /// CREATE TEXT SEARCH CONFIGURATION.
    CreateConfiguration {
        /// Its name.
        name: Vec<String>,
        /// PARSER.
        parser: Option<Vec<String>>,
        /// COPY.
        copied: Option<Vec<String>>,
    },
    /// ALTER TEXT SEARCH CONFIGURATION … MAPPING.
    AlterMapping {
        /// Its name.
        name: Vec<String>,
        /// The change.
        change: MappingChange,
    },
    /// ALTER of the object itself.
    Alter {
        /// What it is.
        kind: SearchKind,
        /// Its name.
        name: Vec<String>,
        /// The change.
        change: SearchAlteration,
    },
    /// DROP.
    Drop {
        /// What they are.
        kind: SearchKind,
        /// Their names.
        names: Vec<Vec<String>>,
        /// IF EXISTS.
        if_exists: bool,
        /// CASCADE.
        cascade: bool,
    },
}
