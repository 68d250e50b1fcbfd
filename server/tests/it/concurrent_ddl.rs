//! DDL of several sessions at once, on different nodes.

use std::net::SocketAddr;

use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};

use crate::{
    cluster::{Cluster, eventually, metric},
    process::Process,
    protocol::server::{ask, done, state, value},
    raw::{Raw, message, text},
};

const TRANSACTIONS: usize = 80;

/// `#` and `@` become one of few digits, so that sessions meet.
const STATEMENTS: [&str; 19] = [
    "create table if not exists t# (id int primary key, a int)",
    "create table if not exists s@.t# (id int primary key, e e@, d int default f#())",
    "drop table if exists t# cascade",
    "create or replace view v# as select id, a from t@",
    "drop view if exists v#",
    "alter table t# add column if not exists a int",
    "alter table t# drop column a cascade",
    "alter table t# alter a set default f@()",
    "alter table t# add foreign key (a) references t@ not valid",
    "create index if not exists i# on t@ (a)",
    "create or replace function f#() returns int language sql as 'select 1'",
    "drop function if exists f# cascade",
    "create type e# as enum ('x')",
    "drop type if exists e# cascade",
    "create schema if not exists s#",
    "drop schema if exists s# cascade",
    "insert into t# (id) values (@) on conflict do nothing",
    "select * from v#",
    "create temp table work (n int) on commit drop",
];

/// Each counts objects that refer to a missing one, or share a name.
const BROKEN: [&str; 6] = [
    "select count(*) from pg_class c where not exists (select from pg_namespace where oid = c.relnamespace)",
    "select count(*) from pg_attribute where attrelid > 16383 and attnum > 0 and not attisdropped \
     and not exists (select from pg_type where oid = atttypid)",
    "select count(*) from pg_constraint where contype = 'f' and not exists (select from pg_class where oid = confrelid)",
    "select count(*) from (select from pg_class group by relnamespace, relname having count(*) > 1) twice",
    "select count(*) from (select from pg_proc where oid > 16383 group by proname having count(*) > 1) twice",
    "select count(*) from pg_attrdef where to_regproc(substring(pg_get_expr(adbin, adrelid) from 'f\\d')) is null",
];

fn change_at_random(address: SocketAddr, seed: u64, errors: &[&str]) {
    let (mut session, mut random) = (Raw::session(address), StdRng::seed_from_u64(seed));
    for _ in 0..TRANSACTIONS {
        let mut transaction = String::new();
        for _ in 0..random.random_range(1..4) {
            let [one, other] = [(); 2].map(|()| random.random_range(0..3).to_string());
            let statement = STATEMENTS.choose(&mut random).expect("a statement");
            transaction += &format!("{};", statement.replace('#', &one).replace('@', &other));
        }
        let answers = session.query(&transaction);
        if answers.iter().any(|answer| answer.tag == b'E') {
            // Objects may be missing or there already, and transactions of several statements may deadlock.
            let state = state(&answers);
            let is_expected = ["42", "23", "3F", "40P01"].iter().chain(errors).any(|class| state.starts_with(class));
            assert!(
                is_expected,
                "{transaction} {:?}",
                answers.iter().find_map(|answer| answer.field(b'M').filter(|_| answer.tag == b'E'))
            );
        }
    }
}

fn check_random_ddl(addresses: &[SocketAddr], rounds: u64, errors: &[&str]) {
    let mut session = Raw::session(addresses[0]);
    for round in 0..rounds {
        std::thread::scope(|scope| {
            for (seed, address) in (round * 6..).zip(addresses.iter().cycle().take(6)) {
                scope.spawn(move || change_at_random(*address, seed, errors));
            }
        });
        for broken in BROKEN {
            assert_eq!(ask(&mut session, broken), "0", "{broken}");
        }
        let views = "select string_agg('table ' || viewname, ';') from pg_views where schemaname = 'public'";
        let views = ask(&mut session, views);
        done(&session.query(&views));
    }
}

#[test]
fn random_ddl_never_fails_to_serialize_on_one_node() {
    let process = Process::start();
    check_random_ddl(&[process.sql], 4, &[]);
}

/// Locks can be lost when the system range gets another leader.
#[test]
fn random_ddl_leaves_a_consistent_catalog_in_a_cluster() {
    let cluster = Cluster::start(3);
    check_random_ddl(&[0, 1, 2].map(|at| cluster.nodes[at].sql), 2, &["40001"]);
}

#[test]
fn objects_that_swap_their_names_in_one_transaction_keep_them() {
    let process = Process::start();
    let mut session = Raw::session(process.sql);
    done(&session.query("create table one (n int); create table two (n int)"));
    let kinds = [
        ("table", "regclass", ["()"; 2]),
        ("index", "regclass", ["on one (n)", "on two (n)"]),
        ("type", "regtype", ["as enum ()"; 2]),
        ("schema", "regnamespace", [""; 2]),
        ("role", "regrole", [""; 2]),
    ];
    for (kind, cast, [first, second]) in kinds {
        done(&session.query(&format!("create {kind} a {first}; create {kind} b {second}")));
        let oids = |one, other| format!("select '{one}'::{cast}::oid || ' ' || '{other}'::{cast}::oid");
        let before = ask(&mut session, &oids("a", "b"));
        done(
            &session
                .query(&format!("alter {kind} a rename to c; alter {kind} b rename to a; alter {kind} c rename to b")),
        );
        assert_eq!(ask(&mut session, &oids("b", "a")), before, "{kind}");
        done(&session.query(&format!("drop {kind} a, b")));
    }
}

#[test]
fn ddl_waits_for_readers_of_other_nodes_and_they_for_it() {
    let cluster = Cluster::start(3);
    let [mut early, mut changer, mut late] = [0, 1, 2].map(|at| Raw::session(cluster.nodes[at].sql));
    let mut watcher = Raw::session(cluster.nodes[0].sql);
    let mut await_waiters = |count: &str| {
        let waiters = "select count(*) from pg_locks where relation = 't'::regclass and not granted";
        eventually("they wait", || ask(&mut watcher, waiters) == count);
    };
    done(&changer.query("create table t (id int primary key, v int); insert into t values (1, 2)"));
    done(&early.query("begin; table t"));
    changer.send(&message(b'Q', &text("alter table t drop column id")));
    await_waiters("1");
    late.send(&message(b'Q', &text("table t")));
    await_waiters("2");
    assert_eq!(ask(&mut early, "update t set v = 3 returning id"), "1");
    done(&early.query("commit"));
    done(&changer.until_ready());
    assert_eq!(value(&late.until_ready()).as_deref(), Some("3"));
}

/// To other nodes, a locker that has given up looks like one whose request is still on its way to the queue.
#[test]
fn the_fast_path_stays_closed_until_a_locker_without_a_grant_has_ended() {
    let cluster = Cluster::start(3);
    let [mut early, mut locker, mut late] = [0, 1, 2].map(|at| Raw::session(cluster.nodes[at].sql));
    let mut is_open = || {
        done(&late.query("begin; table t"));
        let is_fast = cluster.nodes.iter().all(|node| metric(node, "sharddb_locked_keys") == 0);
        done(&late.query("commit"));
        is_fast
    };
    done(&early.query("create table t ()"));
    done(&early.query("begin; table t"));
    assert_eq!(state(&locker.query("begin; set local lock_timeout = '1s'; savepoint s; lock t")), "55P03");
    done(&locker.query("rollback to s"));
    done(&early.query("commit"));
    // Longer than the pause between a node's questions about the locker.
    for _ in 0..15 {
        assert!(!is_open());
        std::thread::sleep(std::time::Duration::from_millis(100));
    }
    done(&locker.query("commit"));
    eventually("it reopens", is_open);
}

#[test]
fn two_upgrades_of_fast_path_locks_deadlock() {
    let process = Process::start();
    let [mut writer, mut reader, mut watcher] = [(); 3].map(|()| Raw::session(process.sql));
    done(&writer.query("create table t (id int)"));
    done(&writer.query("begin; insert into t values (1)"));
    done(&reader.query("begin; table t"));
    reader.send(&message(b'Q', &text("lock t")));
    eventually("it waits", || ask(&mut watcher, "select count(*) from pg_locks where not granted") == "1");
    writer.send(&message(b'Q', &text("lock t")));
    assert_eq!(deadlocked([&mut writer, &mut reader]), 1);
}

#[test]
fn strong_lockers_that_come_together_are_seen_to_wait_for_a_fast_path_lock() {
    let cluster = Cluster::start(3);
    let [mut reader, mut one, mut other] = [0, 1, 2].map(|at| Raw::session(cluster.nodes[at].sql));
    done(&reader.query("create table held ()"));
    // A new table each time, whose fast path nobody has closed.
    for round in 0..12 {
        done(&reader.query(&format!("create table t{round} ()")));
        done(&reader.query(&format!("begin; table t{round}")));
        done(&one.query("begin; lock held"));
        other.send(&message(b'Q', &text(&format!("begin; lock t{round}; commit"))));
        one.send(&message(b'Q', &text(&format!("lock t{round}; commit"))));
        reader.send(&message(b'Q', &text("table held; commit")));
        assert!(deadlocked([&mut reader, &mut one, &mut other]) >= 1);
    }
}

/// Awaits an answer in each session and ends its transaction. Answers how many have met a deadlock.
fn deadlocked<const N: usize>(mut sessions: [&mut Raw; N]) -> usize {
    let answers = sessions.each_mut().map(|session| session.until_ready());
    sessions.into_iter().for_each(|session| done(&session.query("rollback")));
    let failed = answers.iter().filter(|answers| answers.iter().any(|answer| answer.tag == b'E'));
    failed.inspect(|answers| assert_eq!(state(answers), "40P01")).count()
}

#[test]
fn writers_that_wait_for_a_prepared_replacement_write_the_new_table() {
    let cluster = Cluster::start(3);
    let mut changer = Raw::session(cluster.nodes[0].sql);
    let mut writers = [0, 1, 2].map(|at| Raw::session(cluster.nodes[at].sql));
    done(&changer.query("create table t (n int)"));
    for _ in 0..5 {
        done(&changer.query("begin; drop table t; create table t (n real); prepare transaction 'swap'"));
        writers.iter_mut().for_each(|writer| writer.send(&message(b'Q', &text("insert into t values (1)"))));
        eventually("they wait", || ask(&mut changer, "select count(*) from pg_locks where not granted") == "3");
        done(&changer.query("commit prepared 'swap'"));
        writers.iter_mut().for_each(|writer| done(&writer.until_ready()));
        assert_eq!(ask(&mut changer, "select count(*) from t"), "3");
    }
}

#[test]
fn sessions_that_create_the_same_objects_all_succeed() {
    let cluster = Cluster::start(3);
    let create = "do $$ begin create schema if not exists s; create table if not exists s.t (id serial primary key); \
                  create or replace function s.f() returns int language sql as 'select 1'; insert into s.t default values; end $$";
    std::thread::scope(|scope| {
        for node in cluster.nodes.iter().cycle().take(9) {
            let address = node.sql;
            scope.spawn(move || done(&Raw::session(address).query(create)));
        }
    });
    assert_eq!(ask(&mut Raw::session(cluster.nodes[0].sql), "select count(*) from s.t"), "9");
}

#[test]
fn a_replacement_that_changes_nothing_still_locks_its_object() {
    let process = Process::start();
    let [mut replacer, mut dropper] = [(); 2].map(|()| Raw::session(process.sql));
    done(&dropper.query("set lock_timeout = 50"));
    for (replace, drop) in [
        ("create or replace function f() returns int language sql as 'select 1'", "drop function f"),
        ("create or replace view v as select 1", "drop view v"),
    ] {
        done(&replacer.query(replace));
        done(&replacer.query(&format!("begin; {replace}")));
        assert_eq!(state(&dropper.query(drop)), "55P03", "{drop}");
        done(&replacer.query("commit"));
        done(&dropper.query(drop));
    }
}

#[test]
fn ddl_that_waited_does_not_refer_to_what_was_dropped_meanwhile() {
    let process = Process::start();
    let [mut holder, mut changer, mut dropper] = [(); 3].map(|()| Raw::session(process.sql));
    done(&dropper.query("create table t (id int)"));
    let function = "create function f() returns int language sql as 'select 1'";
    for (create, change, drop, expected) in [
        ("create type e as enum ('x')", "alter table t add a e", "drop type e", "42704"),
        ("create domain d as int", "select 1; alter table t add a d[]", "drop domain d", "42704"),
        ("create table r (n int)", "alter table t add a r", "drop table r", "42704"),
        (function, "alter table t alter id set default f()", "drop function f", "42883"),
    ] {
        done(&dropper.query(create));
        done(&holder.query("begin; table t"));
        changer.send(&message(b'Q', &text(change)));
        eventually("it waits", || ask(&mut dropper, "select count(*) from pg_locks where not granted") == "1");
        done(&dropper.query(drop));
        done(&holder.query("commit"));
        assert_eq!(state(&changer.until_ready()), expected, "{change}");
    }
}

#[test]
fn ddl_beside_a_copy_waits_for_it_or_leaves_it_alone() {
    let process = Process::start();
    let [mut copier, mut changer] = [(); 2].map(|()| Raw::session(process.sql));
    done(&changer.query(
        "create table parent (id int primary key, note text); insert into parent values (1);
         create table plain (id int unique references parent); create table heir () inherits (plain);
         create table child (id int references plain (id));
         create table whole (id int) partition by list (id); create table part partition of whole default;
         set lock_timeout = 50",
    ));
    for (target, changes, waits) in [
        ("plain", &["truncate heir", "create index on parent (note)", "create index on child (id)"][..], false),
        ("whole", &["create index on part (id)", "truncate part"], true),
    ] {
        copier.send(&message(b'Q', &text(&format!("copy {target} from stdin"))));
        assert_eq!(copier.answer().map(|answer| answer.tag), Some(b'G'));
        for change in changes {
            let answers = changer.query(change);
            if waits { assert_eq!(state(&answers), "55P03", "{change}") } else { done(&answers) }
        }
        copier.send(&[message(b'd', b"1\n"), message(b'c', b"")].concat());
        done(&copier.until_ready());
        assert_eq!(ask(&mut changer, &format!("select count(*) from {target}")), "1");
    }
}

#[test]
fn ddl_fires_the_event_triggers_of_now_whatever_its_snapshot() {
    let process = Process::start();
    let [mut admin, mut before, mut between] = [(); 3].map(|()| Raw::session(process.sql));
    done(&before.query("begin isolation level repeatable read; select count(*) from pg_class"));
    done(&admin.query(
        "create table heard (tag text); \
         create function hear() returns event_trigger language plpgsql as 'begin insert into heard values (tg_tag); end'; \
         create event trigger hear on ddl_command_start execute function hear()",
    ));
    done(&between.query("begin isolation level repeatable read; select count(*) from pg_class"));
    done(&before.query("create schema heard_of; commit"));
    done(&admin.query("drop event trigger hear"));
    done(&between.query("create sequence unheard_of; commit"));
    assert_eq!(value(&admin.query("select string_agg(tag, ', ') from heard")).as_deref(), Some("CREATE SCHEMA"));
}

#[test]
fn a_split_does_not_fail_a_locking_reader_whose_table_was_indexed_meanwhile() {
    let process = Process::start();
    let [mut reader, mut other] = [(); 2].map(|()| Raw::session(process.sql));
    for (number, strength) in ["update", "no key update", "share", "key share"].into_iter().enumerate() {
        let table = format!("t{number}");
        done(&other.query(&format!("create table {table} (id int primary key, n int)")));
        done(&other.query(&format!("insert into {table} values (1, 0), (2, 0)")));
        done(&reader.query(&format!("begin; select * from {table} where id = 2 for {strength}")));
        done(&other.query(&format!("create index on {table} (n)")));
        done(&reader.query(&format!("update {table} set n = 7 where id = 2")));
        done(&other.query(&format!("alter table {table} split at values (2)")));
        done(&reader.query("commit"));
        assert_eq!(ask(&mut other, &format!("select id from {table} where n = 7")), "2", "for {strength}");
    }
}
