//! `sharddb check`, amcheck and the verification of old indexes, on damage that is planted below SQL.

mod findings;
mod old_indexes;

use std::{process::Output, sync::Arc};

use bytes::Bytes;
use catalog::{IndexId, TableDescriptor, key};
use frontend::{AuthMode, Options, Server};
use session::{Engine, EngineOptions};
use tokio_postgres::{Client, NoTls};
use types::Oid;

use crate::{
    cluster::value,
    process::command,
    transactions::{Fixture, UPDATE},
};

/// A server in the test's own process, whose keys the test can write.
pub(crate) struct Database {
    fixture: Fixture,
    pub(crate) engine: Engine,
    server: Server,
    sql: Client,
}

/// Runs a test on threads with the stack that sessions need.
pub(crate) fn with_database<F: Future<Output = ()> + Send + 'static>(test: fn(Database) -> F) {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.enable_all().thread_stack_size(plan::limits::THREAD_STACK_BYTES).build().expect("a runtime");
    runtime.block_on(async {
        let database = Database::start().await;
        tokio::spawn(test(database)).await.expect("the test passes");
    });
}

impl Database {
    async fn start() -> Self {
        let fixture = Fixture::new().await;
        let engine = Engine::open(fixture.client().clone(), fixture.volume.fragments(), EngineOptions::default());
        let engine = engine.await.expect("the catalog opens");
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let options = Options { max_connections: 8, auth: AuthMode::Auto, ..Options::default() };
        let server = Server::start(engine.clone(), listener, options).expect("the server starts");
        let sql = connect(&server).await;
        Self { fixture, engine, server, sql }
    }

    pub(crate) async fn run(&self, statements: &str) {
        self.sql.batch_execute(statements).await.unwrap_or_else(|error| panic!("{statements}: {error:?}"));
    }

    async fn value(&self, query: &str) -> String {
        value(&self.sql, query).await
    }

    /// The database's OID, and the table of an index with the index's number.
    async fn index(&self, name: &str) -> (Oid, Arc<TableDescriptor>, IndexId) {
        let catalogs = self.engine.store().catalog();
        let database = catalogs.database("postgres").await.expect("the catalog").expect("the database").oid;
        let snapshot = catalogs.get(database).await.expect("the catalog");
        let table = snapshot.catalog.index_owner("public", name).expect(name);
        (database, Arc::clone(table), table.indexes.iter().find(|index| index.name == name).expect(name).id)
    }

    /// The keys and values of an index, in order.
    async fn entries(&self, index: &str) -> Vec<(Bytes, Bytes)> {
        let ((_, table, id), mut entries) = (self.index(index).await, Vec::new());
        let mut txn = self.fixture.client().begin(kv::TxnOptions::default());
        let spans = key::index_spans(&table, id).into_iter();
        let spans = spans.map(|(start, end)| proto::kv::Span { start: start.into(), end: end.into() });
        let mut scanner = txn.scan_spans(spans, kv::ScanOptions::default()).await.expect("a scan");
        while let Some(batch) = txn.next_batch(&mut scanner).await.expect("entries") {
            entries.extend(batch);
        }
        entries
    }

    /// Writes or deletes keys, whatever they are.
    async fn plant(&self, writes: impl IntoIterator<Item = (Bytes, Option<Bytes>)>) {
        let writes: Vec<_> = writes.into_iter().collect();
        let keys: Vec<Bytes> = writes.iter().map(|(key, _)| key.clone()).collect();
        let mut txn = self.fixture.client().begin(kv::TxnOptions::default());
        txn.lock(&keys, UPDATE).await.expect("the keys are free");
        for (key, value) in writes {
            match value {
                Some(value) => txn.put(key, value),
                None => txn.delete(key),
            }
        }
        txn.commit().await.expect("the damage is done");
    }

    /// Removes the first entry of an index, and answers it.
    async fn lose_entry(&self, index: &str) -> (Bytes, Bytes) {
        let first = self.entries(index).await.swap_remove(0);
        self.plant([(first.0.clone(), None)]).await;
        first
    }

    /// `object: problem ×count` for each kind of finding.
    async fn findings(&self, relation: &str) -> String {
        self.value(&format!(
            "SELECT string_agg(format('%s: %s ×%s', object_name, problem, total), ', ' ORDER BY object_name, problem)
             FROM (SELECT object_name, problem, sum(count) AS total FROM sharddb_check('{relation}') GROUP BY 1, 2) s"
        ))
        .await
    }

    /// Runs the repairs that a check names, in its order, and makes sure that nothing is left.
    async fn repair(&self, relation: &str) {
        let rows = self.sql.query(&format!("SELECT repair FROM sharddb_check('{relation}')"), &[]).await;
        let mut repairs: Vec<String> = rows.expect("findings").iter().map(|row| row.get(0)).collect();
        repairs.dedup();
        for repair in repairs {
            self.run(&repair).await;
        }
        assert_eq!(self.findings(relation).await, "");
    }

    async fn command(&self, arguments: &[&str]) -> Output {
        let mut command = command();
        command.arg("check").args(arguments).args(["--sql-addr", &self.server.local_addr().to_string()]);
        tokio::task::spawn_blocking(move || command.output().expect("the binary starts")).await.expect("it ends")
    }
}

async fn connect(server: &Server) -> Client {
    let url = format!("postgresql://postgres@{}/postgres", server.local_addr());
    let (client, connection) = tokio_postgres::connect(&url, NoTls).await.expect("a connection");
    tokio::spawn(connection);
    client
}
