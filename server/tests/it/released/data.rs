//! Data directories that a release has written, killed in the middle of work.

use std::{fs, io::Read, path::Path, process::Command, sync::Arc, thread};

use proto::ClusterVersion;

use crate::{
    cluster::{Cluster, eventually, metric},
    ports,
    process::{Directory, Process, command, directory, start_arguments},
    protocol::server::ask,
    psql::psql,
    raw::Raw,
};

/// Where the three nodes were, and look for each other.
const RPC_ADDRESSES: [&str; 3] = ["127.0.0.1:27431", "127.0.0.1:27432", "127.0.0.1:27433"];

fn unpack(archive: &Path) -> Directory {
    let place = directory();
    let status =
        Command::new("tar").arg("--no-same-owner").arg("-xf").arg(archive).arg("-C").arg(place.path()).status();
    assert!(status.expect("tar starts").success(), "{}", archive.display());
    place
}

/// Starts the node of this number. Its roles have passwords, which the check does not know.
fn start(place: &Directory, number: usize, rpc: &str) -> Process {
    let mut arguments = start_arguments(&place.path().join(format!("n{number}")));
    let at = arguments.iter().position(|argument| argument == "--rpc-addr").expect("the option") + 1;
    rpc.clone_into(&mut arguments[at]);
    let mut start = command();
    start.args(arguments).args(["--auth", "trust"]);
    Process::spawn(start, Arc::clone(place))
}

/// Starts the first so many of the three nodes at once: each waits for a majority.
fn start_together(place: &Directory, count: usize) -> Vec<Process> {
    thread::scope(|scope| {
        let starting: Vec<_> =
            (0..count).map(|at| scope.spawn(move || start(place, at + 1, RPC_ADDRESSES[at]))).collect();
        starting.into_iter().map(|node| node.join().expect("it has started")).collect()
    })
}

fn check(folder: &Path, node: &Process) {
    let (mut reader, writer) = std::io::pipe().expect("a pipe");
    let mut psql = psql();
    psql.args(["-X", "-A", "-t", "-q", "-f", "check.sql", &format!("postgresql://postgres@{}/postgres", node.sql)]);
    psql.current_dir(folder).stdout(writer.try_clone().expect("a second end")).stderr(writer);
    let mut child = psql.spawn().expect("psql starts");
    drop(psql);
    let mut printed = String::new();
    reader.read_to_string(&mut printed).expect("text");
    child.wait().expect("psql ends");
    assert_eq!(printed, fs::read_to_string(folder.join("check.out")).expect("the expected output"));
}

fn is_upgraded(node: &Process) -> bool {
    metric(node, "sharddb_cluster_version") == u64::from(ClusterVersion::NEWEST.0)
}

/// Whether DISABLE TRIGGER ALL switches off a foreign key, which the release cannot store.
fn disables_foreign_keys(node: &Process) -> bool {
    let mut session = Raw::session(node.sql);
    ask(&mut session, "begin; create table tree (id int primary key, up int references tree)");
    ask(&mut session, "alter table tree disable trigger all");
    ask(&mut session, "select bool_or(tgenabled = 'D') from pg_trigger where tgrelid = 'tree'::regclass") == "t"
}

#[test]
fn the_data_of_one_node_opens_whole() {
    let Some(folder) = super::folder().map(|folder| folder.join("format-2")) else { return };
    let node = start(&unpack(&folder.join("one-node.tar.xz")), 1, &ports::reserve());
    check(&folder, &node);
    eventually("the version is raised", || is_upgraded(&node));
}

#[test]
fn the_data_of_three_nodes_opens_whole_and_the_version_rises_with_the_last_node() {
    let Some(folder) = super::folder().map(|folder| folder.join("format-2")) else { return };
    let place = unpack(&folder.join("three-nodes.tar.xz"));
    let files =
        |name: &str| [1, 2, 3].map(|node| fs::read_to_string(place.path().join(format!("n{node}/{name}"))).ok());
    let is_free = |address: &str| ports::is_free(address.parse().expect("an address"));
    eventually("the nodes' ports are free", || RPC_ADDRESSES.into_iter().all(is_free));
    let mut nodes = start_together(&place, 2);
    check(&folder, &nodes[1]);
    assert!(!nodes.iter().any(is_upgraded), "node 3 may come back with the old binary");
    assert!(files("FORMAT").iter().all(|format| format.as_deref() == Some("2\n")));
    assert!(!disables_foreign_keys(&nodes[1]));

    nodes.push(start(&place, 3, RPC_ADDRESSES[2]));
    eventually("the version is raised", || nodes.iter().all(is_upgraded));
    assert!(files("FORMAT").iter().all(|format| format.as_deref() != Some("2\n")), "the old binary must refuse it");
    assert!(disables_foreign_keys(&nodes[1]));
    let tokens = files("JOIN_TOKEN");
    assert!(tokens[0].is_some() && tokens.iter().all(|token| *token == tokens[0]));

    // From now on connections prove the token.
    drop(nodes);
    Cluster { nodes: start_together(&place, 3) }.settle();
}
