//! Nodes with several data directories.

use std::{fs, path::Path};

use super::{Cluster, client, error, metric, rpc_address, until, value};
use crate::{
    http::get,
    process::{Directory, Process, command, data, directory, refusal, start_arguments},
};

fn second(directory: &Directory) -> String {
    directory.path().join("second").display().to_string()
}

fn start_with_two(directory: Directory) -> Process {
    let second = second(&directory);
    Process::start_with(directory, &["--data", &second])
}

fn stop(node: Process) -> Directory {
    node.signal("TERM");
    let (status, directory) = node.wait();
    assert!(status.success(), "{status}");
    directory
}

fn refused(first: &Path, further: &str) -> String {
    let mut start = command();
    start.args(start_arguments(first)).args(["--data", further]);
    refusal(start)
}

const FILL: &str =
    "CREATE TABLE t (id int PRIMARY KEY) WITH (shards = 6); INSERT INTO t SELECT generate_series(1, 1000)";
const SUM: &str = "SELECT sum(id) FROM t";

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_node_spreads_shards_over_a_new_volume_and_empties_it_again() {
    let node = Process::start();
    value(&client(&node).await, FILL).await;
    let node = start_with_two(stop(node));
    let sql = client(&node).await;
    until(&sql, "SELECT count(*) = 2 AND min(replicas) >= 3 FROM sharddb.volumes WHERE node_id = 1").await;
    until(&sql, "SELECT bool_and(replicas = '{1}' AND leader = 1) FROM sharddb.shards").await;
    assert_eq!(value(&sql, "SELECT string_agg(node_id::text, ',') FROM sharddb.nodes").await, "1");
    assert!(error(&sql, "ALTER SYSTEM SET replication_factor = 3").await.ends_with("the cluster has 1"));

    let directory = stop(node);
    assert!(refused(&directory.path().join("new"), &second(&directory)).contains("name that one first"));
    let other = stop(Process::start());
    assert!(refused(&data(&other), &second(&directory)).contains("not two volumes of one node"));

    // At another address, and with the directories in the other order.
    let mut start = command();
    start.args(start_arguments(Path::new(&second(&directory)))).arg("--data").arg(data(&directory));
    let node = Process::spawn(start, directory);
    let sql = client(&node).await;
    assert_eq!(value(&sql, SUM).await, "500500");
    until(&sql, &format!("SELECT sql_address = '{}' FROM sharddb.nodes", node.sql)).await;
    assert!(error(&sql, "ALTER SYSTEM DECOMMISSION VOLUME 2").await.starts_with("55006"));
    assert_eq!(error(&sql, "ALTER SYSTEM DRAIN NODE 2").await, "42704: node 2 does not exist");
    value(&sql, "ALTER SYSTEM DECOMMISSION VOLUME 1").await;
    until(&sql, "SELECT state = 'gone' FROM sharddb.volumes WHERE volume_id = 1").await;

    let directory = stop(node);
    let mut start = command();
    start.args(start_arguments(Path::new(&second(&directory))));
    let node = Process::spawn(start, directory);
    let sql = client(&node).await;
    assert_eq!(value(&sql, SUM).await, "500500");
    assert_eq!(value(&sql, "SELECT (node_id, state)::text FROM sharddb.nodes").await, "(1,active)");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_replicas_of_a_failed_volume_are_rebuilt_while_its_node_serves() {
    let mut cluster = Cluster { nodes: vec![start_with_two(directory())] };
    let join = rpc_address(&cluster.nodes[0]);
    cluster.nodes.extend([(); 2].map(|()| Process::start_with(directory(), &["--join", &join])));
    cluster.settle();
    let (node, sql) = (&cluster.nodes[0], client(&cluster.nodes[0]).await);
    value(&sql, FILL).await;
    until(&sql, "SELECT min(replicas) >= 3 FROM sharddb.volumes").await;
    until(&sql, "SELECT bool_and(replicas = '{1,3,4}') FROM sharddb.shards").await;

    // The first volume, whose client the session uses. Its next flush fails, and every write brings one nearer.
    // Renamed, because removing a directory fails when the server adds a file to it meanwhile.
    for name in ["data", "raft"] {
        fs::rename(node.data().join(name), node.data().join(format!("lost-{name}"))).expect("renamed");
    }
    let _may_fail = sql.batch_execute("CREATE TABLE u (id int PRIMARY KEY) WITH (shards = 4)").await;
    until(&sql, "SELECT state = 'offline' AND error IS NOT NULL FROM sharddb.volumes WHERE volume_id = 1").await;
    until(
        &sql,
        "SELECT bool_and(volumes = '{2,3,4}' AND state = 'active') FROM sharddb.shards WHERE state <> 'deleted'",
    )
    .await;
    value(&sql, "INSERT INTO t VALUES (1001)").await;
    assert_eq!(value(&sql, SUM).await, "501501");
    assert_eq!((metric(node, "sharddb_storage_failed"), get(node.http, "/healthz").0), (1, 200));
    assert_eq!(cluster.json(&["cluster", "status"])["offline_volumes"], 1);
    cluster.json(&["shard", "verify"]);
}
