//! Checks of foreign keys that wait for other transactions.

use crate::{
    cluster::eventually,
    process::Process,
    protocol::server::{ask, completed, done, state},
    raw::{Raw, message, text},
};

#[test]
fn deleting_a_parent_waits_for_whoever_deletes_its_child() {
    let process = Process::start();
    let [mut of_child, mut of_parent, mut watcher] = [(); 3].map(|()| Raw::session(process.sql));
    done(&watcher.query(
        "create table parent (id int primary key); create table child (id int primary key, parent int references parent);
         insert into parent values (1); insert into child values (1, 1)",
    ));
    let blockers = format!("select cardinality(pg_blocking_pids({}))", ask(&mut of_parent, "select pg_backend_pid()"));
    let mut delete_beside = |change: &str, end: &str| {
        done(&of_child.query(&format!("begin; {change}")));
        of_parent.send(&message(b'Q', &text("delete from parent")));
        eventually("it waits", || ask(&mut watcher, &blockers) == "1");
        done(&of_child.query(end));
        of_parent.until_ready()
    };
    assert_eq!(state(&delete_beside("delete from child", "rollback")), "23503");
    assert_eq!(state(&delete_beside("update child set id = 2", "commit")), "23503");
    assert_eq!(completed(&delete_beside("delete from child", "commit")), ["DELETE 1"]);
}

#[test]
fn a_parent_that_is_updated_stays_locked_through_a_split_and_a_merge() {
    let process = Process::start();
    let [mut of_child, mut other] = [(); 2].map(|()| Raw::session(process.sql));
    done(&other.query(
        "create table parent (id int primary key, n int); create table child (id int primary key, parent int references parent);
         insert into parent values (1, 0), (2, 0)",
    ));
    done(&of_child.query("begin; insert into child values (1, 2)"));
    done(&other.query("update parent set n = 1"));
    done(&other.query("alter table parent split at values (2)"));
    done(&of_child.query("insert into child values (2, 2)"));
    let shards = "from sharddb.ranges where table_name = 'parent'";
    let left = ask(&mut other, &format!("select shard_id {shards} order by start_key limit 1"));
    done(&other.query(&format!("alter system merge shard {left}")));
    eventually("the merge", || ask(&mut other, &format!("select count(*) {shards}")) == "1");
    assert_eq!(completed(&of_child.query("commit")), ["COMMIT"]);
}
