//! A subscriber's connection to a publisher: PostgreSQL 10 or later, or ShardDB.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use client::{ClientError, Connection, Row, Target};
use sql_error::{SqlError, SqlResult, SqlState};
use types::quote::{quote_identifier, quote_literal};

use crate::{malformed, parse_lsn, show_lsn, stream::Status};

/// Values are printed so that they are read back as they were. A copy fails rather than leave rows out.
const SETTINGS: &str = "SET DateStyle = 'ISO, MDY'; SET IntervalStyle = postgres; SET extra_float_digits = 3; \
    SET search_path = ''; SET row_security = off; SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0";

/// A copy whose publisher has said nothing for so long is given up.
const COPY_SILENCE_MAX: Duration = Duration::from_secs(300);

pub struct Publisher(Connection);

#[derive(Clone, Debug)]
pub struct RemoteTable {
    pub schema: String,
    pub name: String,
    /// Its row filters, any of which lets a row through; `None` for a publication without one.
    filters: Vec<Option<String>>,
}

fn failed(error: impl Into<ClientError>) -> SqlError {
    match error.into() {
        ClientError::Server(report) => {
            SqlError::raised(&report.state, format!("the publisher says: {}", report.message))
        }
        ClientError::Address(_) => SqlError::new(SqlState::SyntaxError, "invalid connection string syntax"),
        ClientError::InvalidOption(message) => SqlError::new(SqlState::SyntaxError, message),
        ClientError::UnsupportedOption(what) => SqlError::unsupported(what),
        ClientError::NoPassword => SqlError::new(
            SqlState::InvalidPassword,
            "the publisher asks for a password, and the connection string has none",
        ),
        error => SqlError::new(SqlState::ConnectionFailure, format!("could not talk to the publisher: {error}")),
    }
}

fn literals(names: &[String]) -> String {
    names.iter().map(|name| quote_literal(name)).collect::<Vec<_>>().join(", ")
}

/// Replication commands have no keywords to tell apart, and no escapes but doubled quotes.
fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

impl Publisher {
    /// A connection string with only the server, database and user of another one.
    pub fn shown(connection: &str) -> SqlResult<String> {
        Ok(Target::parse(connection).map_err(failed)?.shown())
    }

    /// Without `replication` it takes none of the publisher's few WAL senders, and runs only SQL.
    #[boxed::future]
    pub async fn connect(connection: &str, subscription: &str, replication: bool) -> SqlResult<Self> {
        let target = Target { replication, ..Target::parse(connection).map_err(failed)?.named(subscription) };
        let mut publisher = Self(Box::pin(Connection::open(target)).await.map_err(failed)?);
        publisher.query(SETTINGS).await?;
        Ok(publisher)
    }

    async fn query(&mut self, statements: &str) -> SqlResult<Vec<Row>> {
        self.0.query(statements).await.map_err(failed)
    }

    /// Whether publications can have column lists and row filters there.
    fn has_filters(&self) -> bool {
        let major =
            self.0.parameter("server_version").and_then(|version| version.split(|c: char| !c.is_ascii_digit()).next());
        major.and_then(|major| major.parse::<u32>().ok()).is_some_and(|major| major >= 15)
    }

    /// 42704 unless all of the publications exist.
    #[boxed::future]
    pub async fn tables(&mut self, publications: &[String]) -> SqlResult<Vec<RemoteTable>> {
        let existing = self.query("SELECT pubname FROM pg_catalog.pg_publication").await?;
        if let Some(name) = publications.iter().find(|name| !existing.contains(&vec![Some((*name).clone())])) {
            return Err(SqlError::new(
                SqlState::UndefinedObject,
                format!("publication \"{name}\" does not exist on the publisher"),
            ));
        }
        let (filter, names) = (if self.has_filters() { "rowfilter" } else { "NULL" }, literals(publications));
        let query = format!(
            "SELECT schemaname, tablename, {filter} FROM pg_catalog.pg_publication_tables WHERE pubname IN ({names})"
        );
        let mut tables = BTreeMap::<_, Vec<_>>::new();
        for row in self.query(&query).await? {
            let Ok([Some(schema), Some(name), filter]) = <[_; 3]>::try_from(row) else { return Err(malformed()) };
            tables.entry((schema, name)).or_default().push(filter);
        }
        Ok(tables.into_iter().map(|((schema, name), filters)| RemoteTable { schema, name, filters }).collect())
    }

    #[boxed::future]
    pub async fn create_slot(&mut self, name: &str) -> SqlResult<()> {
        self.query(&format!("CREATE_REPLICATION_SLOT {} LOGICAL pgoutput NOEXPORT_SNAPSHOT", quoted(name)))
            .await
            .map(drop)
    }

    /// A snapshot with every commit below an LSN and no other, which lasts until this connection is used again.
    #[boxed::future]
    pub async fn export_snapshot(&mut self, slot: &str) -> SqlResult<(u64, String)> {
        let rows = self
            .query(&format!("CREATE_REPLICATION_SLOT {} TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT", quoted(slot)))
            .await?;
        match rows.first().map(Vec::as_slice) {
            Some([_, Some(lsn), Some(snapshot), ..]) => Ok((parse_lsn(lsn).ok_or_else(malformed)?, snapshot.clone())),
            _ => Err(malformed()),
        }
    }

    #[boxed::future]
    pub async fn use_snapshot(&mut self, snapshot: &str) -> SqlResult<()> {
        let snapshot = quote_literal(snapshot);
        self.query(&format!("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT {snapshot}"))
            .await
            .map(drop)
    }

    /// Waits until nobody reads it. A slot that is missing is no error.
    #[boxed::future]
    pub async fn drop_slot(&mut self, name: &str) -> SqlResult<()> {
        match self.query(&format!("DROP_REPLICATION_SLOT {} WAIT", quoted(name))).await {
            Err(error) if error.state() != SqlState::UndefinedObject => Err(error),
            _ => Ok(()),
        }
    }

    /// Begins to copy a table in COPY's text format. Answers the list of its columns, as SQL.
    #[boxed::future]
    pub async fn begin_copy(&mut self, table: &RemoteTable, publications: &[String]) -> SqlResult<String> {
        let name = format!("{}.{}", quote_identifier(&table.schema), quote_identifier(&table.name));
        let relation = format!("{}::pg_catalog.regclass", quote_literal(&name));
        let mut condition = format!(
            "attrelid = {relation} AND attnum > 0 AND NOT attisdropped AND coalesce(pg_catalog.to_jsonb(a) ->> 'attgenerated', '') = ''"
        );
        if self.has_filters() {
            condition += &format!(
                " AND attname IN (SELECT pg_catalog.unnest(attnames) FROM pg_catalog.pg_publication_tables \
                 WHERE schemaname = {} AND tablename = {} AND pubname IN ({}))",
                quote_literal(&table.schema),
                quote_literal(&table.name),
                literals(publications)
            );
        }
        let columns = self
            .query(&format!("SELECT attname FROM pg_catalog.pg_attribute a WHERE {condition} ORDER BY attnum"))
            .await?;
        let columns =
            columns.iter().flatten().flatten().map(|column| quote_identifier(column)).collect::<Vec<_>>().join(", ");
        let kind = self
            .0
            .value(&format!("SELECT relkind FROM pg_catalog.pg_class WHERE oid = {relation}"))
            .await
            .map_err(failed)?;
        let filters = table
            .filters
            .iter()
            .map(|filter| filter.as_ref().map(|filter| format!("({filter})")))
            .collect::<Option<Vec<_>>>();
        let filter = filters.map_or_else(String::new, |filters| format!(" WHERE {}", filters.join(" OR ")));
        let only = if kind == "p" { "" } else { "ONLY " };
        self.0.ask(&format!("COPY (SELECT {columns} FROM {only}{name}{filter}) TO STDOUT")).await.map_err(failed)?;
        Ok(columns)
    }

    /// The next row of a copy; `None` at its end.
    #[boxed::future]
    pub async fn copied_row(&mut self) -> SqlResult<Option<Bytes>> {
        let silent = |_| failed(std::io::Error::from(std::io::ErrorKind::TimedOut));
        tokio::time::timeout(COPY_SILENCE_MAX, self.data()).await.map_err(silent)?
    }

    #[boxed::future]
    pub async fn start(&mut self, slot: &str, lsn: u64, publications: &[String]) -> SqlResult<()> {
        let names = publications.iter().map(|name| quoted(name)).collect::<Vec<_>>().join(",").replace('\'', "''");
        let (slot, lsn) = (quoted(slot), show_lsn(lsn));
        self.0
            .ask(&format!(
                "START_REPLICATION SLOT {slot} LOGICAL {lsn} (proto_version '1', publication_names '{names}')"
            ))
            .await
            .map_err(failed)
    }

    /// The next message of a stream; `None` at its end. Nothing is lost if the future is dropped.
    #[boxed::future]
    pub async fn data(&mut self) -> SqlResult<Option<Bytes>> {
        self.0.copy_data().await.map_err(failed)
    }

    #[boxed::future]
    pub async fn send(&mut self, status: Status) -> SqlResult<()> {
        self.0.copy(&status.encode()).await.map_err(failed)?;
        self.0.flush().await.map_err(failed)
    }

    #[boxed::future]
    pub async fn close(self) {
        self.0.close().await;
    }
}
