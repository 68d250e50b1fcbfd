//! Moves on command, and placement rules.

use super::{Cluster, client, error, rpc_address, until, value};
use crate::process::{Process, directory};

#[tokio::test(flavor = "multi_thread")]
async fn a_move_is_checked_throttled_and_cancellable() {
    let cluster = Cluster::start(4);
    let sql = client(&cluster.nodes[0]).await;
    value(&sql, "CREATE TABLE t (id int PRIMARY KEY, body bytea); ALTER TABLE t SPLIT AT VALUES (0)").await;
    cluster.json(&["rebalance"]);
    // Nodes learn the rate from their heartbeats. It counts compressed bytes, so the rows are noise.
    value(&sql, "ALTER SYSTEM SET shard_move_rate = '256kB'").await;
    let noise: Vec<String> = (0..16).map(|part| format!("sha512(int4send(i * 16 + {part}))")).collect();
    value(&sql, &format!("INSERT INTO t SELECT i, {} FROM generate_series(1, 8000) i", noise.join(" || "))).await;
    let shard = value(&sql, "SELECT sharddb_shard_of('t', 1)").await;
    let of_shard = |what: &str| format!("SELECT {what} FROM sharddb.shards WHERE shard_id = {shard}");
    let from = value(&sql, &of_shard("replicas[1]")).await;
    let to = value(&sql, &of_shard("10 - replicas[1] - replicas[2] - replicas[3]")).await;
    let order = |from: &str, to: &str| format!("ALTER SYSTEM MOVE SHARD {shard} FROM NODE {from} TO NODE {to}");
    let refused = |why: String| format!("55000: shard {shard} cannot be moved: {why}");

    assert_eq!(error(&sql, &order(&from, "9")).await, "42704: node 9 does not exist");
    assert_eq!(error(&sql, &order(&to, &from)).await, refused(format!("node {to} has no replica of it")));
    assert_eq!(error(&sql, "ALTER SYSTEM SPLIT SHARD 999").await, "42704: shard 999 does not exist");
    cluster.json(&["node", "drain", &to]);
    assert_eq!(error(&sql, &order(&from, &to)).await, refused(format!("node {to} is draining")));
    cluster.json(&["node", "activate", &to]);
    cluster.json(&["rebalance"]);

    let before = value(&sql, &of_shard("replicas")).await;
    let job = cluster.json(&["shard", "move", &shard, "--from", &from, "--to", &to, "--no-wait"])["job_id"].to_string();
    until(&sql, &format!("SELECT bytes BETWEEN 1 AND total_bytes - 1 FROM sharddb.jobs WHERE job_id = {job}")).await;
    assert_eq!(value(&sql, &of_shard("state")).await, "migrating");
    assert!(error(&sql, &format!("ALTER SYSTEM SPLIT SHARD {shard}")).await.starts_with("55006"));
    value(&sql, &format!("ALTER SYSTEM CANCEL JOB {job}")).await;
    until(&sql, &of_shard("state = 'active' AND learners = '{}'")).await;
    assert_eq!(value(&sql, &of_shard("replicas")).await, before);
    until(&sql, "SELECT count(*) = 1 FROM sharddb.events WHERE outcome = 'cancelled'").await;

    value(&sql, "ALTER SYSTEM RESET shard_move_rate").await;
    until(&sql, "SELECT count(*) = 0 FROM sharddb.jobs WHERE state = 'running'").await;
    assert_eq!(cluster.json(&["shard", "move", &shard, "--from", &from, "--to", &to])["state"], "done");
    let shards = cluster.json(&["shard", "list"]);
    let moved = shards.as_array().into_iter().flatten().find(|row| row["shard_id"].as_u64() == shard.parse().ok());
    let replicas = moved.expect("the shard is listed")["replicas"].to_string();
    assert!(replicas.contains(&to) && !replicas.contains(&from), "{replicas}");
    cluster.json(&["shard", "verify"]);
    assert_eq!(value(&sql, "SELECT count(*) FROM t").await, "8000");
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_place_replicas_and_leaders_or_are_refused() {
    let mut cluster = Cluster { nodes: vec![Process::start_with(directory(), &["--locality", "region=us"])] };
    let join = rpc_address(&cluster.nodes[0]);
    for locality in ["region=eu,zone=a", "region=eu,zone=b", "region=eu,zone=c"] {
        cluster.nodes.push(Process::start_with(directory(), &["--join", &join, "--locality", locality]));
    }
    cluster.settle();
    let sql = client(&cluster.nodes[0]).await;
    let shards = value(&sql, "SELECT count(*) FROM sharddb.shards").await;
    for rule in ["replicas_in = 'region=us'", "replicas_in = 'region=eu', leader_in = 'region=us'"] {
        let refusal = error(&sql, &format!("CREATE TABLE t (id int PRIMARY KEY) WITH (shards = 2, {rule})")).await;
        assert!(refusal.starts_with("55000") && refusal.contains("_in matches"), "{refusal}");
    }
    assert_eq!(value(&sql, "SELECT count(*) FROM sharddb.shards").await, shards);

    let placed = |leader: u8| {
        format!(
            "SELECT bool_and(replicas @> '{{2,3,4}}' AND cardinality(replicas) = 3 AND leader = {leader})
            FROM sharddb.ranges WHERE table_name = 't'"
        )
    };
    let rule = "replicas_in = 'region=eu', leader_in = 'zone=b'";
    value(&sql, &format!("CREATE TABLE t (id int PRIMARY KEY) WITH (shards = 2, {rule})")).await;
    until(&sql, &placed(3)).await;
    value(&sql, "ALTER TABLE t SET (leader_in = 'zone=c')").await;
    until(&sql, &placed(4)).await;
    value(&sql, "INSERT INTO t SELECT generate_series(1, 100)").await;
    value(&sql, "TRUNCATE t").await;
    until(&sql, &placed(4)).await;

    value(&sql, "DROP TABLE t").await;
    let default = |name: &str, to: &str| format!("ALTER DATABASE postgres SET sharddb.default_{name} = '{to}'");
    assert!(error(&sql, &default("leader_in", "zone=a,")).await.starts_with("22023"));
    value(&sql, &format!("{}; {}", default("replicas_in", "region=eu"), default("leader_in", "zone=a"))).await;
    value(&client(&cluster.nodes[1]).await, "CREATE TABLE t (id int PRIMARY KEY)").await;
    until(&sql, &placed(2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_node_that_uses_a_shard_gets_a_replica_and_the_lead() {
    let cluster = Cluster::start(4);
    let sql = client(&cluster.nodes[0]).await;
    // Under a lease the user would read its new replica, and need no lead.
    value(&sql, "ALTER SYSTEM SET automatic_read_leases = off").await;
    value(&sql, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)").await;
    let of_shard = |what: &str| format!("SELECT {what} FROM sharddb.shards WHERE shard_id = sharddb_shard_of('t', 1)");
    let user: usize = value(&sql, &of_shard("10 - replicas[1] - replicas[2] - replicas[3]")).await.parse().unwrap();
    // Several prepared readers, so that a busy machine still gets the load that makes a user.
    let read = async || {
        let reader = client(&cluster.nodes[user - 1]).await;
        let select = reader.prepare("SELECT id FROM t WHERE id = 1").await.expect("it is prepared");
        loop {
            assert_eq!(reader.query_one(&select, &[]).await.expect("the row is read").get::<_, i32>(0), 1);
        }
    };
    let is_home = of_shard(&format!("leader = {user} AND cardinality(replicas) = 3"));
    tokio::select! {
        () = until(&sql, &is_home) => {}
        _ = futures::future::join_all((0..16).map(|_| read())) => unreachable!("the readers go on"),
    }
}
