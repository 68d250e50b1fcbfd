//! Requests arrive on a paused clock, and each test says what is sent for them.

use std::{cell::Cell, pin::pin};

use futures::FutureExt;
use tokio::time::sleep;

use super::*;
use crate::types::{RaftVote, decode_id};

/// Entries after one index and up to another, with a commit index.
type Shape = (u64, u64, u64);

const LATENCY: Duration = Duration::from_millis(1);

fn id(index: u64) -> EntryId {
    decode_id(&proto::raft::LogId { term: 1, node: 1, index })
}

fn request((previous, last, committed): Shape) -> Request {
    let entry = |index| Entry { log_id: id(index), payload: EntryPayload::Normal(Command(vec![0; 1024].into())) };
    let entries = (previous + 1..=last).map(entry).collect();
    Request {
        vote: RaftVote::new_committed(1, 1),
        prev_log_id: Some(id(previous)),
        leader_commit: Some(id(committed)),
        entries,
    }
}

fn shape(request: Request) -> Shape {
    let index = |id: Option<EntryId>| id.expect("an entry").index;
    let (previous, last) = (index(request.prev_log_id), index(last_of(&request)));
    assert!(request.entries.iter().map(|entry| entry.log_id.index).eq(previous + 1..=last));
    (previous, last, index(request.leader_commit))
}

fn spare() -> Follower {
    Follower { committed: None, score: SPARE_SCORE, latency: LATENCY }
}

fn at_once(requests: &[Shape]) -> impl Stream<Item = Request> + Unpin {
    stream::iter(requests.iter().copied().map(request)).chain(stream::pending())
}

/// What is sent for requests that come with a pause before each.
async fn sent(follower: Follower, pause: Duration, requests: &[Shape]) -> Vec<Shape> {
    let input = Box::pin(at_once(requests).then(|request| sleep(pause).map(|()| request)));
    let sent = Batcher::stream(input, Arc::new(Mutex::new(follower)), Arc::default(), || panic!("nothing is lost"));
    sent.map(shape).take_until(sleep(HOLD * 100)).collect().await
}

const STEADY: [Shape; 8] = [(4, 5, 4), (5, 5, 5), (5, 6, 5), (6, 6, 6), (6, 7, 6), (7, 7, 7), (7, 8, 7), (8, 8, 8)];

#[tokio::test(start_paused = true)]
async fn a_needed_follower_gets_each_entry_by_itself_and_the_commit_index_once() {
    assert_eq!(
        sent(Follower::default(), LATENCY, &STEADY).await,
        [(4, 5, 4), (5, 6, 4), (6, 7, 4), (7, 8, 4), (8, 8, 8)]
    );
}

#[tokio::test(start_paused = true)]
async fn a_spare_follower_gets_one_append_for_many_entries() {
    assert_eq!(sent(spare(), LATENCY, &STEADY).await, [(4, 5, 4), (5, 8, 8)]);
}

#[tokio::test(start_paused = true)]
async fn a_quiet_group_holds_no_entry() {
    assert_eq!(sent(spare(), HOLD * 3 / 4, &STEADY).await, [(4, 5, 4), (5, 6, 5), (6, 7, 6), (7, 8, 7), (8, 8, 8)]);
}

/// So many entries, each followed by the notice of its commit.
fn one_by_one(entries: u64) -> Vec<Shape> {
    (0..entries).flat_map(|at| [(at, at + 1, at), (at + 1, at + 1, at + 1)]).collect()
}

#[tokio::test(start_paused = true)]
async fn entries_of_a_slow_group_are_held_once_it_is_steady() {
    let steady = u64::from(STEADY_APPENDS);
    let slow = Follower { latency: HOLD, ..spare() };
    let sent = sent(slow, HOLD * 7 / 10, &one_by_one(steady + 6)).await;
    let entries: Vec<u64> = sent.iter().map(|(previous, last, _)| last - previous).collect();
    assert_eq!(entries, [vec![1; steady as usize + 1], vec![2, 3, 0]].concat());
}

#[tokio::test(start_paused = true)]
async fn the_commit_index_is_withheld_for_a_bounded_number_of_entries() {
    let requests = one_by_one(3 * WITHHELD_ENTRIES_MAX);
    let sent = Batcher::stream(at_once(&requests), Arc::default(), Arc::default(), || ());
    let behind = sent.map(shape).map(|(_, last, committed)| last - committed).take_until(sleep(HOLD));
    assert_eq!(behind.collect::<Vec<_>>().await.into_iter().max(), Some(WITHHELD_ENTRIES_MAX));
}

#[tokio::test(start_paused = true)]
async fn an_entry_that_the_others_do_not_commit_is_sent() {
    let requests = [(4, 5, 4), (5, 6, 4), (6, 7, 4)];
    assert_eq!(sent(spare(), LATENCY * (HEDGE_LATENCIES + 2), &requests).await, requests);
}

#[tokio::test(start_paused = true)]
async fn large_appends_and_probes_are_not_merged() {
    let requests = [(4, 5, 4), (5, 6, 5), (6, 60, 6), (60, 61, 60), (30, 31, 60)];
    assert_eq!(sent(spare(), LATENCY, &requests).await, requests);
}

#[tokio::test(start_paused = true)]
async fn a_flush_sends_what_is_held() {
    let flush = Arc::<Notify>::default();
    let mut sent = pin!(Batcher::stream(at_once(&STEADY), Arc::new(Mutex::new(spare())), Arc::clone(&flush), || ()));
    assert!(sent.next().await.is_some() && sent.next().now_or_never().is_none());
    flush.notify_waiters();
    assert_eq!(sent.next().now_or_never().flatten().map(shape), Some((5, 8, 8)));
}

#[tokio::test(start_paused = true)]
async fn a_commit_index_that_is_dropped_is_reported() {
    for requests in [&STEADY[..2], &STEADY[..3]] {
        let is_lost = Cell::new(false);
        let sent = Batcher::stream(at_once(requests), Arc::default(), Arc::default(), || is_lost.set(true));
        assert!(sent.count().now_or_never().is_none() && is_lost.get());
    }
}

#[test]
fn a_follower_is_spare_until_commits_wait_for_it() {
    let mut follower = Follower { committed: Some(id(5)), ..Follower::default() };
    let is_spare = [5, 5, 5, 5, 5, 5, 6, 6].map(|last| {
        follower.note_answer(id(last), LATENCY);
        follower.hedge_delay().is_some()
    });
    assert_eq!(is_spare, [false, true, true, true, true, true, true, false]);
}
