//! An Execute that no Sync follows at once.

use super::server::{Server, ask, completed, done, state, value};
use crate::raw::{bind, execute, message, parse, run, sync, tags};

#[test]
fn the_first_statement_may_need_a_transaction_of_its_own() {
    let server = Server::start();
    let mut raw = server.with_table(0);
    let table = &server.table;
    let (index, flush) = (run(&format!("create index concurrently on {table} (name)")), message(b'H', b""));
    assert_eq!(completed(&raw.batch(&[&index, &flush])), ["CREATE INDEX"]);
    assert_eq!(completed(&raw.batch(&[&run("discard all"), &index])), ["DISCARD ALL", "CREATE INDEX"]);
    // Behind another statement it would commit that one, too.
    assert_eq!(state(&raw.batch(&[&run(&format!("insert into {table} values (1)")), &index])), "25001");
    assert_eq!(server.count(), "0");
}

#[test]
fn the_first_statement_may_commit_and_leaves_its_last_transaction_to_the_sync() {
    let server = Server::start();
    let mut raw = server.with_table(0);
    let table = &server.table;
    let both = |id: i32| {
        run(&format!(
            "do $$ begin insert into {table} values ({id}); commit; insert into {table} values (-{id}); end $$"
        ))
    };
    done(&raw.batch(&[&both(1), &message(b'H', b"")]));
    assert_eq!(server.count(), "2");
    assert_eq!(state(&raw.batch(&[&both(2), &run("select 1 / 0")])), "22012");
    assert_eq!(server.count(), "3");
    assert_eq!(state(&raw.batch(&[&run("select 1"), &both(3)])), "2D000");
    assert_eq!(server.count(), "3");
}

fn inserts(server: &Server, ids: impl IntoIterator<Item = i32>) -> Vec<u8> {
    ids.into_iter().flat_map(|id| run(&format!("insert into {} values ({id})", server.table))).collect()
}

#[test]
fn an_insert_fails_in_its_place_whatever_follows() {
    let server = Server::start();
    let mut raw = server.with_table(1);
    let later = [
        run("select 1"),
        run("select 1 / 0"),
        run("selec"),
        parse("s", "select 1", &[]),
        message(b'H', b""),
        Vec::new(),
    ];
    for later in later {
        let answers = raw.batch(&[&inserts(&server, [2, 3, 1, 4, 2]), &later]);
        assert_eq!((tags(&answers).as_str(), state(&answers).as_str()), ("12C12C12EZ", "23505"));
        assert_eq!(server.count(), "1");
    }
    assert_eq!(state(&raw.batch(&[&bind("", "s", &[])])), "26000", "the Parse was skipped");
    assert_eq!(tags(&raw.batch(&[&inserts(&server, [2, 3]), &run("selec")])), "12C12CEZ");
}

#[test]
fn an_insert_fails_in_its_place_in_a_string_of_statements() {
    let server = Server::start();
    let mut raw = server.with_table(0);
    let insert = format!("insert into {} values", server.table);
    let mut answers = |sql: &str| tags(&raw.query(&sql.replace('+', &insert)));
    assert_eq!(answers("+ (1); + (2)"), "CCZ");
    assert_eq!(answers("+ (3); + (2); + (4); commit"), "CEZ");
    assert_eq!(answers("+ (2); + (1 / 0)"), "EZ");
    assert_eq!(answers("begin; + (5); savepoint s; + (6); + (6); select 1"), "CCCCEZ");
    assert_eq!(answers("rollback to s; commit"), "CCZ");
    assert_eq!(server.count(), "3");
}

#[test]
fn after_a_failure_the_unnamed_statement_is_the_one_that_failed() {
    let server = Server::start();
    let mut raw = server.with_table(1);
    assert_eq!(state(&raw.batch(&[&inserts(&server, [1, 2])])), "23505");
    assert_eq!(state(&raw.batch(&[&bind("", "", &[]), &execute("", 0)])), "23505");
}

#[test]
fn a_long_pipeline_of_inserts_is_answered_up_to_its_failure() {
    let server = Server::start();
    let mut raw = server.with_table(0);
    let answers = raw.batch(&[&inserts(&server, (1..=1500).chain([7, 2000]))]);
    assert_eq!((completed(&answers).len(), state(&answers).as_str()), (1500, "23505"));
    let count = run(&format!("select count(*) from {}", server.table));
    assert_eq!(value(&raw.batch(&[&inserts(&server, 1..=1500), &count])).as_deref(), Some("1500"));
}

#[test]
fn an_insert_that_waits_holds_back_no_earlier_batch_and_times_out_in_its_place() {
    let server = Server::start();
    let (mut raw, mut other) = (server.with_table(0), server.session());
    ask(&mut other, &format!("begin; insert into {} values (4)", server.table));
    raw.send(&[inserts(&server, [1, 2]), sync(), inserts(&server, [3, 4, 5]), sync()].concat());
    assert_eq!(tags(&raw.until_ready()), "12C12CZ");
    ask(&mut other, "rollback");
    assert_eq!(tags(&raw.until_ready()), "12C12C12CZ");

    ask(&mut other, &format!("begin; insert into {} values (7)", server.table));
    ask(&mut raw, "set lock_timeout = 10");
    let answers = raw.batch(&[&inserts(&server, [6, 7, 8])]);
    assert_eq!((tags(&answers).as_str(), state(&answers).as_str()), ("12C12EZ", "55P03"));
    ask(&mut other, "rollback");
    assert_eq!(server.count(), "5");
}
