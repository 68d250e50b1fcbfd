//! Input as statements and backslash commands.
//!
//! A statement ends with a semicolon outside of quotes, comments, parentheses and the body of an SQL function. Commands may
//! stand within a statement, which goes on behind them. Lines come one after the other, and none is looked at twice.

use crate::variables::Variables;

/// Something to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Piece {
    /// SQL with its semicolon.
    Statement(String),
    /// A command without its backslash.
    Command(String),
}

/// What the next character is part of.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum Within {
    #[default]
    Nothing,
    Text {
        escapes: bool,
    },
    Name,
    /// `$tag$ … $tag$`, with the whole mark.
    Dollars(String),
    /// So many comments inside each other.
    Comment(usize),
}

/// Cuts lines into pieces.
#[derive(Clone, Debug, Default)]
pub(crate) struct Splitter {
    text: String,
    /// How far it has been looked at.
    at: usize,
    /// Up to here the text is a variable's value, in which no variables stand.
    value_end: usize,
    within: Within,
    parentheses: usize,
    /// The first words of the statement: whether it makes a routine.
    words: Vec<String>,
    /// Open `BEGIN ATOMIC` and `CASE` of a routine's body.
    blocks: usize,
}

/// Words of a statement that tell whether it can have a body (`CREATE OR REPLACE FUNCTION`).
const TELLING_WORDS: usize = 4;

impl Splitter {
    /// Adds a line, with its end.
    pub(crate) fn push(&mut self, line: &str) {
        self.text.push_str(line);
        if !line.ends_with('\n') {
            self.text.push('\n');
        }
    }

    /// The next piece that is whole.
    pub(crate) fn next(&mut self, variables: &Variables) -> Option<Piece> {
        while self.at < self.text.len() {
            if self.within == Within::Nothing && self.text[self.at..].starts_with('\\') {
                if let Some(command) = self.cut_command() {
                    return Some(Piece::Command(command));
                }
                continue;
            }
            if self.within == Within::Nothing && self.at >= self.value_end {
                self.insert_value(variables);
            }
            if self.step() {
                let statement = self.text[..self.at].trim().to_owned();
                self.restart(self.at);
                // Nothing stands before a semicolon that follows another one.
                if statement != ";" {
                    return Some(Piece::Statement(statement));
                }
            }
        }
        None
    }

    /// Takes a command out of the text. `\;` is none: it stands for a semicolon that does not end the statement.
    fn cut_command(&mut self) -> Option<String> {
        let rest = &self.text[self.at + 1..];
        if rest.starts_with(';') {
            self.text.remove(self.at);
            self.at += 1;
            return None;
        }
        let line = rest.lines().next().unwrap_or_default().len();
        let command = rest[..line].trim().to_owned();
        self.text.replace_range(self.at..=self.at + line, "");
        Some(command)
    }

    /// Puts a variable's value where its name stands.
    fn insert_value(&mut self, variables: &Variables) {
        let rest = &self.text[self.at..];
        // Behind the first colon of a cast stands no variable.
        if rest.starts_with(':')
            && !self.text[..self.at].ends_with(':')
            && let Some((length, value)) = variables.find(rest)
        {
            self.text.replace_range(self.at..self.at + length, &value);
            self.value_end = self.at + value.len();
        }
    }

    /// Puts text where the last command stood.
    pub(crate) fn insert(&mut self, text: &str) {
        self.text.insert_str(self.at, text);
    }

    /// What has been typed of a statement, without a semicolon; begins anew.
    pub(crate) fn take(&mut self) -> Option<String> {
        let begun = (!self.is_blank()).then(|| self.text[..self.at].trim().to_owned());
        self.restart(self.at);
        begun
    }

    /// The same, without beginning anew.
    pub(crate) fn begun(&self) -> Option<&str> {
        (!self.is_blank()).then(|| self.text[..self.at].trim())
    }

    /// What the next line continues, as the prompt shows it: `=` begins a statement.
    pub(crate) fn mark(&self) -> char {
        match &self.within {
            Within::Text { .. } => '\'',
            Within::Name => '"',
            Within::Dollars(_) => '$',
            Within::Comment(_) => '*',
            Within::Nothing if self.parentheses > 0 => '(',
            Within::Nothing if self.words.is_empty() => '=',
            Within::Nothing => '-',
        }
    }

    /// Whether no statement has been begun.
    pub(crate) fn is_blank(&self) -> bool {
        self.within == Within::Nothing && self.words.is_empty() && self.parentheses == 0
    }

    fn restart(&mut self, end: usize) {
        let text = self.text.split_off(end);
        *self = Self { text, value_end: self.value_end.saturating_sub(end), ..Self::default() };
    }

    /// Goes one token further; answers whether the statement ends there.
    fn step(&mut self) -> bool {
        let rest = &self.text[self.at..];
        let Some(first) = rest.chars().next() else { return false };
        let length = match &self.within {
            Within::Nothing => return self.plain(first),
            Within::Text { escapes: true } if first == '\\' => 1 + rest[1..].chars().next().map_or(0, char::len_utf8),
            Within::Text { .. } if first == '\'' => self.leave(1),
            Within::Name if first == '"' => self.leave(1),
            Within::Dollars(mark) if rest.starts_with(mark.as_str()) => {
                let length = mark.len();
                self.leave(length)
            }
            Within::Comment(depth) if rest.starts_with("*/") => {
                self.within = if *depth > 1 { Within::Comment(depth - 1) } else { Within::Nothing };
                2
            }
            Within::Comment(depth) if rest.starts_with("/*") => {
                self.within = Within::Comment(depth + 1);
                2
            }
            _ => first.len_utf8(),
        };
        self.at += length;
        false
    }

    fn leave(&mut self, length: usize) -> usize {
        self.within = Within::Nothing;
        length
    }

    /// A token outside of quotes and comments.
    fn plain(&mut self, first: char) -> bool {
        let rest = &self.text[self.at..];
        let mut length = first.len_utf8();
        match first {
            ';' if self.parentheses == 0 && self.blocks == 0 => {
                self.at += 1;
                return true;
            }
            '(' => self.parentheses += 1,
            ')' => self.parentheses = self.parentheses.saturating_sub(1),
            '\'' => self.within = Within::Text { escapes: false },
            '"' => self.within = Within::Name,
            '-' if rest.starts_with("--") => {
                length = rest.find('\n').unwrap_or(rest.len());
                // Errors count lines from the statement's own first one.
                if self.is_blank() && self.text[..self.at].trim().is_empty() {
                    self.restart(self.at + length);
                    return false;
                }
            }
            '/' if rest.starts_with("/*") => {
                self.within = Within::Comment(1);
                length = 2;
            }
            '$' => {
                if let Some(mark) = dollar_mark(rest) {
                    length = mark.len();
                    self.within = Within::Dollars(mark.to_owned());
                }
            }
            _ if first.is_alphanumeric() || first == '_' => {
                length = rest.find(|c: char| !(c.is_alphanumeric() || c == '_' || c == '$')).unwrap_or(rest.len());
                if length == 1 && matches!(first, 'e' | 'E') && rest[1..].starts_with('\'') {
                    self.within = Within::Text { escapes: true };
                    length = 2;
                } else {
                    let word = rest[..length].to_lowercase();
                    self.word(word);
                }
            }
            _ => {}
        }
        self.at += length;
        false
    }

    /// Counts the blocks of a routine whose body is SQL.
    fn word(&mut self, word: String) {
        let makes_routine = self.words.first().is_some_and(|first| first == "create")
            && self.words.iter().any(|word| word == "function" || word == "procedure");
        if makes_routine && self.parentheses == 0 {
            match word.as_str() {
                "begin" | "case" => self.blocks += 1,
                "end" => self.blocks = self.blocks.saturating_sub(1),
                _ => {}
            }
        }
        if self.words.len() < TELLING_WORDS {
            self.words.push(word);
        }
    }
}

/// `$tag$` at the beginning of a text.
fn dollar_mark(text: &str) -> Option<&str> {
    let end = text[1..].find('$')? + 2;
    let tag = &text[1..end - 1];
    let fits = !tag.starts_with(|c: char| c.is_ascii_digit()) && tag.chars().all(|c| c.is_alphanumeric() || c == '_');
    fits.then(|| &text[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pieces(lines: &str) -> Vec<String> {
        let mut variables = Variables::default();
        variables.set("a", "1; select :a").expect("a name");
        let mut splitter = Splitter::default();
        let mut found = Vec::new();
        for line in lines.lines() {
            splitter.push(line);
            while let Some(piece) = splitter.next(&variables) {
                found.push(match piece {
                    Piece::Statement(text) => text,
                    Piece::Command(text) => format!("\\{text}"),
                });
            }
        }
        found.extend(splitter.take().map(|rest| format!("rest: {rest}")));
        found
    }

    #[test]
    fn semicolons_end_statements_only_where_they_stand_alone() {
        assert_eq!(pieces("select 1; select\n2;;"), ["select 1;", "select\n2;"]);
        assert_eq!(
            pieces("select ';', \";\", E'\\';', $$;$$, $a$;$$;$a$;"),
            ["select ';', \";\", E'\\';', $$;$$, $a$;$$;$a$;"]
        );
        assert_eq!(pieces("select /* ; /* ; */ ; */ 1 -- ;\n;"), ["select /* ; /* ; */ ; */ 1 -- ;\n;"]);
        assert_eq!(pieces("create rule r as on insert to t do (select 1; select 2);").len(), 1);
        assert_eq!(pieces("select 1\\; select 2;"), ["select 1; select 2;"]);
    }

    #[test]
    fn a_routine_keeps_the_statements_of_its_body() {
        let routine = "create function f() returns int begin atomic select case when true then 1 end; select 2; end;";
        assert_eq!(pieces(routine), [routine]);
        assert_eq!(pieces("begin; select 1; end;"), ["begin;", "select 1;", "end;"]);
    }

    #[test]
    fn commands_take_the_rest_of_their_line() {
        assert_eq!(pieces("\\d t\nselect 1;\n  \\x\n"), ["\\d t", "select 1;", "\\x"]);
        assert_eq!(pieces("select 1 \\p\n+ 2 \\g"), ["\\p", "\\g", "rest: select 1 \n+ 2"]);
        assert_eq!(pieces("select 1\n-- and\n"), ["rest: select 1\n-- and"]);
        assert!(pieces("-- nothing\n\n").is_empty());
        assert_eq!(pieces("-- a\n-- b\n\nselect 1;"), ["select 1;"]);
    }

    #[test]
    fn values_stand_for_variables_but_not_within_values_or_quotes() {
        assert_eq!(pieces("select :a, 2;"), ["select 1;", "select :a, 2;"]);
        assert_eq!(pieces("select ':a', x::a, :b;"), ["select ':a', x::a, :b;"]);
    }

    #[test]
    fn the_prompt_tells_what_goes_on() {
        let mark = |text: &str| {
            let mut splitter = Splitter::default();
            splitter.push(text);
            while splitter.next(&Variables::default()).is_some() {}
            splitter.mark()
        };
        let marks = ["", "select", "select (", "select '", "select $$", "/*", "select \"", "select 1;"].map(mark);
        assert_eq!(marks, ['=', '-', '(', '\'', '$', '*', '"', '=']);
    }
}
