//! Rows of dropped tables go once no snapshot sees them.

use std::sync::Arc;

use catalog::{Descriptor, TableDescriptor};
use frontend::{AuthMode, Options, Server};
use session::{Engine, EngineOptions};
use storage::Cf;
use tokio_postgres::{Client, NoTls};

use crate::{
    cluster::value,
    parallel_commit::until_resolved,
    transactions::{Fixture, UPDATE},
};

pub(crate) async fn connect(server: &Server) -> Client {
    let config = format!("host=127.0.0.1 port={} user=postgres dbname=postgres", server.local_addr().port());
    let (client, connection) = tokio_postgres::connect(&config, NoTls).await.expect("a connection");
    tokio::spawn(connection);
    client
}

pub(crate) fn run(test: impl Future<Output = ()>) {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.enable_all().thread_stack_size(plan::limits::THREAD_STACK_BYTES).build().expect("a runtime");
    runtime.block_on(test);
}

pub(crate) async fn serve(fixture: &Fixture) -> (Engine, Server) {
    let volume = &fixture.volume;
    let engine = Engine::open(volume.client().clone(), volume.fragments(), EngineOptions::default())
        .await
        .expect("the catalog opens");
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let options = Options { max_connections: 4, auth: AuthMode::Auto, ..Options::default() };
    let server = Server::start(engine.clone(), listener, options).expect("the server starts");
    (engine, server)
}

pub(crate) async fn table(engine: &Engine, name: &str) -> Arc<TableDescriptor> {
    let databases = engine.store().catalog().all().await.expect("the catalog");
    let table = databases.iter().flat_map(|database| database.catalog.objects()).find_map(|object| match object {
        Descriptor::Table(table) if table.name == name => Some(Arc::clone(table)),
        _ => None,
    });
    table.expect("the table")
}

/// Gives up what failed transactions have loaded, and empties it.
async fn reclaim_all(fixture: &Fixture, engine: &Engine) {
    for _ in 0..2 {
        engine.reclaim(fixture.client().timestamp().await.expect("a timestamp")).await.expect("a round");
    }
}

/// Enough rows for the entries of an index to be loaded.
const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, a int, b int);
    INSERT INTO t SELECT n, n, -n FROM generate_series(1, 2500) n; ANALYZE t";

/// Checks the rows that an index on `b` finds among values of `b` and of `a`.
async fn check_index(client: &Client, after: &str) {
    for (b, found) in [(-7, "7"), (7, "")] {
        assert_eq!(value(client, &format!("SELECT id FROM t WHERE b = {b}")).await, found, "{after}");
    }
}

#[test]
fn an_index_shares_nothing_with_a_build_that_was_rolled_back() {
    run(async {
        let fixture = Fixture::new().await;
        let (engine, server) = serve(&fixture).await;
        let client = connect(&server).await;
        let cases = [
            ("CREATE UNIQUE INDEX ON t (a)", "CREATE UNIQUE INDEX ON t (b)"),
            ("CREATE UNIQUE INDEX ON t (a)", "CREATE UNIQUE INDEX CONCURRENTLY ON t (b)"),
            ("ALTER TABLE t ADD UNIQUE (a)", "ALTER TABLE t ADD UNIQUE (b)"),
            ("REINDEX INDEX by_a", "CREATE UNIQUE INDEX ON t (b)"),
        ];
        for (undone, kept) in cases {
            let undone = format!("BEGIN; {undone}; ROLLBACK");
            for statement in [TABLE, "CREATE UNIQUE INDEX by_a ON t (a)", &undone, kept] {
                client.batch_execute(statement).await.expect(statement);
            }
            check_index(&client, &undone).await;
            reclaim_all(&fixture, &engine).await;
            check_index(&client, &undone).await;
            client.batch_execute("DROP TABLE t").await.expect("it goes");
        }
    });
}

#[test]
fn a_note_that_names_an_index_in_use_removes_no_entry() {
    run(async {
        let fixture = Fixture::new().await;
        let (engine, server) = serve(&fixture).await;
        let client = connect(&server).await;
        client.batch_execute(&format!("{TABLE}; CREATE UNIQUE INDEX ON t (b)")).await.expect("an index");
        let table = table(&engine, "t").await;
        let (key, note) = catalog_store::dropped_index(&table, table.indexes[1].id).expect("a note");
        let mut planting = fixture.client().begin(kv::TxnOptions::default());
        // Waits for the build's own lock on the note, which outlasts the answer to COMMIT and would make the rounds skip it.
        planting.lock(std::slice::from_ref(&key), UPDATE).await.expect("the lock");
        planting.put(key.clone(), catalog_store::loading(&note));
        planting.commit().await.expect("it is stored");

        reclaim_all(&fixture, &engine).await;
        check_index(&client, "the note").await;
        let left = fixture.client().begin(kv::TxnOptions::default()).get_latest(&key).await;
        assert_eq!(left.expect("a read"), None);
    });
}

#[test]
fn rows_of_dropped_tables_are_removed() {
    run(drop_and_reclaim());
}

async fn drop_and_reclaim() {
    let fixture = Fixture::new().await;
    let volume = &fixture.volume;
    let (engine, server) = serve(&fixture).await;
    let client = connect(&server).await;
    client
        .batch_execute(
            "CREATE TABLE gone (k int PRIMARY KEY); CREATE TABLE emptied (k int PRIMARY KEY) WITH (shards = 4);
             INSERT INTO gone SELECT generate_series(1, 500); INSERT INTO emptied SELECT generate_series(1, 500);",
        )
        .await
        .expect("tables with rows");
    // The rows become versions after the answer.
    until_resolved(&fixture).await;
    let before = volume.client().timestamp().await.expect("a timestamp");
    client.batch_execute("DROP TABLE gone; TRUNCATE emptied; INSERT INTO emptied VALUES (7)").await.expect("they go");
    let versions = || fixture.engine.contents(Cf::Data).len();
    assert_eq!(engine.reclaim(before).await.expect("nothing is old enough"), 0);
    let full = versions();

    let after = volume.client().timestamp().await.expect("a timestamp");
    assert_eq!(engine.reclaim(after).await.expect("both are"), 2);
    assert!(versions() <= full - 900, "{} of {full} versions are left", versions());
    assert_eq!(engine.reclaim(after).await.expect("the notes are gone"), 0);
    let rows = client.query("SELECT k FROM emptied", &[]).await.expect("the table is there");
    assert_eq!(rows.iter().map(|row| row.get::<_, i32>(0)).collect::<Vec<_>>(), [7]);

    // What a transaction has loaded that fails later goes, too, once nobody can be loading it any more.
    let empty = versions();
    client.batch_execute("BEGIN; CREATE TABLE lost AS SELECT generate_series(1, 9000)").await.expect("a new table");
    assert!(versions() > empty + 9000);
    let now = || async { volume.client().timestamp().await.expect("a timestamp") };
    assert_eq!(engine.reclaim(now().await).await.expect("it is being loaded"), 0);
    assert!(versions() > empty + 9000);
    client.batch_execute("ROLLBACK").await.expect("it ends");
    assert_eq!(engine.reclaim(now().await).await.expect("it is given up"), 0);
    assert_eq!(engine.reclaim(now().await).await.expect("it is emptied"), 1);
    assert!(versions() < empty + 100, "{} of {empty} versions are left", versions());

    // So does a table of which an index was dropped before.
    for statement in ["CREATE TABLE t AS SELECT 1 n; CREATE INDEX i ON t (n)", "DROP INDEX i", "DROP TABLE t"] {
        client.batch_execute(statement).await.expect(statement);
    }
    assert_eq!(engine.reclaim(now().await).await.expect("the index and the table"), 2);
}
