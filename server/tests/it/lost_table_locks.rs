//! A commit that rests on a table lock fails if anybody has written the table meanwhile, even if the lock has come back. A writer
//! that comes later meets its fence.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use kv::{Client, Error, NewKey, Txn, TxnOptions};
use proto::kv::{Span, TableStep, WaitPolicy, request};

use crate::{
    cluster::error,
    parallel_commit::{Fate, RuledClient},
    reclaim::{connect, run, serve},
    transactions::{Fixture, UPDATE},
};

const TABLE: Bytes = Bytes::from_static(b"tab1");
const ROW: Bytes = Bytes::from_static(b"tab1\0\0\0\x01row");
const ENTRY: Bytes = Bytes::from_static(b"tab1\0\0\0\x02entry");
const ELSEWHERE: Bytes = Bytes::from_static(b"tab2\0\0\0\x01row");

#[derive(Clone, Copy, Debug)]
enum Lock {
    Exclusive,
    Share,
}

impl Lock {
    async fn take(self, txn: &mut Txn) {
        let spans = [Span { start: TABLE, end: proto::after_prefix(&TABLE) }];
        match self {
            Self::Exclusive => txn.lock_table_exclusively(&spans, WaitPolicy::Block, 0).await,
            Self::Share => txn.freeze_table(&spans, WaitPolicy::Block, 0).await,
        }
        .expect("the table is locked");
    }
}

async fn writing(client: &Client, key: Bytes, value: Option<&'static str>) -> Txn {
    let mut txn = client.begin(TxnOptions::default());
    txn.lock(std::slice::from_ref(&key), UPDATE).await.expect("the key is locked");
    match value {
        Some(value) => txn.put(key, value.into()),
        None => txn.delete(key),
    }
    txn
}

/// Commits a transaction whose lock was gone while something else happened.
async fn commit_after_gap(client: &Client, lock: Lock, meanwhile: impl AsyncFnOnce()) -> Result<(), Error> {
    let mut migration = writing(client, ELSEWHERE, Some("made of the rows")).await;
    lock.take(&mut migration).await;
    migration.start_statement();
    migration.get(&[ROW]).await.expect("the table is read");
    client.release(migration.id(), &TABLE).await.expect("the lock is lost");
    meanwhile().await;
    lock.take(&mut migration).await;
    migration.commit().await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_was_written_or_deleted_while_the_lock_was_gone_fails_the_commit() {
    let fixture = Fixture::new().await;
    let client = fixture.client();
    for lock in [Lock::Exclusive, Lock::Share] {
        for value in [Some("inserted"), Some("updated"), None] {
            let write = async || {
                writing(client, ROW, value).await.commit().await.expect("nothing keeps it out");
            };
            let outcome = commit_after_gap(client, lock, write).await;
            assert!(matches!(outcome, Err(Error::LockLost)), "{lock:?} {value:?}: {outcome:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gap_in_which_no_row_was_written_does_no_harm() {
    let fixture = Fixture::new().await;
    let client = fixture.client();
    writing(client, ROW, Some("before")).await.commit().await.expect("a row");
    for lock in [Lock::Exclusive, Lock::Share] {
        let others = async || {
            client.split_at(&[ROW]).await.expect("a split");
            writing(client, ROW, Some("undone")).await.rollback().await;
            writing(client, ENTRY, Some("of an index")).await.commit().await.expect("an entry");
        };
        commit_after_gap(client, lock, others).await.expect("the rows are as they were");
    }
}

/// The writer's commit would take a part that is locked exclusively for a sign that its own lock was lost.
#[tokio::test(flavor = "multi_thread")]
async fn no_part_of_a_table_is_locked_exclusively_while_a_writer_is_in_another() {
    let fixture = Fixture::new().await;
    fixture.client().split_at(&[ENTRY]).await.expect("a split");
    let steps = Arc::new(Mutex::new(Vec::new()));
    let noted = Arc::clone(&steps);
    let note = move |body: &request::Body| {
        if let request::Body::LockTable(lock) = body {
            noted.lock().expect("no test panics here").push(lock.step());
        }
        Fate::Pass
    };
    let ruled = RuledClient::new(&fixture, note).await;
    let writer = writing(fixture.client(), ROW, Some("pending")).await;
    let mut migration = ruled.client.begin(TxnOptions::default());
    let spans = [Span { start: TABLE, end: proto::after_prefix(&TABLE) }];
    migration.lock_table_exclusively(&spans, WaitPolicy::Block, 1).await.expect_err("the writer is still there");
    let steps = steps.lock().expect("no test panics here").clone();
    assert!(steps.contains(&TableStep::Empty) && !steps.contains(&TableStep::Exclusive), "{steps:?}");
    writer.commit().await.expect("the writer is not harmed");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_intent_of_a_writer_that_has_lost_its_locks_fails_the_commit() {
    let fixture = Fixture::new().await;
    let client = fixture.client();
    let mut writer = writing(client, ROW, Some("pending")).await;
    writer.flush_from(1);
    writer.relieve().await.expect("the intent is written");
    client.release(writer.id(), &TABLE).await.expect("its lock on the table is lost");

    let mut migration = writing(client, ELSEWHERE, Some("made of the rows")).await;
    Lock::Exclusive.take(&mut migration).await;
    assert!(matches!(migration.commit().await, Err(Error::LockLost)));
    writer.commit().await.expect("the writer is not harmed");
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_the_transaction_has_loaded_do_not_count() {
    let fixture = Fixture::new().await;
    let mut migration = writing(fixture.client(), ELSEWHERE, Some("its descriptor")).await;
    Lock::Exclusive.take(&mut migration).await;
    let mut rows = [NewKey { key: ROW, value: "loaded".into(), guarded: false }];
    assert!(migration.load(&mut rows).await.expect("a load") && migration.settle_pipelined().await.expect("its end"));
    migration.commit().await.expect("nobody else has written");
}

/// Leaves on a table what a schema change does before it is decided: a new catalog version is announced, and is the fence.
async fn fence(client: &Client, table: Bytes) {
    let mut migration = writing(client, ELSEWHERE, Some("its descriptor")).await;
    let spans = [Span { end: proto::after_prefix(&table), start: table }];
    migration.lock_table_exclusively(&spans, WaitPolicy::Block, 0).await.expect("the table is locked");
    migration.fence_locked_tables(client.meta().bump_catalog().await.expect("a version"));
    migration.commit().await.expect("the fence stands");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_writer_that_has_lost_its_locks_meets_the_fence() {
    let fixture = Fixture::new().await;
    let client = fixture.client();
    let mut writer = writing(client, ROW, Some("as the table was")).await;
    client.release(writer.id(), &TABLE).await.expect("its lock on the table is lost");
    fence(client, TABLE).await;
    writer.flush_from(1);
    assert!(matches!(writer.relieve().await, Err(Error::StaleSchema { .. })));
}

#[test]
fn a_writer_that_has_heard_of_an_undecided_change_but_not_seen_it_meets_the_fence() {
    run(async {
        let fixture = Fixture::new().await;
        let (engine, server) = serve(&fixture).await;
        let session = connect(&server).await;
        session.batch_execute("CREATE TABLE t (k int PRIMARY KEY)").await.expect("a table");
        let storage = crate::reclaim::table(&engine, "t").await.storage_id;
        let mut undecided = fixture.client().begin(TxnOptions::default());
        engine.store().lock_version(&mut undecided, WaitPolicy::Block, 0).await.expect("the version row is locked");
        fence(fixture.client(), Bytes::copy_from_slice(&storage.to_be_bytes())).await;

        assert!(error(&session, "BEGIN; INSERT INTO t VALUES (1); COMMIT").await.starts_with("40001"));
        undecided.rollback().await;
        session.batch_execute("CREATE TABLE next (); INSERT INTO next DEFAULT VALUES").await.expect("a later change");
        session.batch_execute("INSERT INTO t VALUES (1)").await.expect("the change has failed, so the row is right");
    });
}

#[test]
fn a_node_that_starts_ends_a_change_that_has_left_its_fences_undecided() {
    run(async {
        let fixture = Fixture::new().await;
        let open = async || catalog_store::Store::open(fixture.client().clone(), None).await.expect("a catalog");
        open().await;
        fence(fixture.client(), TABLE).await;
        let checked = open().await.catalog().committed_version().await.expect("a version");
        let mut writer = writing(fixture.client(), ROW, Some("after the start")).await;
        writer.limit_guards(checked);
        writer.commit().await.expect("the fence is not above the catalog");
    });
}
