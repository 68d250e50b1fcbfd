//! Flushes that go on beside their statement. These tests have one thread, so a flush sends nothing until the test waits.

use bytes::Bytes;
use kv::{PipelinedFlushes, Txn, TxnOptions};

use crate::transactions::{Fixture, UPDATE, all, key, locked_after_a_moment, pairs};

async fn write(txn: &mut Txn, name: &str, value: &'static str) {
    txn.lock(&[key(name)], UPDATE).await.expect("the row is free");
    txn.put(key(name), value.into());
}

fn begin(fixture: &Fixture) -> Txn {
    let mut txn = fixture.client().begin(TxnOptions::default());
    txn.flush_from(1);
    txn
}

/// A transaction whose writes to two shards are on their way.
async fn flushing(fixture: &Fixture) -> (Txn, PipelinedFlushes) {
    let mut txn = begin(fixture);
    let mut flushes = PipelinedFlushes::begin(&txn, false);
    write(&mut txn, "a", "1").await;
    write(&mut txn, "d", "1").await;
    assert!(flushes.relieve(&mut txn).await.expect("it sets out") && !fixture.has_intent(&key("d")));
    (txn, flushes)
}

#[tokio::test]
async fn a_row_that_is_locked_again_shows_the_write_that_was_on_its_way() {
    let fixture = Fixture::sharded().await;
    let (mut txn, _) = flushing(&fixture).await;
    assert_eq!(txn.lock(&[key("d")], UPDATE).await.expect("its own row")[0].value, Some(Bytes::from("1")));
    txn.put(key("d"), "2".into());
    txn.commit().await.expect("it commits");
    assert_eq!(all(fixture.client()).await, pairs(&[("a", "1"), ("d", "2")]));
}

#[tokio::test]
async fn the_next_statement_reads_what_was_on_its_way() {
    let fixture = Fixture::sharded().await;
    let (mut txn, flushes) = flushing(&fixture).await;
    flushes.finish(&mut txn).await.expect("it arrives");
    assert_eq!(txn.get(&[key("d")]).await.expect("it reads"), [Some(Bytes::from("1"))]);
}

#[tokio::test]
async fn a_rollback_and_a_commit_take_in_what_was_on_its_way() {
    let fixture = Fixture::sharded().await;
    flushing(&fixture).await.0.rollback().await;
    assert_eq!((locked_after_a_moment(&fixture).await, all(fixture.client()).await), (0, Vec::new()));
    flushing(&fixture).await.0.commit().await.expect("it commits");
    assert_eq!(all(fixture.client()).await, pairs(&[("a", "1"), ("d", "1")]));
}

#[tokio::test]
async fn a_statement_waits_for_a_flush_that_it_may_have_to_read() {
    let fixture = Fixture::sharded().await;
    let mut txn = begin(&fixture);
    write(&mut txn, "a", "of an earlier statement").await;
    for (reads_own_writes, names, expected) in [(false, ["b", "c"], [false, true]), (true, ["d", "e"], [false; 2])] {
        let mut flushes = PipelinedFlushes::begin(&txn, reads_own_writes);
        for (name, is_pipelined) in names.into_iter().zip(expected) {
            write(&mut txn, name, "1").await;
            assert_eq!(flushes.relieve(&mut txn).await.expect("a flush"), is_pipelined, "{name}");
            assert_eq!(fixture.has_intent(&key(name)), !is_pipelined, "{name}");
        }
        flushes.finish(&mut txn).await.expect("it arrives");
    }
}
