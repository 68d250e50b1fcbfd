//! Compounds: words that consist of several words of the dictionary.

use super::{Ispell, Role, WORD_MAX};

/// Ways to cut a word that are looked at. A word that has more of them is no word.
const CUTS_MAX: usize = 10_000;

/// The search for the parts of a word.
struct Search<'i, 'w> {
    dictionary: &'i Ispell,
    word: &'w str,
    /// Ways that are left to look at.
    left: usize,
    /// Parts of each way that has led to the end.
    found: Vec<Vec<String>>,
}

impl Ispell {
    /// The parts of a word, in every way that makes sense.
    pub(super) fn compounds(&self, word: &str) -> Vec<Vec<String>> {
        if self.rules.notation.roles.is_empty() || word.len() > WORD_MAX {
            return Vec::new();
        }
        let mut search = Search { dictionary: self, word, left: CUTS_MAX, found: Vec::new() };
        search.go_on(0, &mut Vec::new());
        search.found
    }
}

impl Search<'_, '_> {
    /// Looks for parts from a place on, behind those that were found. Short ones come first.
    fn go_on(&mut self, from: usize, parts: &mut Vec<String>) {
        let word = self.word;
        let rest = &word[from..];
        for (at, c) in rest.char_indices() {
            if self.left == 0 {
                return;
            }
            if at > 0 {
                self.inflected(from, from + at, parts);
            }
            let to = from + at + c.len_utf8();
            if to < word.len() {
                let part = if from == 0 { Role::FIRST } else { Role::MIDDLE };
                let known = self.dictionary.words.get(&word[from..to]);
                if known.is_some_and(|entry| entry.role.has(part)) {
                    self.take(vec![word[from..to].to_owned()], to, parts);
                }
            }
        }
        if !parts.is_empty() {
            for last in self.dictionary.forms(rest, Role::LAST) {
                self.found.push(parts.iter().cloned().chain([last]).collect());
            }
        }
    }

    /// Parts that end with an affix that words within compounds may have, and it begins at `at`.
    fn inflected(&mut self, from: usize, at: usize, parts: &mut Vec<String>) {
        let dictionary = self.dictionary;
        for (affix, is_suffix) in &dictionary.inner {
            let to = at + if *is_suffix { affix.len() } else { 0 };
            if to >= self.word.len() || !self.word[at..].starts_with(&**affix) {
                continue;
            }
            let forms = dictionary.forms(&self.word[from..to], Role::MIDDLE);
            // Without the affix it is a word of the dictionary, which is found as such.
            if !forms.is_empty() && forms != [&self.word[from..to]] {
                self.take(forms, to, parts);
            }
        }
    }

    fn take(&mut self, forms: Vec<String>, to: usize, parts: &mut Vec<String>) {
        self.left = self.left.saturating_sub(1);
        let before = parts.len();
        parts.extend(forms);
        self.go_on(to, parts);
        parts.truncate(before);
    }
}
