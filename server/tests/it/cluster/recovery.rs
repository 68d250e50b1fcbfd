//! Clusters that have lost a majority, and `sharddb recover`.

use std::{ffi::OsStr, fs, path::Path, process::Output, sync::Arc};

use super::{Cluster, client, rpc_address, said, until, value};
use crate::process::{Directory, Process, command, data, refusal, start_arguments};

const ROWS: &str = "SELECT concat(count(*), ' ', md5(string_agg(concat(id, ':', n), ',' ORDER BY id))) FROM t";

fn recover(data: &Path, arguments: &[&dyn AsRef<OsStr>]) -> Output {
    let mut command = command();
    command.arg("recover").arg("--data").arg(data).args(arguments.iter().map(|argument| argument.as_ref()));
    command.output().expect("the binary starts")
}

/// What a command that must succeed has printed.
fn printed(output: &Output) -> String {
    assert!(output.status.success(), "{}", said(output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn assert_refused(output: &Output, reason: &str) {
    assert!(output.status.code() == Some(1) && said(output).contains(reason), "not \"{reason}\": {}", said(output));
}

/// Ends a process before it can flush, so that its latest entries are only in its log.
fn crash(process: Process) -> Directory {
    process.signal("KILL");
    process.wait().1
}

fn start_refusal(directory: &Directory, arguments: &[&str]) -> String {
    let mut start = command();
    start.args(start_arguments(&data(directory))).args(arguments);
    refusal(start)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_of_three_nodes_becomes_a_healthy_cluster_with_all_its_rows() {
    let mut cluster = Cluster::start(3);
    let writer = client(&cluster.nodes[2]).await;
    for statement in [
        "CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE) WITH (shards = 3)",
        "INSERT INTO t SELECT i, -i FROM generate_series(1, 300) i",
        "ALTER TABLE t ADD COLUMN note text",
        "DELETE FROM t WHERE id % 7 = 0",
    ] {
        writer.batch_execute(statement).await.expect(statement);
    }
    let rows = value(&writer, ROWS).await;
    until(
        &writer,
        "SELECT bool_and(agrees) AND count(*) = 3 * count(DISTINCT shard_id) FROM sharddb.replica_checksums",
    )
    .await;

    assert_refused(&recover(&cluster.nodes[2].data(), &[&"--yes"]), "is in use");
    let survivor = crash(cluster.nodes.remove(2));
    assert_refused(&recover(&data(&survivor), &[&"--yes"]), "is running at");
    let lost: Vec<Directory> = cluster.nodes.drain(..).map(crash).collect();

    let log = data(&lost[1]).join("raft");
    fs::remove_dir_all(&log).and_then(|()| fs::create_dir(&log)).expect("the log is emptied");
    assert_refused(&recover(&data(&lost[1]), &[&"--yes"]), "of the Raft log is missing");

    let unasked = recover(&data(&survivor), &[]);
    assert_refused(&unasked, "nothing was changed");
    assert!(String::from_utf8_lossy(&unasked.stdout).contains("given up for good: 1, 2\n"));

    // A crash at the worst moment: the replicas are rewritten, and the directory still has its old identity.
    let (report, identity) = (survivor.path().join("report"), data(&survivor).join("NODE"));
    printed(&recover(&data(&survivor), &[&"--write-report", &report]));
    let old_identity = fs::read(&identity).expect("the file is there");
    assert_refused(&recover(&data(&lost[0]), &[&"--report", &report, &"--yes"]), "in none of the reports");
    assert!(printed(&recover(&data(&survivor), &[&"--report", &report, &"--yes"])).contains("Recovered."));
    fs::write(&identity, old_identity).expect("written");
    fs::copy(&report, data(&survivor).join("RECOVERY")).expect("copied");
    assert!(start_refusal(&survivor, &[]).contains("run sharddb recover again"));
    assert!(printed(&recover(&data(&survivor), &[])).contains("Finishing the recovery"));
    assert!(printed(&recover(&data(&survivor), &[])).contains("Nothing to recover"));

    cluster.nodes.push(Process::start_with(Arc::clone(&survivor), &[]));
    assert_eq!(value(&client(&cluster.nodes[0]).await, ROWS).await, rows);
    assert!(start_refusal(&lost[0], &["--join", &rpc_address(&cluster.nodes[0])]).contains("belongs to cluster"));
    (0..2).for_each(|_| cluster.join());
    cluster.settle();

    let newcomer = client(&cluster.nodes[2]).await;
    assert_eq!(value(&newcomer, ROWS).await, rows);
    assert_eq!(value(&newcomer, "SELECT id FROM t WHERE n = -300").await, "300");
    let nodes = "SELECT string_agg(concat(node_id, ' ', state), ', ' ORDER BY node_id) FROM sharddb.nodes";
    assert_eq!(value(&newcomer, nodes).await, "1 gone, 2 gone, 3 active, 4 active, 5 active");
    newcomer.batch_execute("INSERT INTO t VALUES (0, 0); CREATE TABLE u AS TABLE t").await.expect("it takes writes");
    assert_eq!(value(&newcomer, "SELECT count(*) FROM u").await, "259");
}
