//! Row estimates, sizes and auto-analyze, across nodes and next to other sessions' DDL.

use std::sync::Arc;

use session::{Session, SessionStart};

use crate::{
    checks::with_database,
    cluster::{Cluster, eventually, metric},
    process::Process,
    protocol::server::{ask, done},
    raw::{Raw, message, startup, text},
};

/// Estimated rows, live rows and rows changed since ANALYZE.
const FRESHNESS: &str = "select concat_ws(' ', reltuples, n_live_tup, n_mod_since_analyze) \
                         from pg_class c join pg_stat_user_tables s on s.relid = c.oid where c.relname = 't'";

fn insert(session: &mut Raw, table: &str, first: u32, last: u32) {
    done(
        &session.query(&format!("insert into {table} select n, md5(n::text) from generate_series({first}, {last}) n")),
    );
}

#[test]
fn sizes_and_live_rows_follow_the_commits_of_all_nodes() {
    let cluster = Cluster::start(2);
    let [mut first, mut second] = [0, 1].map(|at| Raw::session(cluster.nodes[at].sql));
    done(&first.query("alter system set autovacuum = off"));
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

fn create(session: &mut Raw, table: &str, options: &str) {
    done(&session.query(&format!("create table {table} (id int primary key, a text) {options}")));
}

/// The tables that auto-analyze has analyzed.
const ANALYZED: &str = "select string_agg(relname, ' ' order by relname) from pg_stat_user_tables \
                        where autoanalyze_count > 0 and last_autoanalyze <= clock_timestamp()";

/// Lets rounds of auto-analyze follow each other quickly.
fn switch_on(session: &mut Raw) {
    done(&session.query("alter system set autovacuum_naptime = 1"));
    done(&session.query("alter system reset autovacuum"));
}

/// Waits until a round has seen everything that was committed before. Smaller tables go first, so it has dealt with those.
fn await_round(session: &mut Raw, marker: &str) {
    create(session, marker, "");
    insert(session, marker, 1, 1000);
    let runs = format!("select autoanalyze_count from pg_stat_user_tables where relname = '{marker}'");
    eventually("a round of auto-analyze", || ask(session, &runs) != "0");
    done(&session.query(&format!("drop table {marker}")));
}

#[test]
fn auto_analyze_follows_the_settings_and_the_options_of_tables() {
    let server = Process::start();
    let [mut session, mut loader] = [0, 1].map(|_| Raw::session(server.sql));
    done(&session.query("alter system set autovacuum = off"));
    done(&session.query("create temporary table fleeting (id int primary key, a text)"));
    create(&mut session, "t", "");
    create(&mut session, "quiet", "");
    create(&mut session, "loading", "");
    create(&mut session, "excluded", "with (autovacuum_enabled = false)");
    create(&mut session, "eager", "with (autovacuum_analyze_threshold = 5)");
    for (table, rows) in [("fleeting", 200), ("t", 200), ("quiet", 50), ("excluded", 200), ("eager", 6)] {
        insert(&mut session, table, 1, rows);
    }
    done(&loader.query("begin"));
    insert(&mut loader, "loading", 1, 200);
    switch_on(&mut session);
    await_round(&mut session, "marker");
    assert_eq!(ask(&mut session, ANALYZED), "eager t");
    assert_eq!(ask(&mut session, "select count(*) from pg_stats where tablename = 't'"), "2");
    eventually("the counts are reset", || ask(&mut session, FRESHNESS) == "200 200 0");

    // The limit is 50 rows and a tenth of the table.
    done(&session.query("update t set a = null where id <= 70"));
    done(&loader.query("commit"));
    await_round(&mut session, "marker");
    assert_eq!(ask(&mut session, ANALYZED), "eager loading t");
    assert_eq!(ask(&mut session, FRESHNESS), "200 200 70");
    done(&session.query("delete from t where id = 1"));
    eventually("the table is analyzed again", || ask(&mut session, FRESHNESS) == "199 199 0");

    done(&session.query("analyze t"));
    let runs = "select concat_ws(' ', analyze_count, autoanalyze_count, last_analyze >= last_autoanalyze) \
                from pg_stat_user_tables where relname = 't'";
    assert_eq!(ask(&mut session, runs), "1 2 t");
}

#[test]
fn auto_analyze_sums_the_changes_of_all_nodes_and_leaves_open_transactions_alone() {
    let cluster = Cluster::start(2);
    let [mut first, mut second] = [0, 1].map(|at| Raw::session(cluster.nodes[at].sql));
    done(&first.query("alter system set autovacuum = off"));
    create(&mut first, "t", "");
    insert(&mut first, "t", 1, 30);
    insert(&mut second, "t", 31, 60);
    done(&second.query("prepare change as update t set a = 'x' where id = 1 returning id"));
    done(&second.query("begin isolation level serializable; execute change"));
    switch_on(&mut first);
    eventually("the table is analyzed", || ask(&mut first, FRESHNESS) == "60 60 0");
    assert_eq!(ask(&mut second, "execute change"), "1");
    done(&second.query("commit"));
    assert_eq!(ask(&mut second, ANALYZED), "t");
}

#[test]
fn auto_analyze_finds_rows_from_before_a_restart_and_runs_index_expressions_as_the_owner() {
    let server = Process::start();
    let mut session = Raw::session(server.sql);
    done(&session.query("alter system set autovacuum = off"));
    done(&session.query("create role keeper"));
    done(&session.query("create function who(int) returns text immutable language sql as 'select current_user::text'"));
    create(&mut session, "t", "");
    done(&session.query("create index t_who on t (who(id)); alter table t owner to keeper"));
    insert(&mut session, "t", 1, 100);
    drop(session);

    let server = server.restart();
    let mut session = Raw::session(server.sql);
    switch_on(&mut session);
    eventually("the table is analyzed", || ask(&mut session, ANALYZED) == "t");
    let values = "select most_common_vals::text from pg_stats where tablename = 't_who'";
    assert_eq!(ask(&mut session, values), "{keeper}");
}

#[test]
fn new_statistics_outdate_only_the_plans_that_may_use_them() {
    const QUERIES: [&str; 4] = ["TABLE other", "TABLE part", "TABLE whole", "SELECT reltuples FROM pg_class"];
    with_database(|database| async move {
        database.run("CREATE TABLE whole (id int) PARTITION BY LIST (id); CREATE TABLE other (id int)").await;
        database.run("CREATE TABLE part PARTITION OF whole DEFAULT; INSERT INTO whole VALUES (1)").await;
        let start = SessionStart { user: "postgres".into(), database: "postgres".into(), ..SessionStart::default() };
        let mut session = Box::pin(Session::new(database.engine.clone(), start)).await.expect("a session");
        for (change, kept) in [
            ("ANALYZE part", [true, false, false, false]),
            ("ANALYZE other", [false, true, true, false]),
            ("BEGIN; ANALYZE part; ALTER TABLE other ADD n int; COMMIT", [false; 4]),
        ] {
            let mut before = Vec::new();
            for query in QUERIES {
                before.push(session.prepare(query, &[]).await.expect(query));
            }
            database.run(change).await;
            for ((query, before), kept) in QUERIES.into_iter().zip(before).zip(kept) {
                let after = session.prepare(query, &[]).await.expect(query);
                assert_eq!(Arc::ptr_eq(&before, &after), kept, "{query} after {change}");
            }
        }
    });
}
