//! What there is in a database: `\d` and its relatives, from the system catalog.

mod describe;
mod feet;
mod fixed;
mod lists;
mod pattern;
mod relations;
mod text_search;

use self::{
    fixed::FUNCTIONS,
    lists::List,
    pattern::{Named, Pattern},
};
use crate::{
    ShellError,
    print::{Column, Foot, Printer, Row},
    session::{Outcome, Session},
};

/// How a command was written: what it lists, and its letters `S` and `+`.
#[derive(Clone, Debug)]
struct Request {
    /// The command without backslash, `S` and `+`.
    name: String,
    shows_system: bool,
    shows_more: bool,
    patterns: Vec<Pattern>,
    /// The first pattern as it was typed, for messages.
    typed: String,
}

impl Request {
    fn new(name: &str, words: &[String]) -> Self {
        let words: Vec<&str> =
            words.iter().map(|word| word.trim_end_matches(';')).filter(|word| !word.is_empty()).collect();
        Self {
            name: name.chars().filter(|c| !matches!(c, 'S' | '+')).collect(),
            shows_system: name.contains('S'),
            shows_more: name.contains('+'),
            patterns: words.iter().map(|word| Pattern::new(word)).collect(),
            typed: words.first().copied().unwrap_or_default().to_owned(),
        }
    }

    fn pattern(&self) -> Pattern {
        self.patterns.first().cloned().unwrap_or_default()
    }

    /// Whether only what users have made is wanted.
    fn is_for_users(&self) -> bool {
        !self.shows_system && self.patterns.is_empty()
    }
}

impl Session {
    /// Runs a command such as `\dt`, `\l` or `\d NAME`.
    pub(crate) async fn list(&mut self, name: &str, words: &[String]) -> Result<Outcome, ShellError> {
        let request = Request::new(name, words);
        let outcome = match request.name.as_str() {
            "d" if !request.patterns.is_empty() => self.describe(&request).await?,
            "dRp" if request.shows_more => self.complain("Did not find any publications."),
            "dF" if request.shows_more => self.describe_text_search(&request).await?,
            plain => match relations::list(plain, &request) {
                Some(list) => self.show_list(&list, &request).await?,
                None => match fixed::find(plain) {
                    Some(list) => self.show_list(&list.into(), &request).await?,
                    None => self.functions(plain, &request).await?,
                },
            },
        };
        self.out.end_answer()?;
        Ok(outcome)
    }

    /// `\df` with letters for the kinds that are wanted.
    async fn functions(&mut self, plain: &str, request: &Request) -> Result<Outcome, ShellError> {
        let kinds = plain.strip_prefix("df").filter(|kinds| kinds.chars().all(|kind| "anptw".contains(kind)));
        let Some(kinds) = kinds else { return Ok(self.unknown(plain)) };
        let conditions: Vec<&str> = kinds.chars().map(function_kind).collect();
        let always = if conditions.is_empty() { String::new() } else { format!("({})", conditions.join(" OR ")) };
        self.show_list(&List { always, ..(&FUNCTIONS).into() }, request).await
    }

    async fn show_list(&mut self, list: &List, request: &Request) -> Result<Outcome, ShellError> {
        let Some((columns, rows)) = self.find(&list.query(request)).await? else { return Ok(Outcome::Failed) };
        if rows.is_empty() && !list.none.is_empty() {
            let what = list.none;
            return Ok(self.complain(&match request.typed.as_str() {
                "" => format!("Did not find any {what}s."),
                typed => format!("Did not find any {what} named \"{typed}\"."),
            }));
        }
        let foot = if list.counts { Foot::Count } else { Foot::Lines(Vec::new()) };
        let title = match request.name == "dconfig" && request.is_for_users() {
            true => "List of non-default configuration parameters",
            false => &list.title,
        };
        self.table(Some(title.to_owned()), columns, rows, &foot)?;
        Ok(Outcome::Done)
    }

    /// Rows of a query of the terminal's own; errors are told.
    async fn find(&mut self, query: &str) -> Result<Option<(Vec<Column>, Vec<Row>)>, ShellError> {
        match self.ask(query, None).await? {
            Ok(found) => Ok(Some(found)),
            Err(report) => {
                self.tell_report(&report, query);
                Ok(None)
            }
        }
    }

    fn table(
        &mut self,
        title: Option<String>,
        columns: Vec<Column>,
        rows: Vec<Row>,
        foot: &Foot,
    ) -> Result<(), ShellError> {
        let mut printer = Printer::new(&self.look, title, columns);
        for row in rows {
            printer.row(row, &mut self.out)?;
        }
        Ok(printer.end(foot, &mut self.out)?)
    }
}

/// What a letter of `\df` stands for.
fn function_kind(letter: char) -> &'static str {
    match letter {
        'a' => "p.prokind = 'a'",
        'p' => "p.prokind = 'p'",
        'w' => "p.prokind = 'w'",
        't' => "p.prorettype = 'pg_catalog.trigger'::pg_catalog.regtype",
        _ => "p.prokind = 'f' AND p.prorettype <> 'pg_catalog.trigger'::pg_catalog.regtype",
    }
}
