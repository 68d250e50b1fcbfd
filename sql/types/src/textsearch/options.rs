//! Options of dictionaries, and the files that they name.

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    language::Language,
    objects::{DictionaryDescriptor, Template},
};

/// A file that an option names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchFile {
    /// Its name, with its ending.
    pub name: String,
    /// As messages call it.
    pub kind: &'static str,
}

/// What a template takes.
struct Known {
    /// As messages write it; in lower case it is the option's name.
    label: &'static str,
    required: bool,
    /// Ending and kind of the file that it names.
    file: Option<(&'static str, &'static str)>,
}

const fn option(label: &'static str, required: bool, file: Option<(&'static str, &'static str)>) -> Known {
    Known { label, required, file }
}

const STOP_WORDS: Known = option("StopWords", false, Some(("stop", "stop-word")));

const SIMPLE: &[Known] = &[STOP_WORDS, option("Accept", false, None)];
const SYNONYM: &[Known] = &[option("Synonyms", true, Some(("syn", "synonym"))), option("CaseSensitive", false, None)];
const ISPELL: &[Known] = &[
    option("AffFile", true, Some(("affix", "affix"))),
    option("DictFile", true, Some(("dict", "dictionary"))),
    STOP_WORDS,
];
const THESAURUS: &[Known] = &[option("DictFile", true, Some(("ths", "thesaurus"))), option("Dictionary", true, None)];
const SNOWBALL: &[Known] = &[option("Language", true, None), STOP_WORDS];

impl Template {
    /// The template as messages about options call it, and its options.
    fn options(self) -> (&'static str, &'static [Known]) {
        match self {
            Self::Simple => ("simple dictionary", SIMPLE),
            Self::Synonym => ("synonym", SYNONYM),
            Self::Ispell => ("Ispell", ISPELL),
            Self::Thesaurus => ("Thesaurus", THESAURUS),
            Self::Snowball => ("Snowball", SNOWBALL),
            Self::Unaccent => ("Unaccent", &[]),
        }
    }
}

fn refuse(message: String) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

impl DictionaryDescriptor {
    /// The value of an option.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.iter().find(|option| option.name == name).map(|option| option.value.as_str())
    }

    /// Whether its template takes its options.
    ///
    /// # Errors
    /// 22023 for one that it does not know, that is there twice, or that is missing.
    pub fn check_options(&self) -> SqlResult<()> {
        let (template, known) = self.template.options();
        for (at, option) in self.options.iter().enumerate() {
            let Some(known) = known.iter().find(|known| known.label.eq_ignore_ascii_case(&option.name)) else {
                return Err(refuse(format!("unrecognized {template} parameter: \"{}\"", option.name)));
            };
            if self.options[..at].iter().any(|other| other.name == option.name) {
                return Err(refuse(format!("multiple {} parameters", known.label)));
            }
        }
        match known.iter().find(|known| known.required && self.option(&known.label.to_ascii_lowercase()).is_none()) {
            Some(missing) => Err(refuse(format!("missing {} parameter", missing.label))),
            None => Ok(()),
        }
    }

    /// The files that its options name.
    ///
    /// # Errors
    /// 22023 for a name that could lead elsewhere.
    pub fn needed_files(&self) -> SqlResult<Vec<SearchFile>> {
        let (_, known) = self.template.options();
        let mut files = Vec::new();
        for known in known {
            let (Some((ending, kind)), Some(name)) = (known.file, self.option(&known.label.to_ascii_lowercase()))
            else {
                continue;
            };
            if !name.bytes().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'_') {
                return Err(refuse(format!("invalid text search configuration file name \"{name}\"")));
            }
            files.push(SearchFile { name: format!("{name}.{ending}"), kind });
        }
        Ok(files)
    }

    /// What stood in the file that an option names; nothing without the option.
    pub(super) fn file(&self, option: &str) -> &str {
        let (_, known) = self.template.options();
        let ending = known.iter().find(|known| known.label.eq_ignore_ascii_case(option)).and_then(|known| known.file);
        let (Some(name), Some((ending, _))) = (self.option(option), ending) else { return "" };
        let name = format!("{name}.{ending}");
        self.files.iter().find(|(known, _)| *known == name).map_or("", |(_, text)| text.as_str())
    }

    /// A yes or no.
    pub(super) fn flag(&self, option: &str, usual: bool) -> SqlResult<bool> {
        let Some(value) = self.option(option) else { return Ok(usual) };
        match value.to_ascii_lowercase().as_str() {
            "true" | "on" | "1" => Ok(true),
            "false" | "off" | "0" => Ok(false),
            _ => Err(SqlError::new(SqlState::SyntaxError, format!("{option} requires a Boolean value"))),
        }
    }
}

/// The content of a file that every node has: lists of stop words.
pub fn built_in_file(name: &str) -> Option<&'static str> {
    Language::named(name.strip_suffix(".stop")?)?.stop_words()
}
