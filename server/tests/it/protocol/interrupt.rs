//! Cancel requests, clients that vanish, timeouts.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use super::server::{Server, completed, done, state, status, value};
use crate::{
    process::Process,
    raw::{Answer, Raw, message, startup, text},
};

const CANCEL: u32 = (1234 << 16) | 5678;

/// A session with the key by which others cancel what it runs.
fn with_key(server: &Server) -> (Raw, Vec<u8>) {
    let mut raw = Raw::connect(server.address());
    raw.send(&startup(3 << 16, b"user\0postgres\0\0"));
    let key = raw.until_ready().into_iter().find(|answer: &Answer| answer.tag == b'K').expect("a key");
    (raw, key.body)
}

fn cancel(server: &Server, key: &[u8]) {
    let mut request = Raw::connect(server.address());
    request.send(&startup(CANCEL, key));
    assert_eq!(request.until_end(), []);
}

/// Cancels until there is an answer: a request may come before the statement has begun, and then it means nothing.
fn cancelled(server: &Server, key: &[u8], raw: &mut Raw) -> Vec<Answer> {
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                cancel(server, key);
                std::thread::yield_now();
            }
        });
        let answers = raw.until_ready();
        stop.store(true, Ordering::Relaxed);
        answers
    })
}

fn send_query(raw: &mut Raw, sql: &str) {
    raw.send(&message(b'Q', &text(sql)));
}

#[test]
fn a_running_statement_can_be_cancelled() {
    let server = Server::start();
    let (mut raw, key) = with_key(&server);
    let mut wrong = key.clone();
    wrong[7] ^= 1;
    done(&raw.query("begin"));
    send_query(&mut raw, "select pg_sleep(100)");
    cancel(&server, &wrong);
    let answers = cancelled(&server, &key, &mut raw);
    assert_eq!((state(&answers).as_str(), status(&answers)), ("57014", 'E'));
    done(&raw.query("rollback"));
    cancel(&server, &key);
    done(&raw.query("select 1"));
}

/// Time for a statement to get into the middle of its work.
const BEGINNING: Duration = Duration::from_millis(100);

#[test]
fn a_statement_can_be_cancelled_whatever_it_does() {
    let server = Server::start();
    let mut holder = server.with_table(2000);
    let table = &server.table;
    done(&holder.query(&format!("begin; update {table} set name = 'held' where id = 1")));
    let (mut raw, key) = with_key(&server);
    let many = "generate_series(1, 1000000000) n";
    for statement in [
        format!("select count(*) from {table}, {many} where md5(name || n) = ''"),
        format!("select name, n from {table}, {many}"),
        format!("select n from {many} order by md5(n::text)"),
        format!(
            "select count(*) from {table} a join {table} b on a.id % 2 = b.id % 2 join {table} c on c.id % 2 = b.id % 2"
        ),
        format!("select count(*) from {table} a, {table} b, {table} c where a.name < b.name and b.name < c.name"),
        format!("select count(*) from (select n % 1000000, count(*) from {many} group by 1) s"),
        format!("select count(*) from {many} where (select count(*) from {table} where id < n) < 0"),
        format!("select sum(n) over (order by n) from {many}"),
        "do $$ begin loop end loop; end $$".to_owned(),
        format!("do $$ begin loop perform count(*) from {table}; end loop; end $$"),
        "select repeat('ab', 50000) ~ '(a|b|ab)*c(?=d)'".to_owned(),
        format!("insert into {table} select n + 10000, 'new' from {many}"),
        format!("create table {table}_copy as select n from {many}"),
        format!("copy (select n from {many}) to stdout"),
        format!("update {table} set name = 'x' where id = 1"),
        format!("select * from {table} where id = 1 for update"),
    ] {
        send_query(&mut raw, &statement);
        std::thread::sleep(BEGINNING);
        assert_eq!(state(&cancelled(&server, &key, &mut raw)), "57014", "{statement}");
    }
    done(&holder.query("rollback"));
    assert_eq!(server.count(), "2000");
}

/// Each of these compares every row with every other one within a single batch, and never has to wait for a shard.
#[test]
fn checks_of_constraints_obey_cancel_and_statement_timeout() {
    let server = Server::start();
    let (mut raw, key) = with_key(&server);
    let table = &server.table;
    let boxes = "select n, int4range(0, 9), int4range(n, n + 1) from generate_series(1, 4000) n";
    let apart = "exclude using gist (a with &&, b with &&)";
    done(&raw.query(&format!(
        "create table {table}_apart (id int primary key, a int4range, b int4range, {apart});
         create table {table}_late (id int primary key, a int4range, b int4range, {apart} deferrable);
         create table {table}_boxes (id, a, b) as {boxes};
         create table {table}_parents (id int primary key);
         insert into {table}_parents select generate_series(0, 4000);
         create table {table}_children (parent int references {table}_parents);
         insert into {table}_children select 0 from generate_series(1, 4000)"
    )));
    for statement in [
        format!("insert into {table}_apart {boxes}"),
        format!("insert into {table}_apart {boxes} on conflict do nothing"),
        format!("insert into {table}_late {boxes}"),
        format!("alter table {table}_boxes add {apart}"),
        format!("delete from {table}_parents where id > 0"),
    ] {
        done(&raw.query("set statement_timeout = '100ms'"));
        assert_eq!(state(&raw.query(&statement)), "57014", "{statement}");
        done(&raw.query("reset statement_timeout"));
        send_query(&mut raw, &statement);
        std::thread::sleep(BEGINNING);
        assert_eq!(state(&cancelled(&server, &key, &mut raw)), "57014", "{statement}");
    }
}

#[test]
fn statement_timeout_ends_a_statement() {
    let server = Server::start();
    let mut raw = server.session();
    done(&raw.query("set statement_timeout = '20ms'"));
    for busy in [
        "select pg_sleep(100)",
        "select count(*) from generate_series(1, 100000000000)",
        "with recursive r (n) as (select 1 union all select n from r) select count(*) from r",
        "do $$ begin loop perform 1; end loop; end $$",
    ] {
        assert_eq!(state(&raw.query(busy)), "57014", "{busy}");
    }
}

#[test]
fn an_index_that_is_being_made_can_be_given_up() {
    let server = Server::start();
    let mut raw = server.with_table(30_000);
    done(&raw.query("set statement_timeout = '30ms'"));
    let make = format!("create index on {} (md5(name), id, md5(md5(name)))", server.table);
    assert_eq!(state(&raw.query(&make)), "57014");
}

#[test]
fn statement_timeout_ends_a_change_of_many_rows() {
    let server = Server::start();
    let mut raw = server.with_table(10_000);
    done(&raw.query("set statement_timeout = '20ms'"));
    let (table, costly) = (&server.table, "md5(repeat(name, 2000))");
    for change in [format!("update {table} set name = {costly}"), format!("delete from {table} where {costly} = ''")] {
        assert_eq!(state(&raw.query(&change)), "57014", "{change}");
    }
}

#[test]
fn a_large_insert_that_is_cancelled_leaves_nothing_in_the_way() {
    let server = Server::start();
    let mut raw = server.with_table(0);
    let table = &server.table;
    let endless = format!("insert into {table} (id, name) select generate_series(1, 2000000000), repeat('x', 4000)");
    done(&raw.query("set statement_timeout = '3s'"));
    assert_eq!(state(&raw.query(&endless)), "57014");
    done(&raw.query(&format!("reset statement_timeout; insert into {table} (id, name) values (1, 'again')")));
    assert_eq!(value(&raw.query(&format!("select string_agg(name, '') from {table}"))).as_deref(), Some("again"));
}

#[test]
fn a_client_that_vanishes_frees_its_locks() {
    let server = Server::start();
    let mut raw = server.with_table(2);
    let update = format!("update {} set name = 'x' where id = 1", server.table);

    // Idle in a block.
    let mut holder = server.session();
    done(&holder.query(&format!("begin; {update}")));
    send_query(&mut raw, &update);
    drop(holder);
    assert_eq!(completed(&raw.until_ready()), ["UPDATE 1"]);

    // Running a statement, which PostgreSQL would finish first.
    if server.is_oracle() {
        return;
    }
    let mut holder = server.session();
    done(&holder.query(&format!("begin; {update}")));
    send_query(&mut holder, "select pg_sleep(1000)");
    send_query(&mut raw, &update);
    drop(holder);
    assert_eq!(completed(&raw.until_ready()), ["UPDATE 1"]);
}

#[test]
fn a_client_that_vanishes_while_it_waits_for_a_lock_does_not_get_it() {
    let server = Server::start();
    let mut holder = server.with_table(2);
    if server.is_oracle() {
        return;
    }
    let table = &server.table;
    done(&holder.query(&format!("begin; update {table} set name = 'x' where id = 1")));
    let mut waiter = server.session();
    done(&waiter.query(&format!("begin; update {table} set name = 'x' where id = 2")));
    send_query(&mut waiter, &format!("update {table} set name = 'y' where id = 1"));
    drop(waiter);
    // The waiter's own lock is free although what it waited for is not.
    let mut other = server.session();
    assert_eq!(completed(&other.query(&format!("update {table} set name = 'z' where id = 2"))), ["UPDATE 1"]);
    done(&holder.query("commit"));
    assert_eq!(completed(&other.query(&format!("update {table} set name = 'z' where name = 'x'"))), ["UPDATE 1"]);
}

#[test]
fn idle_sessions_end_when_told_so() {
    let server = Server::start();
    let mut raw = server.session();
    done(&raw.query("set idle_in_transaction_session_timeout = '20ms'"));
    done(&raw.query("begin"));
    assert_eq!(raw.until_end()[0].error(), ("FATAL".to_owned(), "25P03".to_owned()));
    let mut raw = server.session();
    done(&raw.query("set idle_session_timeout = '20ms'"));
    assert_eq!(raw.until_end()[0].error(), ("FATAL".to_owned(), "57P05".to_owned()));
}

#[test]
fn a_session_can_end_another() {
    let server = Server::start();
    let (mut raw, key) = with_key(&server);
    let pid = i32::from_be_bytes(key[..4].try_into().expect("four bytes"));
    done(&raw.query("begin"));
    done(&server.session().query(&format!("select pg_terminate_backend({pid})")));
    assert_eq!(raw.until_end()[0].error(), ("FATAL".to_owned(), "57P01".to_owned()));
}

#[test]
fn a_session_that_ends_itself_gets_no_answer() {
    let server = Server::start();
    let mut raw = server.session();
    raw.send(&message(b'Q', &text("select pg_terminate_backend(pg_backend_pid())")));
    let answers = raw.until_end();
    assert!(answers.iter().all(|answer| answer.tag != b'D'));
    assert_eq!(answers.last().expect("an answer").error(), ("FATAL".to_owned(), "57P01".to_owned()));
}

#[test]
fn temporary_tables_end_with_their_session() {
    let server = Server::start();
    let mut raw = server.session();
    // Its type makes it known to other sessions.
    done(&raw.query("create domain shared as int4; create temp table mine (a shared); insert into mine values (1)"));
    let left = "select count(*) from pg_class where relname = 'mine'";
    let mut other = server.session();
    assert_eq!(value(&other.query(left)).as_deref(), Some("1"));
    assert_eq!(state(&other.query("select * from mine")), "42P01");
    let schema = value(&other.query("select relnamespace::regnamespace::text from pg_class where relname = 'mine'"));
    let foreign = format!("select * from {}.mine", schema.expect("a schema"));
    if !server.is_oracle() {
        assert_eq!(state(&other.query(&foreign)), "0A000");
    }
    drop(raw);
    while value(&other.query(left)).as_deref() != Some("0") {
        std::thread::yield_now();
    }
}

#[test]
fn temporary_tables_of_killed_sessions_are_gone_after_the_restart() {
    let process = Process::start();
    let mut raw = Raw::session(process.sql);
    done(&raw.query("create domain shared as int4; create temp table mine (a shared); insert into mine values (1)"));
    process.signal("KILL");
    let (_, directory) = process.wait();
    let process = Process::start_with(directory, &[]);
    let answers = Raw::session(process.sql).query("select count(*) from pg_namespace where nspname like 'pg_temp%'");
    assert_eq!(value(&answers).as_deref(), Some("0"));
}
