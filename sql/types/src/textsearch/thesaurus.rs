//! The template `thesaurus`: phrases, and what is found in their place.
//!
//! Both are compared as another dictionary, the one *below*, writes them.

use std::collections::HashMap;

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    dictionary::Dictionary,
    lexed::{Lexed, Normal},
};

/// A word of a phrase.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Place {
    /// Any stop word.
    Stop,
    /// Lexemes that all belong to the word, in every way to read it.
    Word(Vec<Vec<String>>),
}

#[derive(Debug)]
struct Phrase {
    sample: Vec<Place>,
    result: Vec<Normal>,
}

/// Phrases with what stands for them.
#[derive(Debug)]
pub(super) struct Thesaurus {
    below: Dictionary,
    phrases: Vec<Phrase>,
    /// Places of phrases by the lexemes of their first word; those that begin with a stop word are under the empty one.
    first: HashMap<String, Vec<usize>>,
}

impl Thesaurus {
    /// Reads a file: on each line a phrase, a colon, and the words that stand for it.
    pub(super) fn read(text: &str, below: Dictionary) -> SqlResult<Self> {
        let mut thesaurus = Self { below, phrases: Vec::new(), first: HashMap::new() };
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        for (number, line) in (1..).zip(lines) {
            let (sample, result) = line.split_once(':').ok_or_else(|| bad("unexpected end of line or delimiter"))?;
            let sample = sample.split_whitespace().map(|word| thesaurus.place(word, number));
            let sample: Vec<Place> = sample.collect::<SqlResult<_>>()?;
            let result = thesaurus.result(result, number)?;
            let Some(first) = sample.first() else { return Err(bad("unexpected delimiter")) };
            for key in keys(first) {
                thesaurus.first.entry(key).or_default().push(thesaurus.phrases.len());
            }
            thesaurus.phrases.push(Phrase { sample, result });
        }
        Ok(thesaurus)
    }

    fn place(&self, word: &str, rule: usize) -> SqlResult<Place> {
        if word == "?" {
            return Ok(Place::Stop);
        }
        match self.seen(word)? {
            Some(Place::Stop) => {
                let message = format!("thesaurus sample word \"{word}\" is a stop word (rule {rule})");
                Err(bad(&message).with_hint("Use \"?\" to represent a stop word within a sample phrase."))
            }
            Some(found) => Ok(found),
            None => {
                Err(bad(&format!("thesaurus sample word \"{word}\" isn't recognized by subdictionary (rule {rule})")))
            }
        }
    }

    /// The words that stand for a phrase. One with an asterisk is taken as it is.
    fn result(&self, text: &str, rule: usize) -> SqlResult<Vec<Normal>> {
        let mut result: Vec<Normal> = Vec::new();
        for word in text.split_whitespace() {
            let normals = match word.strip_prefix('*') {
                Some(exact) => Lexed::One(exact.to_owned()).into_normals(),
                None => match self.below.lexed(word)?.map(Lexed::into_normals) {
                    None => {
                        let message = "isn't recognized by subdictionary";
                        return Err(bad(&format!("thesaurus substitute word \"{word}\" {message} (rule {rule})")));
                    }
                    Some(normals) if normals.is_empty() => {
                        return Err(bad(&format!("thesaurus substitute word \"{word}\" is a stop word (rule {rule})")));
                    }
                    Some(normals) => normals,
                },
            };
            for (at, normal) in normals.into_iter().enumerate() {
                let moves = at == 0 && !result.is_empty();
                result.push(Normal { moves, ..normal });
            }
        }
        if result.is_empty() {
            return Err(bad(&format!("thesaurus substitute phrase is empty (rule {rule})")));
        }
        Ok(result)
    }

    /// A word as the dictionary below sees it; `None` if it does not know it.
    fn seen(&self, word: &str) -> SqlResult<Option<Place>> {
        let Some(lexed) = self.below.lexed(word)? else { return Ok(None) };
        let mut variants: Vec<(usize, Vec<String>)> = Vec::new();
        for Normal { text, variant, .. } in lexed.into_normals() {
            match variants.last_mut().filter(|(known, _)| *known == variant) {
                Some((_, texts)) => texts.push(text),
                None => variants.push((variant, vec![text])),
            }
        }
        if variants.is_empty() {
            return Ok(Some(Place::Stop));
        }
        let sorted = |(_, mut texts): (usize, Vec<String>)| {
            texts.sort();
            texts
        };
        Ok(Some(Place::Word(variants.into_iter().map(sorted).collect())))
    }

    /// The longest phrase that a text goes on with, as the number of its words, and what stands for it. `next` answers the words one
    /// after the other, as long as they may belong to one phrase.
    pub(super) fn find<'t>(&self, next: &mut dyn FnMut() -> Option<&'t str>) -> SqlResult<Option<(usize, Lexed)>> {
        let mut words = Vec::new();
        let mut candidates: Vec<usize> = Vec::new();
        let mut longest: Option<(usize, usize)> = None;
        while let Some(word) = next() {
            let Some(place) = self.seen(word)? else { break };
            let at = words.len();
            if at == 0 {
                let of_key = |key: String| self.first.get(&key).cloned().unwrap_or_default();
                candidates = keys(&place).into_iter().flat_map(of_key).collect();
                candidates.sort_unstable();
                candidates.dedup();
            }
            words.push(place);
            let fits =
                |phrase: &usize| self.phrases[*phrase].sample.get(at).is_some_and(|wanted| is(wanted, &words[at]));
            candidates.retain(fits);
            let whole = candidates.iter().find(|phrase| self.phrases[**phrase].sample.len() == words.len());
            longest = whole.map(|phrase| (words.len(), *phrase)).or(longest);
            if candidates.is_empty() {
                break;
            }
        }
        Ok(longest.map(|(count, phrase)| (count, Lexed::Many(self.phrases[phrase].result.clone()))))
    }
}

/// Whether a word of a text is one of a phrase: in one way to read it, it is the same in one way to read the other.
fn is(wanted: &Place, given: &Place) -> bool {
    match (wanted, given) {
        (Place::Stop, Place::Stop) => true,
        (Place::Word(wanted), Place::Word(given)) => given.iter().any(|variant| wanted.contains(variant)),
        _ => false,
    }
}

fn keys(place: &Place) -> Vec<String> {
    match place {
        Place::Stop => vec![String::new()],
        Place::Word(variants) => variants.iter().flatten().cloned().collect(),
    }
}

fn bad(message: &str) -> SqlError {
    SqlError::new(SqlState::ConfigFileError, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn thesaurus(text: &str) -> SqlResult<Thesaurus> {
        Thesaurus::read(text, Dictionary::named("english_stem").expect("it is built in"))
    }

    fn found(text: &str) -> Option<(usize, Vec<String>)> {
        let thesaurus = thesaurus(
            "# comment\none two three : *123\none two : *12\none : *1\n\nbooking ? tickets : order invitation Cards\n",
        );
        let mut words = text.split(' ');
        let found = thesaurus.and_then(|thesaurus| thesaurus.find(&mut || words.next())).expect("good words")?;
        Some((found.0, found.1.into_normals().into_iter().map(|normal| normal.text).collect()))
    }

    #[test]
    fn the_longest_phrase_counts() {
        assert_eq!(found("one two three four"), Some((3, vec!["123".to_owned()])));
        assert_eq!(found("one two four"), Some((2, vec!["12".to_owned()])));
        assert_eq!(found("two"), None);
        let cards = ["order", "invit", "card"].map(str::to_owned).to_vec();
        assert_eq!(found("Booking the tickets"), Some((3, cards)));
    }

    #[test]
    fn words_of_phrases_must_be_known() {
        assert!(thesaurus("the cat : cat").is_err());
        assert!(thesaurus("cat : the").is_err());
        assert!(thesaurus("cat :").is_err());
        assert!(thesaurus("cat").is_err());
    }
}
