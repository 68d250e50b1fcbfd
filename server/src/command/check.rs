//! `sharddb check`: calls `sharddb_check` for each table of some databases, and reports what it finds.

use std::io::{self, Write};

use clap::Args;
use client::{ClientError, Connection, Row};
use serde::Serialize;
use types::quote::quote_literal;

use super::{
    connection::{CommandError, Target},
    table::write_json,
};

/// Exit statuses.
const CLEAN: u8 = 0;
const FINDINGS: u8 = 1;
const INCOMPLETE: u8 = 2;

/// No setting of a database decides what these queries mean or when they end, and no function in a constraint writes.
const SETTINGS: &str = "SET search_path = pg_catalog; SET statement_timeout = 0; SET sharddb.max_staleness = 0; \
    SET default_transaction_read_only = on; SET DateStyle = ISO; SET IntervalStyle = postgres; SET extra_float_digits = 3";
/// template0 never changes, and holds no table.
const DATABASES: &str = "SELECT datname FROM pg_catalog.pg_database WHERE datname <> 'template0' ORDER BY 1";
/// Partitions are listed themselves, so that each has a snapshot of its own.
const TABLES: &str = "SELECT c.oid, c.oid::regclass::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE relkind IN ('r', 'm') AND relpersistence <> 't' \
    AND nspname NOT IN ('pg_catalog', 'information_schema', 'pg_sharddb') ORDER BY 2";

/// What to check.
#[derive(Args, Debug)]
pub struct Check {
    /// A database to check; may be repeated [default: that of the URL, or all]
    #[arg(long, value_name = "NAME")]
    database: Vec<String>,
    /// A table, materialized view or index to check, as SQL names it; may be repeated [default: all]
    #[arg(long, value_name = "NAME")]
    table: Vec<String>,
    /// Rows and index entries to read per second; 0 is no limit
    #[arg(long, default_value_t = 200_000, value_name = "KEYS", value_parser = clap::value_parser!(i32).range(0..))]
    rate: i32,
    #[command(flatten)]
    target: Target,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Default, Serialize)]
struct Report {
    /// Tables and indexes whose check has ended.
    checked: u64,
    findings: Vec<Finding>,
    /// What could not be checked.
    errors: Vec<Failure>,
}

#[derive(Serialize)]
struct Finding {
    database: String,
    table: String,
    object: String,
    problem: String,
    count: u64,
    detail: String,
    repair: Option<String>,
}

#[derive(Serialize)]
struct Failure {
    database: Option<String>,
    table: Option<String>,
    error: String,
}

impl Check {
    /// Answers the exit status.
    ///
    /// # Errors
    /// When the output cannot be written. Whatever else fails is a part of the report.
    #[boxed::future(?Send)]
    pub async fn run(&self) -> Result<u8, CommandError> {
        let (mut report, mut connection) = (Report::default(), None);
        let is_interrupted = tokio::select! {
            () = self.check_databases(&mut connection, &mut report) => false,
            Ok(()) = tokio::signal::ctrl_c() => true,
        };
        if is_interrupted {
            let cancelled = match &connection {
                Some(connection) => connection.cancel().await,
                None => Ok(()),
            };
            let goes_on = cancelled.err().map(|error| format!("; the server may go on with this table: {error}"));
            report.fail(None, None, &format!("interrupted{}", goes_on.unwrap_or_default()));
        }
        let mut out = io::stdout().lock();
        if self.json {
            write_json(&mut out, &report)?
        } else {
            report.write(&mut out)?
        }
        Ok(report.status())
    }

    /// `connection` is the one in use, for whoever cancels.
    async fn check_databases(&self, connection: &mut Option<Connection>, report: &mut Report) {
        let databases = match self.databases().await {
            Ok(databases) => databases,
            Err(error) => return report.fail(None, None, &error),
        };
        for database in &databases {
            let checked = match self.target.open(Some(database)).await {
                Ok(opened) => self.check_database(connection.insert(opened), database, report).await,
                Err(error) => Err(error),
            };
            if let Err(error) = checked {
                report.fail(Some(database), None, &error);
            }
            if let Some(connection) = connection.take() {
                connection.close().await;
            }
        }
    }

    /// Tables that are named without a database are those of the database that a client gets.
    async fn databases(&self) -> Result<Vec<String>, CommandError> {
        if !self.database.is_empty() {
            return Ok(self.database.clone());
        }
        let mut connection = self.target.open(None).await?;
        let names = match self.target.has_database() || !self.table.is_empty() {
            true => connection.query("SELECT pg_catalog.current_database()").await?,
            false => connection.query(&format!("{SETTINGS}; {DATABASES}")).await?,
        };
        connection.close().await;
        Ok(names.into_iter().flatten().flatten().collect())
    }

    async fn check_database(
        &self,
        connection: &mut Connection,
        database: &str,
        report: &mut Report,
    ) -> Result<(), CommandError> {
        let mut relations = Vec::new();
        // By the database's own search path, and so without any function or operator that it could replace.
        for name in &self.table {
            match connection
                .value(&format!("SELECT {}::pg_catalog.regclass::pg_catalog.oid", quote_literal(name)))
                .await
            {
                Ok(oid) => relations.push((oid, name.clone())),
                Err(error @ ClientError::Server(_)) => report.fail(Some(database), Some(name), &error),
                Err(error) => return Err(error.into()),
            }
        }
        connection.query(SETTINGS).await?;
        if self.table.is_empty() {
            let rows = connection.query(TABLES).await?;
            relations.extend(rows.iter().map(|row| (text(row, 0), text(row, 1))));
        }
        for (oid, name) in relations {
            let oid = quote_literal(&oid);
            match connection.query(&format!("SELECT * FROM sharddb_check({oid}::oid::regclass, {})", self.rate)).await {
                Ok(rows) => report.add(database, &rows),
                Err(error @ ClientError::Server(_)) => {
                    let exists = connection.query(&format!("SELECT 1 FROM pg_class WHERE oid = {oid}::oid")).await;
                    let was_dropped = self.table.is_empty() && exists.is_ok_and(|rows| rows.is_empty());
                    if !was_dropped {
                        report.fail(Some(database), Some(&name), &error);
                    }
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

fn text(row: &Row, column: usize) -> String {
    row.get(column).cloned().flatten().unwrap_or_default()
}

/// Names and values are their users' text: none may begin a line of the report or steer the terminal.
fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { c.escape_default().to_string() } else { c.to_string() }).collect()
}

impl Report {
    fn add(&mut self, database: &str, rows: &[Row]) {
        self.checked += 1;
        self.findings.extend(rows.iter().map(|row| Finding {
            database: database.to_owned(),
            table: text(row, 0),
            object: text(row, 1),
            problem: text(row, 2),
            count: text(row, 3).parse().unwrap_or(1),
            detail: text(row, 4),
            repair: row.get(5).cloned().flatten(),
        }));
    }

    fn fail(&mut self, database: Option<&str>, table: Option<&str>, error: &impl ToString) {
        let (database, table) = (database.map(str::to_owned), table.map(str::to_owned));
        self.errors.push(Failure { database, table, error: error.to_string() });
    }

    fn status(&self) -> u8 {
        match (self.findings.is_empty(), self.errors.is_empty()) {
            (false, _) => FINDINGS,
            (true, false) => INCOMPLETE,
            (true, true) => CLEAN,
        }
    }

    fn write(&self, out: &mut impl Write) -> io::Result<()> {
        let is_same =
            |a: &Finding, b: &Finding| (&a.database, &a.table, &a.object) == (&b.database, &b.table, &b.object);
        for findings in self.findings.chunk_by(is_same) {
            let Finding { database, table, object, .. } = &findings[0];
            writeln!(out, "{}", printable(&format!("database {database}, table {table}: {object}")))?;
            for finding in findings {
                writeln!(out, "  {}: {}", printable(&finding.problem), printable(&finding.detail))?;
            }
            let mut repairs: Vec<&String> = findings.iter().filter_map(|finding| finding.repair.as_ref()).collect();
            repairs.dedup();
            repairs.into_iter().try_for_each(|repair| writeln!(out, "  repair: {}", printable(repair)))?;
        }
        for Failure { database, table, error } in &self.errors {
            let database = database.as_ref().map(|name| format!(" database {name}")).unwrap_or_default();
            let table = table.as_ref().map(|name| format!(", table {name}")).unwrap_or_default();
            writeln!(out, "{}", printable(&format!("could not check{database}{table}: {error}")))?;
        }
        let problems: u64 = self.findings.iter().map(|finding| finding.count).sum();
        writeln!(out, "checked: {}, problems: {problems}, not checked: {}", self.checked, self.errors.len())
    }
}
