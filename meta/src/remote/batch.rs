//! Timestamps of a process, asked for together.
//!
//! One request is under way at a time; whoever comes meanwhile shares the next one. Far from the oracle that would add up to a whole
//! round trip, so there several are. Nobody gets a timestamp of a request that was sent before they asked: it might lie below one
//! handed out before. That also holds for the nodes that ask this one as their [relay](super::relay).

use std::{sync::atomic::Ordering, time::Duration};

use parking_lot::Mutex;
use proto::{
    Timestamp,
    meta::{Answer, Call, NotLeader, TakeTimestamps, Timestamps, answer, call},
};
use telemetry::round_trips;
use tokio::{
    sync::oneshot,
    time::{Instant, sleep},
};

use super::{CALL_DEADLINE, Missed, RemoteMeta, Tries};
use crate::oracle::COUNT_MAX;

/// The oracle is far if no answer comes faster than this. Nearer to it, sharing requests saves more than waiting costs.
const FAR: Duration = Duration::from_millis(2);
/// Slow answers in a row that tell distance from load.
const SLOW_ANSWERS_MIN: u32 = 16;
/// Requests under way to a far oracle.
const FAR_REQUESTS_MAX: usize = 8;
/// How long a relay may take: a round trip to the farthest region, and less than it takes to notice that a node is lost.
const RELAY_PATIENCE: Duration = Duration::from_millis(500);

/// Who waits for the next request.
#[derive(Default)]
pub(super) struct Batch {
    queue: Mutex<Queue>,
}

#[derive(Default)]
struct Queue {
    waiting: Vec<Waiter>,
    /// Tasks that send requests.
    senders: usize,
    /// One of them has yet to take over whoever waits.
    is_starting: bool,
    /// The last answers that took longer than [`FAR`].
    slow_answers: u32,
}

impl Queue {
    /// Counts another sending task if one is due.
    fn add_sender(&mut self) -> bool {
        let senders_max = if self.slow_answers >= SLOW_ANSWERS_MIN { FAR_REQUESTS_MAX } else { 1 };
        let is_due = self.senders < senders_max && !self.is_starting;
        self.senders += usize::from(is_due);
        self.is_starting |= is_due;
        is_due
    }
}

struct Waiter {
    /// Timestamps in a row, of which it hears the first.
    count: u64,
    above: Timestamp,
    deadline: Instant,
    answer: oneshot::Sender<kv::Result<Timestamp>>,
}

impl RemoteMeta {
    /// The first of `count` timestamps in a row, if this process leads the meta group.
    pub(super) fn local_timestamps(&self, count: u64, above: Timestamp) -> Option<Timestamp> {
        self.inner.local.load().as_ref()?.try_timestamps(count, above)
    }

    /// A timestamp above every one handed out before, and above `above` as far as the oracle's window reaches.
    pub(super) async fn timestamp_above(&self, above: Timestamp) -> kv::Result<Timestamp> {
        self.batched_timestamps(1, above).await
    }

    /// Answers a node that asks this one as its relay.
    pub async fn relay_timestamps(&self, take: TakeTimestamps) -> Answer {
        let count = take.count.clamp(1, COUNT_MAX);
        let body = match self.batched_timestamps(count, Timestamp(take.above)).await {
            Ok(first) => {
                // Read after the timestamps were taken, so that it is not older.
                let catalog_version = self.newest_catalog_version().0;
                answer::Body::Timestamps(Timestamps { first: first.0, count, catalog_version })
            }
            // The node then asks the oracle itself, and hears why.
            Err(_) => answer::Body::NotLeader(NotLeader { leader: 0 }),
        };
        Answer { body: Some(body), round_trips: 0 }
    }

    /// The first of `count` timestamps in a row, from the next request.
    async fn batched_timestamps(&self, count: u64, above: Timestamp) -> kv::Result<Timestamp> {
        if let Some(timestamp) = self.local_timestamps(count, above) {
            return Ok(timestamp);
        }
        let (answer, answered) = oneshot::channel();
        let waiter = Waiter { count, above, deadline: Instant::now() + CALL_DEADLINE, answer };
        let idle = {
            let mut queue = self.inner.batch.queue.lock();
            queue.waiting.push(waiter);
            queue.add_sender()
        };
        if idle && self.has_relays() {
            self.inner.transport.spawn_promptly(Box::pin(self.clone().drive()));
        } else if idle {
            tokio::spawn(self.clone().drive());
        }
        let gone = || kv::Error::Unavailable { reason: "the process stops".to_owned() };
        let wait = round_trips::Wait::begin();
        let timestamp = answered.await.unwrap_or_else(|_| Err(gone()));
        wait.end(1, "timestamp");
        timestamp
    }

    /// The first of `count` timestamps in a row, by a request of its own.
    pub(super) async fn timestamps_in_a_row(&self, count: u64) -> kv::Result<Timestamp> {
        match self.call(call::Body::Timestamps(TakeTimestamps { count, above: 0 })).await? {
            answer::Body::Timestamps(taken) if taken.count == count => {
                self.inner.latest.fetch_max(taken.first + count - 1, Ordering::SeqCst);
                Ok(Timestamp(taken.first))
            }
            _ => Err(super::calls::unexpected()),
        }
    }

    /// Returns once all timestamps handed out from now on are known to be at or above `timestamp`.
    pub async fn reached(&self, timestamp: Timestamp) -> kv::Result<()> {
        while !self.has_reached(timestamp) {
            self.timestamp_above(timestamp.prev()).await?;
        }
        Ok(())
    }

    /// Sends requests until nobody waits.
    async fn drive(self) {
        let mut batch: Vec<Waiter> = Vec::new();
        let mut tries = Tries::default();
        loop {
            if self.gather(&mut batch) {
                return;
            }
            let sent = Instant::now();
            match self.request(&batch, tries.count).await {
                Ok(taken) => {
                    self.note_answer(sent.elapsed());
                    tries = Tries::default();
                    self.hand_out(&mut batch, taken);
                }
                Err(Missed::Failed(error)) => {
                    tries = Tries::default();
                    batch.drain(..).for_each(|waiter| drop(waiter.answer.send(Err(error.clone()))));
                }
                Err(Missed::Again { reason, hinted }) => {
                    tries.note(hinted);
                    expire(&mut batch, &reason);
                    sleep(tries.pause()).await;
                }
            }
        }
    }

    /// Takes over whoever waits. Answers whether nobody does: then the next one starts another task.
    fn gather(&self, batch: &mut Vec<Waiter>) -> bool {
        let mut queue = self.inner.batch.queue.lock();
        batch.append(&mut queue.waiting);
        batch.retain(|waiter| !waiter.answer.is_closed());
        queue.is_starting = false;
        queue.senders -= usize::from(batch.is_empty());
        batch.is_empty()
    }

    fn note_answer(&self, took: Duration) {
        let mut queue = self.inner.batch.queue.lock();
        queue.slow_answers = if took >= FAR { queue.slow_answers.saturating_add(1) } else { 0 };
    }

    async fn request(&self, batch: &[Waiter], tries: u32) -> Result<Timestamps, Missed> {
        let count = batch.iter().map(|waiter| waiter.count).sum::<u64>().min(COUNT_MAX);
        let take = TakeTimestamps { count, above: batch.iter().map(|waiter| waiter.above.0).max().unwrap_or(0) };
        if let Some(taken) = self.ask_relay(take).await {
            return Ok(taken);
        }
        match self.attempt(&call::Body::Timestamps(take), tries).await? {
            answer::Body::Timestamps(taken) if taken.count == count => Ok(taken),
            _ => Err(Missed::Failed(super::calls::unexpected())),
        }
    }

    /// `None` if this node has to ask the oracle.
    async fn ask_relay(&self, take: TakeTimestamps) -> Option<Timestamps> {
        let relay = self.inner.relays.next().filter(|_| self.has_relays())?;
        // Its relay would only ask it back.
        if self.local().is_some_and(|meta| meta.leads()) {
            return None;
        }
        let call = Call { body: Some(call::Body::RelayTimestamps(take)), clock_ms: 0 };
        match self.inner.transport.call_promptly(relay, call, RELAY_PATIENCE).await.map(|answer| answer.body) {
            Ok(Some(answer::Body::Timestamps(taken))) if taken.count == take.count => Some(taken),
            answer => {
                tracing::debug!(relay, ?answer, "timestamps come from the oracle itself for a while");
                self.inner.relays.note_failure();
                None
            }
        }
    }

    /// Serves the waiters in turn, as far as the timestamps suffice.
    fn hand_out(&self, batch: &mut Vec<Waiter>, taken: Timestamps) {
        let (mut next, end) = (taken.first, taken.first + taken.count);
        self.inner.catalog_version.fetch_max(taken.catalog_version, Ordering::SeqCst);
        self.inner.latest.fetch_max(end - 1, Ordering::SeqCst);
        let ends = batch.iter().scan(next, |sum, waiter| {
            *sum += waiter.count;
            Some(*sum)
        });
        let served = ends.take_while(|sum| *sum <= end).count();
        assert!(served > 0, "a request has room for its first waiter");
        for waiter in batch.drain(..served) {
            // Whoever has given up meanwhile leaves a gap.
            let _gone = waiter.answer.send(Ok(Timestamp(next)));
            next += waiter.count;
        }
    }
}

/// Answers those whose time is over.
fn expire(batch: &mut Vec<Waiter>, reason: &str) {
    let now = Instant::now();
    for waiter in batch.extract_if(.., |waiter| waiter.deadline <= now) {
        let reason = format!("the meta group does not answer: {reason}");
        let _gone = waiter.answer.send(Err(kv::Error::Unavailable { reason }));
    }
}
