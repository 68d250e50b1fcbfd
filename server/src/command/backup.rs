//! `sharddb backup` and `sharddb restore`: the statements BACKUP, RESTORE and … BACKUPS, with a progress bar.

use std::{
    io::{self, Write},
    path::PathBuf,
};

use clap::{Args, Subcommand};
use client::{Connection, Row};
use serde_json::{Map, Value};
use types::quote::{quote_identifier, quote_literal};

use super::{
    connection::{CommandError, Target},
    jobs::{Bar, PAUSE},
    table::{bytes, write_json, write_table},
};

/// What is done with backups.
#[derive(Clone, Debug, Subcommand)]
pub enum BackupCommand {
    /// Makes a backup: a full one first, incremental ones later
    Create(Create),
    /// Lists the backups at a location
    List(Stored),
    /// Reads every file of the backups at a location, and fails if one is missing or damaged
    Verify(Stored),
    /// Removes the chains of backups that have ended before the retention period
    Prune {
        #[command(flatten)]
        stored: Stored,
        /// How far back a restore must stay possible, such as "7 days"
        #[arg(long, value_name = "INTERVAL")]
        retention: String,
    },
}

#[derive(Args, Clone, Debug)]
struct Common {
    #[command(flatten)]
    target: Target,
    /// A file with the passphrase that encrypts the backups
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
    /// Prints JSON
    #[arg(long)]
    json: bool,
}

#[derive(Args, Clone, Debug)]
pub struct Stored {
    /// A directory of the server's, or a URL: file://, s3://, gs://, az://
    #[arg(long, value_name = "URL")]
    from: String,
    #[command(flatten)]
    common: Common,
}

#[derive(Args, Clone, Debug)]
pub struct Create {
    /// A directory of the server's, or a URL: file://, s3://, gs://, az://
    #[arg(long, value_name = "URL")]
    to: String,
    /// Backs up one database instead of the whole cluster
    #[arg(long, value_name = "NAME")]
    database: Option<String>,
    /// Makes a full backup even where an incremental one is possible
    #[arg(long)]
    full: bool,
    /// Keeps no history for a later incremental backup
    #[arg(long)]
    standalone: bool,
    /// Bytes a second to read at most, such as 50MB
    #[arg(long, value_name = "BYTES")]
    rate: Option<String>,
    /// Starts a schedule that archives the changes every five seconds
    #[arg(long)]
    continuous: bool,
    /// Starts a schedule with a backup so often, such as "1 hour"
    #[arg(long, value_name = "INTERVAL")]
    every: Option<String>,
    /// How often a schedule makes a full backup
    #[arg(long, value_name = "INTERVAL")]
    full_every: Option<String>,
    /// How far back a schedule keeps its backups
    #[arg(long, value_name = "INTERVAL")]
    retention: Option<String>,
    /// Starts the job and does not wait for it
    #[arg(long)]
    detached: bool,
    #[command(flatten)]
    common: Common,
}

/// What is restored.
#[derive(Args, Clone, Debug)]
pub struct Restore {
    #[command(flatten)]
    stored: Stored,
    /// A timestamp, or a negative interval such as "-10 minutes"; without it, the time of the newest backup
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    at: Option<String>,
    /// Restores one database; with --table, the database that the table is restored in
    #[arg(long, value_name = "NAME")]
    database: Option<String>,
    /// Restores one table
    #[arg(long, value_name = "[SCHEMA.]NAME")]
    table: Option<String>,
    /// The name that the database or the table gets
    #[arg(long = "as", value_name = "NAME")]
    new_name: Option<String>,
    /// Starts the job and does not wait for it
    #[arg(long)]
    detached: bool,
}

type Options<'o> = Vec<(&'static str, Option<&'o str>)>;

fn flag(name: &'static str, is_set: bool) -> (&'static str, Option<&'static str>) {
    (name, is_set.then_some("true"))
}

const JOB: [&str; 5] = ["job_id", "state", "as_of", "bytes", "kind"];
const NUMBERS: [&str; 6] = ["job_id", "bytes", "backup", "backups", "files", "removed"];

impl BackupCommand {
    #[boxed::future]
    pub async fn run(self) -> Result<(), CommandError> {
        let (stored, verb, retention, columns): (_, _, _, &[&str]) = match &self {
            Self::Create(create) => return create.run().await,
            Self::List(stored) => {
                (stored, "SHOW", None, &["backup", "kind", "database", "since", "as_of", "files", "bytes", "encrypted"])
            }
            Self::Verify(stored) => (stored, "VERIFY", None, &["backups", "files", "bytes"]),
            Self::Prune { stored, retention } => (stored, "PRUNE", Some(retention.as_str()), &["removed"]),
        };
        let statement = stored
            .common
            .with(format!("{verb} BACKUPS IN {}", quote_literal(&stored.from)), vec![("retention", retention)])?;
        let rows = stored.common.target.open(None).await?.query(&statement).await?;
        stored.common.print(columns, &rows, matches!(self, Self::List(_)))
    }
}

impl Create {
    async fn run(&self) -> Result<(), CommandError> {
        let database =
            self.database.as_ref().map_or_else(String::new, |name| format!("DATABASE {} ", quote_identifier(name)));
        let options = vec![
            flag("full", self.full),
            flag("standalone", self.standalone),
            flag("continuous", self.continuous),
            flag("detached", self.detached),
            ("rate", self.rate.as_deref()),
            ("every", self.every.as_deref()),
            ("full_every", self.full_every.as_deref()),
            ("retention", self.retention.as_deref()),
        ];
        let statement = self.common.with(format!("BACKUP {database}TO {}", quote_literal(&self.to)), options)?;
        self.common.print(&JOB, &self.common.run_job(None, &statement, "backup").await?, false)
    }
}

impl Restore {
    #[boxed::future]
    pub async fn run(self) -> Result<(), CommandError> {
        let qualified = |name: &str| name.split('.').map(quote_identifier).collect::<Vec<_>>().join(".");
        let renamed = |quote: &dyn Fn(&str) -> String| {
            self.new_name.as_ref().map_or_else(String::new, |name| format!("AS {} ", quote(name)))
        };
        let what = match (&self.table, &self.database) {
            (Some(table), _) => format!("TABLE {} {}", qualified(table), renamed(&qualified)),
            (None, Some(name)) => {
                format!("DATABASE {} {}", quote_identifier(name), renamed(&|name| quote_identifier(name).into_owned()))
            }
            (None, None) if self.new_name.is_none() => String::new(),
            (None, None) => return Err(CommandError::Given("--as needs --database or --table".to_owned())),
        };
        let at = self.at.as_ref().map_or_else(String::new, |at| format!(" AS OF SYSTEM TIME {}", quote_literal(at)));
        let Stored { from, common } = &self.stored;
        let statement = common
            .with(format!("RESTORE {what}FROM {}{at}", quote_literal(from)), vec![flag("detached", self.detached)])?;
        let database = self.table.as_ref().and(self.database.as_deref());
        common.print(&JOB[..4], &common.run_job(database, &statement, "restore").await?, false)
    }
}

impl Common {
    /// A statement with the options that have a value, and the passphrase.
    fn with(&self, statement: String, options: Options<'_>) -> Result<String, CommandError> {
        let read = |path: &PathBuf| {
            std::fs::read_to_string(path)
                .map_err(|error| CommandError::Given(format!("could not read {}: {error}", path.display())))
        };
        let passphrase = self.passphrase_file.as_ref().map(read).transpose()?;
        let all = options
            .into_iter()
            .chain([("passphrase", passphrase.as_deref().map(|text| text.trim_end_matches(['\r', '\n'])))]);
        let given: Vec<_> =
            all.filter_map(|(name, value)| Some(format!("{name} = {}", quote_literal(value?)))).collect();
        Ok(if given.is_empty() { statement } else { format!("{statement} WITH ({})", given.join(", ")) })
    }

    /// Runs a statement, and meanwhile shows the progress of the newest job of its kind.
    async fn run_job(&self, database: Option<&str>, statement: &str, what: &str) -> Result<Vec<Row>, CommandError> {
        let (mut connection, mut watcher) = (self.target.open(database).await?, self.target.open(database).await?);
        let mut notices = Vec::new();
        connection.ask(statement).await.map_err(client::ClientError::from)?;
        let rows = tokio::select! {
            rows = connection.rows(|notice| notices.push(notice.message)) => rows?,
            Err(error) = show_progress(&mut watcher, what) => return Err(error),
        };
        notices.iter().try_for_each(|notice| writeln!(io::stderr(), "{notice}"))?;
        Ok(rows)
    }

    fn print(&self, columns: &[&str], rows: &[Row], is_list: bool) -> Result<(), CommandError> {
        let mut out = io::stdout().lock();
        if self.json {
            let value = |(name, text): (&&str, &Option<String>)| {
                let value = text.as_deref().map_or(Value::Null, |text| match text.parse::<i64>() {
                    Ok(number) if NUMBERS.contains(name) => number.into(),
                    _ if *name == "encrypted" => (text == "t").into(),
                    _ => text.into(),
                });
                ((*name).to_owned(), value)
            };
            let mut objects: Vec<Map<_, _>> =
                rows.iter().map(|row| columns.iter().zip(row).map(value).collect()).collect();
            return Ok(if is_list { write_json(&mut out, &objects) } else { write_json(&mut out, &objects.pop()) }?);
        }
        let cell = |(name, text): (&&str, &Option<String>)| match (*name, text.as_deref().unwrap_or_default()) {
            ("bytes", count) => count.parse().map(bytes).unwrap_or_default(),
            ("encrypted", text) => if text == "t" { "yes" } else { "no" }.to_owned(),
            (_, text) => text.to_owned(),
        };
        let headings: Vec<String> = columns.iter().map(|name| name.replace('_', " ").to_uppercase()).collect();
        let rows: Vec<Vec<String>> = rows.iter().map(|row| columns.iter().zip(row).map(cell).collect()).collect();
        Ok(write_table(&mut out, &headings.iter().map(String::as_str).collect::<Vec<_>>(), &rows)?)
    }
}

/// Ends quietly if the jobs cannot be read: the statement tells what has happened.
async fn show_progress(watcher: &mut Connection, what: &str) -> Result<(), CommandError> {
    let query = format!(
        "SELECT bytes, total_bytes FROM sharddb.jobs WHERE what = '{what}' AND state = 'running' ORDER BY since DESC LIMIT 1"
    );
    let mut bar = Bar::default();
    loop {
        tokio::time::sleep(PAUSE).await;
        let Ok(rows) = watcher.query(&query).await else { return Ok(()) };
        if let [done, total @ 1..=i64::MAX] =
            rows.iter().flatten().flatten().filter_map(|number| number.parse().ok()).collect::<Vec<i64>>()[..]
        {
            bar.show((done, total), &bytes(done))?;
        }
    }
}
