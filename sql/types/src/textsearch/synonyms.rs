//! The template `synonym`: other words in the place of some.

use std::collections::HashMap;

use super::lexed::{Lexed, Normal};

/// Words and what stands for them.
#[derive(Debug)]
pub(super) struct Synonyms {
    case_sensitive: bool,
    /// Each with whether it stands for every word that begins with it.
    words: HashMap<Box<str>, (Box<str>, bool)>,
}

impl Synonyms {
    /// Reads a file: on each line a word and its synonym, which may end with an asterisk.
    pub(super) fn read(text: &str, case_sensitive: bool) -> Self {
        let mut words = HashMap::new();
        for line in text.lines() {
            let mut parts = line.split_whitespace();
            let (Some(word), Some(synonym)) = (parts.next(), parts.next()) else { continue };
            let (synonym, prefix) = synonym.strip_suffix('*').map_or((synonym, false), |synonym| (synonym, true));
            let kept = |text: &str| if case_sensitive { text.into() } else { text.to_lowercase().into_boxed_str() };
            words.entry(kept(word)).or_insert((kept(synonym), prefix));
        }
        Self { case_sensitive, words }
    }

    /// `None` for a word without a synonym.
    pub(super) fn lexed(&self, word: &str) -> Option<Lexed> {
        let found = if self.case_sensitive { self.words.get(word) } else { self.words.get(&*word.to_lowercase()) };
        let (synonym, prefix) = found?;
        let text = synonym.to_string();
        Some(if *prefix {
            Lexed::Many(vec![Normal { text, prefix: true, ..Normal::default() }])
        } else {
            Lexed::One(text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_name_a_word_and_its_synonym() {
        let synonyms = Synonyms::read("Postgre  pgsql rest\nlonely\n\nindices index*\n", false);
        assert_eq!(synonyms.lexed("POSTGRE"), Some(Lexed::One("pgsql".to_owned())));
        assert_eq!(synonyms.lexed("lonely"), None);
        let normal = Normal { text: "index".to_owned(), prefix: true, ..Normal::default() };
        assert_eq!(synonyms.lexed("indices"), Some(Lexed::Many(vec![normal])));
        assert_eq!(Synonyms::read("Postgre PgSQL", true).lexed("postgre"), None);
    }
}
