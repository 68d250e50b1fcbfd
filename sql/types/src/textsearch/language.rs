//! Languages of text search: their stop words and their stems.

use std::sync::LazyLock;

use rust_stemmers::{Algorithm, Stemmer};
use sql_error::{SqlError, SqlResult};

use super::lexed::Lexed;

/// A language with stems.
#[derive(Debug)]
pub(super) struct Language {
    /// The name of its configuration.
    pub(super) configuration: &'static str,
    pub(super) configuration_oid: u32,
    /// The name of its dictionary.
    pub(super) dictionary: &'static str,
    pub(super) dictionary_oid: u32,
    /// How its stems are found; `None` if they are not.
    algorithm: Option<Algorithm>,
    /// Its stop words in order, one a line.
    stop_words: &'static str,
}

macro_rules! languages {
    ($($name:literal $configuration:literal $dictionary:literal $algorithm:expr, $stop:expr;)*) => {
        pub(super) static LANGUAGES: &[Language] = &[$(Language {
            configuration: $name,
            configuration_oid: $configuration,
            dictionary: concat!($name, "_stem"),
            dictionary_oid: $dictionary,
            algorithm: $algorithm,
            stop_words: $stop,
        },)*];
    };
}

macro_rules! stop_words {
    ($name:literal) => {
        include_str!(concat!("stop/", $name, ".txt"))
    };
}

languages! {
    "arabic" 13152 13151 Some(Algorithm::Arabic), "";
    "armenian" 13154 13153 None, "";
    "basque" 13156 13155 None, "";
    "catalan" 13158 13157 None, "";
    "danish" 13160 13159 Some(Algorithm::Danish), stop_words!("danish");
    "dutch" 13162 13161 Some(Algorithm::Dutch), stop_words!("dutch");
    "english" 13164 13163 Some(Algorithm::English), stop_words!("english");
    "finnish" 13166 13165 Some(Algorithm::Finnish), stop_words!("finnish");
    "french" 13168 13167 Some(Algorithm::French), stop_words!("french");
    "german" 13170 13169 Some(Algorithm::German), stop_words!("german");
    "greek" 13172 13171 Some(Algorithm::Greek), "";
    "hindi" 13174 13173 None, "";
    "hungarian" 13176 13175 Some(Algorithm::Hungarian), stop_words!("hungarian");
    "indonesian" 13178 13177 None, "";
    "irish" 13180 13179 None, "";
    "italian" 13182 13181 Some(Algorithm::Italian), stop_words!("italian");
    "lithuanian" 13184 13183 None, "";
    "nepali" 13186 13185 None, stop_words!("nepali");
    "norwegian" 13188 13187 Some(Algorithm::Norwegian), stop_words!("norwegian");
    "portuguese" 13190 13189 Some(Algorithm::Portuguese), stop_words!("portuguese");
    "romanian" 13192 13191 Some(Algorithm::Romanian), "";
    "russian" 13194 13193 Some(Algorithm::Russian), stop_words!("russian");
    "serbian" 13196 13195 None, "";
    "spanish" 13198 13197 Some(Algorithm::Spanish), stop_words!("spanish");
    "swedish" 13200 13199 Some(Algorithm::Swedish), stop_words!("swedish");
    "tamil" 13202 13201 Some(Algorithm::Tamil), "";
    "turkish" 13204 13203 Some(Algorithm::Turkish), stop_words!("turkish");
    "yiddish" 13206 13205 None, "";
}

/// Longer words have no stem, in bytes.
const STEM_MAX: usize = 1000;

/// The stop words of every language, in the order of the languages.
static STOP_WORDS: LazyLock<Vec<Vec<&str>>> =
    LazyLock::new(|| LANGUAGES.iter().map(|language| language.stop_words.lines().collect()).collect());

impl Language {
    /// The language that a Snowball dictionary names.
    pub(super) fn named(name: &str) -> Option<&'static Self> {
        LANGUAGES.iter().find(|language| language.configuration == name)
    }

    /// Its stop words, one a line; none if it has no list.
    pub(super) fn stop_words(&self) -> Option<&'static str> {
        Some(self.stop_words).filter(|words| !words.is_empty())
    }

    fn is_stop_word(&self, word: &str) -> bool {
        let place = LANGUAGES.iter().position(|other| other.dictionary_oid == self.dictionary_oid);
        place.is_some_and(|place| STOP_WORDS[place].binary_search(&word).is_ok())
    }

    /// What its own dictionary makes of a word in lower case.
    pub(super) fn lexed(&self, word: String) -> SqlResult<Lexed> {
        if word.is_empty() || self.is_stop_word(&word) { Ok(Lexed::stop()) } else { self.stem(word).map(Lexed::One) }
    }

    /// The stem of a word in lower case.
    ///
    /// # Errors
    /// 0A000 for a language whose stems are not built.
    pub(super) fn stem(&self, word: String) -> SqlResult<String> {
        let algorithm = self.algorithm.ok_or_else(|| self.has_no_stems())?;
        Ok(if word.len() > STEM_MAX { word } else { Stemmer::create(algorithm).stem(&word).into_owned() })
    }

    /// 0A000 for a language whose stems are not built.
    pub(super) fn check(&self) -> SqlResult<()> {
        if self.algorithm.is_some() { Ok(()) } else { Err(self.has_no_stems()) }
    }

    fn has_no_stems(&self) -> SqlError {
        SqlError::unsupported(format!("text search dictionary \"{}\"", self.dictionary))
    }
}
