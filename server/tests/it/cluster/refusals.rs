//! What is refused, and how that is said.

use std::fs;

use super::{Cluster, client, rpc_address, said};
use crate::{
    ports,
    process::{Process, command, data, directory, refusal, start_arguments},
};

#[test]
fn commands_say_what_is_wrong() {
    let cluster = Cluster::one();
    assert!(cluster.refusal(&["node", "drain", "9"]).contains("node 9 does not exist"));
    assert!(cluster.refusal(&["node", "decommission", "1"]).contains("too few nodes"));
    let run = |address: &str| {
        let output = command().args(["node", "status", "--sql-addr", address]).output().expect("the binary starts");
        assert_eq!(output.status.code(), Some(1));
        said(&output)
    };
    let free = ports::reserve();
    assert!(run(&free).contains(&format!("could not connect to {free}")));
    assert!(run("no address").contains("is neither an address"));
    let rpc = rpc_address(&cluster.nodes[0]);
    assert!(run(&rpc).contains(&format!("could not connect to {rpc}")));
    let usage = command().args(["node", "drain"]).output().expect("the binary starts");
    assert_eq!(usage.status.code(), Some(2));
}

#[test]
fn a_client_without_privileges_changes_nothing() {
    let cluster = Cluster::one();
    let sql = cluster.nodes[0].sql;
    let as_root = format!("postgresql://postgres@{sql}/postgres");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        client(&cluster.nodes[0]).await.batch_execute("CREATE ROLE guest LOGIN").await.expect("a role");
    });
    let run = |url: &str, arguments: &[&str]| {
        command().args(arguments).args(["--sql-addr", url]).output().expect("the binary starts")
    };
    let as_guest = format!("postgresql://guest@{sql}/postgres");
    let refused = run(&as_guest, &["node", "drain", "1"]);
    assert_eq!(refused.status.code(), Some(1));
    assert!(said(&refused).contains("permission denied"), "{}", said(&refused));
    assert!(run(&as_guest, &["node", "status"]).status.success());
    assert!(run(&as_root, &["cluster", "status"]).status.success());
}

#[test]
fn joining_something_else_says_what_is_there() {
    let cluster = Cluster::one();
    let place = directory();
    let mut start = command();
    // The address where clients connect, not the one for nodes.
    let wrong = cluster.nodes[0].sql.to_string();
    start.args(start_arguments(&data(&place))).args(["--join", &wrong]);
    let mut child = start.stderr(std::process::Stdio::piped()).spawn().expect("the binary starts");
    let log = std::io::BufReader::new(child.stderr.take().expect("its log is piped"));
    let line = std::io::BufRead::lines(log).map_while(Result::ok).find(|line| line.contains("lets this one in"));
    child.kill().expect("it still waits");
    child.wait().expect("it has ended");
    let line = line.expect("it says that it waits");
    assert!(line.contains(&format!("{wrong}: who listens there does not answer as a node does")), "{line}");
}

#[test]
fn a_copy_of_a_running_nodes_data_is_refused() {
    let mut cluster = Cluster::one();
    cluster.join();
    let copy = directory();
    fs::create_dir(data(&copy)).expect("a directory");
    // Who a node is says this file; the rest is not even looked at.
    for file in ["FORMAT", "NODE"] {
        fs::copy(cluster.nodes[1].data().join(file), data(&copy).join(file)).expect("copied");
    }
    let join = rpc_address(&cluster.nodes[0]);
    let mut start = command();
    start.args(start_arguments(&data(&copy))).args(["--join", &join]);
    let said = refusal(start);
    let running = format!("node 2 is running at {}", rpc_address(&cluster.nodes[1]));
    assert!(said.contains(&running), "{said}");
    // The node itself may start anew, wherever that is.
    let node = cluster.nodes.pop().expect("two nodes").restart();
    cluster.nodes.push(node);
    cluster.settle();
}

#[test]
fn a_node_of_one_cluster_does_not_join_another() {
    let (first, second) = (Cluster::one(), Process::start());
    let (status, own) = {
        second.signal("TERM");
        second.wait()
    };
    assert!(status.success());
    let mut start = command();
    start.args(start_arguments(&data(&own))).args(["--join", &rpc_address(&first.nodes[0])]);
    let said = refusal(start);
    assert!(said.contains("named by --join, to cluster"), "{said}");
}
