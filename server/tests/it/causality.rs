//! What a transaction has seen was committed before it.

use std::sync::Arc;

use ::kv::{BoxFuture, Client, Isolation, NewKey, Transport, Txn, TxnOptions};
use bytes::Bytes;
use parking_lot::Mutex;
use proto::{
    Coordinator, NodeId, Timestamp, kv,
    kv::{request, response},
};

use crate::{
    records::send,
    through::Through,
    transactions::{Fixture, UPDATE, key},
};

/// A second ahead of what was handed out: as far as another node's clock may seem to be.
const AHEAD_MS: u64 = 1000;

/// Keeps the one-phase commits that pass.
struct Recorder {
    node: shard::Node,
    commits: Arc<Mutex<Vec<kv::Commit>>>,
}

impl Transport for Recorder {
    fn call<'a>(&'a self, _: NodeId, request: kv::Request) -> BoxFuture<'a, kv::Response> {
        if let Some(request::Body::Commit(commit)) = &request.body {
            self.commits.lock().push(commit.clone());
        }
        Box::pin(self.node.execute(request))
    }
}

/// A client and what it commits.
async fn recorded(fixture: &Fixture) -> (Client, Arc<Mutex<Vec<kv::Commit>>>) {
    let commits = Arc::<Mutex<Vec<kv::Commit>>>::default();
    let transport = Recorder { node: fixture.volume.node().clone(), commits: Arc::clone(&commits) };
    let meta = Through(fixture.client().clone());
    let client = Client::open(Arc::new(transport), Arc::new(meta), Coordinator::default()).await;
    (client.expect("the range map is read"), commits)
}

fn put(txn: &mut Txn, name: &str) {
    txn.put_guarded(key(name), Bytes::from_static(b"1"));
}

/// Commits a key after these timestamps.
async fn commit_after(fixture: &Fixture, name: &str, min_commit_ts: u64, handed_out_ts: u64) -> u64 {
    let writes = vec![kv::Write { key: key(name), value: Some(Bytes::new()), ..kv::Write::default() }];
    let commit = kv::Commit { writes, min_commit_ts, handed_out_ts, ..kv::Commit::default() };
    match send(fixture, 7, &key(name), request::Body::Commit(commit)).await {
        response::Body::Commit(done) => done.commit_ts,
        answer => panic!("{answer:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_lies_above_what_it_is_said_to_follow() {
    let fixture = Fixture::new().await;
    let handed_out = fixture.client().timestamp().await.expect("the oracle answers");
    assert!(commit_after(&fixture, "a", 0, handed_out.0).await >= handed_out.0);
    let ahead = Timestamp::from_millis(handed_out.millis() + AHEAD_MS).0;
    let committed = commit_after(&fixture, "b", ahead, 0).await;
    assert!(committed >= ahead, "{committed} is below {ahead}");
    let next = fixture.client().timestamp().await.expect("the oracle answers");
    assert!(next.0 >= committed, "whoever begins now sees it");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_follows_every_timestamp_handed_out_before_its_transaction() {
    let fixture = Fixture::new().await;
    let (client, commits) = recorded(&fixture).await;
    for isolation in [Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable] {
        let before = client.timestamp().await.expect("the oracle answers");
        let mut locking = client.begin(TxnOptions { isolation, read_only: false });
        locking.lock(&[key("a")], UPDATE).await.expect("nobody holds the lock");
        put(&mut locking, "a");
        locking.commit().await.expect("nobody is in the way");
        let mut blind = client.begin(TxnOptions { isolation, read_only: false });
        put(&mut blind, "b");
        blind.commit().await.expect("nobody is in the way");
        let mut reading = client.begin(TxnOptions { isolation, read_only: false });
        let snapshot = reading.snapshot().await.expect("the oracle answers");
        put(&mut reading, "c");
        reading.commit().await.expect("nobody is in the way");
        let handed_out: Vec<u64> = commits.lock().drain(..).map(|commit| commit.handed_out_ts).collect();
        assert_eq!(handed_out.len(), 3);
        assert!(handed_out.iter().all(|ts| *ts > before.0), "{isolation:?}: {handed_out:?} after {before:?}");
        assert_eq!(handed_out[2], snapshot.0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_follows_what_was_read_without_a_snapshot() {
    let fixture = Fixture::new().await;
    let (client, commits) = recorded(&fixture).await;
    let mut first = client.begin(TxnOptions::default());
    put(&mut first, "a");
    let seen = first.commit().await.expect("nobody is in the way").expect("something was written");
    for locks in [true, false] {
        commits.lock().clear();
        let mut second = client.begin(TxnOptions::default());
        if locks {
            second.lock(&[key("a")], UPDATE).await.expect("nobody holds the lock");
        } else {
            second.get_latest(&key("a")).await.expect("the key is read");
        }
        put(&mut second, "b");
        second.commit().await.expect("nobody is in the way");
        assert_eq!(commits.lock()[0].min_commit_ts, seen.0, "locks: {locks}");
    }
}

/// Shards commit without asking in the gap behind whatever they are told was handed out.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_follows_its_loads_without_calling_their_timestamps_handed_out() {
    let fixture = Fixture::new().await;
    let (client, commits) = recorded(&fixture).await;
    let mut txn = client.begin(TxnOptions::default());
    let mut rows = [NewKey { key: key("a"), value: Bytes::new(), guarded: true }];
    assert!(txn.load(&mut rows).await.expect("it sets out") && txn.settle_pipelined().await.expect("it is loaded"));
    put(&mut txn, "b");
    txn.commit().await.expect("nobody is in the way");
    let (loaded, commit) = (fixture.versions(&key("a"))[0], commits.lock().remove(0));
    assert_eq!(commit.min_commit_ts, loaded.0);
    assert_ne!(commit.handed_out_ts, loaded.0);
}
