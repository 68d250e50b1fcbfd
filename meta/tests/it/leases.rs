//! The end of a node's lease, while the node asks for a new one.

use std::time::Duration;

use proto::meta::{Call, LeaseHolder, LeaseHolders, NODE_LEASE_TIME, Node, RangeDescriptor, answer, call};
use sharddb_meta::Meta;
use tokio::time::{sleep, timeout};

use crate::failover::Cluster;

const FIRST: LeaseHolder = LeaseHolder { node: 1, epoch: 1 };
/// Far beyond the time for which a lease is withheld.
const SLOW: Duration = Duration::from_secs(60);

async fn ask(meta: &Meta, body: call::Body) -> answer::Body {
    meta.call(Call { body: Some(body), ..Call::default() }).await.body.expect("an answer")
}

async fn renew(meta: &Meta) -> u64 {
    match ask(meta, call::Body::RenewLease(FIRST.node)).await {
        answer::Body::Lease(lease) => lease.epoch,
        other => panic!("{other:?}"),
    }
}

async fn holders(meta: &Meta, silent: &[LeaseHolder]) -> Vec<LeaseHolder> {
    match ask(meta, call::Body::LeaseHolders(LeaseHolders { holders: silent.to_vec() })).await {
        answer::Body::LeaseHolders(found) => found.holders,
        other => panic!("{other:?}"),
    }
}

/// Its only node has had a lease, which has expired.
async fn cluster() -> Cluster {
    let cluster = Cluster::new();
    *cluster.log.voters.lock() = Some([1].into());
    cluster.lead(1).await;
    let node = Node { id: 1, store: "a".to_owned(), ..Node::default() };
    let range = RangeDescriptor { shard: 1, epoch: 1, replicas: vec![1], ..RangeDescriptor::default() };
    cluster.member(1).bootstrap("c".to_owned(), node, vec![range]).await.expect("a new cluster");
    assert_eq!(renew(cluster.member(1)).await, FIRST.epoch);
    sleep(NODE_LEASE_TIME * 2).await;
    cluster
}

#[tokio::test(start_paused = true)]
async fn an_epoch_is_not_granted_while_the_entry_that_ends_it_is_on_its_way() {
    let cluster = cluster().await;
    let meta = cluster.member(1);
    *cluster.log.delay.lock() = SLOW;
    let renewed = async {
        sleep(SLOW / 2).await;
        renew(meta).await
    };
    let (left, epoch) = tokio::join!(holders(meta, &[FIRST]), renewed);
    assert_eq!((left, epoch), (Vec::new(), FIRST.epoch + 1));
}

#[tokio::test(start_paused = true)]
async fn a_node_gets_its_next_epoch_although_whoever_called_it_silent_has_given_up() {
    let cluster = cluster().await;
    let meta = cluster.member(1);
    assert!(timeout(Duration::ZERO, holders(meta, &[FIRST])).await.is_err(), "it waits for the entry");
    assert_eq!(holders(meta, &[]).await, [FIRST]);
    assert_eq!(renew(meta).await, FIRST.epoch + 1);
    assert_eq!(holders(meta, &[]).await, [LeaseHolder { epoch: FIRST.epoch + 1, ..FIRST }]);
}
