//! Parallel commits that rely on keys which they do not write: stored locks and read markers.

use ::kv::{Error, Isolation, RowLock, TxnOptions};
use proto::{
    Timestamp, kv,
    kv::{LockMode, WaitPolicy, request, response, txn_status},
};

use crate::{
    one_phase::lock,
    parallel_commit::{
        Fate, LONG_MS, NAMES, RuledClient, everywhere, is_prepare_of, prepared, stage_of, status, txn, until_resolved,
        value, writer,
    },
    records::{is_aborted, later, now, send},
    transactions::{Fixture, UPDATE, all, key, pairs, set},
};

const KEY_SHARE: RowLock = RowLock { mode: LockMode::KeyShare, ..UPDATE };

#[tokio::test(flavor = "multi_thread")]
async fn point_reads_and_locked_keys_take_no_second_round() {
    let fixture = Fixture::sharded().await;
    set(fixture.client(), &[("f", "parent")]).await;
    let rule = |body: &request::Body| if matches!(body, request::Body::Decide(_)) { Fate::Wait } else { Fate::Pass };
    let ruled = RuledClient::new(&fixture, rule).await;
    let mut txn = writer(&ruled.client, Isolation::Serializable, "new");
    txn.get(&[key("c")]).await.expect("nobody writes it");
    txn.lock(&[key("f")], KEY_SHARE).await.expect("nobody holds it");
    txn.commit().await.expect("prepares are enough");
    let count = |wanted| ruled.sent().into_iter().filter(|kind| *kind == wanted).count();
    assert_eq!((count("prepare"), count("validate")), (NAMES.len() + 2, 0));

    ruled.open.send(true).expect("the commit goes on");
    set(fixture.client(), &[("c", "later"), ("f", "later")]).await;
    until_resolved(&fixture).await;
    let expected = pairs(&[("a", "new"), ("c", "later"), ("d", "new"), ("f", "later"), ("h", "new")]);
    assert_eq!(all(fixture.client()).await, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_has_changed_commits_nothing() {
    let fixture = Fixture::sharded().await;
    let ruled = RuledClient::new(&fixture, |_| Fate::Pass).await;
    let mut txn = writer(&ruled.client, Isolation::Serializable, "lost");
    txn.get(&[key("c")]).await.expect("nobody writes it");
    set(fixture.client(), &[("c", "other")]).await;
    let error = txn.commit().await.expect_err("the read is outdated");
    assert!(matches!(error, Error::ReadWriteConflict { .. }), "{error:?}");
    assert_eq!(all(fixture.client()).await, pairs(&[("c", "other")]));
}

/// The reader's last prepare comes late and gets a high timestamp, of which the shard of the key that it has read knows nothing.
#[tokio::test(flavor = "multi_thread")]
async fn the_next_writer_of_a_marked_key_commits_above_its_reader() {
    let fixture = Fixture::sharded().await;
    let ruled = RuledClient::new(&fixture, |body| if is_prepare_of(body, "h") { Fate::Wait } else { Fate::Pass }).await;
    let mut reader = writer(&ruled.client, Isolation::Serializable, "new");
    reader.get(&[key("c")]).await.expect("nobody writes it");
    let id = reader.id().0;
    let reading = tokio::spawn(reader.commit());
    let find = || request::Body::FindIntents(kv::FindIntents { keys: vec![key("c")], ..kv::FindIntents::default() });
    while !matches!(send(&fixture, id, &key("c"), find()).await, response::Body::FoundIntents(found) if found.all) {
        tokio::task::yield_now().await;
    }

    let mut next = fixture.client().begin(TxnOptions::default());
    next.lock(&[key("c")], UPDATE).await.expect("a marker is no lock");
    next.put(key("c"), value("next"));
    let writing = tokio::spawn(next.commit());
    later(&fixture).await;
    let mut passing = fixture.client().begin(TxnOptions::default());
    assert_eq!(passing.get(&[key("h")]).await.expect("reads"), [None]);
    ruled.open.send(true).expect("the commit goes on");

    let read_at = reading.await.expect("no panic").expect("the reader came first");
    let written_at = writing.await.expect("no panic").expect("the writer only waits");
    assert!(written_at > read_at, "{written_at:?} is not above {read_at:?}");
}

/// A staged prepare that stores a lock on "c", of a transaction whose primary is "a".
async fn stage_lock(fixture: &Fixture, begun: Timestamp, lives_ms: u64) -> response::Body {
    let tenure = lock(fixture, txn(1), "c").await;
    let prepare = kv::Prepare {
        locked: vec![kv::LockedKey { key: key("c"), tenure, ..kv::LockedKey::default() }],
        primary: key("a"),
        begun_ms: begun.millis(),
        expires_ms: begun.millis() + lives_ms,
        min_commit_ts: begun.0,
        staged: true,
        ..kv::Prepare::default()
    };
    send(fixture, txn(1), &key("c"), request::Body::Prepare(prepare)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_lock_outlives_a_restart_and_counts_as_an_intent() {
    let fixture = Fixture::sharded().await;
    let (begun, keys) = (now(&fixture).await, ["a", "c", "d", "h"].map(key));
    let mut highest = prepared(&stage_lock(&fixture, begun, LONG_MS).await);
    for name in ["a", "d"] {
        highest = highest.max(prepared(&stage_of(&fixture, txn(1), &key(name), &keys, begun, LONG_MS).await));
    }
    let fixture = fixture.restart().await;
    let mut next = fixture.client().begin(TxnOptions::default());
    let refused = next.lock(&[key("c")], RowLock { wait: WaitPolicy::Nowait, ..UPDATE }).await;
    assert!(matches!(refused, Err(Error::LockNotAvailable { .. })), "{refused:?}");

    highest = highest.max(prepared(&stage_of(&fixture, txn(1), &key("h"), &keys, begun, LONG_MS).await));
    assert_eq!(all(fixture.client()).await, everywhere("staged"));
    let status = status(&fixture, txn(1)).await;
    assert_eq!((status.state(), status.commit_ts), (txn_status::State::Committed, highest.0));
    next.lock(&[key("c")], UPDATE).await.expect("the lock ends with its transaction");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_its_stored_lock_a_transaction_is_not_committed() {
    let fixture = Fixture::sharded().await;
    let (begun, keys) = (now(&fixture).await, ["a", "c", "d", "h"].map(key));
    for name in NAMES {
        prepared(&stage_of(&fixture, txn(1), &key(name), &keys, begun, 0).await);
    }
    later(&fixture).await;
    let mut next = fixture.client().begin(TxnOptions::default());
    next.lock(&[key("a")], UPDATE).await.expect("whoever waits ends it");
    next.rollback().await;
    assert!(is_aborted(&stage_lock(&fixture, begun, 0).await));
    assert_eq!(all(fixture.client()).await, []);
}
