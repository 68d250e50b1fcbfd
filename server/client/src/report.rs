//! Errors and notices as people read them.

use std::{
    fmt::{self, Write},
    io,
};

use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::ErrorFields;
use unicode_width::UnicodeWidthStr;

/// Characters of the statement's line that are shown around a mistake.
const EXCERPT: usize = 60;

/// How much of a report is shown (`\set VERBOSITY`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Detail {
    /// Severity and SQLSTATE.
    State,
    /// Severity and message.
    Terse,
    #[default]
    Plain,
    /// With the SQLSTATE and where the server found it.
    Verbose,
}

impl Detail {
    /// Reads the variable's value.
    pub fn named(name: Option<&str>) -> Self {
        match name {
            Some("sqlstate") => Self::State,
            Some("terse") => Self::Terse,
            Some("verbose") => Self::Verbose,
            _ => Self::Plain,
        }
    }
}

/// What the server says of a statement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    pub severity: String,
    pub state: String,
    pub message: String,
    /// Character of the statement, from 1.
    position: Option<usize>,
    /// The same within a statement that the server has made itself, with that statement.
    within: (Option<usize>, Option<String>),
    /// DETAIL, HINT and their texts.
    more: Vec<(&'static str, String)>,
    context: Option<String>,
    /// Schema, table, column, type and constraint that it is about, and where the server found it.
    objects: Vec<(&'static str, String)>,
}

impl Report {
    /// An error that the client raises itself.
    pub fn error(state: &str, message: &str) -> Self {
        Self { severity: "ERROR".to_owned(), state: state.to_owned(), message: message.to_owned(), ..Self::default() }
    }

    pub fn read(fields: ErrorFields<'_>) -> io::Result<Self> {
        Self::read_cut(fields, usize::MAX)
    }

    /// A field that has more than `bytes_max` bytes is cut there, and ends with `…`.
    pub(crate) fn read_cut(mut fields: ErrorFields<'_>, bytes_max: usize) -> io::Result<Self> {
        let mut report = Self::default();
        let mut place = (String::new(), String::new(), String::new());
        while let Some(field) = fields.next()? {
            let whole = String::from_utf8_lossy(field.value_bytes());
            let mut value = whole[..whole.floor_char_boundary(bytes_max)].to_owned();
            value.extend((value.len() < whole.len()).then_some('…'));
            match field.type_() {
                b'S' => report.severity = value,
                b'C' => report.state = value,
                b'M' => report.message = value,
                b'P' => report.position = value.parse().ok(),
                b'p' => report.within.0 = value.parse().ok(),
                b'q' => report.within.1 = Some(value),
                b'D' => report.more.push(("DETAIL", value)),
                b'H' => report.more.push(("HINT", value)),
                b'W' => report.context = Some(value),
                b's' => report.objects.push(("SCHEMA NAME", value)),
                b't' => report.objects.push(("TABLE NAME", value)),
                b'c' => report.objects.push(("COLUMN NAME", value)),
                b'd' => report.objects.push(("DATATYPE NAME", value)),
                b'n' => report.objects.push(("CONSTRAINT NAME", value)),
                b'F' => place.1 = value,
                b'L' => place.2 = value,
                b'R' => place.0 = value,
                _ => {}
            }
        }
        if !place.1.is_empty() {
            report.objects.push(("LOCATION", format!("{}, {}:{}", place.0, place.1, place.2)));
        }
        Ok(report)
    }

    /// Whether it ends the statement.
    pub fn is_error(&self) -> bool {
        matches!(self.severity.as_str(), "ERROR" | "FATAL" | "PANIC")
    }

    /// The whole text, with the part of the statement that it is about.
    pub fn show(&self, statement: &str, detail: Detail) -> String {
        if detail == Detail::State {
            return format!("{}:  {}\n", self.severity, self.state);
        }
        let state = if detail == Detail::Verbose { format!("{}: ", self.state) } else { String::new() };
        let mut text = format!("{}:  {state}{}", self.severity, self.message);
        if detail == Detail::Terse {
            text.push_str(&self.position.map_or_else(String::new, |position| format!(" at character {position}")));
            return text + "\n";
        }
        text.push('\n');
        let (inner, query) = &self.within;
        for (position, statement) in [(self.position, Some(statement)), (*inner, query.as_deref())] {
            if let (Some(position), Some(statement)) = (position, statement) {
                // Writing to a string does not fail.
                let _ = excerpt(&mut text, statement, position);
            }
        }
        let query = query.iter().map(|query| ("QUERY", query));
        let context = self.context.iter().filter(|_| self.is_error() || detail == Detail::Verbose);
        let objects = self.objects.iter().filter(|_| detail == Detail::Verbose);
        let more = self.more.iter().map(|(what, value)| (*what, value)).chain(query);
        let rest = more.chain(context.map(|value| ("CONTEXT", value)));
        for (what, value) in rest.chain(objects.map(|(what, value)| (*what, value))) {
            text.push_str(&format!("{what}:  {value}\n"));
        }
        text
    }
}

/// The line with the mistake, and a mark below it.
fn excerpt(text: &mut String, statement: &str, position: usize) -> fmt::Result {
    let mut left = position.saturating_sub(1);
    for (number, line) in statement.split('\n').enumerate() {
        let length = line.chars().count();
        if left > length {
            left -= length + 1;
            continue;
        }
        let begin = if length <= EXCERPT { 0 } else { left.saturating_sub(EXCERPT / 2).min(length - EXCERPT) };
        let shown: String = line.chars().skip(begin).take(EXCERPT).map(|c| if c == '\t' { ' ' } else { c }).collect();
        let before = if begin > 0 { "..." } else { "" };
        let after = if begin + EXCERPT < length { "..." } else { "" };
        let head = format!("LINE {}: {before}", number + 1);
        writeln!(text, "{head}{shown}{after}")?;
        let until: String = shown.chars().take(left - begin).collect();
        return writeln!(text, "{}^", " ".repeat(head.len() + until.width()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(statement: &str, position: usize) -> String {
        let report = Report {
            severity: "ERROR".to_owned(),
            message: "no".to_owned(),
            position: Some(position),
            more: vec![("HINT", "try".to_owned())],
            ..Report::default()
        };
        report.show(statement, Detail::Plain)
    }

    #[test]
    fn the_mark_stands_below_the_mistake() {
        assert_eq!(shown("select x", 8), "ERROR:  no\nLINE 1: select x\n               ^\nHINT:  try\n");
        assert_eq!(shown("select 1,\n  y", 13), "ERROR:  no\nLINE 2:   y\n          ^\nHINT:  try\n");
        assert_eq!(
            shown("select '数', x", 13),
            "ERROR:  no\nLINE 1: select '数', x\n                     ^\nHINT:  try\n"
        );
    }

    #[test]
    fn long_lines_are_cut_around_it() {
        let line = format!("select {}, x, {}", "1".repeat(200), "2".repeat(200));
        let text = shown(&line, 210);
        let lines: Vec<&str> = text.lines().collect();
        let at = lines[2].chars().count() - 1;
        assert_eq!(lines[1].chars().nth(at), line.chars().nth(209));
        assert!(lines[1].ends_with("..."));
    }

    #[test]
    fn a_position_behind_the_statement_is_left_out() {
        assert_eq!(shown("x", 99), "ERROR:  no\nHINT:  try\n");
    }
}
