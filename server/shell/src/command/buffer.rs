//! Commands for the statement that is being typed, or for the last one.

use std::{env, fs, io::Write, time::Duration};

use super::plain;
use crate::{
    ShellError,
    answer::Streams,
    input::Lines,
    output::{Output, shell},
    print::Records,
    session::{Outcome, Session},
    split::Splitter,
};

/// Seconds between the runs of `\watch`.
const WATCH_SECONDS: f64 = 2.0;
/// Edits a statement where no variable names a program.
const EDITOR: &str = "vi";

impl Session {
    pub(super) async fn with_buffer(
        &mut self,
        name: &str,
        words: &[String],
        begun: &mut Splitter,
        lines: &mut dyn Lines,
    ) -> Result<Outcome, ShellError> {
        let first = words.first().map(|word| plain(word));
        match name {
            "p" | "print" => {
                let text = begun.begun().unwrap_or(&self.last).to_owned();
                self.write(&format!("{text}\n"))?;
                return Ok(Outcome::Done);
            }
            "r" | "reset" => {
                drop(begun.take());
                if !self.variables.is_on("QUIET") {
                    self.write("Query buffer reset (cleared).\n")?;
                }
                return Ok(Outcome::Done);
            }
            "w" | "write" => {
                let Some(path) = first else { return Ok(self.complain("\\w: missing required argument")) };
                let written = fs::write(path, format!("{}\n", begun.begun().unwrap_or(&self.last)));
                return Ok(written.map_or_else(|error| self.complain(&format!("{path}: {error}")), |()| Outcome::Done));
            }
            _ => {}
        }
        let statement = begun.take().unwrap_or_else(|| self.last.clone());
        match name {
            "e" | "edit" => self.edit(&statement, first, begun),
            _ if statement.is_empty() => Ok(Outcome::Done),
            "gset" => self.keep(&statement, first.unwrap_or_default()).await,
            "gexec" => self.run_rows(&statement, lines).await,
            "watch" => self.watch(&statement, first, lines).await,
            _ => self.send_to(&statement, first, name == "gx", lines).await,
        }
    }

    /// Runs a statement, with its answer to a file or a program if one is named.
    async fn send_to(
        &mut self,
        statement: &str,
        place: Option<&str>,
        as_records: bool,
        lines: &mut dyn Lines,
    ) -> Result<Outcome, ShellError> {
        let place = match place.map(Output::named) {
            Some(Err(error)) => return Ok(self.complain(&error.to_string())),
            Some(Ok(place)) => Some(place),
            None => None,
        };
        let records = self.look.records;
        if as_records {
            self.look.records = Records::On;
        }
        let usual = place.map(|place| std::mem::replace(&mut self.out, place));
        let outcome = self.execute(statement, Streams::of(lines)).await;
        self.look.records = records;
        if let Some(usual) = usual {
            std::mem::replace(&mut self.out, usual).close()?;
        }
        outcome
    }

    /// Keeps the values of the only row as variables.
    async fn keep(&mut self, statement: &str, prefix: &str) -> Result<Outcome, ShellError> {
        let (columns, rows) = match self.ask(statement, None).await? {
            Ok(found) => found,
            Err(report) => {
                self.tell_report(&report, statement);
                return Ok(Outcome::Failed);
            }
        };
        let Ok([row]) = <[_; 1]>::try_from(rows) else {
            return Ok(self.complain("\\gset wants exactly one row"));
        };
        for (column, value) in columns.iter().zip(row) {
            let name = format!("{prefix}{}", column.name);
            match value {
                Some(value) => {
                    if let Err(message) = self.variables.set(&name, &value) {
                        return Ok(self.complain(&message));
                    }
                }
                None => self.variables.remove(&name),
            }
        }
        Ok(Outcome::Done)
    }

    /// Runs every value of an answer as a statement.
    async fn run_rows(&mut self, statement: &str, lines: &mut dyn Lines) -> Result<Outcome, ShellError> {
        let rows = match self.ask(statement, None).await? {
            Ok((_, rows)) => rows,
            Err(report) => {
                self.tell_report(&report, statement);
                return Ok(Outcome::Failed);
            }
        };
        let mut outcome = Outcome::Done;
        for made in rows.into_iter().flatten().flatten() {
            if self.variables.get("ECHO") == Some("all") {
                self.write(&format!("{made}\n"))?;
            }
            match self.execute(&made, Streams::of(lines)).await? {
                Outcome::Done => {}
                Outcome::Failed if !self.variables.is_on("ON_ERROR_STOP") => outcome = Outcome::Failed,
                other => return Ok(other),
            }
        }
        Ok(outcome)
    }

    /// Runs a statement again and again, until it fails or somebody has seen enough.
    async fn watch(
        &mut self,
        statement: &str,
        seconds: Option<&str>,
        lines: &mut dyn Lines,
    ) -> Result<Outcome, ShellError> {
        let seconds = seconds
            .map_or(Ok(WATCH_SECONDS), str::parse)
            .ok()
            .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        let Some(pause) = seconds else { return Ok(self.complain("\\watch: incorrect interval value")) };
        loop {
            // Nobody turns pages while new answers come.
            let usual = self.out.is_shown().then(|| std::mem::replace(&mut self.out, Output::standard(false)));
            let outcome = self.execute(statement, Streams::of(lines)).await;
            if let Some(usual) = usual {
                self.out = usual;
            }
            match outcome? {
                Outcome::Done => {}
                Outcome::Interrupted => return Ok(Outcome::Done),
                other => return Ok(other),
            }
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                _ = self.interrupts.recv() => return Ok(Outcome::Done),
            }
        }
    }

    /// Opens an editor. What it leaves takes the statement's place.
    fn edit(&mut self, statement: &str, path: Option<&str>, begun: &mut Splitter) -> Result<Outcome, ShellError> {
        let own = env::temp_dir().join(format!("sharddb.{}.sql", std::process::id()));
        let path = path.map_or(own.clone(), Into::into);
        if path == own {
            let mut file = private(&path)?;
            writeln!(file, "{statement}")?;
        }
        let editor = ["PSQL_EDITOR", "EDITOR", "VISUAL"].into_iter().find_map(|name| env::var(name).ok());
        let command = format!("exec {} \"$FILE\"", editor.as_deref().unwrap_or(EDITOR));
        let ended = shell(&command).env("FILE", &path).status()?;
        let text = fs::read_to_string(&path);
        if path == own {
            // The system cleans this directory, too.
            drop(fs::remove_file(&path));
        }
        match text {
            Ok(text) if ended.success() => begun.insert(&text),
            Ok(_) => return Ok(self.complain("the editor has failed; nothing was taken over")),
            Err(error) => return Ok(self.complain(&format!("{}: {error}", path.display()))),
        }
        Ok(Outcome::Done)
    }

    /// `\sf` and `\sv`: how a function or a view was made.
    pub(super) async fn show_source(&mut self, name: &str, wanted: &str) -> Result<Outcome, ShellError> {
        let wanted = wanted.trim_end_matches(';').trim();
        let is_function = name.starts_with("sf");
        if wanted.is_empty() {
            let kind = if is_function { "function" } else { "view" };
            return Ok(self.complain(&format!("{kind} name is required")));
        }
        let literal = wanted.replace('\'', "''");
        let query = match (is_function, wanted.contains('(')) {
            (true, true) => format!("SELECT pg_catalog.pg_get_functiondef('{literal}'::pg_catalog.regprocedure)"),
            (true, false) => format!("SELECT pg_catalog.pg_get_functiondef('{literal}'::pg_catalog.regproc)"),
            _ => format!(
                "SELECT 'CREATE OR REPLACE VIEW ' || pg_catalog.quote_ident(n.nspname) || '.' || pg_catalog.quote_ident(c.relname) \
                 || COALESCE(E'\\n WITH (' || (SELECT pg_catalog.string_agg(pg_catalog.quote_ident(split_part(o, '=', 1)) || '=' \
                 || pg_catalog.quote_literal(split_part(o, '=', 2)), ', ') FROM pg_catalog.unnest(c.reloptions) AS o \
                 WHERE o !~ '^check_option=') || ')', '') || E' AS\\n' \
                 || pg_catalog.rtrim(pg_catalog.pg_get_viewdef(c.oid, true), ';') \
                 || COALESCE((SELECT E'\\n WITH ' || pg_catalog.upper(split_part(o, '=', 2)) || ' CHECK OPTION' \
                 FROM pg_catalog.unnest(c.reloptions) AS o WHERE o ~ '^check_option='), '') \
                 FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
                 WHERE c.oid = '{literal}'::pg_catalog.regclass AND c.relkind = 'v'"
            ),
        };
        let source = match self.ask(&query, None).await? {
            Ok((_, rows)) => rows.into_iter().flatten().flatten().next(),
            Err(report) => return Ok(self.complain(&format!("{}:  {}", report.severity, report.message))),
        };
        let Some(source) = source else { return Ok(self.complain(&format!("\"{wanted}\" is not a view"))) };
        let text =
            if name.ends_with('+') { numbered(&source, is_function) } else { source.trim_end().to_owned() + "\n" };
        self.write(&text)?;
        self.out.end_answer()?;
        Ok(Outcome::Done)
    }
}

/// Lines with numbers. Those of a function begin where its body does, as its errors count them.
fn numbered(source: &str, is_function: bool) -> String {
    let (mut text, mut number) = (String::new(), 0);
    for line in source.trim_end().lines() {
        if number > 0 || !is_function || ["AS ", "BEGIN ", "RETURN "].iter().any(|begin| line.starts_with(begin)) {
            number += 1;
            text.push_str(&format!("{number:<7} {line}\n"));
        } else {
            text.push_str(&format!("{:7} {line}\n", ""));
        }
    }
    text
}

/// A file that only the user may read.
fn private(path: &std::path::Path) -> std::io::Result<fs::File> {
    use std::os::unix::fs::OpenOptionsExt;
    fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)
}
