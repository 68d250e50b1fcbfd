//! Queries wait their turn where there are more than may run at once.

use crate::{
    cluster::{eventually, metric},
    process::{Process, directory},
    protocol::server::{done, state, value},
    raw::{Raw, message, text},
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
