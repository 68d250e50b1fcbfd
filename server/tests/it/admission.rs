//! Queries wait their turn where there are more than may run at once; clients are refused where there is no room for them.

use std::process::{Command, Stdio};

use crate::{
    cluster::{eventually, metric},
    process::{Process, command, data, directory, start_arguments},
    protocol::server::{done, state, value},
    raw::{Raw, message, startup, text},
};

#[test]
fn queries_beyond_the_limit_wait_and_other_statements_do_not() {
    let process = Process::start_with(directory(), &["--max-active-queries", "1"]);
    let mut owner = Raw::session(process.sql);
    done(&owner.query("create table t (id int primary key); insert into t values (1), (2)"));
    done(&owner.query("select pg_advisory_lock(1), pg_advisory_lock(2)"));
    // More than can get past each other in the time of a test: each keeps its place while it waits for the lock.
    let mut readers: Vec<Raw> = (0..100).map(|_| Raw::session(process.sql)).collect();
    for reader in &mut readers {
        reader.send(&message(b'Q', &text("select count(pg_advisory_xact_lock_shared(id)::text) from t")));
    }
    eventually("queries wait", || metric(&process, "sharddb_queries_waiting") > 50);

    assert_eq!(value(&owner.query("select id from t where id = 2")).as_deref(), Some("2"));
    done(&owner.query("select count(*) from pg_stat_activity"));
    assert_eq!(value(&owner.query("begin; insert into t values (3); select sum(id) from t")).as_deref(), Some("6"));
    done(&owner.query("rollback; set statement_timeout = 50"));
    assert_eq!(state(&owner.query("select sum(id) from t")), "57014");

    done(&owner.query("reset statement_timeout; select pg_advisory_unlock_all()"));
    for reader in &mut readers {
        assert_eq!(value(&reader.until_ready()).as_deref(), Some("2"));
    }
    assert_eq!(metric(&process, "sharddb_queries_waiting"), 0);
}

#[test]
fn clients_do_not_take_the_files_that_storage_needs() {
    let (directory, mut limited) = (directory(), Command::new("sh"));
    limited.args(["-c", "ulimit -n 800 && exec \"$@\"", "sh"]).arg(command().get_program());
    limited.args(start_arguments(&data(&directory))).env_clear().stdout(Stdio::piped()).stderr(Stdio::piped());
    let process = Process::spawn(limited, directory);
    // Three quarters of the files, two for each socket, less the 256 sockets that only hear that there are too many.
    let mut sessions: Vec<Raw> = (0..44).map(|_| Raw::session(process.sql)).collect();
    let mut next = Raw::connect(process.sql);
    next.send(&startup(3 << 16, b"user\0postgres\0\0"));
    assert_eq!(state(&next.until_end()), "53300");
    done(&sessions[0].query("create table t as select generate_series(1, 5000) n"));
}
