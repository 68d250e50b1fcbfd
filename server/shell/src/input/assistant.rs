//! Help while somebody types: names to complete, colours, and whether a statement is whole.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use nu_ansi_term::{Color, Style};
use reedline::{Completer, CompletionResult, Highlighter, Span, StyledText, Suggestion, ValidationResult, Validator};

use crate::{
    command::COMMANDS,
    split::{Piece, Splitter},
    variables::Variables,
};

/// Words that statements are made of.
const KEYWORDS: &str = "ADD ALL ALTER ANALYZE AND ANY AS ASC BEGIN BETWEEN BY CASCADE CASE CHECK COLUMN COMMIT CONSTRAINT COPY \
    CREATE CROSS CURRENT DATABASE DEFAULT DELETE DESC DISTINCT DO DROP ELSE END EXCEPT EXECUTE EXISTS EXPLAIN FALSE FETCH FILTER \
    FOR FOREIGN FROM FULL FUNCTION GRANT GROUP HAVING ILIKE IN INDEX INNER INSERT INTERSECT INTO IS JOIN KEY LATERAL LEFT LIKE \
    LIMIT MATERIALIZED NOT NULL OFFSET ON OR ORDER OUTER OVER PARTITION PREPARE PRIMARY PROCEDURE REFERENCES REFRESH RENAME \
    RETURNING REVOKE RIGHT ROLE ROLLBACK SAVEPOINT SCHEMA SELECT SEQUENCE SET SHOW TABLE THEN TO TRANSACTION TRIGGER TRUE \
    TRUNCATE TYPE UNION UNIQUE UPDATE USING VALUES VIEW WHEN WHERE WINDOW WITH";
/// Behind these stands a relation.
const BEFORE_RELATIONS: [&str; 9] =
    ["FROM", "JOIN", "INTO", "UPDATE", "TABLE", "TRUNCATE", "REFERENCES", "VIEW", "COPY"];
/// Commands that take a relation's name.
const OF_RELATIONS: [&str; 5] = ["\\d", "\\sv", "\\copy", "\\dp", "\\z"];
/// Completions that are offered at once.
const OFFERED_MAX: usize = 200;

/// Names of the database that can be completed, spelled as SQL wants them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Names(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    /// With their schema when they need it.
    relations: BTreeSet<String>,
    others: BTreeSet<String>,
}

impl Names {
    /// Takes names and whether they are relations.
    pub(crate) fn replace(&mut self, names: impl Iterator<Item = (bool, String)>) {
        let mut known = Known::default();
        for (is_relation, name) in names {
            if is_relation { &mut known.relations } else { &mut known.others }.insert(name);
        }
        *self.lock() = known;
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What the end of a text can become, and where in the text it begins.
    fn completions(&self, text: &str) -> (usize, Vec<String>) {
        let is_part = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.' | '"' | '\\' | '$');
        let begin = text.char_indices().rev().take_while(|(_, c)| is_part(*c)).last().map_or(text.len(), |(at, _)| at);
        let (before, word) = text.split_at(begin);
        if word.starts_with('\\') {
            let commands = COMMANDS.iter().map(|command| format!("\\{command}"));
            return (begin, commands.filter(|command| command.starts_with(word)).collect());
        }
        let last = before.split_whitespace().next_back().unwrap_or_default();
        let wants_relations = BEFORE_RELATIONS.contains(&last.to_uppercase().as_str())
            || before
                .lines()
                .next_back()
                .is_some_and(|line| OF_RELATIONS.iter().any(|command| line.starts_with(command)));
        let known = self.lock();
        let mut found = beginning(&known.relations, word);
        if !wants_relations {
            found.extend(beginning(&known.others, word));
            found.extend(keywords(word));
        }
        // Behind a table's name or alias stands a column.
        match word.rsplit_once('.') {
            Some((table, column)) if found.is_empty() => (begin + table.len() + 1, beginning(&known.others, column)),
            _ => (begin, found),
        }
    }
}

fn beginning(names: &BTreeSet<String>, word: &str) -> Vec<String> {
    // Names in quotes are as they are.
    let lower = if word.starts_with('"') { word.to_owned() } else { word.to_lowercase() };
    let from = names.range(lower.clone()..);
    from.take_while(|name| name.starts_with(&lower)).take(OFFERED_MAX).cloned().collect()
}

/// Keywords in the case that was begun.
fn keywords(word: &str) -> impl Iterator<Item = String> {
    let upper = word.to_uppercase();
    let is_lower = word.chars().any(char::is_lowercase);
    let fitting = KEYWORDS.split_whitespace().filter(move |keyword| !upper.is_empty() && keyword.starts_with(&upper));
    fitting.map(move |keyword| if is_lower { keyword.to_lowercase() } else { keyword.to_owned() })
}

/// Completes names.
pub(super) struct Assistant(Names);

impl Assistant {
    pub(super) fn new(names: Names) -> Self {
        Self(names)
    }
}

impl Completer for Assistant {
    fn complete(&mut self, line: &str, at: usize) -> CompletionResult {
        let (begin, found) = self.0.completions(&line[..at]);
        let suggestion =
            |value| Suggestion { value, span: Span::new(begin, at), append_whitespace: true, ..Suggestion::default() };
        CompletionResult::fresh(found.into_iter().map(suggestion).collect::<Vec<_>>())
    }
}

/// Whether what was typed can be run, or goes on in another line.
pub(super) struct Wholeness;

impl Validator for Wholeness {
    fn validate(&self, text: &str) -> ValidationResult {
        let mut splitter = Splitter::default();
        splitter.push(text);
        let mut last = None;
        while let Some(piece) = splitter.next(&Variables::default()) {
            last = Some(piece);
        }
        let is_word = matches!(text.trim(), "help" | "quit" | "exit");
        let ends_with_command =
            matches!(last, Some(Piece::Command(_))) && text.lines().next_back().is_some_and(|line| line.contains('\\'));
        match splitter.is_blank() || ends_with_command || is_word {
            true => ValidationResult::Complete,
            false => ValidationResult::Incomplete,
        }
    }
}

/// Shows keywords and literals apart, in ways that can be read on any background.
pub(super) struct Painter;

impl Highlighter for Painter {
    fn highlight(&self, text: &str, _: usize) -> StyledText {
        let mut styled = StyledText::new();
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            let is_word = |c: char| c.is_alphanumeric() || c == '_';
            let (length, style) = match first {
                '\'' => (rest[1..].find('\'').map_or(rest.len(), |end| end + 2), Color::Green.normal()),
                _ if is_word(first) => {
                    let length = rest.find(|c| !is_word(c)).unwrap_or(rest.len());
                    let word = rest[..length].to_uppercase();
                    let is_keyword = KEYWORDS.split_whitespace().any(|keyword| keyword == word);
                    (length, if is_keyword { Style::new().bold() } else { Style::new() })
                }
                _ => (rest.find(|c| is_word(c) || c == '\'').unwrap_or(rest.len()), Style::new()),
            };
            let (part, others) = rest.split_at(length);
            styled.push((style, part.to_owned()));
            rest = others;
        }
        styled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn completed(text: &str) -> Vec<String> {
        let mut names = Names::default();
        let known = [(true, "orders"), (true, "app.authors"), (false, "origin"), (false, "selected")];
        names.replace(known.into_iter().map(|(is_relation, name)| (is_relation, name.to_owned())));
        names.completions(text).1
    }

    #[test]
    fn names_fit_their_place() {
        assert_eq!(completed("sel"), ["selected", "select"]);
        assert_eq!(completed("SEL"), ["selected", "SELECT"]);
        assert_eq!(completed("select * from or"), ["orders"]);
        assert_eq!(completed("select * from app.a"), ["app.authors"]);
        assert_eq!(completed("select o.or"), ["origin"]);
        assert_eq!(completed("\\d o"), ["orders"]);
        assert_eq!(completed("\\timi"), ["\\timing"]);
        assert!(completed("zzz").is_empty());
    }

    #[test]
    fn only_whole_statements_are_run() {
        let is_whole = |text| matches!(Wholeness.validate(text), ValidationResult::Complete);
        assert!(["", "select 1;", "\\d t", "select 1 \\g", "quit", "-- why"].into_iter().all(is_whole));
        assert!(!["select 1", "select ';", "select 1; select", "select (1;"].into_iter().any(is_whole));
    }
}
