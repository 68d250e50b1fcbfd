//! `sharddb import`: moving a database in from PostgreSQL, by a subscription to all of its tables.
//!
//! The first run makes the schema, starts the subscription and waits until it has caught up; it can be repeated. The run with
//! `--finish` comes once the applications have stopped writing.

mod finish;
mod schema;
mod shared;

use std::io::{self, Write};

use clap::Args;
use client::Connection;
use types::quote::{quote_identifier, quote_literal};

use self::schema::{Phase, Record};
use super::{
    connection::{CommandError, Target},
    jobs::{Bar, PAUSE},
    table::bytes,
};

/// Looks in a row, ten seconds of them, at which the subscription may have an error before the command gives up waiting.
const FAILED_LOOKS_MAX: u32 = 50;

/// How the names of an import's publication, slot and subscription begin.
const NAME_PREFIX: &str = "sharddb_import_";

/// No setting of a database or a role stands in the way, and both servers print equal values alike.
const SETTINGS: &str = "SET default_transaction_read_only = off; SET TimeZone = 'UTC'; SET DateStyle = 'ISO, MDY'; \
    SET IntervalStyle = postgres; SET bytea_output = hex; SET extra_float_digits = 3; SET search_path = ''; SET row_security = off; \
    SET statement_timeout = 0; SET lock_timeout = 0; SET idle_in_transaction_session_timeout = 0; SET standard_conforming_strings = on";

const LARGE_OBJECTS: &str = "SELECT count(*) || ' large objects, which logical replication does not carry' \
    FROM pg_largeobject_metadata HAVING count(*) > 0";

/// Which database is moved, and which step of the move is taken.
#[derive(Args, Clone, Debug)]
pub struct Import {
    /// The source database, as the cluster's nodes reach it too; a password may come from PGPASSWORD
    #[arg(long, value_name = "URL")]
    from: String,
    /// Only says what cannot be moved
    #[arg(long, conflicts_with = "finish")]
    dry_run: bool,
    /// Moves the rest even if some objects cannot be moved, or later changes of the source's schema cannot be followed
    #[arg(long)]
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
    skips: bool,
    /// The statements of the source's schema.
    dump: Vec<String>,
    /// Which of them have been tried here; `None` if an earlier release has begun the import.
    record: Option<Record>,
    /// Of the source's server, that are different here.
    settings: Vec<String>,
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
        let mut from = client::Target::parse(&self.from)?.named("sharddb import");
        let has_password = from.password.is_some();
        from.find_password();
        let mut source = Connection::open(from.clone()).await?;
        let name = format!(
            "{NAME_PREFIX}{}",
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
        let mut target = self.target.open(Some(&database)).await?;
        let settings = shared::server_settings(&mut source, &mut target).await?;
        tokio::try_join!(source.query(SETTINGS), target.query(SETTINGS))?;
        let (dump, record, skips) = (Vec::new(), None, self.skip_unsupported);
        let mut moving = Move { source, target, name, skips, dump, record, settings };
        let has_begun = moving.has_begun().await?;
        if has_begun {
            moving.dump = schema::dump(&moving.source, &self.from)?;
            moving.record = Record::read(&mut moving.source, &moving.name).await?;
        }
        if self.finish {
            let not_begun = || {
                CommandError::Given(
                    "no import from this database is under way; run it without --finish first".to_owned(),
                )
            };
            return if has_begun { moving.finish(!self.no_compare).await } else { Err(not_begun()) };
        }
        if !has_begun {
            let url = match moving.source.target().known_password().filter(|_| !has_password) {
                Some(password) => with_password(&self.from, &password),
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
        moving.follow().await?;
        moving.say_what_is_left_out().await?;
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
        self.dump = schema::dump(&self.source, &import.from)?;
        let mut record = Record::default();
        let unsupported = self.try_schema(&mut record).await?;
        obstacles.iter().try_for_each(|obstacle| say(&format!("must be changed at the source: {obstacle}")))?;
        unsupported.iter().try_for_each(|object| say(&format!("cannot be moved: {object}")))?;
        if !obstacles.is_empty() || !(unsupported.is_empty() || import.skip_unsupported) {
            let hint = if obstacles.is_empty() { "; --skip-unsupported moves the rest" } else { "" };
            return Err(CommandError::Given(format!("nothing was changed{hint}")));
        }
        if import.dry_run {
            self.record = Some(record);
            self.say_what_is_left_out().await?;
            say("The database can be moved. Nothing was changed.")?;
            return Ok(false);
        }
        let (name, tables) = (&self.name, column(&mut self.target, finish::TABLES).await?);
        let comment = record.stored_in(name);
        let published =
            if tables.is_empty() { String::new() } else { format!(" FOR TABLE ONLY {}", tables.join(", ONLY ")) };
        self.source
            .query(&format!("DROP PUBLICATION IF EXISTS {name}; CREATE PUBLICATION {name}{published}; {comment}"))
            .await?;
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
        self.record = Some(record);
        say(&format!("The schema is made. Copying {} tables.", tables.len()))?;
        Ok(true)
    }

    /// Makes the roles and the schema in a transaction that it leaves open. Answers what cannot be moved.
    async fn try_schema(&mut self, record: &mut Record) -> Result<Vec<String>, CommandError> {
        let Self { source, target, dump, .. } = self;
        let database = target.target().database.clone();
        if !column(target, finish::TABLES).await?.is_empty() {
            return Err(CommandError::Given(format!(
                "database {database} has tables already; name another one in the URL of --sql-addr"
            )));
        }
        let mut unsupported = column(source, LARGE_OBJECTS).await?;
        target.query("BEGIN").await?;
        for statement in shared::missing_roles(source, target).await? {
            let is_essential = ["CREATE ROLE", "GRANT"].iter().any(|start| statement.starts_with(start));
            unsupported.extend(schema::attempt(target, &statement).await?.filter(|_| is_essential));
        }
        unsupported.extend(record.run(target, dump, Phase::BeforeCopy).await?);
        let mut trial = record.clone();
        target.query("SAVEPOINT trial").await?;
        unsupported.extend(trial.run(target, dump, Phase::AfterCopy).await?);
        target.query("ROLLBACK TO trial").await?;
        record.skip_as(trial);
        // Like the settings of roles, these do not stop a move. One that fails is named with the rest of what is left out.
        for statement in shared::properties(source, &database).await? {
            schema::attempt(target, &statement).await?;
        }
        Ok(unsupported)
    }

    /// Brings the schema and the rows here up to the source's.
    async fn follow(&mut self) -> Result<(), CommandError> {
        self.extend_schema(Phase::BeforeCopy).await?;
        self.publish_new_tables().await?;
        self.wait_for_copies().await?;
        self.catch_up().await?;
        self.extend_schema(Phase::AfterCopy).await
    }

    /// Makes what the source has gained since the last run. What it has altered or dropped cannot be followed.
    async fn extend_schema(&mut self, phase: Phase) -> Result<(), CommandError> {
        let Self { source, target, dump, record: Some(record), .. } = self else { return Ok(()) };
        let (gone, new) = (record.forget_all_but(dump), record.untried(dump, phase));
        if gone == 0 && new.is_empty() {
            return Ok(());
        }
        target.query("BEGIN").await?;
        for statement in shared::missing_roles(source, target).await? {
            schema::attempt(target, &statement).await?;
        }
        let refused = record.run(target, dump, phase).await?;
        refused.iter().try_for_each(|object| say(&format!("is new at the source, and cannot be moved: {object}")))?;
        if gone > 0 {
            say(&format!("{gone} objects of the source were altered or dropped during the move"))?;
        }
        if (gone > 0 || !refused.is_empty()) && !self.skips {
            return Err(CommandError::Given(
                "do not switch: make the source's changes here too, and run the command again with --skip-unsupported"
                    .to_owned(),
            ));
        }
        target.query("COMMIT").await?;
        Ok(source.query(&record.stored_in(&self.name)).await.map(drop)?)
    }

    /// Has the subscription copy the tables that both sides have gained.
    async fn publish_new_tables(&mut self) -> Result<(), CommandError> {
        let Self { source, target, name, .. } = self;
        let subscribed = format!(
            "SELECT srrelid::regclass FROM pg_subscription_rel JOIN pg_subscription s ON s.oid = srsubid WHERE subname = '{name}'"
        );
        let (there, subscribed) = (column(source, finish::TABLES).await?, column(target, &subscribed).await?);
        let mut new = column(target, finish::TABLES).await?;
        new.retain(|table| there.contains(table) && !subscribed.contains(table));
        if new.is_empty() {
            return Ok(());
        }
        let obstacles = schema::obstacles(source, "").await?;
        if !obstacles.is_empty() {
            return Err(CommandError::Given(format!("must be changed at the source: {}", obstacles.join("; "))));
        }
        let published = format!(
            "SELECT prrelid::regclass FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid WHERE pubname = '{name}'"
        );
        let published = column(source, &published).await?;
        for table in new.iter().filter(|table| !published.contains(table)) {
            source.query(&format!("ALTER PUBLICATION {name} ADD TABLE ONLY {table}")).await?;
        }
        target.query(&format!("ALTER SUBSCRIPTION {name} REFRESH PUBLICATION")).await?;
        Ok(say(&format!("Copying {} new tables.", new.len()))?)
    }

    async fn say_what_is_left_out(&mut self) -> Result<(), CommandError> {
        let mut left_out = shared::left_out(&mut self.source, &mut self.target, &self.name).await?;
        left_out.extend(column(&mut self.source, LARGE_OBJECTS).await?);
        match &self.record {
            Some(record) => left_out.extend(record.skipped(&self.dump).into_iter().map(|text| schema::shown(text))),
            None => left_out.push("changes of the source's schema since an earlier release began this move".to_owned()),
        }
        Ok(left_out.iter().chain(&self.settings).try_for_each(|line| say(&format!("left out: {line}")))?)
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
