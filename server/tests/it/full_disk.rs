//! Nodes whose disk is full. The disk is a small tmpfs in a mount namespace of the test's own; where the system allows none,
//! the tests say so and are skipped.

use std::{
    fs::{self, File},
    io::{BufRead, BufReader, Write},
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use crate::{
    cluster::{Cluster, eventually, metric, rpc_address},
    process::{Directory, Process, command, directory, skip, start_arguments},
    raw::Raw,
};

/// A tmpfs that lives as long as the process that holds its namespace.
struct SmallDisk {
    holder: Child,
    mount_point: Directory,
}

impl SmallDisk {
    fn mount() -> Option<Self> {
        let mount_point = directory();
        let script = r#"mount -t tmpfs -o size=48m tmpfs "$0" && echo mounted && exec cat"#;
        let mut unshare = Command::new("unshare");
        unshare.args(["--map-root-user", "--mount", "sh", "-c", script]).arg(mount_point.path());
        let holder = unshare.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().ok();
        let disk = holder.map(|holder| Self { holder, mount_point }).and_then(|mut disk| {
            let said = BufReader::new(disk.holder.stdout.take()?).lines().next()?.ok()?;
            (said == "mounted").then_some(disk)
        });
        if disk.is_none() {
            skip("this system does not let a test mount a tmpfs");
        }
        disk
    }

    fn path(&self, name: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/root{}/{name}", self.holder.id(), self.mount_point.path().display()))
    }

    fn start(&self, further: &[&str]) -> Process {
        let mut start = command();
        start.args(start_arguments(&self.path("data"))).args(further);
        Process::spawn(start, directory())
    }

    /// Takes every byte that is free, as another program would.
    fn fill(&self) {
        let mut filler = File::options().create(true).append(true).open(self.path("filler")).expect("a file");
        while filler.write_all(&[0; 4096]).is_ok() {}
    }

    fn free(&self) {
        fs::remove_file(self.path("filler")).expect("removed");
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // It ends with its input.
        drop(self.holder.stdin.take());
        let _ended = self.holder.wait();
    }
}

/// Runs a statement; answers its SQLSTATE if it fails.
fn run(session: &mut Raw, sql: &str) -> Result<(), String> {
    session.query(sql).iter().find(|answer| answer.tag == b'E').map_or(Ok(()), |answer| Err(answer.error().1))
}

/// The same, again while the node is unavailable. If the filler takes the room of a flush under way, the engine stalls until
/// RocksDB recovers, which may outlast a statement's retries.
fn run_once_available(session: &mut Raw, sql: &str) -> Result<(), String> {
    let mut outcome = Ok(());
    eventually("the node is available", || {
        outcome = run(session, sql);
        outcome != Err("08006".to_owned())
    });
    outcome
}

/// An INSERT of 100 kB that do not compress.
fn insert(table: &str) -> String {
    let hex: String = (0..6_250).map(|_| format!("{:032x}", rand::random::<u128>())).collect();
    format!("INSERT INTO {table} VALUES ('\\x{hex}')")
}

/// Inserts until that is refused with 53100; answers how many rows went in.
fn insert_until_refused(session: &mut Raw, table: &str) -> usize {
    let insert = insert(table);
    let refusal = (0..1000).find_map(|rows| Some((rows, run(session, &insert).err()?)));
    let (rows, sqlstate) = refusal.expect("the disk fills up");
    assert_eq!(sqlstate, "53100");
    rows
}

/// Fails unless a table has so many rows.
fn check_rows(session: &mut Raw, table: &str, rows: usize) {
    assert_eq!(run(session, &format!("SELECT 1 / (count(v) = {rows})::int FROM {table}")), Ok(()));
}

#[test]
fn a_disk_that_another_program_fills_refuses_writes_serves_reads_restarts_and_recovers() {
    let Some(disk) = SmallDisk::mount() else { return };
    let node = disk.start(&[]);
    let mut session = Raw::session(node.sql);
    assert_eq!(run(&mut session, &format!("CREATE TABLE t (v bytea); {}", insert("t"))), Ok(()));
    disk.fill();
    let rows = 1 + insert_until_refused(&mut session, "t");
    check_rows(&mut session, "t", rows);

    drop(node);
    disk.fill();
    let node = disk.start(&[]);
    let mut session = Raw::session(node.sql);
    check_rows(&mut session, "t", rows);
    assert_eq!(run(&mut session, &insert("t")), Err("53100".to_owned()));
    assert_eq!(metric(&node, "sharddb_disk_room_bytes"), 0);

    disk.free();
    eventually("a write goes through", || run(&mut session, &insert("t")).is_ok());
    check_rows(&mut session, "t", rows + 1);
}

#[test]
fn drop_and_truncate_free_a_disk_that_tables_have_filled() {
    let Some(disk) = SmallDisk::mount() else { return };
    let node = disk.start(&[]);
    let mut session = Raw::session(node.sql);
    let tables = "CREATE TABLE kept (v bytea); CREATE TABLE dropped (v bytea); CREATE TABLE emptied (v bytea)";
    assert_eq!(run(&mut session, &format!("{tables}; {}", insert("kept"))), Ok(()));
    let row = insert("dropped");
    // The log is truncated after a refusal, which makes room for a while.
    let mut rows = 0;
    eventually("the table holds 15 MB", || {
        rows += (rows..150).take_while(|_| run(&mut session, &row).is_ok()).count();
        rows == 150
    });
    eventually("the other one holds as much", || {
        rows += insert_until_refused(&mut session, "emptied");
        rows >= 300
    });
    // A node that is short of room truncates its log within a second.
    eventually("no room is left, and none comes back", || {
        disk.fill();
        std::thread::sleep(std::time::Duration::from_secs(2));
        metric(&node, "sharddb_disk_room_bytes") == 0
    });

    assert_eq!(run_once_available(&mut session, "DROP TABLE dropped"), Ok(()));
    // So that the shortage is over by the time the second one can be freed.
    std::thread::sleep(std::time::Duration::from_secs(6));
    assert_eq!(run_once_available(&mut session, "TRUNCATE emptied"), Ok(()));
    // Their rows stay for half a minute, for snapshots.
    eventually("there is room", || metric(&node, "sharddb_disk_room_bytes") > 0);
    eventually("the room of both is free", || metric(&node, "sharddb_disk_room_bytes") > 20_000_000);
    assert_eq!(run(&mut session, &insert("emptied")), Ok(()));
    check_rows(&mut session, "kept", 1);
    check_rows(&mut session, "emptied", 1);
}

#[test]
fn a_statement_that_outgrows_the_disk_leaves_nothing_behind() {
    let Some(disk) = SmallDisk::mount() else { return };
    let node = disk.start(&[]);
    let mut session = Raw::session(node.sql);
    let tables = "CREATE TABLE one (v bytea); CREATE TABLE t AS SELECT NULL::bytea v FROM generate_series(1, 1000)";
    assert_eq!(run(&mut session, &format!("{tables}; {}", insert("one"))), Ok(()));
    assert_eq!(run(&mut session, "UPDATE t SET v = (SELECT v FROM one)"), Err("53100".to_owned()));
    check_rows(&mut session, "t", 0);
    eventually("its intents are gone", || metric(&node, "sharddb_intents") == 0);
    eventually("its room is free", || metric(&node, "sharddb_disk_room_bytes") > 30_000_000);
}

#[test]
fn a_replica_with_a_full_disk_has_its_leader_refuse_writes_until_it_is_stopped() {
    let Some(disk) = SmallDisk::mount() else { return };
    let mut cluster = Cluster::one();
    cluster.join();
    cluster.nodes.push(disk.start(&["--join", &rpc_address(&cluster.nodes[0])]));
    cluster.settle();
    cluster.json(&["node", "drain", "3"]);
    let mut session = Raw::session(cluster.nodes[0].sql);
    assert_eq!(run(&mut session, "CREATE TABLE t (v bytea)"), Ok(()));
    disk.fill();
    let rows = insert_until_refused(&mut session, "t");
    check_rows(&mut Raw::session(cluster.nodes[2].sql), "t", rows);
    cluster.nodes.pop();
    eventually("a write goes through", || run(&mut session, &insert("t")).is_ok());
}
