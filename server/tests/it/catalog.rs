//! The catalog over many changes.

use bytes::Bytes;

use crate::{
    cluster,
    process::Process,
    protocol::server::value,
    raw::{Raw, message, tags, text},
    reclaim::{self, connect, serve, table},
    transactions::Fixture,
};

/// More than there are notes on changes.
const CHANGES: usize = 300;

#[test]
fn the_catalog_can_be_changed_any_number_of_times() {
    let process = Process::start();
    let mut session = Raw::session(process.sql);
    for number in 0..CHANGES {
        session.send(&message(b'Q', &text(&format!("COMMENT ON SCHEMA public IS 'change {number}'"))));
        assert_eq!(tags(&session.until_ready()), "CZ", "change {number}");
    }
    // Whoever opens the catalog changes it, too.
    Raw::session(process.restart().sql);
}

/// Runs statements, which must not fail, and answers the first value that they show.
fn run(session: &mut Raw, sql: &str) -> String {
    let answers = session.query(sql);
    assert!(!tags(&answers).contains('E'), "{sql}: {:?}", answers.iter().find_map(|answer| answer.field(b'M')));
    value(&answers).unwrap_or_default()
}

fn shards(session: &mut Raw) -> usize {
    run(session, "SELECT count(*) FROM sharddb.shards").parse().expect("a number")
}

fn spread(name: &str, shards: usize) -> String {
    format!("CREATE TABLE {name} (k int PRIMARY KEY) WITH (shards = {shards})")
}

#[test]
fn new_tables_take_the_shards_of_dropped_ones() {
    let process = Process::start();
    let session = &mut Raw::session(process.sql);
    run(session, &spread("old", 3));
    run(session, "INSERT INTO old SELECT generate_series(1, 100)");
    let first = shards(session);
    run(session, "DROP TABLE old");
    run(session, &format!("BEGIN; {}; ROLLBACK", spread("never", 3)));
    run(session, &spread("new", 3));
    run(session, "INSERT INTO new VALUES (7)");
    assert_eq!(shards(session), first);
    assert_eq!(run(session, "SELECT sum(k) FROM new"), "7", "the rows that were there are not its own");
}

#[test]
fn shards_that_a_table_has_or_may_have_are_not_taken() {
    let process = Process::start();
    let session = &mut Raw::session(process.sql);
    run(session, "SET sharddb.share_shards = off");
    run(session, &spread("kept", 2));
    let mut known = shards(session);
    let mut makes_more = |sql: &str| {
        run(session, sql);
        let before = std::mem::replace(&mut known, shards(session));
        assert!(known > before, "{sql}");
    };
    makes_more(&spread("second", 2));
    makes_more(&format!("BEGIN; DROP TABLE kept; {}; COMMIT", spread("third", 2)));
    makes_more(&format!("BEGIN; {}; PREPARE TRANSACTION 'waits'", spread("prepared", 3)));
    makes_more(&spread("fourth", 3));
    makes_more("CREATE TABLE single (k int PRIMARY KEY) WITH (shards = 4, replication_factor = 1)");
    makes_more(&format!("DROP TABLE single; COMMIT; {}", spread("fifth", 4)));
}

#[test]
fn a_shard_that_ends_before_a_table_is_not_named_after_it() {
    reclaim::run(async {
        let fixture = Fixture::new().await;
        let (engine, server) = serve(&fixture).await;
        let client = connect(&server).await;
        client.batch_execute("CREATE TABLE t (k int PRIMARY KEY)").await.expect("a table");
        let start = table(&engine, "t").await.storage_id.to_be_bytes();
        let borders = [&start[..3], &start[..]].map(Bytes::copy_from_slice);
        fixture.client().split_at(&borders).await.expect("the shard is cut");
        for view in ["shards", "replica_checksums"] {
            let named = format!("SELECT count(*) FROM sharddb.{view} WHERE table_name = 't'");
            assert_eq!(cluster::value(&client, &named).await, "1", "{view}");
        }
    });
}
