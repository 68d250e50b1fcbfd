//! Locks that went to another node with the lead of their shard.

use std::sync::Arc;

use ::kv::{BoxFuture, Client, Transport, TxnOptions};
use parking_lot::Mutex;
use proto::{Coordinator, NodeId, TxnId, kv, kv::request};

use crate::{
    through::Through,
    transactions::{Fixture, UPDATE, key},
};

/// A node that no request for a lock has gone to.
const NEW_LEADER: NodeId = NodeId(9);

/// Notes where all locks of a transaction are released.
struct Listening {
    node: shard::Node,
    releases: Arc<Mutex<Vec<(NodeId, u64)>>>,
}

impl Transport for Listening {
    fn call<'a>(&'a self, node: NodeId, request: kv::Request) -> BoxFuture<'a, kv::Response> {
        if let (Some(header), Some(request::Body::ReleaseLocks(release))) = (&request.header, &request.body)
            && release.keys.is_empty()
        {
            self.releases.lock().push((node, header.txn));
        }
        Box::pin(self.node.execute(request))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_releases_its_locks_where_they_are_by_then() {
    let fixture = Fixture::new().await;
    let releases = Arc::new(Mutex::new(Vec::new()));
    let transport = Listening { node: fixture.volume.node().clone(), releases: releases.clone() };
    let meta = Through(fixture.client().clone());
    let client = Client::open(Arc::new(transport), Arc::new(meta), Coordinator::default()).await;
    let client = client.expect("the range map is read");

    let mut txn = client.begin(TxnOptions::default());
    txn.lock(&[key("a")], UPDATE).await.expect("the lock is free");
    let id = txn.id();
    let asked = || client.ended(NEW_LEADER, [id]);
    assert_eq!((asked(), asked()), (Vec::<TxnId>::new(), Vec::new()), "it runs");
    txn.rollback().await;

    let at_new_leader = releases.lock().iter().filter(|(node, txn)| (*node, *txn) == (NEW_LEADER, id.0)).count();
    assert_eq!(at_new_leader, 1, "{:?}", releases.lock());
    assert_eq!(asked(), [id]);
}
