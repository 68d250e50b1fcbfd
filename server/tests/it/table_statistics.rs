//! Row estimates and sizes across nodes, and next to other sessions' DDL.

use crate::{
    cluster::{Cluster, eventually, metric},
    process::Process,
    protocol::server::{done, value},
    raw::{Raw, message, startup, text},
};

/// Estimated rows, live rows and rows changed since ANALYZE.
const FRESHNESS: &str = "select concat_ws(' ', reltuples, n_live_tup, n_mod_since_analyze) \
                         from pg_class c join pg_stat_user_tables s on s.relid = c.oid where c.relname = 't'";

fn ask(session: &mut Raw, sql: &str) -> String {
    let answers = session.query(sql);
    done(&answers);
    value(&answers).unwrap_or_default()
}

fn insert(session: &mut Raw, table: &str, first: u32, last: u32) {
    done(
        &session.query(&format!("insert into {table} select n, md5(n::text) from generate_series({first}, {last}) n")),
    );
}

#[test]
fn sizes_and_live_rows_follow_the_commits_of_all_nodes() {
    let cluster = Cluster::start(2);
    let [mut first, mut second] = [0, 1].map(|at| Raw::session(cluster.nodes[at].sql));
    done(&first.query("create table t (id int primary key, a text)"));
    insert(&mut first, "t", 1, 1000);
    let size = ask(&mut second, "select pg_relation_size('t')");
    insert(&mut second, "t", 1001, 3000);
    let has_tripled = format!("select pg_relation_size('t') between {size} * 2.4 and {size} * 3.6");
    assert_eq!(ask(&mut first, &has_tripled), "t");

    done(&second.query("begin; delete from t where id <= 500; rollback"));
    assert_eq!(ask(&mut first, FRESHNESS), "-1 3000 3000");
    done(&first.query("vacuum t"));
    assert_eq!(ask(&mut second, FRESHNESS), "3000 3000 3000");
    done(&second.query("analyze t"));
    done(&first.query("delete from t where id <= 10"));
    assert_eq!(ask(&mut second, FRESHNESS), "3000 2990 10");
    assert_eq!(ask(&mut second, &has_tripled), "t");

    let size = ask(&mut first, "select pg_database_size('postgres')");
    done(&first.query("create database other"));
    let mut other = Raw::connect(cluster.nodes[1].sql);
    other.send(&startup(3 << 16, b"user\0postgres\0database\0other\0\0"));
    done(&other.until_ready());
    assert_eq!(ask(&mut other, "select pg_database_size('postgres')"), size);
}

#[test]
fn analyze_reads_before_it_locks_the_catalog_and_drops_a_result_that_is_stale_by_then() {
    let server = Process::start();
    let [mut analyzer, mut other] = [0, 1].map(|_| Raw::session(server.sql));
    done(&other.query("create table t (id int primary key, a text); create table busy (id int primary key, a text)"));
    insert(&mut other, "t", 1, 10);
    insert(&mut other, "busy", 1, 10);
    done(&other.query("begin; truncate t"));

    done(&analyzer.query("set default_transaction_isolation = serializable"));
    analyzer.send(&message(b'Q', &text("analyze t, busy")));
    eventually("ANALYZE waits for the catalog", || metric(&server, "sharddb_lock_waiters") > 0);
    insert(&mut other, "busy", 11, 20);
    done(&other.query("commit"));
    done(&analyzer.until_ready());

    let estimates =
        "select string_agg(reltuples::text, ' ' order by relname) from pg_class where relname in ('busy', 't')";
    assert_eq!(ask(&mut other, estimates), "10 -1");
}
