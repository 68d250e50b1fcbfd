//! Large values are stored beside their rows: a statement that does not need them leaves them alone, and they go with their rows.

use ::kv::{RowLock, TxnOptions};
use bytes::Bytes;
use catalog::row::OUT_OF_LINE_MIN;
use frontend::{AuthMode, Options, Server};
use proto::kv::{LockMode, WaitPolicy};
use session::{Engine, EngineOptions};
use storage::Cf;
use tokio_postgres::{Client, NoTls, error::SqlState};

use crate::transactions::Fixture;

/// A server with a table of ten rows, each with one large value.
struct Database {
    fixture: Fixture,
    engine: Engine,
    server: Server,
    client: Client,
}

async fn connect(server: &Server) -> Client {
    let config = format!("host=127.0.0.1 port={} user=postgres dbname=postgres", server.local_addr().port());
    let (client, connection) = tokio_postgres::connect(&config, NoTls).await.expect("a connection");
    tokio::spawn(connection);
    client
}

fn block_on(test: impl Future<Output = ()>) {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.enable_all().thread_stack_size(plan::limits::THREAD_STACK_BYTES).build().expect("a runtime");
    runtime.block_on(test);
}

impl Database {
    async fn start(shards: usize) -> Self {
        let fixture = Fixture::new().await;
        let engine = Engine::open(fixture.client().clone(), fixture.volume.fragments(), EngineOptions::default());
        let engine = engine.await.expect("the catalog opens");
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let options = Options { max_connections: 4, auth: AuthMode::Auto, ..Options::default() };
        let server = Server::start(engine.clone(), listener, options).expect("the server starts");
        let client = connect(&server).await;
        let database = Self { fixture, engine, server, client };
        let table = format!(
            "CREATE TABLE t (id int PRIMARY KEY, hits int, body text NOT NULL) WITH (shards = {shards});
             INSERT INTO t SELECT g, 0, repeat(md5(g::text), 1100) FROM generate_series(1, 10) g"
        );
        database.run(&table).await;
        database
    }

    async fn run(&self, sql: &str) {
        self.client.batch_execute(sql).await.expect(sql);
    }

    async fn number(&self, sql: &str) -> i64 {
        self.client.query_one(sql, &[]).await.expect(sql).get(0)
    }

    /// The keys that hold a large value now.
    async fn large_keys(&self) -> Vec<Bytes> {
        let mut txn = self.fixture.client().begin(TxnOptions::default());
        let all = txn.scan_all(Bytes::new(), Bytes::new()).await.expect("every key");
        all.into_iter().filter(|(_, value)| value.len() >= OUT_OF_LINE_MIN).map(|(key, _)| key).collect()
    }

    /// How many large versions were written.
    fn large_versions(&self) -> usize {
        self.fixture.engine.contents(Cf::Data).iter().filter(|(_, value)| value.len() >= OUT_OF_LINE_MIN).count()
    }
}

/// None of them needs the large value.
const SMALL_UPDATES: [&str; 5] = [
    "UPDATE t SET hits = hits + 1",
    "UPDATE t SET hits = hits + 1 WHERE id = 3 RETURNING hits",
    "UPDATE t SET hits = hits + 1 WHERE id IN (SELECT id FROM t ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED)",
    "UPDATE t SET hits = hits + n FROM (VALUES (4, 1)) v (k, n) WHERE id = k",
    "INSERT INTO t VALUES (5, 1, '') ON CONFLICT (id) DO UPDATE SET hits = t.hits + excluded.hits",
];

#[test]
fn an_update_writes_only_the_values_that_it_changes() {
    block_on(async {
        let database = Database::start(1).await;
        assert_eq!(database.large_versions(), 10);
        for sql in SMALL_UPDATES {
            database.run(sql).await;
        }
        database.run("UPDATE t SET hits = length(body), body = body").await;
        database.run("MERGE INTO t USING (VALUES (1)) v (k) ON id = k WHEN MATCHED THEN UPDATE SET hits = 0").await;
        assert_eq!(database.large_versions(), 10);
        database.run("UPDATE t SET body = body || 'x' WHERE id = 1").await;
        assert_eq!(database.large_versions(), 11);
    });
}

#[test]
fn a_statement_reads_only_the_values_that_it_needs() {
    block_on(async {
        let database = Database::start(1).await;
        database.run("CREATE INDEX ON t (md5(body))").await;
        // Whoever looks for one of them fails from now on.
        let mut txn = database.fixture.client().begin(TxnOptions::default());
        let keys = database.large_keys().await;
        // This waits for the table's lock, which CREATE INDEX releases after its answer.
        let lock = RowLock { mode: LockMode::Update, wait: WaitPolicy::Block, timeout_ms: 0 };
        txn.lock(&keys, lock).await.expect("the values are locked");
        keys.into_iter().for_each(|key| txn.delete(key));
        txn.commit().await.expect("the values are gone");
        for sql in SMALL_UPDATES {
            database.run(sql).await;
        }
        assert_eq!(database.number("SELECT sum(hits) FROM t").await, 15);
        for sql in ["SELECT body FROM t WHERE id = 1", "SELECT max(body) FROM t", "UPDATE t SET hits = length(body)"] {
            let error = database.client.batch_execute(sql).await.expect_err(sql);
            assert_eq!(error.code(), Some(&SqlState::INTERNAL_ERROR), "{sql}");
        }
    });
}

#[test]
fn values_go_with_their_rows() {
    for shards in [1, 3] {
        block_on(async {
            let database = Database::start(shards).await;
            for (sql, left) in [
                ("DELETE FROM t WHERE id = 1", 9),
                ("DELETE FROM t USING (VALUES (2)) v (k) WHERE id = k", 8),
                ("UPDATE t SET body = 'short' WHERE id = 3", 7),
                ("UPDATE t SET body = body || 'x'", 7),
                ("UPDATE t SET id = id + 100", 7),
                ("BEGIN; INSERT INTO t SELECT 1, 0, body FROM t WHERE id = 104; DELETE FROM t WHERE id = 1; COMMIT", 7),
                ("BEGIN; SAVEPOINT s; UPDATE t SET body = ''; ROLLBACK TO s; DELETE FROM t WHERE id = 104; COMMIT", 6),
                ("ALTER TABLE t ALTER hits TYPE text", 6),
                ("ALTER TABLE t DROP body; UPDATE t SET hits = '' WHERE id = 105", 5),
                ("DELETE FROM t WHERE id < 109", 2),
                ("TRUNCATE t", 0),
            ] {
                database.run(sql).await;
                let now = database.fixture.client().timestamp().await.expect("a timestamp");
                database.engine.reclaim(now).await.expect("old storage is removed");
                assert_eq!(database.large_keys().await.len(), left, "{shards} shards: {sql}");
            }
        });
    }
}

#[test]
fn a_large_transaction_reads_and_replaces_its_own_values() {
    block_on(async {
        let database = Database::start(1).await;
        // More than the write buffer holds, twice.
        database.run("BEGIN; INSERT INTO t SELECT g, 0, repeat('x', 1 << 20) FROM generate_series(11, 20) g").await;
        database.run("INSERT INTO t SELECT id + 20, 0, body FROM t").await;
        database
            .run("UPDATE t SET hits = 1; UPDATE t SET body = '' WHERE id % 2 = 0; DELETE FROM t WHERE id > 30")
            .await;
        let bytes = "SELECT sum(octet_length(body)) FROM t WHERE hits = 1";
        assert_eq!(database.number(bytes).await, 10 * 35_200 + 5 * (1 << 20));
        database.run("COMMIT").await;
        assert_eq!(database.large_keys().await.len(), 15);
    });
}

#[test]
fn a_waiting_update_goes_on_with_the_values_of_the_newest_version() {
    block_on(async {
        let database = Database::start(1).await;
        let waiter = connect(&database.server).await;
        for (length, sql) in [
            (40_000_i64, "UPDATE t SET hits = length(body) WHERE hits >= 0 AND body <> ''"),
            (50_000, "UPDATE t SET hits = length(body) FROM (VALUES (1)) v (k) WHERE id = k"),
        ] {
            database.run(&format!("BEGIN; UPDATE t SET body = repeat('x', {length}) WHERE id = 1")).await;
            let commit = async {
                // A round trip in which the other statement gets to the locked row.
                database.run("SELECT count(*) FROM t").await;
                database.run("COMMIT").await;
            };
            let (updated, ()) = tokio::join!(waiter.batch_execute(sql), commit);
            updated.expect(sql);
            assert_eq!(database.number("SELECT hits::bigint FROM t WHERE id = 1").await, length);
        }
        assert_eq!(database.large_keys().await.len(), 10);
    });
}
