//! `sharddb import`: moving a database in from PostgreSQL, by a subscription to all of its tables.
//!
//! The first run makes the schema, starts the subscription and waits until it has caught up; it can be repeated. The run with
//! `--finish` comes once the applications have stopped writing.

mod finish;
mod schema;

use std::io::{self, Write};

use clap::Args;
use client::Connection;
use types::quote::{quote_identifier, quote_literal};

use super::{
    connection::{CommandError, Target},
    jobs::{Bar, PAUSE},
    table::bytes,
};

/// Looks in a row, ten seconds of them, at which the subscription may have an error before the command gives up waiting.
const FAILED_LOOKS_MAX: u32 = 50;

/// Which database is moved, and which step of the move is taken.
#[derive(Args, Clone, Debug)]
pub struct Import {
    /// The source database, as the cluster's nodes reach it too; a password may come from PGPASSWORD
    #[arg(long, value_name = "URL")]
    from: String,
    /// Only says what cannot be moved
    #[arg(long, conflicts_with = "finish")]
    dry_run: bool,
    /// Moves the rest even if some objects cannot be moved
    #[arg(long, conflicts_with = "finish")]
    skip_unsupported: bool,
    /// After the last write to the source: applies it, sets the sequences, compares all tables and ends the subscription
    #[arg(long)]
    finish: bool,
    /// Finishes without comparing the tables
    #[arg(long, requires = "finish")]
    no_compare: bool,
    #[command(flatten)]
    target: Target,
}

/// Both ends of a move.
struct Move {
    source: Connection,
    target: Connection,
    /// Of the publication, the slot and the subscription. Slots belong to a whole server, so it has the database's OID.
    name: String,
}

fn say(line: &str) -> io::Result<()> {
    writeln!(io::stdout(), "{line}")
}

/// The first column of a query's rows.
async fn column(connection: &mut Connection, query: &str) -> Result<Vec<String>, CommandError> {
    Ok(connection.query(query).await?.into_iter().filter_map(|row| row.into_iter().next().flatten()).collect())
}

impl Import {
    #[boxed::future]
    pub async fn run(self) -> Result<(), CommandError> {
        let mut from =
            client::Target { application_name: "sharddb import".to_owned(), ..client::Target::parse(&self.from)? };
        let has_password = from.password.is_some();
        from.find_password();
        let mut source = Connection::open(from.clone()).await?;
        let name = format!(
            "sharddb_import_{}",
            source.value("SELECT oid FROM pg_database WHERE datname = current_database()").await?
        );
        let mut home = self.target.open(None).await?;
        let database = if self.target.has_database() { home.target().database.clone() } else { from.database.clone() };
        let exists = !home
            .query(&format!("SELECT 1 FROM pg_database WHERE datname = {}", quote_literal(&database)))
            .await?
            .is_empty();
        if !exists && !self.finish {
            schema::create_database(&mut source, &mut home, &database).await?;
        }
        let mut moving = Move { source, target: self.target.open(Some(&database)).await?, name };
        let has_begun = moving.has_begun().await?;
        if self.finish {
            let not_begun = || {
                CommandError::Given(
                    "no import from this database is under way; run it without --finish first".to_owned(),
                )
            };
            return if has_begun { moving.finish(!self.no_compare).await } else { Err(not_begun()) };
        }
        if !has_begun {
            let url = match from.password.as_ref().filter(|_| !has_password) {
                Some(password) => with_password(&self.from, password),
                None => self.from.clone(),
            };
            let begun = moving.begin(&self, &url).await;
            if !matches!(begun, Ok(true)) {
                moving.target.close().await;
                if !exists {
                    home.query(&format!("DROP DATABASE {}", quote_identifier(&database))).await?;
                }
                return begun.map(drop);
            }
        }
        moving.wait_for_copies().await?;
        moving.catch_up().await?;
        say(&format!("Database {database} is copied, and follows the source's changes."))?;
        Ok(say(
            "To switch: stop all writes to the source, run this command again with --finish, then connect to ShardDB.",
        )?)
    }
}

fn with_password(connection: &str, password: &str) -> String {
    if !connection.contains("://") {
        return format!("{connection} password='{}'", password.replace('\\', "\\\\").replace('\'', "\\'"));
    }
    let encoded: String = password.bytes().map(|byte| format!("%{byte:02X}")).collect();
    format!("{connection}{}password={encoded}", if connection.contains('?') { '&' } else { '?' })
}

impl Move {
    async fn has_begun(&mut self) -> Result<bool, CommandError> {
        let here = "(SELECT oid FROM pg_database WHERE datname = current_database())";
        Ok(!self
            .target
            .query(&format!("SELECT 1 FROM pg_subscription WHERE subname = '{}' AND subdbid = {here}", self.name))
            .await?
            .is_empty())
    }

    /// Answers false after a dry run.
    async fn begin(&mut self, import: &Import, url: &str) -> Result<bool, CommandError> {
        let obstacles = schema::obstacles(&mut self.source, &self.name).await?;
        let unsupported = schema::try_schema(&mut self.source, &mut self.target, &import.from).await?;
        obstacles.iter().try_for_each(|obstacle| say(&format!("must be changed at the source: {obstacle}")))?;
        unsupported.iter().try_for_each(|object| say(&format!("cannot be moved: {object}")))?;
        if !obstacles.is_empty() || !(unsupported.is_empty() || import.skip_unsupported) {
            let hint = if obstacles.is_empty() { "; --skip-unsupported moves the rest" } else { "" };
            return Err(CommandError::Given(format!("nothing was changed{hint}")));
        }
        if import.dry_run {
            say("The database can be moved. Nothing was changed.")?;
            return Ok(false);
        }
        let (name, tables) = (&self.name, column(&mut self.target, finish::TABLES).await?);
        let published =
            if tables.is_empty() { String::new() } else { format!(" FOR TABLE ONLY {}", tables.join(", ONLY ")) };
        self.source.query(&format!("DROP PUBLICATION IF EXISTS {name}; CREATE PUBLICATION {name}{published}")).await?;
        let subscribe = async {
            self.target.query("COMMIT").await?;
            self.target
                .query(&format!("CREATE SUBSCRIPTION {name} CONNECTION {} PUBLICATION {name}", quote_literal(url)))
                .await
        };
        if let Err(error) = subscribe.await {
            self.source.query(&format!("DROP PUBLICATION {name}")).await?;
            return Err(error.into());
        }
        say(&format!("The schema is made. Copying {} tables.", tables.len()))?;
        Ok(true)
    }

    /// Pauses, and answers the bytes that the subscription has taken. Fails once it has had an error for a while.
    async fn look(&mut self, failed_looks: &mut u32) -> Result<i64, CommandError> {
        tokio::time::sleep(PAUSE).await;
        let own = format!("what = 'subscription' AND starts_with(reason, '\"{}\"')", self.name);
        let row = self.target.query(&format!("SELECT bytes, CASE state WHEN 'paused' THEN 'it is disabled' ELSE error END FROM sharddb.jobs WHERE {own}")).await?.pop();
        let (bytes, error) = match row.as_deref() {
            Some([Some(bytes), error]) => (bytes.parse().unwrap_or(0), error.as_deref()),
            _ => (0, Some("it was dropped")),
        };
        *failed_looks = error.map_or(0, |_| *failed_looks + 1);
        match error.filter(|_| *failed_looks > FAILED_LOOKS_MAX) {
            Some(error) => Err(CommandError::Given(format!("subscription {} does not get on: {error}", self.name))),
            None => Ok(bytes),
        }
    }

    async fn wait_for_copies(&mut self) -> Result<(), CommandError> {
        let query = format!(
            "SELECT srsubstate FROM pg_subscription_rel JOIN pg_subscription s ON s.oid = srsubid WHERE subname = '{}'",
            self.name
        );
        let (mut bar, mut failed_looks) = (Bar::default(), 0);
        loop {
            let states = column(&mut self.target, &query).await?;
            let (done, all) = (states.iter().filter(|state| *state == "r").count() as i64, states.len() as i64);
            if done == all {
                return Ok(());
            }
            let copied = bytes(self.look(&mut failed_looks).await?);
            bar.show((done, all), &format!("{done} of {all} tables, {copied}"))?;
        }
    }

    /// Waits until everything that the source has committed so far is applied.
    async fn catch_up(&mut self) -> Result<(), CommandError> {
        // A commit of our own flushes those that were made with synchronous_commit = off.
        let flush = "SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'sharddb', '')";
        let lsn = self.source.value(flush).await?;
        let query = format!(
            "SELECT confirmed_flush_lsn >= '{lsn}' FROM pg_replication_slots WHERE slot_name = '{}'",
            self.name
        );
        let mut failed_looks = 0;
        while self.source.value(&query).await? != "t" {
            self.look(&mut failed_looks).await?;
        }
        Ok(())
    }
}
