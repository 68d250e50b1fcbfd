//! Rows of dropped tables go once no snapshot sees them.

use frontend::{AuthMode, Options, Server};
use session::{Engine, EngineOptions};
use storage::Cf;
use tokio_postgres::{Client, NoTls};

use crate::transactions::Fixture;

async fn connect(server: &Server) -> Client {
    let config = format!("host=127.0.0.1 port={} user=postgres dbname=postgres", server.local_addr().port());
    let (client, connection) = tokio_postgres::connect(&config, NoTls).await.expect("a connection");
    tokio::spawn(connection);
    client
}

#[test]
fn rows_of_dropped_tables_are_removed() {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.enable_all().thread_stack_size(plan::limits::THREAD_STACK_BYTES).build().expect("a runtime");
    runtime.block_on(drop_and_reclaim());
}

async fn drop_and_reclaim() {
    let fixture = Fixture::new().await;
    let volume = &fixture.volume;
    let engine = Engine::open(volume.client().clone(), volume.fragments(), EngineOptions::default())
        .await
        .expect("the catalog opens");
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let options = Options { max_connections: 4, auth: AuthMode::Auto, ..Options::default() };
    let server = Server::start(engine.clone(), listener, options).expect("the server starts");
    let client = connect(&server).await;
    client
        .batch_execute(
            "CREATE TABLE gone (k int PRIMARY KEY); CREATE TABLE emptied (k int PRIMARY KEY) WITH (shards = 4);
             INSERT INTO gone SELECT generate_series(1, 500); INSERT INTO emptied SELECT generate_series(1, 500);",
        )
        .await
        .expect("tables with rows");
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
