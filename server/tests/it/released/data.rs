//! Data directories that a release has written, killed in the middle of work, and its backups.

use std::{
    fs::{self, File},
    io::{Read, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
    thread,
};

use proto::ClusterVersion;

use super::{newest_features, slot};
use crate::{
    cluster::{Cluster, eventually, metric},
    ports,
    process::{Directory, Process, command, directory, start_arguments},
    protocol::server::{ask, state},
    psql::psql,
    raw::Raw,
};

/// Where the three nodes were, and look for each other.
const RPC_ADDRESSES: [&str; 3] = ["127.0.0.1:27431", "127.0.0.1:27432", "127.0.0.1:27433"];

const NEWEST_FORMAT: u32 = ClusterVersion::NEWEST.0 + 1;

/// The bytes 0 to 31.
const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

fn fixtures(format: u32) -> Option<PathBuf> {
    super::folder().map(|folder| folder.join(format!("format-{format}")))
}

/// Keeps other tests from those addresses while the file is open.
fn claim_addresses() -> File {
    let path = std::env::temp_dir().join("sharddb-test-ports-released.lock");
    let file = File::open(&path).or_else(|_| File::create(&path)).expect("a lock file");
    file.lock().expect("the lock");
    let is_free = |address: &str| ports::is_free(address.parse().expect("an address"));
    eventually("the nodes' ports are free", || RPC_ADDRESSES.into_iter().all(is_free));
    file
}

fn unpack(archive: &Path) -> Directory {
    let place = directory();
    let status =
        Command::new("tar").arg("--no-same-owner").arg("-xf").arg(archive).arg("-C").arg(place.path()).status();
    assert!(status.expect("tar starts").success(), "{}", archive.display());
    place
}

/// Starts the node of this number. Its roles have passwords, which the check does not know.
fn start(place: &Directory, number: usize, rpc: &str) -> Process {
    start_with(place, number, rpc, &[])
}

fn start_with(place: &Directory, number: usize, rpc: &str, flags: &[&str]) -> Process {
    let data = place.path().join(format!("n{number}"));
    let mut arguments = start_arguments(&data);
    let at = arguments.iter().position(|argument| argument == "--rpc-addr").expect("the option") + 1;
    rpc.clone_into(&mut arguments[at]);
    let mut start = command();
    start.args(arguments).args(["--auth", "trust"]).args(flags);
    if fs::read_to_string(data.join("ENGINE")).is_ok_and(|engine| engine.starts_with("fjall")) {
        start.args(["--engine", "fjall"]);
    }
    if data.join("KEYS").exists() {
        let path = place.path().join("key");
        let mut file = File::options().create(true).write(true).truncate(true).mode(0o600).open(&path).expect("a file");
        writeln!(file, "{KEY}").expect("the key is written");
        start.arg("--key-file").arg(path);
    }
    Process::spawn(start, Arc::clone(place))
}

/// Starts the first so many of the three nodes at once: each waits for a majority.
fn start_together(place: &Directory, count: usize, flags: &[&str]) -> Vec<Process> {
    thread::scope(|scope| {
        let starting: Vec<_> =
            (0..count).map(|at| scope.spawn(move || start_with(place, at + 1, RPC_ADDRESSES[at], flags))).collect();
        starting.into_iter().map(|node| node.join().expect("it has started")).collect()
    })
}

/// Runs `NAME.sql`, which must print `NAME.out`.
fn check(folder: &Path, name: &str, node: &Process) {
    let (mut reader, writer) = std::io::pipe().expect("a pipe");
    let mut psql = psql();
    psql.args([
        "-X",
        "-A",
        "-t",
        "-q",
        "-f",
        &format!("{name}.sql"),
        &format!("postgresql://postgres@{}/postgres", node.sql),
    ]);
    psql.current_dir(folder).stdout(writer.try_clone().expect("a second end")).stderr(writer);
    let mut child = psql.spawn().expect("psql starts");
    drop(psql);
    let mut printed = String::new();
    reader.read_to_string(&mut printed).expect("text");
    child.wait().expect("psql ends");
    assert_eq!(printed, fs::read_to_string(folder.join(format!("{name}.out"))).expect("the expected output"));
}

/// The format of data directories at the cluster version that a node runs at.
fn format_at(node: &Process) -> u64 {
    metric(node, "sharddb_cluster_version") + 1
}

fn is_upgraded(node: &Process) -> bool {
    format_at(node) == u64::from(NEWEST_FORMAT)
}

/// Whether DISABLE TRIGGER ALL switches off a foreign key, which format 2 cannot store.
fn disables_foreign_keys(node: &Process) -> bool {
    let mut session = Raw::session(node.sql);
    ask(&mut session, "begin; create table tree (id int primary key, up int references tree)");
    ask(&mut session, "alter table tree disable trigger all");
    ask(&mut session, "select bool_or(tgenabled = 'D') from pg_trigger where tgrelid = 'tree'::regclass") == "t"
}

fn formats(place: &Directory) -> [String; 3] {
    [1, 2, 3].map(|node| fs::read_to_string(place.path().join(format!("n{node}/FORMAT"))).expect("a format"))
}

/// Opens three nodes of a format. `while_mixed` gets one of the first two, before the third is back.
fn upgrade_three_nodes(format: u32, while_mixed: impl FnOnce(&Process)) {
    let Some(folder) = fixtures(format) else { return };
    let (place, released) = (unpack(&folder.join("three-nodes.tar.xz")), format!("{format}\n"));
    let _addresses = claim_addresses();
    let mut nodes = start_together(&place, 2, &[]);
    check(&folder, "check", &nodes[1]);
    assert!(nodes.iter().all(|node| format_at(node) == u64::from(format)), "node 3 may come back with the old binary");
    assert!(formats(&place).iter().all(|format| *format == released));
    while_mixed(&nodes[1]);

    nodes.push(start(&place, 3, RPC_ADDRESSES[2]));
    eventually("the version is raised", || nodes.iter().all(is_upgraded));
    let newest = format!("{NEWEST_FORMAT}\n");
    assert!(formats(&place).iter().all(|format| *format == newest), "a binary of an older format must refuse it");
    assert!(disables_foreign_keys(&nodes[1]));
    let tokens = [1, 2, 3].map(|node| fs::read_to_string(place.path().join(format!("n{node}/JOIN_TOKEN"))).ok());
    assert!(tokens[0].is_some() && tokens.iter().all(|token| *token == tokens[0]));
    let differing = "select count(*) from sharddb.replica_checksums where agrees is not true";
    eventually("all replicas are equal", || ask(&mut Raw::session(nodes[2].sql), differing) == "0");

    // From now on connections prove the token.
    drop(nodes);
    Cluster { nodes: start_together(&place, 3, &[]) }.settle();
}

#[test]
fn the_data_of_one_node_opens_whole() {
    for folder in [2, 3, 4].into_iter().filter_map(fixtures) {
        let node = start(&unpack(&folder.join("one-node.tar.xz")), 1, &ports::reserve());
        check(&folder, "check", &node);
        eventually("the version is raised", || is_upgraded(&node));
    }
}

#[test]
fn a_vector_index_of_format_3_is_not_searched_until_it_is_rebuilt() {
    let Some(folder) = fixtures(3) else { return };
    let node = start(&unpack(&folder.join("one-node.tar.xz")), 1, &ports::reserve());
    eventually("the version is raised", || is_upgraded(&node));
    let run = |text: &str| {
        let output = psql()
            .args(["-XAtqc", text, &format!("postgresql://postgres@{}/third", node.sql)])
            .output()
            .expect("psql runs");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).expect("text")
    };
    let query = "select id from documents order by embedding <-> '[50.1,1,1]' limit 3";
    let search = || (run(&format!("explain {query}")).contains("documents_embedding_idx"), run(query));
    assert_eq!(search(), (false, "50\n51\n49\n".to_owned()));
    run("reindex index documents_embedding_idx");
    assert_eq!(search(), (true, "50\n51\n49\n".to_owned()));
    run("alter extension vector update");
    assert_eq!(run("select embedding::halfvec from documents where id = 1"), "[1,1,1]\n");
}

#[test]
fn three_nodes_of_format_2_open_whole_and_the_version_rises_with_the_last() {
    upgrade_three_nodes(2, |node| assert!(!disables_foreign_keys(node)));
}

/// One of them has the engine fjall, and one is encrypted.
#[test]
fn three_nodes_of_format_3_open_whole_and_the_version_rises_with_the_last() {
    upgrade_three_nodes(3, |node| assert!(disables_foreign_keys(node)));
}

/// The same nodes as in format 3.
#[test]
fn three_nodes_of_format_4_open_whole_and_their_slot_can_be_read() {
    upgrade_three_nodes(4, check_unread_slot);
}

#[test]
fn a_held_version_rises_only_when_the_upgrade_is_finalized() {
    let Some(folder) = fixtures(4) else { return };
    let place = unpack(&folder.join("three-nodes.tar.xz"));
    let _addresses = claim_addresses();
    let mut cluster = Cluster { nodes: start_together(&place, 2, &["--hold-cluster-version"]) };
    assert!(cluster.refusal(&["cluster", "finalize"]).contains("does not answer"));

    // The meta group's leader decides about the version with each heartbeat, so it has by the time that it shows all three.
    cluster.nodes.push(start(&place, 3, RPC_ADDRESSES[2]));
    let mut session = Raw::session(cluster.nodes[2].sql);
    let upgraded =
        "select count(*) from sharddb.nodes where live and binary_version > cluster_version and not catching_up";
    eventually("all run the new binary", || ask(&mut session, upgraded) == "3");
    let status = cluster.json(&["cluster", "status"]);
    assert_eq!((&status["cluster_version"], &status["version_held_by"]), (&3.into(), &vec![1, 2].into()));
    ask(&mut session, "create table held (id int); create policy positive on held using (id > 0); create role holder");
    newest_features::check_refused(&mut session);
    assert_eq!(formats(&place), ["4\n"; 3]);
    ask(&mut session, "set role holder");
    assert_eq!(state(&session.query("alter system finalize upgrade")), "42501");

    for _ in 0..2 {
        assert!(cluster.run(&["cluster", "finalize"]).status.success());
    }
    eventually("the version is raised", || cluster.nodes.iter().all(is_upgraded));
    assert!(formats(&place).iter().all(|format| *format == format!("{NEWEST_FORMAT}\n")));
    let is_held = || cluster.json(&["cluster", "status"])["version_held_by"] != serde_json::json!([]);
    eventually("nobody holds it", || !is_held());
    ask(&mut session, "reset role");
    newest_features::check_accepted(&mut session);
}

#[test]
fn a_slot_of_format_4_sends_what_it_has_not_sent_yet() {
    let Some(folder) = fixtures(4) else { return };
    check_unread_slot(&start(&unpack(&folder.join("one-node.tar.xz")), 1, &ports::reserve()));
}

/// The slot `waiting` must send the changes that the release made, and go on with those of this binary.
///
/// It is older than any `protected_history_max` allows, or will be. So it must be opened before the safe point is first raised,
/// which is a minute after the start, or three minutes while a node is missing.
fn check_unread_slot(node: &Process) {
    let mut changes = slot::changes(node.sql, "fourth", "waiting", "large");
    assert_eq!(changes.by_ref().take(3).collect::<Vec<_>>(), ["I 2|first", "U 2|second", "D 2|"]);
    let url = format!("postgresql://postgres@{}/fourth", node.sql);
    let output = psql().args(["-Xqc", "insert into outbox values (3, 'new')", &url]).output().expect("psql runs");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(changes.next().as_deref(), Some("I 3|new"));
}

fn restore(format: u32, check_name: &str) {
    let Some(folder) = fixtures(format) else { return };
    let (place, node) = (unpack(&folder.join("backup.tar.xz")), Process::start());
    let restore = format!("restore from '{}/backup' with (passphrase = 'fixture')", place.path().display());
    ask(&mut Raw::session(node.sql), &restore);
    check(&folder, check_name, &node);
}

#[test]
fn a_backup_of_format_3_restores_whole() {
    restore(3, "check-third");
}

#[test]
fn a_backup_of_format_4_restores_whole() {
    restore(4, "check-fourth");
}
