//! psql's scripts as steps: statements end at semicolons outside of quotes, comments and parentheses, `:name` stands for
//! a variable, and lines with a backslash are commands of psql.
//!
//! Of the commands, `\set`, `\getenv` and `\connect` are followed; the others concern what psql prints. A file that a COPY
//! reads at the server is sent by the client instead, so that both servers find it. Left out are plans and statements
//! that name a variable which nobody has set, such as the library with PostgreSQL's test functions in C.

use std::{collections::HashMap, fs, path::Path};

use super::steps::{Act, Step};

/// Where PostgreSQL's scripts look for the folder `data`; the folder above the scripts if the environment has none.
const SOURCE: &str = "PG_ABS_SRCDIR";

/// The statements of a script.
pub(crate) fn steps(path: &Path) -> Vec<Step> {
    let text = fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let text = String::from_utf8_lossy(&text);
    let source = path.parent().and_then(Path::parent).unwrap_or(Path::new("."));
    let mut script = Script {
        text: &text,
        at: 0,
        source: source.to_string_lossy().into_owned(),
        variables: HashMap::new(),
        statement: Statement::default(),
        steps: Vec::new(),
    };
    while script.advance() {}
    script.end_statement();
    script.steps
}

struct Script<'a> {
    text: &'a str,
    at: usize,
    source: String,
    variables: HashMap<String, String>,
    statement: Statement,
    steps: Vec<Step>,
}

/// A statement as far as it has been read.
#[derive(Default)]
struct Statement {
    sql: String,
    /// Where its first word is.
    begin: usize,
    parentheses: usize,
    /// It names a variable that has no value.
    is_open: bool,
}

impl Script<'_> {
    /// Reads one piece; false at the end.
    fn advance(&mut self) -> bool {
        let rest = &self.text[self.at..];
        let Some(first) = rest.chars().next() else { return false };
        match first {
            '-' if rest.starts_with("--") => self.at += rest.find('\n').unwrap_or(rest.len()),
            '/' if rest.starts_with("/*") => {
                self.add(" ");
                self.at += comment(rest);
            }
            '\'' => self.copy(quoted(rest, self.allows_escapes())),
            '"' => self.copy(quoted(rest, false)),
            '$' => self.copy(dollar_quoted(rest, self.follows_word())),
            ':' => self.colon(rest),
            '\\' => self.command(rest),
            ';' if self.statement.parentheses == 0 && !self.is_within_body() => {
                self.at += 1;
                self.end_statement();
            }
            _ => {
                match first {
                    '(' => self.statement.parentheses += 1,
                    ')' => self.statement.parentheses = self.statement.parentheses.saturating_sub(1),
                    _ => {}
                }
                self.copy(first.len_utf8());
            }
        }
        true
    }

    /// Takes bytes as they are.
    fn copy(&mut self, length: usize) {
        let piece = &self.text[self.at..self.at + length];
        self.add(piece);
        self.at += length;
    }

    fn add(&mut self, piece: &str) {
        if self.statement.sql.is_empty() {
            self.statement.begin = self.at;
            self.statement.sql.push_str(piece.trim_start());
        } else {
            self.statement.sql.push_str(piece);
        }
    }

    fn follows_word(&self) -> bool {
        self.statement.sql.ends_with(|last: char| last.is_alphanumeric() || last == '_')
    }

    /// Whether the quote that comes next belongs to an `E'…'`.
    fn allows_escapes(&self) -> bool {
        let Some(before) = self.statement.sql.strip_suffix(['e', 'E']) else { return false };
        !before.ends_with(|last: char| last.is_alphanumeric() || last == '_')
    }

    /// Whether a semicolon belongs to a routine's body that is written in SQL.
    fn is_within_body(&self) -> bool {
        let lower = self.statement.sql.to_lowercase();
        let Some((_, body)) = lower.split_once("begin atomic") else { return false };
        let count =
            |wanted: &str| body.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|w| *w == wanted).count();
        count("end") <= count("case")
    }

    /// A cast, a slice, or a variable: `:name`, `:'name'` as a literal, `:"name"` as an identifier.
    fn colon(&mut self, rest: &str) {
        let after = &rest[1..];
        if after.starts_with(':') {
            return self.copy(2);
        }
        let quote = after.chars().next().filter(|first| ['\'', '"'].contains(first));
        let start = quote.map_or(0, |_| 1);
        let name = word(&after[start..]);
        let is_closed = quote.is_none_or(|quote| after[start + name.len()..].starts_with(quote));
        if name.is_empty() || !is_closed || name.starts_with(|first: char| first.is_ascii_digit()) {
            return self.copy(1);
        }
        match (self.variables.get(name).cloned(), quote) {
            (Some(value), Some(quote)) => {
                let doubled = value.replace(quote, &format!("{quote}{quote}"));
                self.add(&format!("{quote}{doubled}{quote}"));
            }
            (Some(value), None) => self.add(&value),
            (None, _) => self.statement.is_open = true,
        }
        self.at += 1 + start * 2 + name.len();
    }

    /// A command of psql, up to the end of its line.
    fn command(&mut self, rest: &str) {
        let line = rest.lines().next().unwrap_or_default();
        self.at += line.len();
        let mut words = line.split_whitespace();
        match words.next().unwrap_or_default() {
            "\\set" => {
                let name = words.next().unwrap_or_default().to_owned();
                let value = words.map(|word| self.expand(word)).collect();
                self.variables.insert(name, value);
            }
            "\\getenv" => {
                let (name, variable) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
                let value = std::env::var(variable).ok().or_else(|| (variable == SOURCE).then(|| self.source.clone()));
                self.variables.extend(value.map(|value| (name.to_owned(), value)));
            }
            "\\c" | "\\connect" => {
                let user = words.nth(1).filter(|user| *user != "-").map(str::to_owned);
                self.push(Act::Connect { user });
            }
            "\\gset" | "\\gexec" | "\\g" | "\\gx" | "\\gdesc" | "\\crosstabview" => self.end_statement(),
            _ => {}
        }
    }

    /// A word of `\set`: a variable's value, a quoted text, or itself.
    fn expand(&self, word: &str) -> String {
        match word.strip_prefix(':') {
            Some(name) => self.variables.get(name).cloned().unwrap_or_default(),
            None => word.trim_matches('\'').to_owned(),
        }
    }

    fn end_statement(&mut self) {
        let statement = std::mem::take(&mut self.statement);
        let sql = statement.sql.trim();
        let words = sql.to_lowercase().split_whitespace().collect::<Vec<&str>>().join(" ");
        let mut act = Act::Ask { sql: sql.to_owned(), data: None, only: None };
        if words.starts_with("copy ") && words.contains(" from stdin") {
            act = Act::Ask { sql: sql.to_owned(), data: Some(self.lines_to_copy()), only: None };
        } else if words.starts_with("copy ")
            && let Some((sql, data)) = file_to_copy(sql)
        {
            act = Act::Ask { sql, data: Some(data), only: None };
        }
        if !sql.is_empty() && !statement.is_open && !words.starts_with("explain") {
            self.push_at(statement.begin, act);
        }
    }

    /// The lines after the statement's own, up to `\.`.
    fn lines_to_copy(&mut self) -> Vec<u8> {
        let rest = &self.text[self.at..];
        let begin = rest.find('\n').map_or(rest.len(), |end| end + 1);
        let end =
            if rest[begin..].starts_with("\\.") { Some(0) } else { rest[begin..].find("\n\\.").map(|end| end + 1) };
        let end = begin + end.unwrap_or(rest.len() - begin);
        self.at += end + rest[end..].find('\n').unwrap_or(rest.len() - end);
        rest.as_bytes()[begin..end].to_vec()
    }

    fn push(&mut self, act: Act) {
        self.push_at(self.at, act);
    }

    fn push_at(&mut self, position: usize, act: Act) {
        let line = self.text[..position].matches('\n').count() as u32 + 1;
        self.steps.push(Step { line, session: String::new(), act });
    }
}

/// `COPY … FROM 'file'` as a copy from the client, with the file's content.
fn file_to_copy(sql: &str) -> Option<(String, Vec<u8>)> {
    let (head, tail) = sql.split_once('\'')?;
    let (path, options) = tail.split_once('\'')?;
    let is_read = head.trim_end().to_lowercase().ends_with(" from");
    let data = is_read.then(|| fs::read(path).ok()).flatten()?;
    Some((format!("{head}STDIN{options}"), data))
}

/// The identifier that a text begins with.
fn word(text: &str) -> &str {
    let end = text.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(text.len());
    &text[..end]
}

/// Length of a comment, with those within it.
fn comment(text: &str) -> usize {
    let (mut at, mut depth) = (2, 1);
    while depth > 0 && at < text.len() {
        let rest = &text.as_bytes()[at..];
        let (change, length) = match rest {
            [b'/', b'*', ..] => (1, 2),
            [b'*', b'/', ..] => (-1, 2),
            _ => (0, 1),
        };
        depth += change;
        at += length;
    }
    at
}

/// Length of a text in quotes. Two of them within stand for one.
fn quoted(text: &str, has_escapes: bool) -> usize {
    let quote = text.as_bytes()[0];
    let mut at = 1;
    while let Some(byte) = text.as_bytes().get(at) {
        match *byte {
            b'\\' if has_escapes => at += 1,
            byte if byte == quote && text.as_bytes().get(at + 1) == Some(&quote) => at += 1,
            byte if byte == quote => return at + 1,
            _ => {}
        }
        at += 1;
    }
    text.len()
}

/// Length of a text between `$tag$`, or of the sign alone.
fn dollar_quoted(text: &str, is_within_word: bool) -> usize {
    let tag = word(&text[1..]).len() + 2;
    let is_tag = text[tag - 1..].starts_with('$') && !text[1..].starts_with(|first: char| first.is_ascii_digit());
    if is_within_word || !is_tag {
        return 1;
    }
    text[tag..].find(&text[..tag]).map_or(text.len(), |end| end + tag * 2)
}
