//! Text without accents, as the unaccent dictionary makes it.

use std::{collections::HashMap, sync::LazyLock};

/// What stands for a character, as PostgreSQL 15 has it: `select chr(n), unaccent(chr(n)) …` of every one that it changes.
static LETTERS: LazyLock<HashMap<char, &'static str>> = LazyLock::new(|| {
    let line = |line: &'static str| Some((line.chars().next()?, line.split_once('\t')?.1));
    include_str!("unaccent.tsv").lines().filter_map(line).collect()
});

/// The text with plain letters for accented and similar ones.
pub fn without_accents(text: &str) -> String {
    if text.is_ascii() {
        return text.to_owned();
    }
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match LETTERS.get(&c) {
            Some(letters) => out.push_str(letters),
            None => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_are_those_of_postgresql() {
        assert_eq!(without_accents("æØß Ἀ ℃ ﬁ é"), "aeOss Α °C fi e");
    }
}
