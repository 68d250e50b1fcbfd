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
