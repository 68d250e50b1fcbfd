//! Row estimates and sizes across nodes, and next to other sessions' DDL.

use crate::{
    cluster::Cluster,
    protocol::server::{done, value},
    raw::Raw,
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
    other.send(&crate::raw::startup(3 << 16, b"user\0postgres\0database\0other\0\0"));
    done(&other.until_ready());
    assert_eq!(ask(&mut other, "select pg_database_size('postgres')"), size);
}
