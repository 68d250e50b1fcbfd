//! `sharddb sql`: a terminal to a database, for people who know psql.
//!
//! It speaks PostgreSQL's protocol ([`client`]) and knows nothing of the server but that and the system catalog, so it works
//! with PostgreSQL, too. Input ([`input`]) is cut into statements and commands ([`split`]), which a [`session`] runs one after
//! the other; answers are printed as they arrive ([`print`]).

mod answer;
mod catalog;
mod command;
mod input;
mod output;
mod print;
mod session;
mod split;
mod variables;

use std::{io, path::PathBuf};

use clap::{ArgAction, Args};
use client::{ClientError, Place, Target};

use crate::{
    output::{Output, say},
    print::{Format, Look, Records},
    session::Session,
};

/// Exit statuses, those of psql.
const FAILED: u8 = 1;
const NOT_CONNECTED: u8 = 2;
const STOPPED: u8 = 3;

/// Why the terminal ended early.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ShellError {
    /// No connection, or none any more.
    #[error("{0}")]
    Connection(String),
    /// The reason has been told.
    #[error("ended")]
    Told,
    /// Terminal or files.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<ClientError> for ShellError {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Io(error) => Self::Io(error),
            other => Self::Connection(other.to_string()),
        }
    }
}

/// Which database, and what it is asked.
#[derive(Args, Clone, Debug)]
#[command(disable_help_flag = true)]
pub struct Sql {
    #[command(flatten)]
    place: Place,
    /// Runs statements or a command such as \dt, and ends; may be given several times
    #[arg(short, long, value_name = "SQL")]
    command: Vec<String>,
    /// Runs a script behind the commands, and ends; - is the standard input
    #[arg(short, long)]
    file: Vec<PathBuf>,
    /// Sets a variable; ON_ERROR_STOP=1 ends scripts at their first error, with status 3
    #[arg(short, long = "set", value_name = "NAME=VALUE")]
    variables: Vec<String>,
    /// Runs everything in one transaction
    #[arg(short = '1', long)]
    single_transaction: bool,
    /// How rows are printed
    #[arg(long, value_enum, default_value_t = Format::Table)]
    format: Format,
    /// The same as --format csv
    #[arg(long)]
    csv: bool,
    /// The same as --format unaligned
    #[arg(short = 'A', long)]
    no_align: bool,
    /// What stands between the columns of --no-align
    #[arg(short = 'F', long, default_value = "|", value_name = "TEXT")]
    field_separator: String,
    /// Prints a line for each value
    #[arg(short = 'x', long)]
    expanded: bool,
    /// Prints rows only, without headings and counts
    #[arg(short, long)]
    tuples_only: bool,
    /// Prints the lines of scripts, too
    #[arg(short = 'a', long)]
    echo_all: bool,
    /// Tells nothing but what was asked
    #[arg(short, long)]
    quiet: bool,
    /// Writes answers to a file
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Scripts say so to psql; here no file with settings is ever read.
    #[arg(short = 'X', long = "no-psqlrc", hide = true)]
    _no_settings: bool,
    /// Print help
    #[arg(short = '?', long, action = ArgAction::Help)]
    help: Option<bool>,
}

impl Sql {
    /// Talks to the database until the input ends. Errors have been told when it answers its exit status, which is psql's:
    /// 0, 1 after a failure of its own or of the last `-c`, 2 without a connection, 3 when a script was stopped by an error.
    pub async fn run(self) -> u8 {
        match self.talk().await {
            Ok(status) => status,
            // Whoever read the answers has read enough.
            Err(ShellError::Io(error)) if error.kind() == io::ErrorKind::BrokenPipe => FAILED,
            Err(ShellError::Told) => NOT_CONNECTED,
            Err(error) => {
                say(&format!("sharddb: error: {error}\n"));
                if matches!(error, ShellError::Io(_)) { FAILED } else { NOT_CONNECTED }
            }
        }
    }

    async fn talk(self) -> Result<u8, ShellError> {
        let mut session = Session::open(Target::read(&self.place)?, self.look()).await?;
        for variable in &self.variables {
            let (name, value) = variable.split_once('=').unwrap_or((variable, ""));
            session.variables.set(name, value).map_err(io::Error::other)?;
        }
        for (name, is_on) in [("QUIET", self.quiet), ("ECHO", self.echo_all)] {
            if is_on {
                session.variables.set(name, if name == "ECHO" { "all" } else { "on" }).map_err(io::Error::other)?;
            }
        }
        if let Some(path) = &self.output {
            session.out = Output::file(path)?;
        }
        let status = match self.command.is_empty() && self.file.is_empty() {
            true => session.run_input(self.single_transaction).await,
            false => session.run_all(&self.command, &self.file, self.single_transaction).await,
        };
        session.close().await?;
        status
    }

    fn look(&self) -> Look {
        let format = match (self.csv, self.no_align) {
            (true, _) => Format::Csv,
            (_, true) => Format::Unaligned,
            _ => self.format,
        };
        Look {
            format,
            records: if self.expanded { Records::On } else { Records::Off },
            rows_only: self.tuples_only,
            separator: self.field_separator.clone(),
            ..Look::default()
        }
    }
}
