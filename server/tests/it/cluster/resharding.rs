//! Changing a table's sharding while others write to it.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicI64, Ordering::SeqCst},
};

use super::{Cluster, client, error, eventually, value};

#[tokio::test(flavor = "multi_thread")]
async fn no_write_is_lost_and_indexes_stay_right() {
    let cluster = Cluster::start(3);
    let sql = client(&cluster.nodes[0]).await;
    value(
        &sql,
        "CREATE TABLE t (tenant int, id int, n int, code int UNIQUE, body text, PRIMARY KEY (tenant, id));
        CREATE INDEX ON t (n);
        INSERT INTO t SELECT i % 50, i, 0, i, '' FROM generate_series(1, 1000) i",
    )
    .await;
    let (stop, done) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicI64::new(0)));
    let (writer, stopped, count) = (client(&cluster.nodes[1]).await, Arc::clone(&stop), Arc::clone(&done));
    let writing = tokio::spawn(async move {
        while !stopped.load(SeqCst) {
            // A row goes, a new one takes its unique value, and that gets a value that is stored out of line.
            let (old, new) = (count.load(SeqCst) + 1, count.load(SeqCst) + 1001);
            let step = format!(
                "BEGIN; DELETE FROM t WHERE id = {old} AND tenant = {old} % 50;
                INSERT INTO t VALUES ({new} % 50, {new}, 0, ({old} - 1) % 1000 + 1, '');
                UPDATE t SET n = 1, body = (SELECT string_agg(md5(g::text), '') FROM generate_series(1, 400) g)
                WHERE id = {new} AND tenant = {new} % 50; COMMIT"
            );
            match writer.batch_execute(&step).await {
                Ok(()) => drop(count.fetch_add(1, SeqCst)),
                // As after any DDL that replaces a table's storage under an open transaction.
                Err(error) if error.code().is_some_and(|code| code.code() == "40001") => {
                    writer.batch_execute("ROLLBACK").await.expect("a rollback");
                }
                Err(error) => panic!("{error:?}"),
            }
        }
    });
    for (options, shards) in
        [("shards = 4", "4"), ("shard_key = 'tenant'", "4"), ("shards = 2", "2"), ("shard_by = 'range'", "1")]
    {
        let seen = done.load(SeqCst);
        eventually("the writer goes on", || done.load(SeqCst) > seen + 3 || writing.is_finished());
        value(&sql, &format!("ALTER TABLE t SET ({options})")).await;
        let used = "SELECT count(DISTINCT sharddb_shard_of('t', tenant, id)) FROM t";
        assert_eq!(value(&sql, used).await, shards, "{options}");
    }
    stop.store(true, SeqCst);
    writing.await.expect("the writer meets no other error");
    let done = done.load(SeqCst);
    let summary = "SELECT (count(*), min(id), max(id), sum(n), sum(length(body)))::text FROM t";
    let changed = done.min(1000);
    assert_eq!(
        value(&sql, summary).await,
        format!("(1000,{},{},{changed},{})", done + 1, done + 1000, changed * 12800)
    );
    value(&sql, "SET enable_seqscan = off").await;
    assert_eq!(value(&sql, "SELECT count(*) FROM t WHERE n = 1").await, changed.to_string());
    assert_eq!(value(&sql, "SELECT count(*) FROM t WHERE n = 0").await, (1000 - changed).to_string());
    assert_eq!(value(&sql, "SELECT sum(id) - (SELECT sum(id) FROM t) FROM t WHERE code > 0").await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn colocated_tables_stay_together_and_a_rollback_changes_nothing() {
    let cluster = Cluster::one();
    let sql = client(&cluster.nodes[0]).await;
    value(
        &sql,
        "CREATE TABLE a (id int PRIMARY KEY) WITH (shards = 2);
        CREATE TABLE b (a int REFERENCES a, n int, PRIMARY KEY (a, n)) WITH (colocate_with = 'a');
        CREATE TABLE c (a int PRIMARY KEY); CREATE TABLE other (name text PRIMARY KEY); CREATE TABLE heap (n int);
        INSERT INTO a SELECT generate_series(1, 200); INSERT INTO b SELECT id, 1 FROM a; INSERT INTO c TABLE a;
        INSERT INTO heap SELECT id % 10 FROM a",
    )
    .await;
    let together = |other: &str| {
        format!(
            "SELECT (count(DISTINCT sharddb_shard_of('a', id)), bool_and(sharddb_shard_of('a', id) = {other}))::text FROM a"
        )
    };
    value(&sql, "BEGIN; INSERT INTO a VALUES (0); ALTER TABLE a SET (shards = 3); ROLLBACK").await;
    assert_eq!(value(&sql, &together("sharddb_shard_of('b', id, 1)")).await, "(2,t)");
    value(&sql, "ALTER TABLE a SET (shards = 5)").await;
    assert_eq!(value(&sql, &together("sharddb_shard_of('b', id, 1)")).await, "(5,t)");
    value(&sql, "ALTER TABLE c SET (colocate_with = 'a')").await;
    assert_eq!(value(&sql, &together("sharddb_shard_of('c', id)")).await, "(5,t)");
    assert_eq!(value(&sql, "SELECT count(*) FROM a JOIN b ON b.a = id JOIN c ON c.a = id").await, "200");
    assert!(error(&sql, "INSERT INTO b VALUES (999, 1)").await.starts_with("23503"));

    value(&sql, "ALTER TABLE heap SET (shards = 3)").await;
    assert_eq!(value(&sql, "SELECT (count(*), sum(n))::text FROM heap").await, "(200,900)");
    for (statement, code) in
        [("other SET (colocate_with = 'a')", "42P16"), ("a SET (shards = 0)", "22023"), ("a RESET (shards)", "0A000")]
    {
        let refusal = error(&sql, &format!("ALTER TABLE {statement}")).await;
        assert!(refusal.starts_with(code), "{statement}: {refusal}");
    }
}
