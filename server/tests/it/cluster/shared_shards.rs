//! Hash-sharded tables that lie in the same shards without being colocated.

use tokio_postgres::Client;

use super::{Cluster, client, error, metric, until, value};

const TWO: &str = "CREATE TABLE a (id int PRIMARY KEY, n int) WITH (shards = 3);
    CREATE TABLE b (name text PRIMARY KEY, n int) WITH (shards = 3);
    INSERT INTO a SELECT i, i FROM generate_series(1, 100) i; INSERT INTO b SELECT id, n FROM a";

/// How many shards hold rows of both tables.
async fn common(sql: &Client, one: &str, other: &str) -> String {
    let of = |table| format!("SELECT shard_id FROM sharddb.ranges WHERE table_name = '{table}'");
    value(sql, &format!("SELECT count(*) FROM ({} INTERSECT {}) AS both_tables", of(one), of(other))).await
}

async fn assert_whole(sql: &Client) {
    assert_eq!(
        value(sql, "SELECT (count(*), sum(a.n + b.n))::text FROM a JOIN b ON name = id::text").await,
        "(100,10100)"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_share_shards_only_with_their_like() {
    let cluster = Cluster::one();
    let sql = client(&cluster.nodes[0]).await;
    value(&sql, &format!("{TWO}; CREATE ROLE other; GRANT CREATE ON SCHEMA public TO other")).await;
    assert_eq!(common(&sql, "a", "b").await, "3");
    for (setting, options, shared) in [
        ("ROLE NONE", "shards = 3, shard_key = 'id'", "3"),
        ("ROLE NONE", "shards = 4", "0"),
        ("ROLE NONE", "shards = 3, replication_factor = 1", "0"),
        ("ROLE other", "shards = 3", "0"),
        ("sharddb.share_shards = off", "shards = 3", "0"),
    ] {
        value(
            &sql,
            &format!("SET LOCAL {setting}; CREATE TABLE c (id int, n int, PRIMARY KEY (id, n)) WITH ({options})"),
        )
        .await;
        assert_eq!(common(&sql, "a", "c").await, shared, "{setting}, {options}");
        value(&sql, "DROP TABLE c").await;
    }
    assert_whole(&sql).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_done_to_one_table_leaves_the_other_alone() {
    let cluster = Cluster::one();
    let sql = client(&cluster.nodes[0]).await;
    value(&sql, TWO).await;
    for (options, shared) in
        [("shards = 5", "0"), ("shards = 3", "3"), ("shard_by = 'range'", "0"), ("shards = 3, shard_by = 'hash'", "3")]
    {
        value(&sql, &format!("ALTER TABLE a SET ({options})")).await;
        assert_eq!(
            (common(&sql, "a", "b").await, common(&sql, "b", "b").await),
            (shared.into(), "3".into()),
            "{options}"
        );
        assert_whole(&sql).await;
    }
    for statement in ["TRUNCATE a", "DROP TABLE a"] {
        value(&sql, statement).await;
        let rows = "SELECT (count(*), count(DISTINCT sharddb_shard_of('b', name)))::text FROM b";
        assert_eq!(value(&sql, rows).await, "(100,3)", "{statement}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_leaves_before_it_gets_a_replication_factor() {
    let cluster = Cluster::start(3);
    let sql = client(&cluster.nodes[2]).await;
    value(&sql, TWO).await;
    value(&sql, "ALTER TABLE a SET (replication_factor = 1)").await;
    assert_eq!(common(&sql, "a", "b").await, "0");
    let replicas = "bool_and(cardinality(replicas) = CASE table_name WHEN 'a' THEN 1 ELSE 3 END)";
    until(&sql, &format!("SELECT {replicas} FROM sharddb.ranges WHERE table_name IN ('a', 'b')")).await;
    assert_whole(&sql).await;

    value(&sql, "CREATE TABLE c (id int PRIMARY KEY) WITH (shards = 3)").await;
    assert_eq!((common(&sql, "a", "c").await, common(&sql, "b", "c").await), ("0".into(), "3".into()));
    value(&sql, "CREATE TABLE d (id int PRIMARY KEY) WITH (colocate_with = 'c')").await;
    assert!(error(&sql, "ALTER TABLE d SET (replication_factor = 1)").await.starts_with("0A000"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_also_leaves_one_that_is_not_committed_yet() {
    let cluster = Cluster::one();
    let (first, second) = (client(&cluster.nodes[0]).await, client(&cluster.nodes[0]).await);
    value(&first, "CREATE TABLE a (id int PRIMARY KEY) WITH (shards = 3)").await;
    value(&first, "BEGIN; CREATE TABLE b (id int PRIMARY KEY) WITH (shards = 3)").await;
    assert_eq!(common(&first, "a", "b").await, "3");
    value(&second, "ALTER TABLE a SET (replication_factor = 1)").await;
    value(&first, "COMMIT").await;
    assert_eq!(common(&first, "a", "b").await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_without_a_key_goes_where_its_transaction_writes() {
    let cluster = Cluster::one();
    let sql = client(&cluster.nodes[0]).await;
    value(&sql, &format!("{TWO}; CREATE TABLE log (n int) WITH (shards = 3)")).await;
    let distributed = || metric(&cluster.nodes[0], r#"sharddb_commit_seconds_count{kind="distributed"}"#);
    let before = distributed();
    for id in 1..=100 {
        value(&sql, &format!("UPDATE a SET n = 0 WHERE id = {id}; INSERT INTO log VALUES ({id})")).await;
    }
    // Twelve candidates all miss one of three shards in one case of 130. Without them it would be two of three.
    assert!(distributed() - before < 20);
    assert_eq!(value(&sql, "SELECT sum(n) FROM log").await, "5050");
}
