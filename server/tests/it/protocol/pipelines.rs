//! An Execute that no Sync follows at once.

use super::server::{Server, completed, done, state};
use crate::raw::{message, run};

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
