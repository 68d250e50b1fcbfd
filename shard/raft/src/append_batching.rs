//! Merges the appends to one follower where no commit waits for them.
//!
//! openraft sends every entry and every new commit index to every follower at once. Three things can wait:
//! * A *commit notice*, which is a request without entries. The next append carries its index.
//! * The commit index of a busy group, so that followers apply many entries in one write.
//! * Entries for a *spare* follower, without which a busy group has been committing (thrifty replication). If an entry is not committed
//!   as soon as usual, it is sent after all, as a hedged request.
//!
//! # Invariants
//! * To Raft this is a slow network: entries keep their order, every answer is the follower's own, and no commit index is raised.
//! * Only a request that follows the last one of the same stream is held, so no probe is.
//! * A commit index is withheld only with entries that are not committed. Their commit brings a notice.

use std::{sync::Arc, time::Duration};

use futures::{Stream, StreamExt, stream};
use openraft::{EntryPayload, raft::AppendEntriesRequest};
use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    time::{Instant, sleep_until},
};

use crate::types::{Command, Entry, EntryId, Types};

/// How long a request is held, and a commit index withheld. A group is busy if its entries follow each other within this time.
const HOLD: Duration = Duration::from_millis(100);
/// The same under a steady load. A hold that ends costs two messages and a sync, for each of a node's groups.
const STEADY_HOLD: Duration = Duration::from_millis(300);
/// A load is steady once so many appends have followed each other within that time. After a burst, followers are soon up to date.
const STEADY_APPENDS: u32 = 32;
/// Committed entries that a follower is not told of. It has to apply them before it can take over.
const WITHHELD_ENTRIES_MAX: u64 = 512;
/// An entry goes to a spare follower once the others have taken so many times as long as it would. Less would fire on jitter.
const HEDGE_LATENCIES: u32 = 3;
/// Bytes of entries that are held. A larger append costs by its bytes, so merging saves nothing.
const HELD_BYTES_MAX: usize = 32 << 10;
/// A follower gains a point for an answer that no commit has waited for, and is spare from so many on.
const SPARE_SCORE: u32 = 2;
/// What it loses for any other answer. So two hedged requests in a row end its time as a spare.
const NEEDED_PENALTY: u32 = 2;
const SCORE_MAX: u32 = 5;

type Request = AppendEntriesRequest<Types>;

/// Whether commits have been waiting for a follower, by its answers on one stream.
#[derive(Default)]
pub(crate) struct Follower {
    /// As of openraft's last request.
    committed: Option<EntryId>,
    score: u32,
    /// A moving average of the time that its answers take.
    latency: Duration,
}

impl Follower {
    /// It has stored some entries, of which this is the last.
    pub(crate) fn note_answer(&mut self, last: EntryId, latency: Duration) {
        self.latency = if self.latency.is_zero() { latency } else { (self.latency * 7 + latency) / 8 };
        self.score = match self.committed >= Some(last) {
            true => (self.score + 1).min(SCORE_MAX),
            false => self.score.saturating_sub(NEEDED_PENALTY),
        };
    }

    /// How long the others have to commit an entry, if it is spare.
    fn hedge_delay(&self) -> Option<Duration> {
        (self.score >= SPARE_SCORE).then(|| HOLD.min(self.latency * HEDGE_LATENCIES))
    }
}

/// How often a group has new entries.
#[derive(Default)]
struct AppendRate {
    /// When the last ones came.
    last: Option<Instant>,
    /// Appends in a row that came within [`STEADY_HOLD`].
    streak: u32,
    is_busy: bool,
}

impl AppendRate {
    fn note_entries(&mut self) {
        let now = Instant::now();
        let pause = self.last.replace(now).map_or(Duration::MAX, |before| now - before);
        self.streak = if pause < STEADY_HOLD { self.streak.saturating_add(1) } else { 0 };
        self.is_busy = pause < self.hold();
    }

    fn hold(&self) -> Duration {
        if self.streak >= STEADY_APPENDS { STEADY_HOLD } else { HOLD }
    }
}

/// Turns openraft's requests for one follower into those that are sent.
pub(crate) struct Batcher<S, F: Fn()> {
    input: stream::Fuse<S>,
    follower: Arc<Mutex<Follower>>,
    flush: Arc<Notify>,
    /// The last entry of the last request, once there was one.
    sent: Option<EntryId>,
    /// The commit index that was sent last, and since when.
    told: Option<(Option<EntryId>, Instant)>,
    rate: AppendRate,
    /// One that could not be merged with the one before it.
    next: Option<Request>,
    on_loss: F,
}

impl<S: Stream<Item = Request> + Unpin, F: Fn()> Batcher<S, F> {
    /// `flush` sends what is held. `on_loss` is called if the stream is dropped with a commit index that openraft counts as sent.
    pub(crate) fn stream(
        input: S,
        follower: Arc<Mutex<Follower>>,
        flush: Arc<Notify>,
        on_loss: F,
    ) -> impl Stream<Item = Request> {
        let (input, (sent, told, rate, next)) = (input.fuse(), Default::default());
        let batcher = Self { input, follower, flush, sent, told, rate, next, on_loss };
        stream::unfold(batcher, |mut batcher| async move { Some((batcher.next().await?, batcher)) })
    }

    async fn next(&mut self) -> Option<Request> {
        let mut request = match self.next.take() {
            Some(request) => request,
            None => self.receive().await?,
        };
        let follows = self.sent.is_some() && request.prev_log_id == self.sent;
        let is_due = !follows || self.hold(&mut request).await;
        self.sent = last_of(&request);
        let index = |id: Option<EntryId>| id.map_or(0, |id| id.index);
        let is_recent = |told, since: Instant| {
            since.elapsed() < self.rate.hold() && index(request.leader_commit) < index(told) + WITHHELD_ENTRIES_MAX
        };
        match self.told {
            Some((told, since)) if !is_due && self.sent > request.leader_commit && is_recent(told, since) => {
                debug_assert!(told <= request.leader_commit, "a leader's commit index never goes back");
                request.leader_commit = told;
            }
            _ => self.told = Some((request.leader_commit, Instant::now())),
        }
        Some(request)
    }

    async fn receive(&mut self) -> Option<Request> {
        let request = self.input.next().await?;
        self.follower.lock().committed = request.leader_commit;
        if !request.entries.is_empty() {
            self.rate.note_entries();
        }
        Some(request)
    }

    /// Merges later requests into one for as long as it may wait. Answers whether its commit index must be sent with it.
    async fn hold(&mut self, request: &mut Request) -> bool {
        let (flush, deadline, mut bytes) =
            (Arc::clone(&self.flush), Instant::now() + self.rate.hold(), weight(request));
        // A held entry that is not committed, and when it is sent for that.
        let mut hedge: Option<(Option<EntryId>, Instant)> = None;
        loop {
            if !request.entries.is_empty() {
                let delay = self.follower.lock().hedge_delay().filter(|_| self.rate.is_busy && bytes < HELD_BYTES_MAX);
                let Some(delay) = delay else { return bytes >= HELD_BYTES_MAX };
                let mut hedges = hedge.into_iter().chain([(last_of(request), Instant::now() + delay)]);
                hedge = hedges.find(|(entry, _)| *entry > request.leader_commit);
            }
            let later = tokio::select! {
                biased;
                () = flush.notified() => None,
                later = self.receive() => later,
                () = sleep_until(hedge.map_or(deadline, |(_, at)| at.min(deadline))) => None,
            };
            let Some(mut later) = later else { return true };
            let fits = request.entries.is_empty() || weight(&later) < HELD_BYTES_MAX;
            if !fits || (later.vote, later.prev_log_id) != (request.vote, last_of(request)) {
                self.next = Some(later);
                return true;
            }
            bytes += weight(&later);
            request.entries.append(&mut later.entries);
            request.leader_commit = later.leader_commit;
        }
    }
}

impl<S, F: Fn()> Drop for Batcher<S, F> {
    fn drop(&mut self) {
        if self.told.is_some_and(|(told, _)| told < self.follower.lock().committed) {
            (self.on_loss)();
        }
    }
}

fn last_of(request: &Request) -> Option<EntryId> {
    request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)
}

/// The bytes of a request's commands. A new term or membership is never held, so it counts as large.
fn weight(request: &Request) -> usize {
    let of_entry = |entry: &Entry| match &entry.payload {
        EntryPayload::Normal(Command(command)) => command.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => HELD_BYTES_MAX,
    };
    request.entries.iter().map(of_entry).sum()
}

#[cfg(test)]
mod tests;
