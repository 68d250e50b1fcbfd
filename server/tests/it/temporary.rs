//! A session's temporary tables are its own: others learn of them only once they depend on something shared.

use session::Engine;
use storage::Cf;
use tokio_postgres::{Client, error::SqlState};

use crate::{
    cluster::value,
    reclaim::{connect, run, serve},
    transactions::Fixture,
};

const LISTED: &str = "SELECT count(*) FROM pg_class WHERE relpersistence = 't' AND relkind = 'r'";
const FILLED: &str =
    "CREATE TEMP TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t (n) SELECT generate_series(1, 500)";

async fn all(client: &Client, statements: &[&str]) {
    for statement in statements {
        client.batch_execute(statement).await.expect(statement);
    }
}

async fn refusal(client: &Client, statement: &str) -> SqlState {
    client.batch_execute(statement).await.expect_err(statement).code().expect("a code").clone()
}

/// The first round gives released ids up, and the second one empties them.
async fn reclaim(fixture: &Fixture, engine: &Engine) -> usize {
    for _ in 0..2 {
        engine.reclaim(fixture.client().timestamp().await.expect("a timestamp")).await.expect("a round");
    }
    fixture.engine.contents(Cf::Data).len()
}

#[test]
fn temporary_tables_leave_the_shared_catalog_as_it_is() {
    run(async {
        let fixture = Fixture::new().await;
        let (_engine, server) = serve(&fixture).await;
        let (own, other) = (connect(&server).await, connect(&server).await);
        all(&own, &["CREATE TABLE t AS SELECT -1 AS n"]).await;
        let (version, sum) = (fixture.client().catalog_version(), "SELECT sum(n)::text FROM t");
        let prepared = [(&own, own.prepare(sum).await), (&other, other.prepare(sum).await)];
        let sums = async || {
            let mut sums: Vec<String> = Vec::new();
            for (client, statement) in &prepared {
                sums.push(client.query_one(statement.as_ref().expect(sum), &[]).await.expect(sum).get(0));
            }
            sums
        };
        all(&own, &[FILLED, "CREATE INDEX ON t (n)", "ALTER TABLE t ADD more text", "ANALYZE t"]).await;
        assert_eq!(sums().await, ["125250", "-1"]);
        assert_eq!([value(&own, LISTED).await, value(&other, LISTED).await], ["1", "0"]);
        all(&own, &["BEGIN; DROP TABLE t; ROLLBACK", "TRUNCATE t", "INSERT INTO t (n) VALUES (7)"]).await;
        assert_eq!(sums().await, ["7", "-1"]);
        assert_eq!(value(&own, "SELECT id FROM t").await, "501");
        all(&own, &["DROP TABLE t"]).await;
        assert_eq!(sums().await, ["-1", "-1"]);
        assert_eq!(fixture.client().catalog_version(), version);
    });
}

#[test]
fn a_temporary_table_outlasts_changes_of_the_shared_catalog() {
    run(async {
        let fixture = Fixture::new().await;
        let (_engine, server) = serve(&fixture).await;
        let (own, other) = (connect(&server).await, connect(&server).await);
        all(&own, &[FILLED, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t"]).await;
        all(&other, &["CREATE TABLE later (n int)"]).await;
        all(&own, &["INSERT INTO t (n) VALUES (0)"]).await;
        assert_eq!([value(&own, LISTED).await, value(&own, "SELECT count(*) FROM t").await], ["1", "501"]);
        all(&own, &["COMMIT", "BEGIN; CREATE TABLE shared (n int); CREATE TEMP TABLE u (n int)"]).await;
        all(&other, &["DROP TABLE later"]).await;
        all(&own, &["COMMIT", "BEGIN; CREATE TABLE prepared (n int); PREPARE TRANSACTION 'a'", "COMMIT PREPARED 'a'"])
            .await;
        assert_eq!([value(&own, LISTED).await, value(&other, LISTED).await], ["2", "0"]);
        all(&other, &["SELECT FROM shared, prepared"]).await;
        assert_eq!(
            refusal(&own, "BEGIN; DROP TABLE u; PREPARE TRANSACTION 'b'").await,
            SqlState::FEATURE_NOT_SUPPORTED
        );
    });
}

#[test]
fn a_dependency_on_a_shared_object_publishes_them() {
    run(async {
        let fixture = Fixture::new().await;
        let (engine, server) = serve(&fixture).await;
        let other = connect(&server).await;
        let function = "CREATE FUNCTION f() RETURNS int LANGUAGE sql RETURN 1";
        all(&other, &["CREATE TYPE mood AS ENUM ('ok')", "CREATE TABLE base (n int)", function]).await;
        let cases = [
            ("ALTER TABLE t ADD m mood", "DROP TYPE mood"),
            ("ALTER TABLE t ALTER n SET DEFAULT f()", "DROP FUNCTION f"),
            ("CREATE TEMP VIEW v AS SELECT FROM t, base", "DROP TABLE base"),
            ("ALTER TABLE t INHERIT base", "DROP TABLE base"),
        ];
        for (depending, drop) in cases {
            let own = connect(&server).await;
            all(&own, &[FILLED, &format!("BEGIN; {depending}; ROLLBACK")]).await;
            assert_eq!(value(&other, LISTED).await, "0", "{depending}");
            all(&own, &[depending]).await;
            assert_eq!(refusal(&other, drop).await, SqlState::DEPENDENT_OBJECTS_STILL_EXIST, "{depending}");
            reclaim(&fixture, &engine).await;
            all(&own, &["INSERT INTO t (n) VALUES (0)"]).await;
            assert_eq!(value(&own, "SELECT count(DISTINCT id) FROM t").await, "501", "{depending}");
            all(&own, &["DISCARD TEMP"]).await;
        }
    });
}

#[test]
fn their_rows_go_when_they_do_and_after_a_crash() {
    run(async {
        let fixture = Fixture::new().await;
        let (engine, server) = serve(&fixture).await;
        let own = connect(&server).await;
        all(&own, &[FILLED]).await;
        let full = reclaim(&fixture, &engine).await;
        assert_eq!(value(&own, "SELECT count(*) FROM t").await, "500");
        all(&own, &["DROP TABLE t"]).await;
        assert!(reclaim(&fixture, &engine).await < full - 400);

        all(&own, &[FILLED]).await;
        let full = reclaim(&fixture, &engine).await;
        // The node's next process, with the session never ended.
        let (next, _server) = serve(&fixture).await;
        assert!(reclaim(&fixture, &next).await < full - 350);
    });
}
