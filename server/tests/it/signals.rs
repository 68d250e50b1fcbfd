//! Stopping the process.

use crate::{
    cluster::eventually,
    http::get,
    process::{Process, directory},
    protocol::server::{ask, done, state},
    raw::{self, Answer, Raw, message, startup, sync, tags, text},
};

/// Sends a query and waits until it runs.
fn run(process: &Process, raw: &mut Raw, sql: &str) {
    let statements = || {
        let (_, metrics) = get(process.http, "/metrics");
        let count = metrics.lines().find_map(|line| line.strip_prefix("sharddb_statements_total "));
        count.and_then(|count| count.parse::<u64>().ok()).expect("a counter")
    };
    let before = statements();
    raw.send(&message(b'Q', &text(sql)));
    while statements() == before {
        std::thread::yield_now();
    }
}

#[test]
fn idle_clients_are_told_and_the_process_ends_in_order() {
    for signal in ["TERM", "INT"] {
        let process = Process::start();
        let mut idle = Raw::session(process.sql);
        process.signal(signal);
        let answers = idle.until_end();
        assert_eq!(answers.len(), 1, "{answers:?}");
        assert_eq!(answers[0].error(), ("FATAL".to_owned(), "57P01".to_owned()));
        let (status, _) = process.wait();
        assert!(status.success(), "{status}");
    }
}

#[test]
fn whoever_has_not_said_who_they_are_does_not_hold_the_process_up() {
    let process = Process::start();
    let mut silent = Raw::connect(process.sql);
    process.signal("TERM");
    assert_eq!(silent.until_end(), []);
    assert!(process.wait().0.success());
}

#[test]
fn the_directory_can_be_used_again() {
    let process = Process::start().restart();
    Raw::session(process.sql);
}

#[test]
fn a_killed_process_leaves_no_lock_behind() {
    let process = Process::start();
    process.signal("KILL");
    let (status, directory) = process.wait();
    assert!(!status.success());
    let process = Process::start_with(directory, &[]);
    Raw::session(process.sql);
}

#[test]
fn a_running_statement_may_finish() {
    let process = Process::start_with(directory(), &["--stop-grace", "60"]);
    let mut raw = Raw::session(process.sql);
    run(&process, &mut raw, "select pg_sleep(1), 'done'");
    process.signal("TERM");
    let answers = raw.until_end();
    assert_eq!(tags(&answers), "TDCZE");
    assert_eq!(answers[4].error().1, "57P01");
    assert!(process.wait().0.success());
}

/// Sends SIGTERM, and waits until a session that is younger than all others has been sent away.
fn begin_stop(process: &Process) {
    let mut idle = Raw::session(process.sql);
    process.signal("TERM");
    assert_drained(&idle.until_end());
}

/// The answers are the one error that ends a connection between transactions.
fn assert_drained(answers: &[Answer]) {
    assert_eq!(state(answers), "57P01");
    assert!(answers.len() == 1 && answers[0].field(b'D').is_some(), "{answers:?}");
}

fn log_in(process: &Process) -> Raw {
    let mut raw = Raw::connect(process.sql);
    raw.send(&startup(3 << 16, b"user\0postgres\0\0"));
    raw
}

#[test]
fn open_transactions_finish_and_no_further_one_begins() {
    let process = Process::start_with(directory(), &["--stop-grace", "1000"]);
    let [mut block, mut failed, mut pipeline] = [(); 3].map(|()| Raw::session(process.sql));
    done(&block.query("create table t (id int primary key)"));
    done(&block.query("begin; insert into t values (1)"));
    assert_eq!(state(&failed.query("begin; savepoint s; select 1 / 0")), "22012");
    pipeline.send(&[raw::run("insert into t values (3)"), message(b'H', &[])].concat());
    while pipeline.answer().expect("an answer").tag != b'C' {}

    begin_stop(&process);
    assert_eq!(get(process.http, "/readyz").0, 503);
    assert_eq!(state(&log_in(&process).until_end()), "57P03");

    done(&block.query("insert into t values (2)"));
    // The second of these crosses the close.
    done(&block.batch(&[&message(b'Q', &text("commit")), &message(b'Q', &text("insert into t values (9)"))]));
    assert_drained(&block.until_end());
    done(&failed.query("rollback to s; insert into t values (5); commit"));
    assert_drained(&failed.until_end());
    done(&pipeline.batch(&[
        &raw::run("insert into t values (4)"),
        &sync(),
        &raw::run("insert into t values (8)"),
        &sync(),
    ]));
    assert_drained(&pipeline.until_end());

    let (status, directory) = process.wait();
    assert!(status.success(), "{status}");
    let process = Process::start_with(directory, &[]);
    assert_eq!(ask(&mut Raw::session(process.sql), "select array_agg(id order by id) from t"), "{1,2,3,4,5}");
}

#[test]
fn a_transaction_that_outlasts_the_grace_is_rolled_back() {
    let process = Process::start_with(directory(), &["--stop-grace", "0"]);
    let mut raw = Raw::session(process.sql);
    done(&raw.query("create table t (id int)"));
    done(&raw.query("begin; insert into t values (1)"));
    let process = process.restart();
    let answers = raw.until_end();
    assert_eq!((state(&answers), answers[0].field(b'D')), ("57P01".to_owned(), None));
    assert_eq!(ask(&mut Raw::session(process.sql), "select count(*) from t"), "0");
}

#[test]
fn a_statement_can_be_cancelled_during_the_grace() {
    const CANCEL_REQUEST: u32 = 1234 << 16 | 5678;
    let process = Process::start_with(directory(), &["--stop-grace", "1000"]);
    let mut raw = log_in(&process);
    let key = raw.until_ready().into_iter().find(|answer| answer.tag == b'K').expect("a key").body;
    run(&process, &mut raw, "select pg_sleep(1000)");
    begin_stop(&process);
    Raw::connect(process.sql).send(&startup(CANCEL_REQUEST, &key));
    assert_eq!(state(&raw.until_ready()), "57014");
    assert_drained(&raw.until_end());
    assert!(process.wait().0.success());
}

#[test]
fn a_drained_node_is_not_ready_and_serves_its_sessions() {
    let process = Process::start();
    let mut raw = Raw::session(process.sql);
    done(&raw.query("alter system drain node 1"));
    eventually("it is not ready", || get(process.http, "/readyz") == (503, "drained\n".to_owned()));
    done(&Raw::session(process.sql).query("alter system activate node 1"));
    eventually("it is ready", || get(process.http, "/readyz").0 == 200);
    assert_eq!(ask(&mut raw, "select 1"), "1");
}

#[test]
fn a_statement_that_takes_too_long_is_cancelled() {
    let process = Process::start_with(directory(), &["--stop-grace", "0"]);
    let mut raw = Raw::session(process.sql);
    run(&process, &mut raw, "select pg_sleep(1000)");
    process.signal("TERM");
    let last = raw.until_end().pop().expect("an error");
    assert_eq!(last.error(), ("FATAL".to_owned(), "57P01".to_owned()));
    assert!(process.wait().0.success());
}

#[test]
fn a_second_signal_stops_at_once() {
    let process = Process::start_with(directory(), &["--stop-grace", "1000"]);
    let mut raw = Raw::session(process.sql);
    let mut idle = Raw::session(process.sql);
    run(&process, &mut raw, "select pg_sleep(1000)");
    process.signal("TERM");
    // The first signal has been seen.
    assert_eq!(idle.until_end().len(), 1);
    process.signal("INT");
    assert_eq!(process.wait().0.code(), Some(130));
}
