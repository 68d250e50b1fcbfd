//! Rows that only their transaction can find, written as they will stay.

use ::kv::{Client, Isolation, NewKey, Txn, TxnOptions};
use bytes::Bytes;
use proto::{
    NewEntry, kv,
    kv::{request, response},
};

use crate::{
    records::send,
    transactions::{Fixture, UPDATE, all, key, pairs},
};

fn begin(client: &Client) -> Txn {
    client.begin(TxnOptions { isolation: Isolation::ReadCommitted, read_only: false })
}

async fn load(txn: &mut Txn, names: &[&str], guarded: bool) -> bool {
    let new = |name: &&str| NewKey { key: key(name), value: Bytes::from_static(b"loaded"), guarded };
    let mut new: Vec<NewKey> = names.iter().map(new).collect();
    txn.load(&mut new).await.expect("it sets out") && txn.settle_pipelined().await.expect("every shard answers")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_statement_sees_loaded_rows_and_changes_them() {
    let fixture = Fixture::sharded().await;
    let mut txn = begin(fixture.client());
    txn.snapshot().await.expect("a snapshot");
    assert!(load(&mut txn, &["h", "b", "d"], false).await);
    assert_eq!(txn.get(&[key("b")]).await.expect("it reads"), [None], "its statement began before");
    txn.start_statement();
    assert_eq!(txn.get(&[key("b")]).await.expect("it reads")[0].as_deref(), Some(&b"loaded"[..]));
    txn.lock(&[key("b"), key("d")], UPDATE).await.expect("nobody else knows them");
    txn.put(key("b"), Bytes::from_static(b"changed"));
    txn.delete(key("d"));
    assert!(!load(&mut txn, &["d"], false).await, "a deletion would follow what is loaded");
    txn.commit().await.expect("it commits");
    assert_eq!(all(fixture.client()).await, pairs(&[("b", "changed"), ("h", "loaded")]));
    let fixture = fixture.restart().await;
    assert_eq!(all(fixture.client()).await, pairs(&[("b", "changed"), ("h", "loaded")]));
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_stays_of_a_load_with_a_key_that_is_there() {
    let fixture = Fixture::sharded().await;
    let mut txn = begin(fixture.client());
    assert!(load(&mut txn, &["d", "f"], false).await);
    assert!(!load(&mut txn, &["b", "d", "h"], false).await);
    assert!(!load(&mut txn, &["a", "a"], true).await, "one of them would be lost");
    txn.commit().await.expect("it commits");
    assert_eq!(all(fixture.client()).await, pairs(&[("d", "loaded"), ("f", "loaded")]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_savepoint_and_a_snapshot_that_stays_keep_rows_from_being_loaded() {
    let fixture = Fixture::new().await;
    let mut txn = begin(fixture.client());
    let savepoint = txn.savepoint();
    assert!(!load(&mut txn, &["a"], true).await);
    txn.release(savepoint);
    assert!(load(&mut txn, &["a"], true).await);
    let repeatable = TxnOptions { isolation: Isolation::RepeatableRead, read_only: false };
    assert!(!load(&mut fixture.client().begin(repeatable), &["b"], true).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_comes_late_changes_nothing() {
    let fixture = Fixture::new().await;
    let client = fixture.client();
    let begun_ts = client.timestamp().await.expect("a timestamp").0;
    let mut entries = Vec::new();
    for name in ["a", "b"] {
        NewEntry { key: &key(name), value: b"loaded", alone: true }.write(&mut entries);
    }
    let load = kv::Load { entries: entries.into(), begun_ts, reports_skip: false };
    let first = send(&fixture, 7, &key("a"), request::Body::Load(load.clone())).await;
    assert!(matches!(first, response::Body::Commit(_)), "{first:?}");
    let mut txn = begin(client);
    txn.lock(&[key("b")], UPDATE).await.expect("it is free");
    txn.put(key("b"), Bytes::from_static(b"changed"));
    txn.commit().await.expect("it commits");
    let late = send(&fixture, 7, &key("a"), request::Body::Load(load.clone())).await;
    assert!(matches!(late, response::Body::Commit(_)), "{late:?}");
    let skipped = send(&fixture, 7, &key("a"), request::Body::Load(kv::Load { reports_skip: true, ..load })).await;
    assert!(matches!(skipped, response::Body::Done(_)), "{skipped:?}");
    assert_eq!(all(client).await, pairs(&[("a", "loaded"), ("b", "changed")]));
}
