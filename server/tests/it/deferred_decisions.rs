//! Decisions of parallel commits that wait for another log entry to carry them.

use std::{
    pin::pin,
    sync::{Arc, Mutex},
};

use ::kv::{Isolation, TxnOptions};
use futures::poll;
use proto::{
    Timestamp, kv,
    kv::{request, response, txn_status},
};

use crate::{
    parallel_commit::{
        Fate, LONG_MS, NAMES, RuledClient, everywhere, prepared, stage_of, status, txn, until_resolved, writer,
    },
    records::{now, send},
    transactions::{Fixture, UPDATE, all, key, set},
};

/// Does what a coordinator does until it has answered its client and released the locks.
pub(crate) async fn acknowledge(fixture: &Fixture) -> Timestamp {
    let (begun, keys) = (now(fixture).await, NAMES.map(key));
    let mut commit_ts = Timestamp::ZERO;
    for at in &keys {
        commit_ts = commit_ts.max(prepared(&stage_of(fixture, txn(1), at, &keys, begun, LONG_MS).await));
    }
    let release = kv::ReleaseLocks { commit_ts: commit_ts.0, is_decision_deferred: true, ..Default::default() };
    send(fixture, txn(1), &keys[0], request::Body::ReleaseLocks(release)).await;
    commit_ts
}

/// Answers whether the decision was demanded. While this is not polled, it proposes nothing by itself.
async fn decide_deferred(fixture: &Fixture, commit_ts: Timestamp) -> bool {
    let decide = kv::Decide {
        primary: key("a"),
        commit: true,
        commit_ts: commit_ts.0,
        staged: true,
        may_wait: true,
        ..kv::Decide::default()
    };
    let response::Body::TxnStatus(status) = send(fixture, txn(1), &key("a"), request::Body::Decide(decide)).await
    else {
        panic!("the decision has failed")
    };
    assert_eq!((status.state(), status.commit_ts), (txn_status::State::Committed, commit_ts.0));
    status.was_demanded
}

pub(crate) async fn assert_recorded(fixture: &Fixture, commit_ts: Timestamp) {
    let status = status(fixture, txn(1)).await;
    assert_eq!((status.state(), status.commit_ts), (txn_status::State::Committed, commit_ts.0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_entry_of_the_primarys_shard_carries_a_decision() {
    let fixture = Fixture::sharded().await;
    let commit_ts = acknowledge(&fixture).await;
    let mut deciding = pin!(decide_deferred(&fixture, commit_ts));
    assert!(poll!(&mut deciding).is_pending());
    assert_eq!(all(fixture.client()).await, everywhere("staged"), "readers need no decision");
    set(fixture.client(), &[("a5", "other")]).await;
    assert_recorded(&fixture, commit_ts).await;
    assert!(!deciding.await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decision_that_nothing_carries_gets_an_entry_of_its_own() {
    let fixture = Fixture::sharded().await;
    let commit_ts = acknowledge(&fixture).await;
    assert!(!decide_deferred(&fixture, commit_ts).await);
    assert_recorded(&fixture.restart().await, commit_ts).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_of_the_record_demands_the_decision() {
    let fixture = Fixture::sharded().await;
    let commit_ts = acknowledge(&fixture).await;
    let mut deciding = pin!(decide_deferred(&fixture, commit_ts));
    assert!(poll!(&mut deciding).is_pending());
    assert_recorded(&fixture, commit_ts).await;
    assert!(deciding.await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_hears_of_the_commit_without_a_decision() {
    let fixture = Fixture::sharded().await;
    let commit_ts = acknowledge(&fixture).await;
    let mut deciding = pin!(decide_deferred(&fixture, commit_ts));
    assert!(poll!(&mut deciding).is_pending());
    let query = kv::QueryTxn { txn: txn(1), primary: key("a"), is_for_read: true, ..kv::QueryTxn::default() };
    let status = fixture.client().query_txn(query).await.expect("the primary answers");
    assert_eq!((status.state(), status.commit_ts), (txn_status::State::Committed, commit_ts.0));
    assert!(!deciding.await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_whose_waiting_decision_is_lost_stays_committed() {
    let fixture = Fixture::sharded().await;
    let commit_ts = acknowledge(&fixture).await;
    assert!(poll!(Box::pin(decide_deferred(&fixture, commit_ts))).is_pending());
    let fixture = fixture.restart().await;
    assert!(status(&fixture, txn(1)).await.staged);
    assert_eq!(all(fixture.client()).await, everywhere("staged"));
    assert_recorded(&fixture, commit_ts).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_coordinator_defers_only_beside_another_transaction() {
    for has_sibling in [false, true] {
        let (fixture, deferrals) = (Fixture::sharded().await, Arc::new(Mutex::new(Vec::new())));
        let noted = Arc::clone(&deferrals);
        let note = move |body: &request::Body| {
            noted.lock().expect("no test panics here").extend(match body {
                request::Body::ReleaseLocks(release) if release.commit_ts != 0 => Some(release.is_decision_deferred),
                request::Body::Decide(decide) => Some(decide.may_wait),
                request::Body::Resolve(resolve) => Some(resolve.is_deferred),
                _ => None,
            });
            Fate::Pass
        };
        let ruled = RuledClient::new(&fixture, note).await;
        let mut sibling = ruled.client.begin(TxnOptions::default());
        if has_sibling {
            sibling.lock(&[key("f")], UPDATE).await.expect("nobody holds it");
        }
        writer(&ruled.client, Isolation::ReadCommitted, "new").commit().await.expect("nobody else writes");
        until_resolved(&fixture).await;
        assert_eq!(*deferrals.lock().expect("no test panics here"), [has_sibling; 2 + NAMES.len()]);
        assert_eq!(all(fixture.client()).await, everywhere("new"));
    }
}
