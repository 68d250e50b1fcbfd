//! A fresh database for one test file, and connections to it as the runner wants them.
//!
//! Statements go by the simple protocol, so values are compared as text. What a query's columns are is asked by the
//! extended protocol first, since the simple protocol's client does not tell.

use std::{error::Error as _, time::Duration};

use async_trait::async_trait;
use sqllogictest::{AsyncDB, DBOutput, DefaultColumnType};
use tokio::runtime::{Builder, Runtime};
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage, types::Type};

use crate::{Error, alternation::Alternation};

/// What both servers are told. The timeout only ends statements that would never answer.
const SETTINGS: &str = "SET TimeZone = 'UTC'; SET client_min_messages = error; SET statement_timeout = '60s'";
/// Stands in for the SQLSTATE when the server sent none.
const CONNECTION_LOST: &str = "connection lost";

/// Which server runs the records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Engine {
    /// With this many shards for each new table, or the server's default.
    ShardDb {
        shards: Option<u16>,
    },
    PostgreSql,
    /// PostgreSQL as the source of expected results. Only the SQLSTATE of an error is recorded: messages may differ.
    Oracle,
}

impl Engine {
    /// Asks the server which one it is.
    pub(crate) async fn detect(server: &Config, shards: Option<u16>) -> Result<Self, Error> {
        let client = administer(server).await?;
        match client.simple_query("SHOW sharddb.default_shards").await {
            Ok(_) => Ok(Self::ShardDb { shards }),
            Err(error) if error.as_db_error().is_none() => Err(cannot("connect to the server", error)),
            Err(_) if shards.is_some() => Err(Error::Server("--shards needs a ShardDB server".to_owned())),
            Err(_) => Ok(Self::PostgreSql),
        }
    }
}

/// A database that only one file uses.
pub(crate) struct Database {
    engine: Engine,
    server: Config,
    name: String,
    /// Those of the nodes between which transactions alternate, if there are several.
    ports: Vec<u16>,
}

impl Database {
    pub(crate) async fn create(server: &Config, engine: Engine) -> Result<Self, Error> {
        let name = format!("corpus_{:08x}", rand::random::<u32>());
        let client = administer(server).await?;
        let statement = format!("CREATE DATABASE {name}");
        client.simple_query(&statement).await.map_err(|error| cannot("create a database", error))?;
        Ok(Self { engine, server: server.clone(), name, ports: Vec::new() })
    }

    /// Has its connections alternate between nodes of this machine.
    pub(crate) async fn at_nodes(self, ports: Vec<u16>) -> Result<Self, Error> {
        if ports.len() > 1 {
            // Otherwise each node takes blocks of values and OIDs, which is right, but not what one session sees.
            let statement = format!("ALTER DATABASE {} SET sharddb.disabled_shortcuts = sequence_blocks", self.name);
            let client = administer(&self.server).await?;
            client.simple_query(&statement).await.map_err(|error| cannot("turn blocks of sequences off", error))?;
        }
        Ok(Self { ports, ..self })
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Opens a connection to the database.
    pub(crate) async fn connect(&self) -> Result<Connection, Failure> {
        let mut config = self.server.clone();
        config.dbname(&self.name);
        let mut settings = SETTINGS.to_owned();
        if let Engine::ShardDb { shards: Some(shards) } = self.engine {
            settings.push_str(&format!("; SET sharddb.default_shards = {shards}"));
        }
        if self.ports.len() > 1 {
            let nodes = Alternation::open(&config, &self.ports, &settings).await?;
            return Ok(Connection { sessions: Sessions::Alternating(nodes), engine: self.engine });
        }
        let client = open(&config).await?;
        client.simple_query(&settings).await?;
        Ok(Connection { sessions: Sessions::One(client), engine: self.engine })
    }

    /// Drops the database, and ends its sessions.
    pub(crate) async fn remove(&self) -> Result<(), Failure> {
        let client = open(&self.server).await?;
        client.simple_query(&format!("DROP DATABASE {} WITH (FORCE)", self.name)).await?;
        Ok(())
    }
}

/// The runtime on which connections make progress.
pub(crate) fn runtime() -> Runtime {
    Builder::new_current_thread().enable_all().build().expect("a runtime")
}

async fn administer(server: &Config) -> Result<Client, Error> {
    open(server).await.map_err(|error| cannot("connect to the server", error))
}

fn cannot(action: &str, error: tokio_postgres::Error) -> Error {
    let reason = error.source().map_or_else(|| error.to_string(), |cause| cause.to_string());
    Error::Server(format!("cannot {action}: {reason}"))
}

async fn open(config: &Config) -> Result<Client, tokio_postgres::Error> {
    let (client, connection) = config.connect(NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

/// A statement's failure. It shows its SQLSTATE first, which is what files expect.
#[derive(Debug, thiserror::Error)]
#[error("{code}{message}")]
pub(crate) struct Failure {
    code: String,
    message: String,
}

impl Failure {
    /// Whether the server reported it, as opposed to a broken connection.
    pub(crate) fn is_from_server(&self) -> bool {
        self.code != CONNECTION_LOST
    }
}

impl From<tokio_postgres::Error> for Failure {
    fn from(error: tokio_postgres::Error) -> Self {
        match error.as_db_error() {
            Some(error) => Self { code: error.code().code().to_owned(), message: format!(" {}", error.message()) },
            None => Self { code: CONNECTION_LOST.to_owned(), message: format!(": {error}") },
        }
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Self { code: CONNECTION_LOST.to_owned(), message: format!(": {error}") }
    }
}

/// A result in text format.
#[derive(Default)]
pub(crate) struct Table {
    pub(crate) columns: usize,
    pub(crate) rows: Vec<Vec<Option<String>>>,
}

/// A connection that runs records.
pub(crate) struct Connection {
    sessions: Sessions,
    engine: Engine,
}

enum Sessions {
    One(Client),
    Alternating(Alternation),
}

impl Connection {
    fn client(&self) -> &Client {
        match &self.sessions {
            Sessions::One(client) => client,
            Sessions::Alternating(nodes) => nodes.client(),
        }
    }

    /// Runs SQL and returns its last result set.
    pub(crate) async fn table(&self, sql: &str) -> Result<Table, Failure> {
        let mut table = Table::default();
        for message in self.client().simple_query(sql).await? {
            match message {
                SimpleQueryMessage::RowDescription(columns) => {
                    table = Table { columns: columns.len(), rows: Vec::new() };
                }
                SimpleQueryMessage::Row(row) => {
                    table.rows.push((0..row.len()).map(|at| row.get(at).map(str::to_owned)).collect());
                }
                _ => {}
            }
        }
        Ok(table)
    }

    async fn answer(&self, sql: &str) -> Result<DBOutput<DefaultColumnType>, Failure> {
        let mut types = if is_preparable(sql) { self.column_types(sql).await? } else { Vec::new() };
        let mut rows = Vec::new();
        let mut count = None;
        for message in self.client().simple_query(sql).await? {
            match message {
                SimpleQueryMessage::RowDescription(columns) if types.is_empty() => {
                    types = vec![DefaultColumnType::Text; columns.len()];
                }
                SimpleQueryMessage::Row(row) => {
                    rows.push((0..row.len()).map(|at| show(row.get(at))).collect());
                }
                SimpleQueryMessage::CommandComplete(affected) => count = Some(affected),
                _ => {}
            }
        }
        if types.is_empty() && rows.is_empty() {
            return Ok(DBOutput::StatementComplete(count.unwrap_or(0)));
        }
        Ok(DBOutput::Rows { types, rows })
    }

    async fn column_types(&self, sql: &str) -> Result<Vec<DefaultColumnType>, Failure> {
        let statement = self.client().prepare(sql).await?;
        Ok(statement.columns().iter().map(|column| letter(column.type_())).collect())
    }
}

#[async_trait]
impl AsyncDB for Connection {
    type Error = Failure;
    type ColumnType = DefaultColumnType;

    async fn run(&mut self, sql: &str) -> Result<DBOutput<DefaultColumnType>, Failure> {
        if let Sessions::Alternating(nodes) = &mut self.sessions {
            nodes.prepare_for(sql).await?;
        }
        let answer = self.answer(sql).await;
        let bare = |failure: Failure| Failure { message: String::new(), ..failure };
        if self.engine == Engine::Oracle { answer.map_err(bare) } else { answer }
    }

    async fn shutdown(&mut self) {}

    fn engine_name(&self) -> &str {
        match self.engine {
            Engine::ShardDb { .. } => "sharddb",
            Engine::PostgreSql | Engine::Oracle => "postgresql",
        }
    }

    async fn sleep(duration: Duration) {
        tokio::time::sleep(duration).await;
    }
}

/// Whether this is one statement that may have columns and that the extended protocol prepares.
fn is_preparable(sql: &str) -> bool {
    let word = sql.trim_start_matches(['(', ' ']).split_whitespace().next().unwrap_or_default().to_lowercase();
    ["select", "with", "values", "table", "insert", "update", "delete"].contains(&word.as_str())
}

fn letter(column: &Type) -> DefaultColumnType {
    match *column {
        Type::INT2 | Type::INT4 | Type::INT8 | Type::OID => DefaultColumnType::Integer,
        Type::FLOAT4 | Type::FLOAT8 | Type::NUMERIC => DefaultColumnType::FloatingPoint,
        _ => DefaultColumnType::Text,
    }
}

/// One line for each value, and none that is empty.
fn show(value: Option<&str>) -> String {
    match value {
        None => "NULL".to_owned(),
        Some("") => "(empty)".to_owned(),
        Some(text) => text.replace('\n', "\\n"),
    }
}
