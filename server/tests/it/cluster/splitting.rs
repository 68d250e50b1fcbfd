//! Shards that split and merge, by themselves and on command.

use super::{Cluster, client, error, until, value};

const SHARDS_OF_T: &str = "(SELECT count(*) FROM sharddb.ranges WHERE table_name = 't')";

#[tokio::test(flavor = "multi_thread")]
async fn a_load_splits_by_size_and_the_shards_of_truncated_rows_merge() {
    let cluster = Cluster::start(3);
    let sql = client(&cluster.nodes[1]).await;
    value(&sql, "ALTER SYSTEM SET shard_max_bytes = '8MB'").await;
    value(&sql, "CREATE TABLE t (id int PRIMARY KEY, body text)").await;
    value(&sql, "INSERT INTO t SELECT i, repeat(md5(i::text), 60) FROM generate_series(1, 16000) i").await;
    until(&sql, &format!("SELECT {SHARDS_OF_T} >= 4 AND max(bytes) <= 8 << 20 FROM sharddb.shards")).await;
    until(&sql, "SELECT sum(rows) BETWEEN 16000 AND 17000 FROM sharddb.shards").await;
    assert_eq!(value(&sql, "SELECT (count(*), sum(id))::text FROM t").await, "(16000,128008000)");
    until(&sql, "SELECT count(*) > 0 FROM sharddb.events WHERE what = 'split' AND outcome = 'done'").await;
    cluster.json(&["shard", "verify"]);

    value(&sql, "TRUNCATE t").await;
    until(&sql, "SELECT count(*) <= 2 FROM sharddb.shards").await;
    value(&sql, "INSERT INTO t VALUES (1, 'again')").await;
    assert_eq!(value(&sql, "SELECT string_agg(body, ',') FROM t").await, "again");
}

#[tokio::test(flavor = "multi_thread")]
async fn locks_writes_and_cursors_survive_a_split_and_a_merge() {
    let cluster = Cluster::start(3);
    let (holder, other) = (client(&cluster.nodes[0]).await, client(&cluster.nodes[2]).await);
    value(&other, "CREATE TABLE t (id int PRIMARY KEY, n int)").await;
    value(&other, "INSERT INTO t SELECT i, 0 FROM generate_series(1, 5000) i").await;
    value(&holder, "BEGIN; DECLARE c CURSOR FOR SELECT id FROM t ORDER BY id; FETCH 10 FROM c").await;
    value(&holder, "UPDATE t SET n = 1 WHERE id IN (5, 4000); SELECT FROM t WHERE id = 4500 FOR UPDATE").await;
    let locked = "SELECT 5000 - count(*) FROM (SELECT FROM t FOR SHARE SKIP LOCKED) free";

    value(&other, "ALTER TABLE t SPLIT AT VALUES (2500)").await;
    assert_eq!(value(&other, &format!("SELECT {SHARDS_OF_T}")).await, "2");
    assert_eq!(value(&other, locked).await, "3");
    assert_eq!(value(&holder, "MOVE 3000 IN c; FETCH c").await, "3011");

    let left = value(&other, "SELECT sharddb_shard_of('t', 1)").await;
    let job = cluster.json(&["shard", "merge", &left]);
    assert_eq!((job["what"].as_str(), job["state"].as_str()), (Some("merge"), Some("done")));
    assert_eq!(value(&other, &format!("SELECT {SHARDS_OF_T}")).await, "1");
    assert_eq!(value(&other, locked).await, "3");
    assert_eq!(value(&holder, "MOVE 1988 IN c; FETCH c").await, "5000");
    value(&holder, "COMMIT").await;
    assert_eq!(value(&other, "SELECT string_agg(id::text, ',' ORDER BY id) FROM t WHERE n = 1").await, "5,4000");
}

#[tokio::test(flavor = "multi_thread")]
async fn split_keys_are_checked_and_shown_only_to_readers_of_the_table() {
    let cluster = Cluster::one();
    let sql = client(&cluster.nodes[0]).await;
    value(
        &sql,
        "CREATE TABLE t (name text, n int, PRIMARY KEY (name, n)); CREATE TABLE heap (n int);
        CREATE TABLE hashed (id int PRIMARY KEY) WITH (shards = 2); CREATE ROLE guest",
    )
    .await;
    let all = "SELECT string_agg(shard_id || ':' || epoch, ' ') FROM sharddb.shards";
    let before = value(&sql, all).await;
    for (statement, refusal) in [
        ("t SPLIT AT VALUES ('a'), ('b', 1, 2)", "22023: split key ('b', 1, 2) is outside table \"t\""),
        ("t SPLIT AT VALUES (NULL)", "22023: split key (NULL) is outside table \"t\""),
        ("t SPLIT AT VALUES ('a', 'b')", "22P02: invalid input syntax for type integer: \"b\""),
        ("hashed SPLIT AT VALUES (1)", "42809: cannot split \"hashed\" at values because it is sharded by hash"),
        ("heap SPLIT AT VALUES (1)", "42809: cannot split \"heap\" at values because it has no primary key"),
    ] {
        assert_eq!(error(&sql, &format!("ALTER TABLE {statement}")).await, refusal);
    }
    assert_eq!(value(&sql, all).await, before);

    value(&sql, "ALTER TABLE t SPLIT AT VALUES ('secret'), ('secret', 2 + 3)").await;
    let bounds = "SELECT string_agg(start_bound, '; ' ORDER BY shard_id) FROM sharddb.shards WHERE table_name = 't'";
    assert_eq!(value(&sql, bounds).await, "t (secret); t (secret, 5)");
    let apart = "SELECT count(DISTINCT sharddb_shard_of('t', name, n))
        FROM (VALUES ('a', 9), ('secret', 4), ('secret', 5), ('z', 0)) keys (name, n)";
    assert_eq!(value(&sql, apart).await, "3");
    let leaks = "SELECT count(*) FROM (SELECT start_key, end_key FROM sharddb.shards
        UNION ALL SELECT start_key, end_key FROM sharddb.ranges) r WHERE position('secret' IN start_key || end_key) > 0";
    assert_ne!(value(&sql, leaks).await, "0");

    value(&sql, "SET ROLE guest").await;
    assert_eq!((value(&sql, bounds).await.as_str(), value(&sql, leaks).await.as_str()), ("t (…); t (…)", "0"));
    assert_eq!(error(&sql, apart).await, "42501: permission denied for table t");
    assert_eq!(error(&sql, "ALTER TABLE t SPLIT AT VALUES ('x')").await, "42501: must be owner of table t");
    for statement in ["ALTER SYSTEM SPLIT SHARD 1", "ALTER SYSTEM SET SHARD 1 READ ONLY", "TABLE sharddb.planned_jobs"]
    {
        assert!(error(&sql, statement).await.starts_with("42501"), "{statement}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_only_shard_refuses_writes_also_after_a_restart() {
    let mut cluster = Cluster::one();
    let sql = client(&cluster.nodes[0]).await;
    value(&sql, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (15), (25)").await;
    value(&sql, "ALTER TABLE t SPLIT AT VALUES (10), (20)").await;
    let shard = value(&sql, "SELECT sharddb_shard_of('t', 15)").await;
    value(&sql, &format!("ALTER SYSTEM SET SHARD {shard} READ ONLY")).await;
    cluster.nodes = cluster.nodes.into_iter().map(|node| node.restart()).collect();
    let sql = client(&cluster.nodes[0]).await;
    assert_eq!(value(&sql, &format!("SELECT state FROM sharddb.shards WHERE shard_id = {shard}")).await, "read-only");
    for statement in ["INSERT INTO t VALUES (11)", "INSERT INTO t VALUES (2), (12)", "DELETE FROM t"] {
        assert!(error(&sql, statement).await.starts_with("25006"), "{statement}");
    }
    value(&sql, "INSERT INTO t VALUES (21)").await;
    value(&sql, &format!("ALTER SYSTEM SET SHARD {shard} READ WRITE")).await;
    value(&sql, "INSERT INTO t VALUES (13)").await;
    assert_eq!(value(&sql, "SELECT string_agg(id::text, ',' ORDER BY id) FROM t").await, "1,13,15,21,25");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_node_appends_to_a_table_without_a_key_at_a_place_of_its_own() {
    let cluster = Cluster::start(3);
    let first = client(&cluster.nodes[0]).await;
    value(&first, "CREATE TABLE log (line text)").await;
    for round in ["a", "b"] {
        for (at, node) in cluster.nodes.iter().enumerate() {
            value(&client(node).await, &format!("INSERT INTO log VALUES ('{at}{round}')")).await;
        }
    }
    assert_eq!(value(&first, "SELECT string_agg(line, ' ') FROM log").await, "0a 0b 1a 1b 2a 2b");
}
