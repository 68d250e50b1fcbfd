//! The template `ispell`: words of a dictionary by their affixes, and the parts of compounds.
//!
//! A word is known if the dictionary has it, or has it without a prefix, a suffix or both, with a flag that allows them. In
//! languages that write words together ([`compound`]) a word may consist of several.

mod affix;
mod compound;
mod flags;
mod read;

use std::collections::HashMap;

use sql_error::SqlResult;

use self::{
    affix::Affix,
    flags::{Flags, Role},
    read::Rules,
};
use super::lexed::Normal;

/// Longer words have no normal form, in bytes.
const WORD_MAX: usize = 256;
/// Most normal forms of one word.
const FORMS_MAX: usize = 1024;

/// A word of the dictionary.
#[derive(Debug, Default)]
struct Entry {
    flags: Flags,
    role: Role,
}

/// A dictionary with its affixes.
#[derive(Debug)]
pub(super) struct Ispell {
    rules: Rules,
    words: HashMap<Box<str>, Entry>,
    /// Affixes that words within compounds may have, with whether they are suffixes.
    inner: Vec<(Box<str>, bool)>,
}

impl Ispell {
    /// Reads both files.
    ///
    /// # Errors
    /// F0000 for flags that mean nothing.
    pub(super) fn read(dictionary: &str, affixes: &str) -> SqlResult<Self> {
        let rules = Rules::read(affixes)?;
        let mut words: HashMap<Box<str>, Entry> = HashMap::new();
        for line in dictionary.lines() {
            let (word, flags) = line.split_once('/').unwrap_or((line, ""));
            let word = word.trim_end().to_lowercase();
            if word.is_empty() {
                continue;
            }
            let flags = rules.notation.flags(flags.split_whitespace().next().unwrap_or_default())?;
            let role = rules.notation.role(&flags).placed();
            let entry = match words.get(&*word) {
                None => Entry { flags, role },
                Some(known) => {
                    // A word that stands by itself once may do so.
                    let both = known.role.has(Role::ONLY) && role.has(Role::ONLY);
                    let role = known.role.with(role);
                    let role = if both { role } else { role.without(Role::ONLY) };
                    Entry { flags: known.flags.union(&flags).cloned().collect(), role }
                }
            };
            words.insert(word.into(), entry);
        }
        let mut read = Self { rules, words, inner: Vec::new() };
        read.inner = read.inner_affixes();
        Ok(read)
    }

    fn inner_affixes(&self) -> Vec<(Box<str>, bool)> {
        let used: Flags = self.words.values().flat_map(|entry| &entry.flags).cloned().collect();
        let counts =
            |affix: &&Affix| affix.role.has(Role::ANY) && !affix.added.is_empty() && used.contains(&affix.flag);
        let of = |affixes: &affix::Affixes, is_suffix| {
            affixes.iter().filter(counts).map(move |affix| (affix.added.clone(), is_suffix)).collect::<Vec<_>>()
        };
        let mut inner = [of(&self.rules.prefixes, false), of(&self.rules.suffixes, true)].concat();
        inner.sort();
        inner.dedup();
        inner
    }

    /// Whether the dictionary has a word, as this part of a compound, that takes an affix.
    fn knows(&self, word: &str, flag: Option<&str>, part: Role) -> bool {
        self.words.get(word).is_some_and(|entry| {
            let fits = if part == Role::default() { !entry.role.has(Role::ONLY) } else { entry.role.has(part) };
            fits && flag.is_none_or(|flag| entry.flags.contains(flag))
        })
    }

    /// What a word is without its affixes, as this part of a compound.
    fn forms(&self, word: &str, part: Role) -> Vec<String> {
        let mut forms: Vec<String> = Vec::new();
        if word.len() > WORD_MAX {
            return forms;
        }
        let mut add = |form: String| {
            if forms.len() < FORMS_MAX && forms.last() != Some(&form) {
                forms.push(form);
            }
        };
        if self.knows(word, None, part) {
            add(word.to_owned());
        }
        for prefix in self.rules.prefixes.prefixes_of(word) {
            let base = prefix.without_prefix(word, part, None);
            if let Some(base) = base.filter(|base| self.knows(base, Some(&prefix.flag), part)) {
                add(base);
            }
        }
        for suffix in self.rules.suffixes.suffixes_of(word) {
            let Some((base, kept)) = suffix.without_suffix(word, part) else { continue };
            if self.knows(&base, Some(&suffix.flag), part) {
                add(base.clone());
            }
            for prefix in self.rules.prefixes.prefixes_of(&base) {
                let flag = if prefix.crosses && suffix.crosses { None } else { Some(&*prefix.flag) };
                let bare = prefix.without_prefix(&base, part, Some(kept));
                if let Some(bare) = bare.filter(|bare| self.knows(bare, flag, part)) {
                    add(bare);
                }
            }
        }
        forms
    }

    /// The normal forms of a word; none if it is not known.
    pub(super) fn normals(&self, word: &str) -> Vec<Normal> {
        let word = word.to_lowercase();
        let alone = self.forms(&word, Role::default()).into_iter().map(|form| vec![form]);
        let compounds = self.compounds(&word);
        let variants = alone.chain(compounds).take(FORMS_MAX).enumerate();
        let normal = |variant, text| Normal { text, variant, ..Normal::default() };
        variants.flat_map(|(variant, texts)| texts.into_iter().map(move |text| normal(variant, text))).collect()
    }
}

#[cfg(test)]
mod tests;
