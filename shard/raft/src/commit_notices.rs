//! Lets the next append carry the commit index.
//!
//! openraft tells each follower of every commit at once, which for a quiet group doubles the messages. Nobody waits for a follower to
//! apply, so such a *commit notice* is held for a moment, and dropped if another request follows.
//!
//! # Invariants
//! * Only a request without entries is held, and only if it follows the last one of the same stream, so it is no probe.
//! * The request that replaces it has the same predecessor and no older commit index. A follower that accepts this one would have
//!   accepted the notice, so openraft gets a true answer for each request, in order.

use std::{iter, time::Duration};

use futures::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, timeout_at};

use crate::{
    link::Appended,
    types::{EntryId, Types},
};

/// How long a notice waits for an append. Followers apply so much later at most.
const HOLD: Duration = Duration::from_millis(40);

type Request = AppendEntriesRequest<Types>;

/// The notices that a request has replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Replaced {
    count: usize,
    previous: Option<EntryId>,
}

impl Replaced {
    /// Their answers and then the request's own. A failure ends the stream, so it is told once.
    pub(crate) fn answers(self, own: Appended) -> impl Iterator<Item = Appended> {
        let count = if matches!(own, Ok(Ok(_))) { self.count } else { 0 };
        iter::repeat_with(move || Ok(Ok(self.previous))).take(count).chain([own])
    }
}

struct Holding<S, F: Fn()> {
    input: stream::Fuse<S>,
    /// The last entry of the last request, once there was one.
    sent: Option<EntryId>,
    /// One that could not replace the notice before it.
    next: Option<Request>,
    is_holding: bool,
    on_loss: F,
}

impl<S: Stream<Item = Request> + Unpin, F: Fn()> Holding<S, F> {
    async fn next(&mut self) -> Option<(Request, Replaced)> {
        let mut request = match self.next.take() {
            Some(request) => request,
            None => self.input.next().await?,
        };
        let (mut replaced, deadline) = (Replaced { count: 0, previous: request.prev_log_id }, Instant::now() + HOLD);
        self.is_holding = true;
        while request.entries.is_empty() && self.sent.is_some() && request.prev_log_id == self.sent {
            let Ok(Some(later)) = timeout_at(deadline, self.input.next()).await else { break };
            if (later.vote, later.prev_log_id) != (request.vote, request.prev_log_id) {
                self.next = Some(later);
                break;
            }
            debug_assert!(later.leader_commit >= request.leader_commit, "a leader's commit index never goes back");
            (request, replaced.count) = (later, replaced.count + 1);
        }
        self.is_holding = self.next.is_some();
        self.sent = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
        Some((request, replaced))
    }
}

impl<S, F: Fn()> Drop for Holding<S, F> {
    fn drop(&mut self) {
        if self.is_holding {
            (self.on_loss)();
        }
    }
}

/// The requests to send for those of openraft. Calls `on_loss` if it is dropped with a notice, which openraft counts as sent.
pub(crate) fn without_needless<S, F>(input: S, on_loss: F) -> impl Stream<Item = (Request, Replaced)>
where
    S: Stream<Item = Request> + Unpin,
    F: Fn(),
{
    let holding = Holding { input: input.fuse(), sent: None, next: None, is_holding: false, on_loss };
    stream::unfold(holding, |mut holding| async move { Some((holding.next().await?, holding)) })
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, pin::pin};

    use futures::FutureExt;
    use openraft::EntryPayload;

    use super::*;
    use crate::types::{Entry, RaftVote, decode_id};

    fn id(index: u64) -> EntryId {
        decode_id(&proto::raft::LogId { term: 1, node: 1, index })
    }

    /// Entries after one index and up to another, with a commit index.
    fn request((previous, last, committed): (u64, u64, u64)) -> Request {
        let entry = |index| Entry { log_id: id(index), payload: EntryPayload::Blank };
        let (prev_log_id, leader_commit) = (Some(id(previous)), Some(id(committed)));
        let entries = (previous + 1..=last).map(entry).collect();
        Request { vote: RaftVote::new_committed(1, 1), prev_log_id, leader_commit, entries }
    }

    fn sent(requests: &[(u64, u64, u64)], on_loss: impl Fn()) -> impl Stream<Item = (Request, Replaced)> {
        without_needless(stream::iter(requests.iter().copied().map(request)).chain(stream::pending()), on_loss)
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_last_notice_is_sent_and_every_request_is_answered() {
        let requests = [(4, 4, 4), (4, 6, 4), (6, 6, 5), (6, 6, 6), (6, 7, 6), (7, 7, 7)];
        let sent: Vec<_> = sent(&requests, || panic!("nothing is lost")).take(4).collect().await;
        let shown =
            sent.iter().map(|(request, replaced)| (request.entries.len(), request.leader_commit, replaced.count));
        let expected = [(0, 4, 0), (2, 4, 0), (1, 6, 2), (0, 7, 0)];
        assert!(shown.eq(expected.map(|(entries, committed, count)| (entries, Some(id(committed)), count))));
        let answers = sent[2].1.answers(Ok(Ok(Some(id(7))))).map(|answer| answer.ok()?.ok()?);
        assert!(answers.eq([6, 6, 7].map(|index| Some(id(index)))));
    }

    #[tokio::test(start_paused = true)]
    async fn a_notice_that_is_dropped_is_reported() {
        let is_lost = Cell::new(false);
        {
            let mut sent = pin!(sent(&[(4, 5, 4), (5, 5, 5)], || is_lost.set(true)));
            assert!(sent.next().await.is_some() && sent.next().now_or_never().is_none());
        }
        assert!(is_lost.get());
    }
}
