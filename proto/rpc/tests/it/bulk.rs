//! Large entries, requests and answers over a link with a long round trip: short messages do not wait behind them.

use std::{sync::atomic::Ordering, time::Duration};

use kv::Transport;
use proto::{
    ClusterVersion, NodeId,
    raft::{Append, Entry, Heartbeat, Message, entry::Payload, message::Body},
};
use raft::Transport as _;

use crate::{
    cluster::{Running, pair, until},
    probe::{get, value},
    proxy::Proxy,
};

/// Some dozen windows of the main connection, and more than one of the bulk connection.
const LARGE: usize = 24 << 20;

/// Node 1 reaches node 2 with a round trip of 50 ms.
async fn distant_pair() -> (Running, Running, Proxy) {
    let (one, two) = pair().await;
    let proxy = Proxy::with_delay(two.address(), Duration::from_millis(25)).await;
    one.nodes.set_members([(NodeId(2), proxy.address.clone())]);
    [&one, &two].iter().for_each(|node| node.nodes.raise_version(ClusterVersion::LARGE_VALUES));
    one.nodes.reach(NodeId(2)).await.expect("connected");
    (one, two, proxy)
}

fn append(id: u64, bytes: usize) -> Message {
    let entry = Entry { log_id: None, payload: Some(Payload::Command(vec![7; bytes].into())) };
    Message { group: 1, id, body: Some(Body::Append(Append { entries: vec![entry], ..Append::default() })) }
}

#[tokio::test]
async fn a_heartbeat_overtakes_a_large_entry_and_entries_keep_their_order() {
    let (one, two, _proxy) = distant_pair().await;
    let (large, small) = (one.nodes.send_bulk(2, append(1, LARGE)), one.nodes.send_bulk(2, append(2, 1)));
    one.nodes.send(2, Message { group: 0, id: 3, body: Some(Body::Heartbeat(Heartbeat::default())) });
    assert_eq!((large.await, small.await), (Ok(()), Ok(())));
    let arrived: Vec<u64> = two.probe.messages.lock().iter().map(|(_, message)| message.id).collect();
    assert_eq!(arrived, [3, 1, 2]);
}

#[tokio::test]
async fn a_short_answer_overtakes_a_large_one() {
    let (one, two, _proxy) = distant_pair().await;
    let nodes = one.nodes.clone();
    let large = tokio::spawn(async move { value(nodes.call(NodeId(2), get(format!("size {LARGE}"))).await) });
    until("the large answer is made", || two.probe.ended.load(Ordering::SeqCst) > 0).await;
    assert!(value(one.nodes.call(NodeId(2), get("key")).await).is_ok());
    assert!(!large.is_finished());
    assert_eq!(large.await.expect("no panic").map(|value| value.len()), Ok(LARGE));
}

#[tokio::test]
async fn the_sender_hears_of_an_entry_that_is_lost_and_the_next_one_arrives() {
    let (one, two, proxy) = distant_pair().await;
    assert_eq!(one.nodes.send_bulk(2, append(1, 1)).await, Ok(()));
    let lost = one.nodes.send_bulk(2, append(2, LARGE));
    proxy.cut();
    assert!(lost.await.is_err());
    while one.nodes.send_bulk(2, append(3, 1)).await.is_err() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert_eq!(two.probe.messages.lock().back().map(|(_, message)| message.id), Some(3));
}
