//! The Unix-domain socket of the data directory's owner.

use std::{os::unix::fs::PermissionsExt, path::PathBuf};

use super::{
    login::{connect, refused},
    server::{done, value},
};
use crate::{
    process::{Process, command, directory, refusal, start_arguments},
    raw::Raw,
};

pub(super) fn socket_directory(process: &Process) -> PathBuf {
    let line = process.banner.iter().find_map(|line| line.trim_start().strip_prefix("unix"));
    PathBuf::from(line.expect("it says where its socket is").trim())
}

fn socket(process: &Process) -> PathBuf {
    socket_directory(process).join(format!(".s.PGSQL.{}", process.sql.port()))
}

/// What `sharddb sql` prints for a statement over the socket.
fn ask(process: &Process, sql: &str) -> String {
    let mut shell = command();
    shell.args(["sql", "-wAtq", "-U", "postgres", "-d", "postgres", "-p", &process.sql.port().to_string(), "-c", sql]);
    let output = shell.arg("-h").arg(socket_directory(process)).output().expect("the shell starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

#[test]
fn the_owner_gets_in_whatever_locks_others_out() {
    let process = Process::start_with(directory(), &["--max-connections", "2"]);
    assert_eq!(socket_directory(&process), process.data().canonicalize().expect("a directory"));
    assert_eq!(socket(&process).metadata().expect("a socket").permissions().mode() & 0o777, 0o600);
    let (mut raw, _other) = (Raw::session(process.sql), Raw::session(process.sql));
    assert_eq!(value(&raw.query("show unix_socket_directories")).map(PathBuf::from), Some(socket_directory(&process)));
    for sql in ["alter role postgres nologin password 'lost'", "alter system set hba_rules = 'host all all all reject'"]
    {
        done(&raw.query(sql));
    }
    assert_eq!(connect(&process, "postgres", Some("lost")), refused("53300"));
    assert_eq!(ask(&process, "select current_user, inet_client_addr() is null"), "postgres|t");
}

#[test]
fn a_socket_goes_with_its_server_or_with_the_next_start() {
    let process = Process::start();
    let first = socket(&process);
    process.signal("KILL");
    let process = Process::start_with(process.wait().1, &[]);
    let second = socket(&process);
    assert!(first == second || !first.exists());
    assert_eq!(ask(&process, "select 1"), "1");
    process.signal("TERM");
    let (_, _directory) = process.wait();
    assert!(!second.exists());
}

#[test]
fn a_data_directory_with_a_long_path_has_its_socket_elsewhere() {
    let directory = directory();
    let mut start = command();
    start.args(start_arguments(&directory.path().join("long".repeat(30))));
    let process = Process::spawn(start, directory);
    let spare = socket_directory(&process);
    assert_eq!(spare.metadata().expect("a directory").permissions().mode() & 0o777, 0o700);
    assert_eq!(ask(&process, "select 1"), "1");
    process.signal("TERM");
    process.wait();
    assert!(!spare.exists());
}

#[test]
fn a_directory_that_was_asked_for_must_do() {
    let directory = directory();
    let mut start = command();
    start
        .args(start_arguments(&directory.path().join("data")))
        .arg("--socket-dir")
        .arg(directory.path().join("missing"));
    assert!(refusal(start).contains("socket-dir"));
    let chosen = directory.path().canonicalize().expect("a directory");
    let process = Process::start_with(directory, &["--socket-dir", chosen.to_str().expect("UTF-8")]);
    assert_eq!((socket_directory(&process), ask(&process, "select 1")), (chosen, "1".to_owned()));
}
