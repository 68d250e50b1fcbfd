//! The conversation: pieces of the input go to the server or to a command, one after the other.

use std::{
    io::{self, IsTerminal, Write},
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::signal::unix::{Signal, SignalKind, signal};

use client::{Connection, Detail, Report, Target};

use crate::{
    FAILED, STOPPED, ShellError,
    answer::Streams,
    input::{Line, Lines, Prompt, Script, Terminal},
    output::{Output, say},
    print::Look,
    split::{Piece, Splitter},
    variables::Variables,
};

/// Names that are offered for completion, and the time that reading them may take from somebody who wants to type.
const NAMES_MAX: usize = 20_000;
const NAMES_TIME: Duration = Duration::from_secs(1);
/// Scripts that may be inside each other (`\i`).
const DEPTH_MAX: usize = 50;
/// Statuses of a connection between statements.
const IDLE: u8 = b'I';
const IN_TRANSACTION: u8 = b'T';
const FAILED_TRANSACTION: u8 = b'E';

/// A connection, what was set, and where answers go.
pub(crate) struct Session {
    pub(crate) connection: Connection,
    pub(crate) variables: Variables,
    pub(crate) look: Look,
    pub(crate) out: Output,
    /// Whether the time of every statement is shown.
    pub(crate) timing: bool,
    pub(crate) uses_pager: bool,
    /// Ctrl-C, as long as nobody edits a line.
    pub(crate) interrupts: Signal,
    pub(crate) status: u8,
    /// The last statement, for `\g` and `\watch`.
    pub(crate) last: String,
    /// The last error, for `\errverbose`.
    pub(crate) last_error: Option<(Report, String)>,
    /// The catalog may have changed since names were read.
    pub(crate) has_new_names: bool,
    /// The script's line that runs, for messages.
    pub(crate) place: Option<String>,
    depth: usize,
}

/// What a piece of the input has come to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Done,
    Failed,
    /// Ctrl-C: a script does not go on either.
    Interrupted,
    /// `\q`.
    Quit,
}

impl Session {
    pub(crate) async fn open(target: Target, look: Look) -> Result<Self, ShellError> {
        let connection = Connection::open(target).await?;
        let mut session = Self {
            connection,
            variables: Variables::default(),
            look,
            out: Output::standard(true),
            timing: false,
            uses_pager: true,
            interrupts: signal(SignalKind::interrupt())?,
            status: IDLE,
            last: String::new(),
            last_error: None,
            has_new_names: true,
            place: None,
            depth: 0,
        };
        session.note_place();
        Ok(session)
    }

    /// Runs what somebody types, or what is piped in.
    pub(crate) async fn run_input(&mut self, is_one_transaction: bool) -> Result<u8, ShellError> {
        if !io::stdin().is_terminal() {
            return self.run_all(&[], &[PathBuf::from("-")], is_one_transaction).await;
        }
        if !self.variables.is_on("QUIET") {
            let version = self.connection.parameter("server_version").unwrap_or("of unknown version").to_owned();
            self.write(&format!("Connected to a server {version}.\nType \"help\" for help.\n\n"))?;
            self.out.end_answer()?;
        }
        self.follow(&mut Terminal::new()).await?;
        Ok(0)
    }

    /// Runs commands and scripts, in one transaction if that is wanted.
    pub(crate) async fn run_all(
        &mut self,
        commands: &[String],
        files: &[PathBuf],
        is_one: bool,
    ) -> Result<u8, ShellError> {
        if is_one {
            self.quietly("BEGIN").await?;
        }
        let mut status = 0;
        for command in commands {
            let outcome = match command.trim_start().strip_prefix('\\') {
                Some(command) => self.command(command, &mut Splitter::default(), &mut Script::empty()).await?,
                None => self.execute(command, Streams::of(&mut Script::empty())).await?,
            };
            status = if outcome == Outcome::Failed { FAILED } else { 0 };
            if status != 0 && (is_one || self.variables.is_on("ON_ERROR_STOP")) {
                break;
            }
        }
        for path in files {
            if status != 0 && self.variables.is_on("ON_ERROR_STOP") {
                break;
            }
            status = match self.follow(&mut Script::file(path)?).await? {
                Outcome::Done | Outcome::Quit => 0,
                Outcome::Failed | Outcome::Interrupted => STOPPED,
            };
        }
        if is_one {
            self.quietly(if status == 0 { "COMMIT" } else { "ROLLBACK" }).await?;
        }
        Ok(status)
    }

    async fn quietly(&mut self, statement: &str) -> Result<(), ShellError> {
        self.ask(statement, None).await?.map(drop).map_err(|report| ShellError::Connection(report.message))
    }

    /// Runs an input to its end, or to an error where that is wanted.
    pub(crate) async fn follow(&mut self, lines: &mut dyn Lines) -> Result<Outcome, ShellError> {
        let mut splitter = Splitter::default();
        loop {
            let piece = match splitter.next(&self.variables) {
                Some(piece) => piece,
                None => match self.line(lines, &mut splitter).await? {
                    Line::Text(line) => {
                        if lines.names().is_some() && splitter.is_blank() {
                            match line.trim() {
                                "quit" | "exit" => return Ok(Outcome::Done),
                                "help" => splitter.push("\\?"),
                                _ => splitter.push(&line),
                            }
                        } else {
                            splitter.push(&line);
                        }
                        continue;
                    }
                    Line::Nothing => {
                        splitter = Splitter::default();
                        continue;
                    }
                    // The end of a script ends its last statement; somebody who leaves has not finished it.
                    Line::End => match splitter.take().filter(|_| lines.names().is_none()) {
                        Some(rest) => Piece::Statement(rest),
                        None => return Ok(Outcome::Done),
                    },
                },
            };
            let outer = std::mem::replace(&mut self.place, lines.place());
            let outcome = Box::pin(self.run(piece, &mut splitter, lines)).await;
            self.place = outer;
            let is_typed = lines.names().is_some();
            match outcome {
                Ok(Outcome::Quit) => return Ok(Outcome::Quit),
                Ok(Outcome::Interrupted) if !is_typed => return Ok(Outcome::Interrupted),
                Ok(Outcome::Failed) if !is_typed && self.variables.is_on("ON_ERROR_STOP") => {
                    return Ok(Outcome::Failed);
                }
                Err(ShellError::Io(error)) if is_typed && is_lost(&error) => self.reconnect(&error).await,
                outcome => drop(outcome?),
            }
        }
    }

    async fn run(&mut self, piece: Piece, begun: &mut Splitter, lines: &mut dyn Lines) -> Result<Outcome, ShellError> {
        match piece {
            Piece::Statement(text) => self.execute(&text, Streams::of(lines)).await,
            Piece::Command(text) => {
                let outcome = self.command(&text, begun, lines).await;
                self.out.end_answer()?;
                outcome
            }
        }
    }

    /// The next line, after what belongs before a prompt.
    async fn line(&mut self, lines: &mut dyn Lines, begun: &mut Splitter) -> Result<Line, ShellError> {
        if lines.names().is_some() {
            self.read_names(lines).await;
        }
        let prompt = Prompt {
            database: self.connection.target().database.clone(),
            mark: begun.mark(),
            transaction: match self.status {
                IN_TRANSACTION => "*",
                FAILED_TRANSACTION => "!",
                _ => "",
            },
            is_superuser: self.connection.parameter("is_superuser") == Some("on"),
        };
        let line = lines.line(&prompt)?;
        if let Line::Text(text) = &line
            && lines.names().is_none()
            && self.variables.get("ECHO") == Some("all")
            && (begun.mark() != '=' || !text.trim().is_empty())
        {
            self.write(text)?;
        }
        Ok(line)
    }

    /// Runs another script.
    pub(crate) async fn include(&mut self, path: &Path) -> Result<Outcome, ShellError> {
        let mut script = match Script::file(path) {
            Ok(script) if self.depth < DEPTH_MAX => script,
            Ok(_) => return Ok(self.complain("scripts include each other too deeply")),
            Err(error) => return Ok(self.complain(&error.to_string())),
        };
        self.depth += 1;
        let outcome = Box::pin(self.follow(&mut script)).await;
        self.depth -= 1;
        // `\q` ends only the script that has it.
        outcome.map(|outcome| if outcome == Outcome::Quit { Outcome::Done } else { outcome })
    }

    /// Reads the names that can be completed. That it fails is no reason to stop.
    async fn read_names(&mut self, lines: &mut dyn Lines) {
        let Some(names) = lines.names().filter(|_| self.has_new_names && self.status != FAILED_TRANSACTION) else {
            return;
        };
        self.has_new_names = false;
        let query = format!(
            "SELECT true, CASE WHEN pg_catalog.pg_table_is_visible(c.oid) THEN '' ELSE pg_catalog.quote_ident(n.nspname) || '.' END \
               || pg_catalog.quote_ident(c.relname) \
             FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind NOT IN ('i', 'I', 't') \
             UNION SELECT false, pg_catalog.quote_ident(a.attname) FROM pg_catalog.pg_attribute a \
             JOIN pg_catalog.pg_class c ON c.oid = a.attrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
             WHERE a.attnum > 0 AND NOT a.attisdropped AND n.nspname NOT IN ('pg_catalog', 'information_schema', 'pg_toast') \
             UNION SELECT false, pg_catalog.quote_ident(nspname) FROM pg_catalog.pg_namespace \
             UNION SELECT false, proname::pg_catalog.text FROM pg_catalog.pg_proc WHERE pg_catalog.pg_function_is_visible(oid) \
             LIMIT {NAMES_MAX}"
        );
        if let Ok(Ok((_, rows))) = self.ask(&query, Some(NAMES_TIME)).await {
            let pairs = rows.into_iter().filter_map(|row| match <[Option<String>; 2]>::try_from(row) {
                Ok([Some(is_relation), Some(name)]) => Some((is_relation == "t", name)),
                _ => None,
            });
            names.replace(pairs);
        }
    }

    /// Goes on with a new connection. What was in a transaction is gone.
    async fn reconnect(&mut self, error: &io::Error) {
        say(&format!("The connection to the server was lost: {error}. Attempting reset: "));
        let target = self.connection.target().clone();
        // The next statement tries again.
        say(if self.switch(target).await.is_ok() { "Succeeded.\n" } else { "Failed.\n" });
    }

    /// Leaves the connection for another one.
    pub(crate) async fn switch(&mut self, target: Target) -> Result<(), ShellError> {
        let new = Connection::open(target).await?;
        std::mem::replace(&mut self.connection, new).close().await;
        (self.status, self.has_new_names) = (IDLE, true);
        self.note_place();
        Ok(())
    }

    /// Sets the variables that tell where this is.
    fn note_place(&mut self) {
        let target = self.connection.target();
        let port = target.port.to_string();
        let known = [("DBNAME", &target.database), ("USER", &target.user), ("HOST", &target.host), ("PORT", &port)];
        for (name, value) in known {
            // These names are fine.
            drop(self.variables.set(name, value));
        }
    }

    /// Writes what belongs to an answer.
    pub(crate) fn write(&mut self, text: &str) -> io::Result<()> {
        self.out.write_all(text.as_bytes())
    }

    /// Tells of an error of the terminal's own.
    pub(crate) fn complain(&mut self, message: &str) -> Outcome {
        let place = self.place.as_ref().map_or_else(String::new, |place| format!("sharddb:{place}: error: "));
        self.tell(&format!("{place}{}\n", message.trim_end()), true);
        Outcome::Failed
    }

    /// Tells what the server has to say of a statement.
    pub(crate) fn tell_report(&mut self, report: &Report, statement: &str) {
        let place = self.place.as_ref().map_or_else(String::new, |place| format!("sharddb:{place}: "));
        let detail = Detail::named(self.variables.get("VERBOSITY"));
        self.tell(&format!("{place}{}", report.show(statement, detail)), report.is_error());
    }

    /// Everything that was answered before comes first. Only behind an error no more rows can follow.
    fn tell(&mut self, text: &str, is_end: bool) {
        // Who does not read answers may still read errors.
        drop(if is_end { self.out.end_answer() } else { self.out.flush() });
        say(text);
    }

    pub(crate) async fn close(self) -> Result<(), ShellError> {
        self.connection.close().await;
        Ok(self.out.close()?)
    }
}

fn is_lost(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, TimedOut, UnexpectedEof};
    matches!(error.kind(), BrokenPipe | UnexpectedEof | ConnectionReset | ConnectionAborted | TimedOut)
}
