//! Changes of a table while others write it.

use std::{
    net::SocketAddr,
    sync::atomic::{AtomicBool, AtomicU32, Ordering},
};

use rand::{RngExt, SeedableRng, rngs::StdRng};

use crate::{
    cluster::{Cluster, eventually, metric},
    process::Process,
    protocol::server::{ask, completed, done, state},
    raw::{Raw, message, text},
};

const ROWS: u32 = 6000;
const PARTS: u32 = 7;
/// Looks without a pause between them: for minutes.
const LOOKS_MAX: usize = 200_000;

fn with_rows(address: SocketAddr, shards: u16) -> Raw {
    let mut session = Raw::session(address);
    done(&session.query(&format!("create table t (id int primary key, a int, tags text[]) with (shards = {shards})")));
    done(&session.query(&format!("insert into t select n, n, array['t' || n % 7] from generate_series(1, {ROWS}) n")));
    session
}

/// Transactions of two random changes, of which none may fail. Writers keep to rows and values of their own.
fn write(address: SocketAddr, writer: u32, stop: &AtomicBool, commits: &AtomicU32) {
    let (mut session, mut random, mut fresh) = (Raw::session(address), StdRng::seed_from_u64(writer.into()), writer);
    while !stop.load(Ordering::Relaxed) {
        done(&session.query("begin"));
        for _ in 0..2 {
            fresh += 2;
            let (id, new) = (random.random_range(0..ROWS / 2) * 2 + writer, ROWS + fresh);
            done(&session.query(&match random.random_range(0..4) {
                0 => format!("insert into t values ({new}, {new}, '{{t1,new}}')"),
                1 => format!("update t set a = {new}, tags = tags || '{{t2}}' where id = {id}"),
                2 => format!("update t set id = {new} where id = {id}"),
                _ => format!("delete from t where id = {id}"),
            }));
        }
        done(&session.query("commit"));
        commits.fetch_add(1, Ordering::Relaxed);
    }
}

/// Runs statements at the first address while there is a writer at each of the two.
fn under_load(addresses: [SocketAddr; 2], statements: &[&str]) {
    let (stop, commits) = (&AtomicBool::new(false), &AtomicU32::new(0));
    let failures = std::thread::scope(|scope| {
        let writers = [0, 1].map(|at| scope.spawn(move || write(addresses[at], at as u32, stop, commits)));
        let mut session = Raw::session(addresses[0]);
        let mut answers = Vec::new();
        for statement in statements {
            let before = commits.load(Ordering::Relaxed);
            eventually("writers write", || {
                commits.load(Ordering::Relaxed) > before + 2 || writers.iter().all(|writer| writer.is_finished())
            });
            answers.extend(session.query(statement));
        }
        stop.store(true, Ordering::Relaxed);
        answers
    });
    done(&failures);
}

/// Every index leads to the rows that the table has.
fn check_indexes(session: &mut Raw) {
    let rows = "select count(*) || ' ' || sum(id::int8 * 31 + a) from t where";
    // In parts: a lookup at every shard for each row would take a debug build longer than a client waits for one answer.
    // OFFSET keeps the lookups from becoming a join, which would not read the index.
    for part in 0..PARTS {
        let filter = format!("a % {PARTS} = {part}");
        let by_index = format!(
            "select count(*) || ' ' || sum(t.id::int8 * 31 + t.a) from (select a from t where {filter}) s, \
             lateral (select * from t where a = s.a order by a limit 2 offset 0) t"
        );
        assert_eq!(ask(session, &by_index), ask(session, &format!("{rows} {filter}")));
    }
    for tag in ["t1", "t2", "new"] {
        let (indexed, scanned) = (format!("{rows} tags @> '{{{tag}}}'"), format!("{rows} '{tag}' = any (tags)"));
        assert_eq!(ask(session, &indexed), ask(session, &scanned), "{tag}");
    }
    let used = "select count(*) from pg_stat_user_indexes where indexrelname in ('t_a', 't_tags') and idx_scan > 0";
    assert_eq!(ask(session, used), "2");
}

const BUILD: [&str; 2] =
    ["create unique index concurrently t_a on t (a)", "create index concurrently t_tags on t using gin (tags)"];

#[test]
fn indexes_that_are_built_under_load_have_every_row() {
    let process = Process::start();
    let mut session = with_rows(process.sql, 1);
    under_load([process.sql; 2], &BUILD);
    check_indexes(&mut session);
}

#[test]
fn writers_of_other_nodes_keep_an_index_that_is_being_built() {
    let cluster = Cluster::start(3);
    let mut session = with_rows(cluster.nodes[2].sql, 4);
    under_load([cluster.nodes[0].sql, cluster.nodes[1].sql], &BUILD);
    check_indexes(&mut session);
}

#[test]
fn no_writer_fails_because_its_table_is_changed() {
    let process = Process::start();
    let mut session = with_rows(process.sql, 4);
    let changes = [
        "create index t_a on t (a)",
        "alter table t add column b int not null default 7",
        "create index t_tags on t using gin (tags)",
        "alter table t alter a type int8",
        "alter table t add check (b > 0)",
        "alter table t drop column b",
    ];
    under_load([process.sql; 2], &changes);
    check_indexes(&mut session);
}

#[test]
fn a_statement_that_waited_for_a_change_of_its_table_is_done_once_and_as_the_table_is_now() {
    let process = Process::start();
    let (mut changer, mut writer) = (with_rows(process.sql, 1), Raw::session(process.sql));
    done(&changer.query("create table log (n int)"));
    let lower = "update t set a = a - 100 where id <= 2";
    done(
        &changer
            .query(&format!("create function f() returns void language sql as 'insert into log values (2); {lower}'")),
    );
    for (column, statement) in [("b", lower), ("c", "select f()")] {
        done(&writer.query("begin; insert into log values (1)"));
        done(
            &changer
                .query(&format!("begin; alter table t add {column} int default 7; create index on t ({column}, a)")),
        );
        writer.send(&message(b'Q', &text(statement)));
        eventually("the writer waits", || metric(&process, "sharddb_lock_waiters") > 0);
        done(&changer.query("commit"));
        done(&writer.until_ready());
        done(&writer.query("commit"));
    }
    for column in ["b", "c"] {
        let lowered = format!("select string_agg(a::text, ' ' order by a) from t where {column} = 7 and a < 0");
        assert_eq!(ask(&mut changer, &lowered), "-199 -198");
    }
    assert_eq!(ask(&mut changer, "select string_agg(n::text, ' ' order by n) from log"), "1 1 2");
}

/// Leaves a session in the middle of building `t_a`, behind a row that another one has locked. Answers both.
fn stuck_builder(process: &Process) -> (Raw, Raw) {
    let (mut builder, mut holder) = (with_rows(process.sql, 1), Raw::session(process.sql));
    let valid = "select indisvalid from pg_index where indexrelid = to_regclass('t_a')";
    // Should the builder get past the row before it is locked, it begins again.
    loop {
        builder.send(&message(b'Q', &text(BUILD[0])));
        assert!((0..LOOKS_MAX).any(|_| !ask(&mut holder, valid).is_empty()), "the index is entered");
        done(&holder.query(&format!("begin; select from t where id = {ROWS} for update")));
        eventually("the builder waits", || {
            metric(process, "sharddb_lock_waiters") > 0 || ask(&mut holder, valid) == "t"
        });
        if ask(&mut holder, valid) == "f" {
            return (builder, holder);
        }
        done(&builder.until_ready());
        done(&holder.query("rollback; drop index t_a"));
    }
}

const INDEXES: &str = "select count(*) from pg_class where relname = 't_a'";

#[test]
fn others_write_and_change_the_catalog_while_an_index_is_built() {
    let process = Process::start();
    let (mut builder, mut holder) = stuck_builder(&process);
    let mut other = Raw::session(process.sql);
    done(&other.query("insert into t values (0, 0); update t set a = -1 where id = 1"));
    assert_eq!(state(&other.query("insert into t values (-1, 2)")), "23505");
    done(&other.query("create table u (id int)"));
    done(&holder.query("commit"));
    assert_eq!(completed(&builder.until_ready()), ["CREATE INDEX"]);
    assert_eq!(ask(&mut other, "select id from t where a = -1"), "1");
}

#[test]
fn a_build_that_is_cancelled_leaves_no_index() {
    let process = Process::start();
    let (mut builder, mut holder) = stuck_builder(&process);
    done(&holder.query("select pg_cancel_backend(pid) from pg_stat_activity where query like 'create unique%'"));
    assert_eq!(state(&builder.until_ready()), "57014");
    done(&holder.query("commit"));
    eventually("the index is gone", || ask(&mut holder, INDEXES) == "0");
    done(&builder.query(BUILD[0]));
}

#[test]
fn a_build_that_loses_its_index_can_be_tried_again() {
    let process = Process::start();
    let (mut builder, mut holder) = stuck_builder(&process);
    let (mut dropper, mut watcher) = (Raw::session(process.sql), Raw::session(process.sql));
    dropper.send(&message(b'Q', &text("drop index t_a")));
    let waiting = "select count(*) from pg_stat_activity where query like 'drop%' and wait_event_type = 'Lock'";
    eventually("the drop waits", || ask(&mut watcher, waiting) == "1");
    done(&holder.query("commit"));
    done(&dropper.until_ready());
    assert_eq!(state(&builder.until_ready()), "40001");
    done(&builder.query(BUILD[0]));
}

#[test]
fn a_build_that_a_crash_ends_leaves_no_index() {
    let process = Process::start();
    let _sessions = stuck_builder(&process);
    process.signal("KILL");
    let process = Process::start_with(process.wait().1, &[]);
    let mut session = Raw::session(process.sql);
    eventually("the index is gone", || ask(&mut session, INDEXES) == "0");
    done(&session.query("insert into t values (0, 2)"));
    assert_eq!(state(&session.query(BUILD[0])), "23505");
    eventually("that one is gone, too", || ask(&mut session, INDEXES) == "0");
}
