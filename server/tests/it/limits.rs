//! No role takes a node from the others: the limits of roles and databases, and what ends a statement that nothing else would.

use std::net::SocketAddr;

use crate::{
    cluster::{Cluster, eventually},
    process::{Process, directory},
    protocol::server::{ask, done, state},
    raw::{Answer, Raw, message, parse, startup, text},
};

/// Computes for days within one call.
const ENDLESS: &str = "jsonb_path_exists((select jsonb_agg(n) from generate_series(1, 3000) n),
                       '$[*] ? (exists($[*] ? (exists($[*] ? (exists($[*] ? (@ < 0)))))))')";

fn begin_login(address: SocketAddr, role: &str, database: &str) -> Raw {
    let mut raw = Raw::connect(address);
    raw.send(&startup(3 << 16, format!("user\0{role}\0database\0{database}\0\0").as_bytes()));
    raw
}

fn login(address: SocketAddr, role: &str) -> Raw {
    let mut raw = begin_login(address, role, "postgres");
    done(&raw.until_ready());
    raw
}

fn send(session: &mut Raw, sql: &str) {
    session.send(&message(b'Q', &text(sql)));
}

fn await_waiters(admin: &mut Raw, event: &str, count: &str) {
    let query = format!(
        "select count(*) {count} from pg_stat_activity where (wait_event_type, wait_event) = ('Admission', '{event}')"
    );
    eventually(&query, || ask(admin, &query) == "t");
}

fn has_failed(answers: &[Answer]) -> bool {
    answers.iter().any(|answer| answer.tag == b'E')
}

#[test]
fn long_calls_take_turns_and_end_when_they_are_cancelled() {
    let process = Process::start();
    let mut admin = Raw::session(process.sql);
    done(&admin.query("create role busy login"));
    let count = 4 * std::thread::available_parallelism().map_or(1, usize::from) + 4;
    let mut sessions: Vec<Raw> = (0..count).map(|_| login(process.sql, "busy")).collect();
    sessions.iter_mut().for_each(|session| send(session, &format!("select {ENDLESS}")));
    await_waiters(&mut admin, "Processor", &format!(">= {}", count / 2));
    let sum = "create table t as select generate_series(1, 5000) n; select sum(n) from t";
    assert_eq!(ask(&mut Raw::session(process.sql), sum), "12502500");
    done(&admin.query("select pg_cancel_backend(pid) from pg_stat_activity where usename = 'busy'"));
    for session in &mut sessions {
        assert_eq!(state(&session.until_ready()), "57014");
    }
    await_waiters(&mut admin, "Processor", "= 0");
}

#[test]
fn routines_that_loop_wait_for_their_turns_outside_the_runtime() {
    let process = Process::start();
    let count = 4 * std::thread::available_parallelism().map_or(1, usize::from) + 4;
    let mut sessions: Vec<Raw> = (0..count).map(|_| Raw::session(process.sql)).collect();
    sessions.iter_mut().for_each(|session| send(session, "do 'begin loop perform random(); end loop; end'"));
    await_waiters(&mut Raw::session(process.sql), "Processor", &format!(">= {}", count / 2));
}

#[test]
fn the_running_statements_of_a_role_and_of_a_database_are_limited() {
    let process = Process::start();
    let mut admin = Raw::session(process.sql);
    done(&admin.query("create role a login; create role b login; create role c login"));
    // They are open before the limits are set.
    let [mut first, mut second, mut other, mut third] = ["a", "a", "b", "c"].map(|role| login(process.sql, role));
    done(&admin.query("alter role a set sharddb.max_running_statements = 1"));
    done(&admin.query("alter database postgres set sharddb.max_running_statements = 2"));
    assert_eq!(ask(&mut first, "select current_setting('sharddb.max_running_statements')"), "1");
    assert_eq!(ask(&mut other, "select current_setting('sharddb.max_running_statements')"), "2");

    done(&third.query("set statement_timeout = 500"));
    done(&first.query("begin; select 1"));
    send(&mut second, "select 2");
    await_waiters(&mut admin, "StatementLimit", "= 1");
    done(&other.query("select pg_advisory_lock(1)"));
    assert_eq!(state(&third.query("select 3")), "57014");

    // Whoever has a place goes on, and so does a superuser.
    assert_eq!(ask(&mut other, "select pg_advisory_unlock(1)"), "t");
    done(&first.query("commit"));
    done(&second.until_ready());
    await_waiters(&mut admin, "StatementLimit", "= 0");
}

#[test]
fn only_a_superuser_sets_limits_and_only_for_a_role_or_a_database() {
    let process = Process::start();
    let mut admin = Raw::session(process.sql);
    done(&admin.query("create role plain login createrole; alter role plain set sharddb.memory_limit = '64MB'"));
    let mut plain = login(process.sql, "plain");
    for name in ["cpu_weight", "memory_limit", "max_running_statements"] {
        assert_eq!(state(&admin.query(&format!("set sharddb.{name} = 500"))), "55P02");
        let routine = format!("create function f() returns int set sharddb.{name} = 500 return 1");
        assert_eq!(state(&admin.query(&routine)), "55P02");
        for change in [format!("set sharddb.{name} = 500"), format!("reset sharddb.{name}")] {
            assert_eq!(state(&plain.query(&format!("alter role plain {change}"))), "42501");
        }
    }
    done(&plain.query("alter role plain reset all; reset all"));
    assert_eq!(ask(&mut login(process.sql, "plain"), "show sharddb.memory_limit"), "64MB");
}

#[test]
fn the_sessions_of_a_role_share_its_memory() {
    let process = Process::start();
    let mut admin = Raw::session(process.sql);
    done(&admin.query("create role small login; alter role small set sharddb.memory_limit = '16MB'"));
    let [mut first, mut second] = ["small"; 2].map(|role| login(process.sql, role));
    let wide = |rows: u32| format!("select n || repeat('x', 1000) v from generate_series(1, {rows}) n offset 0");
    let cursor = format!("declare c cursor with hold for {}", wide(10_000));
    done(&first.query(&cursor));
    assert_eq!(state(&second.query(&cursor)), "53200");
    done(&first.query("close c"));
    done(&second.query(&cursor));

    let list = format!("select 1 in ({}0)", "random(), ".repeat(2000));
    let prepare = |number: &u32| has_failed(&first.batch(&[&parse(&format!("s{number}"), &list, &[])]));
    assert!((0..100).find(prepare).is_some_and(|prepared| prepared > 0));
    done(&first.query("deallocate all"));
    done(&first.query(&format!("prepare again as {list}")));

    // These come last: the tasks of a failed query free their memory a moment after its error.
    done(&second.query("close c"));
    for refused in ["select repeat('x', 20000000)", &format!("select array_agg(v) is null from ({}) t", wide(20_000))] {
        assert_eq!(state(&first.query(refused)), "53200", "{refused}");
        done(&admin.query(&format!("select from ({refused}) t")));
    }
}

#[test]
fn what_no_operator_counts_ends_before_the_node_does() {
    let process = Process::start_with(directory(), &["--memory", "256MB"]);
    let mut session = Raw::session(process.sql);
    let cube = "cube(a, a, a, a, a, a, a, a, a, a, a, a)";
    for (statement, expected) in [
        ("select repeat('x', 900000000)".to_owned(), "53200"),
        ("do 'declare t text := ''x''; begin loop t := t || t; end loop; end'".to_owned(), "53200"),
        ("select string_to_array(repeat('x', 30000000), null)".to_owned(), "53200"),
        (format!("select 1 in ({}1)", "1,".repeat(4_000_000)), "53200"),
        (format!("select '{}'", "x".repeat(250_000_000)), "53200"),
        (format!("select from (values (1)) v(a) group by {cube}, {cube}, {cube}"), "54001"),
        (format!("select from (values (1)) v(a) group by grouping sets ({})", [cube; 20_000].join(",")), "54001"),
    ] {
        assert_eq!(state(&session.query(&statement)), expected, "{statement:.80}");
        assert_eq!(ask(&mut session, "select length(repeat('x', 20000000))"), "20000000");
    }
}

#[test]
fn plans_with_large_constants_do_not_fill_the_node() {
    let process = Process::start_with(directory(), &["--memory", "256MB"]);
    let mut session = Raw::session(process.sql);
    for number in 0..40 {
        let query = format!("select repeat('x', 20000000) is null as c{number}, repeat('y', 20000000) = version()");
        done(&session.query(&query));
    }
}

#[test]
fn temporary_files_are_limited() {
    let process = Process::start_with(directory(), &["--query-mb", "24"]);
    let mut session = Raw::session(process.sql);
    let rows = "select n, n || repeat('x', 1000) v from generate_series(1, 20000) n";
    done(&session.query(&format!("create table t as {rows}")));
    let sort = format!("select count(v) from ({rows} order by 2 offset 0) t");
    for spilling in [&sort, "update t set v = t.v || 'y' from t u where u.n = t.n"] {
        done(&session.query("set temp_file_limit = '1MB'"));
        assert_eq!(state(&session.query(spilling)), "53400", "{spilling}");
        done(&session.query(&format!("set temp_file_limit = '80MB'; {spilling}")));
    }
}

#[test]
fn limits_hold_on_all_nodes_and_at_their_shards() {
    let cluster = Cluster::start(3);
    let [first, second, third] = [0, 1, 2].map(|at| cluster.nodes[at].sql);
    let mut admin = Raw::session(first);
    done(&admin.query("create role a login; create role b login"));
    done(&admin.query("create database one connection limit 1"));
    assert_eq!(ask(&mut admin, "select datconnlimit from pg_database where datname = 'one'"), "1");
    let mut only = begin_login(second, "a", "one");
    done(&only.until_ready());
    assert_eq!(state(&begin_login(third, "b", "one").until_end()), "53300");
    done(&begin_login(third, "postgres", "one").until_ready());
    done(&admin.query("alter database one connection limit -1"));
    done(&begin_login(third, "b", "one").until_ready());

    done(
        &admin
            .query("create table t (n int primary key) with (shards = 6); insert into t select generate_series(1, 60)"),
    );
    done(&admin.query("grant select on t to a; alter role a set sharddb.memory_limit = '16MB'"));
    let filtered = "select count(*) from t where repeat('x', 8000000 + n) = ''";
    assert_eq!(state(&login(third, "a").query(filtered)), "53200");
    assert_eq!(ask(&mut Raw::session(third), filtered), "0");
}
