//! New keys that a large transaction writes without having locked them.

use std::time::Duration;

use ::kv::{Client, Isolation, NewKey, Txn, TxnOptions};
use bytes::Bytes;
use proto::{
    after_prefix, kv,
    kv::{request, response},
};

use crate::{
    records::{now, send},
    transactions::{Fixture, UPDATE, all, key, locked_after_a_moment, pairs},
};

const NAMES: [&str; 3] = ["b", "d", "h"];

/// A transaction that has written ahead of its commit.
async fn large(client: &Client) -> Txn {
    let mut txn = client.begin(TxnOptions { isolation: Isolation::ReadCommitted, read_only: false });
    txn.flush_from(1);
    txn.lock(&[key("a")], UPDATE).await.expect("free");
    txn.put(key("a"), Bytes::from_static(b"first"));
    txn.relieve().await.expect("the buffer is relieved");
    txn.put(key("a"), Bytes::from_static(b"large"));
    txn
}

fn new(names: &[&str]) -> Vec<NewKey> {
    let new = |name: &&str| NewKey { key: key(name), value: Bytes::from_static(b"new"), guarded: false };
    names.iter().map(new).collect()
}

async fn insert(txn: &mut Txn, names: &[&str]) -> bool {
    txn.pipeline_insert(new(names)).await.expect("it sets out")
        && txn.settle_pipelined().await.expect("every shard answers")
}

async fn value(txn: &mut Txn, name: &str) -> Option<Bytes> {
    txn.get(&[key(name)]).await.expect("it reads").remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn free_keys_are_written_at_once() {
    let fixture = Fixture::sharded().await;
    let mut txn = large(fixture.client()).await;
    assert!(insert(&mut txn, &NAMES).await);
    assert_eq!(value(&mut txn, "d").await.as_deref(), Some(&b"new"[..]));
    assert_eq!(fixture.client().read_latest(key("d")).await.expect("it reads"), None);
    txn.commit().await.expect("it commits");
    let expected = pairs(&[("a", "large"), ("b", "new"), ("d", "new"), ("h", "new")]);
    assert_eq!(all(fixture.client()).await, expected);
    assert_eq!(locked_after_a_moment(&fixture).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_left_of_an_insert_with_a_key_that_is_taken() {
    let fixture = Fixture::sharded().await;
    let client = fixture.client();
    let mut other = client.begin(TxnOptions::default());
    other.lock(&[key("d")], UPDATE).await.expect("free");
    let mut txn = large(client).await;
    assert!(!insert(&mut txn, &NAMES).await, "somebody has locked one");
    assert_eq!(value(&mut txn, "h").await, None);
    other.put(key("d"), Bytes::from_static(b"other"));
    other.commit().await.expect("it commits");
    assert!(!insert(&mut txn, &NAMES).await, "one has a value");
    assert!(!insert(&mut txn, &["b", "b"]).await, "one comes twice");
    assert!(insert(&mut txn, &["b"]).await);
    assert!(!insert(&mut txn, &NAMES).await, "one was written before");
    assert_eq!((value(&mut txn, "b").await, value(&mut txn, "h").await), (Some(Bytes::from_static(b"new")), None));
    txn.commit().await.expect("it commits");
    assert_eq!(all(client).await, pairs(&[("a", "large"), ("b", "new"), ("d", "other")]));
    assert_eq!(locked_after_a_moment(&fixture).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn others_wait_for_an_inserted_key() {
    let fixture = Fixture::sharded().await;
    let mut txn = large(fixture.client()).await;
    assert!(insert(&mut txn, &NAMES).await);
    let client = fixture.client().clone();
    let waiting = tokio::spawn(async move {
        let mut other = client.begin(TxnOptions::default());
        let rows = other.lock(&[key("d")], UPDATE).await.expect("it gets the lock in the end");
        other.rollback().await;
        rows[0].value.clone()
    });
    while fixture.volume.node().waits(Duration::ZERO).is_empty() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    txn.commit().await.expect("it commits");
    assert_eq!(waiting.await.expect("no panic").as_deref(), Some(&b"new"[..]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_insert_under_way_goes_with_its_transaction() {
    let fixture = Fixture::sharded().await;
    for is_dropped in [true, false] {
        let mut txn = large(fixture.client()).await;
        assert!(txn.pipeline_insert(new(&NAMES)).await.expect("it sets out"));
        if is_dropped {
            drop(txn);
        } else {
            txn.rollback().await;
        }
        assert_eq!(locked_after_a_moment(&fixture).await, 0);
        assert_eq!(all(fixture.client()).await, []);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn under_a_savepoint_keys_are_locked_first() {
    let fixture = Fixture::sharded().await;
    let mut txn = large(fixture.client()).await;
    txn.savepoint();
    assert!(!txn.pipeline_insert(new(&NAMES)).await.expect("nothing is sent"));
    txn.rollback().await;
    let mut small = fixture.client().begin(TxnOptions::default());
    assert!(!small.pipeline_insert(new(&NAMES)).await.expect("nothing is sent"), "it has no record yet");
    small.rollback().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_copy_of_an_insert_does_not_bring_back_what_was_taken_back() {
    let fixture = Fixture::sharded().await;
    let (txn, primary) = (7, key("d"));
    let begun = now(&fixture).await;
    for (batch, value) in [(1, Some(Bytes::from_static(b"new"))), (2, None), (1, Some(Bytes::from_static(b"new")))] {
        let intents = kv::WriteIntents {
            writes: vec![kv::Write { key: primary.clone(), value, ..kv::Write::default() }],
            primary: primary.clone(),
            expires_ms: begun.millis() + 60_000,
            begun_ms: begun.millis(),
            must_be_free: batch == 1,
            batch,
        };
        let answer = send(&fixture, txn, &primary, request::Body::WriteIntents(intents)).await;
        assert!(matches!(answer, response::Body::Done(_)), "{answer:?}");
    }
    let commit_ts = now(&fixture).await.0;
    let intent_spans = vec![kv::Span { start: primary.clone(), end: after_prefix(&primary) }];
    let decide =
        kv::Decide { primary: primary.clone(), commit: true, commit_ts, intent_spans, ..kv::Decide::default() };
    send(&fixture, txn, &primary, request::Body::Decide(decide)).await;
    assert_eq!(all(fixture.client()).await, pairs(&[]));
}
