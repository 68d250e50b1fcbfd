//! Reads of the present at a node that leads nothing, under leases that it takes by itself.

use tokio_postgres::Client;

use super::{Cluster, client, metric, until, value};

const OF_SHARD: &str = "FROM sharddb.shards WHERE shard_id = sharddb_shard_of('t', 1)";
/// Rounds of reads after which a lease that has not come will not come.
const ROUNDS_MAX: usize = 600;

/// Three nodes whose first leads the table. Answers a client of that one.
async fn cluster() -> (Cluster, Client) {
    let cluster = Cluster::start(3);
    let sql = client(&cluster.nodes[0]).await;
    value(&sql, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)").await;
    until(&sql, &format!("SELECT leader = 1 AND cardinality(replicas) = 3 {OF_SHARD}")).await;
    (cluster, sql)
}

/// Reads at every node at once, so that none is the shard's user, until all but the leader have read their own replicas.
async fn read_until_leased(cluster: &Cluster, nodes: &[usize], expected: i32) {
    let served = |at: &usize| metric(&cluster.nodes[*at], "sharddb_follower_reads_total");
    let before: Vec<u64> = nodes.iter().map(served).collect();
    let readers = futures::future::join_all(nodes.iter().map(|at| client(&cluster.nodes[*at]))).await;
    for _ in 0..ROUNDS_MAX {
        let reads =
            readers.iter().flat_map(|reader| (0..100).map(move |_| value(reader, "SELECT n FROM t WHERE id = 1")));
        for found in futures::future::join_all(reads).await {
            assert_eq!(found, expected.to_string());
        }
        if nodes.iter().zip(&before).filter(|(at, before)| served(at) > **before).count() >= nodes.len() - 1 {
            return;
        }
    }
    panic!("no lease was taken");
}

#[tokio::test(flavor = "multi_thread")]
async fn followers_serve_a_shard_that_nobody_writes_and_see_each_write_at_once() {
    let (mut cluster, sql) = cluster().await;
    let other = client(&cluster.nodes[2]).await;
    for (round, writer) in [(1, &sql), (2, &other)] {
        read_until_leased(&cluster, &[0, 1, 2], round - 1).await;
        value(writer, "UPDATE t SET n = n + 1").await;
        assert_eq!(value(&other, "SELECT n FROM t WHERE id = 1").await, round.to_string());
        assert_eq!(value(&other, "SELECT sum(n) FROM t WHERE id IN (1, 2)").await, (2 * round).to_string());
    }

    // A write outlasts the lease of a holder that is gone.
    read_until_leased(&cluster, &[0, 1, 2], 2).await;
    drop(cluster.nodes.remove(1));
    value(&sql, "UPDATE t SET n = n + 1").await;
    assert_eq!(value(&other, "SELECT n FROM t WHERE id = 1").await, "3");
}

#[tokio::test(flavor = "multi_thread")]
async fn leases_give_way_to_a_split_and_a_merge() {
    let (cluster, sql) = cluster().await;
    read_until_leased(&cluster, &[0, 1, 2], 0).await;
    value(&sql, "ALTER TABLE t SPLIT AT VALUES (2)").await;
    read_until_leased(&cluster, &[0, 1, 2], 0).await;
    let shard = value(&sql, "SELECT sharddb_shard_of('t', 1)").await;
    let merged = cluster.run(&["shard", "merge", &shard]);
    assert!(merged.status.success(), "{}", super::said(&merged));
    assert_eq!(value(&sql, "SELECT sharddb_shard_of('t', 1) = sharddb_shard_of('t', 2)").await, "t");
}
