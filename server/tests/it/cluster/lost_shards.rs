//! Tables whose only replicas are gone.

use super::{Cluster, client, error, rpc_address, until, value};
use crate::process::{Process, directory};

const SCRATCH: &str = "replication_factor = 1, replicas_in = 'disk=scratch'";
const OFFLINE: &str = "SELECT string_agg(DISTINCT r.table_name, ' ' ORDER BY r.table_name) \
                       FROM sharddb.ranges r JOIN sharddb.shards s USING (shard_id) WHERE s.state = 'offline'";

#[tokio::test(flavor = "multi_thread")]
async fn lost_rows_are_given_up_only_by_a_committed_statement() {
    let cluster = Cluster::one();
    let join = rpc_address(&cluster.nodes[0]);
    let scratch_node = || Process::start_with(directory(), &["--join", &join, "--locality", "disk=scratch"]);
    let (lost, admin) = (scratch_node(), client(&cluster.nodes[0]).await);
    let run = async |statement: &str| admin.batch_execute(statement).await.expect(statement);
    run("CREATE SCHEMA s; CREATE TABLE kept (id int PRIMARY KEY); INSERT INTO kept VALUES (1)").await;
    for (table, options) in [("s.dropped", ""), ("truncated", ", shards = 2"), ("abandoned", "")] {
        run(&format!("CREATE TABLE {table} (id int PRIMARY KEY REFERENCES kept) WITH ({SCRATCH}{options})")).await;
        run(&format!("INSERT INTO {table} VALUES (1)")).await;
    }
    until(&admin, "SELECT bool_and(replicas = '{2}') FROM sharddb.shards WHERE replicas_in IS NOT NULL").await;
    let shard = value(&admin, "SELECT shard_id FROM sharddb.ranges WHERE table_name = 'abandoned'").await;
    let abandon = format!("ALTER SYSTEM ABANDON SHARD {shard}");
    drop(lost);
    until(&admin, "SELECT NOT live FROM sharddb.nodes WHERE node_id = 2").await;
    assert!(error(&admin, &abandon).await.starts_with("55000"), "the node may come back");
    assert!(error(&admin, "ALTER SYSTEM ABANDON SHARD 9999").await.starts_with("42704"));
    run("CREATE ROLE clerk; SET ROLE clerk").await;
    assert!(error(&admin, &abandon).await.starts_with("42501"));
    run("RESET ROLE").await;

    run("ALTER SYSTEM DECOMMISSION NODE 2").await;
    let _replacement = scratch_node();
    run("BEGIN; DROP TABLE abandoned; TRUNCATE truncated; ROLLBACK").await;
    run("DROP SCHEMA s CASCADE").await;
    until(&admin, "SELECT count(*) = 1 FROM sharddb.events WHERE what = 'abandon shard'").await;
    assert_eq!(value(&admin, OFFLINE).await, "abandoned truncated");

    run("TRUNCATE truncated").await;
    run(&abandon).await;
    for table in ["truncated", "abandoned"] {
        run(&format!("INSERT INTO {table} VALUES (1)")).await;
        assert_eq!(value(&admin, &format!("SELECT count(*) FROM {table}")).await, "1");
    }
    until(&admin, "SELECT state = 'gone' FROM sharddb.nodes WHERE node_id = 2").await;
    let backups = directory();
    run(&format!("BACKUP TO '{}'", backups.path().join("all").display())).await;
}
