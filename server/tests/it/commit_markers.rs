//! Writers that overtake the decision of a parallel commit, and what proves that commit afterwards.

use ::kv::TxnOptions;
use proto::{
    Timestamp, kv,
    kv::{request, response},
};

use crate::{
    deferred_decisions::{acknowledge, assert_recorded},
    parallel_commit::{LONG_MS, NAMES, stage_of, status, txn},
    records::{later, now, records, send},
    transactions::{Fixture, UPDATE, all, key, pairs, set},
};

/// An acknowledged commit whose coordinator has sent no decision, and a later write of some of its rows.
async fn overtaken(names: &[&str]) -> (Fixture, Timestamp) {
    let fixture = Fixture::sharded().await;
    let commit_ts = acknowledge(&fixture).await;
    for name in names {
        set(fixture.client(), &[(name, "next")]).await;
        assert_eq!(fixture.versions(&key(name))[1..], [commit_ts]);
    }
    (fixture, commit_ts)
}

async fn assert_whole(fixture: &Fixture, overwritten: &[&str], commit_ts: Timestamp) {
    let expected = NAMES.map(|name| (name, if overwritten.contains(&name) { "next" } else { "staged" }));
    assert_eq!(all(fixture.client()).await, pairs(&expected));
    assert_recorded(fixture, commit_ts).await;
}

async fn find(fixture: &Fixture, name: &str, bar: bool) -> (bool, Timestamp) {
    let find = kv::FindIntents { keys: vec![key(name)], bar, ..kv::FindIntents::default() };
    match send(fixture, txn(1), &key(name), request::Body::FindIntents(find)).await {
        response::Body::FoundIntents(found) => (found.all, Timestamp(found.highest_ts)),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_writer_of_a_row_leaves_a_marker_that_counts_as_the_intent() {
    let (fixture, commit_ts) = overtaken(&["d"]).await;
    assert!(status(&fixture, txn(1)).await.staged, "nobody has needed the decision");
    assert!(!fixture.has_intent(&key("d")));
    for bar in [false, true] {
        assert_eq!(find(&fixture, "d", bar).await, (true, commit_ts));
    }
    assert_eq!(records(&fixture), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_writer_of_the_primary_decides_the_record() {
    let (fixture, commit_ts) = overtaken(&["a"]).await;
    assert_recorded(&fixture, commit_ts).await;
    assert_eq!(records(&fixture), 1);
    let fixture = fixture.restart().await;
    assert_whole(&fixture, &["a"], commit_ts).await;
    fixture.client().collect_garbage(later(&fixture).await).await.expect("garbage is collected");
    assert_eq!((records(&fixture), fixture.volume.node().statistics().intents), (0, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_commits_at_the_acknowledged_timestamp_whichever_intents_are_gone() {
    for names in [&["d"][..], &["h"], &["d", "h"]] {
        for cuts in [false, true] {
            let (fixture, commit_ts) = overtaken(names).await;
            if cuts {
                fixture.client().split_at(&[key("d"), key("d5"), key("g5")]).await.expect("shards are cut");
            }
            // With that, no node remembers the acknowledgement.
            let fixture = fixture.restart().await;
            assert!(status(&fixture, txn(1)).await.staged);
            let mut next = fixture.client().begin(TxnOptions::default());
            next.lock(&[key("a")], UPDATE).await.expect("whoever waits decides it");
            next.rollback().await;
            assert_whole(&fixture, names, commit_ts).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_copy_of_a_prepare_beside_a_marker_changes_neither_timestamp_nor_value() {
    let (fixture, commit_ts) = overtaken(&["h"]).await;
    let fixture = fixture.restart().await;
    stage_of(&fixture, txn(1), &key("h"), &NAMES.map(key), now(&fixture).await, LONG_MS).await;
    assert!(fixture.has_intent(&key("h")));
    for bar in [false, true] {
        assert_eq!(find(&fixture, "h", bar).await, (true, commit_ts));
    }
    assert_whole(&fixture, &["h"], commit_ts).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_coordinators_resolution_removes_the_marker() {
    let (fixture, commit_ts) = overtaken(&["d"]).await;
    let decide =
        kv::Decide { primary: key("a"), commit: true, commit_ts: commit_ts.0, staged: true, ..Default::default() };
    send(&fixture, txn(1), &key("a"), request::Body::Decide(decide)).await;
    let resolve = kv::Resolve { commit: true, commit_ts: commit_ts.0, keys: vec![key("d")], ..Default::default() };
    send(&fixture, txn(1), &key("d"), request::Body::Resolve(resolve)).await;
    assert_eq!(records(&fixture), 1);
    assert_whole(&fixture, &["d"], commit_ts).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_marker_is_swept_only_after_the_record_is_decided() {
    let (fixture, commit_ts) = overtaken(&["d", "h"]).await;
    let fixture = fixture.restart().await;
    // The first sweep decides the record, which is too young for that one.
    for _ in 0..2 {
        fixture.client().collect_garbage(later(&fixture).await).await.expect("garbage is collected");
    }
    assert_eq!((records(&fixture), fixture.versions(&key("a"))), (0, vec![commit_ts]));
    assert_eq!(all(fixture.client()).await, pairs(&[("a", "staged"), ("d", "next"), ("h", "next")]));
}
