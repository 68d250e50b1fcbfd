//! openraft's way to the replicas of a group on other nodes.

use std::{
    future::Future,
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::{FutureExt, Stream, StreamExt, future::BoxFuture, stream::BoxStream};
use openraft::{
    EmptyNode, RaftNetworkFactory, RaftNetworkV2,
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::{Backoff, RPCOption},
    raft::{AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, VoteRequest, VoteResponse},
};
use parking_lot::Mutex;
use prost::Message;
use proto::raft::{Transfer, message::Body};
use tokio::{sync::Notify, time::Instant};

use crate::{
    append_batching::{Batcher, Follower},
    compaction::Holds,
    exchange::{Exchange, Lane, Lost},
    host::Host,
    lease::Lease,
    log::GroupId,
    retention::Replicated,
    snapshot::send,
    state_machine::SnapshotSource,
    support::Epoch,
    types::{EntryId, RaftVote, Types, decode_vote, invalid},
    wire,
};

/// How long a follower has to make entries durable. Then they are sent again.
const APPEND_WAIT: Duration = Duration::from_millis(1500);
/// Appends above this take the bulk lane: on a slow link, heartbeats must not wait behind more.
const BULK_BYTES: usize = 128 << 10;

/// The slowest disk that a follower is given time for, beside [`APPEND_WAIT`].
const DISK_BYTES_PER_SECOND: u64 = 4 << 20;

/// How long a voter has to make its vote durable.
const VOTE_WAIT: Duration = Duration::from_millis(1000);
/// Requests on their way to one follower of one group. With the bound on their size (`store::READ_BYTES_MAX`) this bounds the
/// memory a slow follower takes; a few are enough to keep a connection and a disk busy.
const APPENDS_IN_FLIGHT_MAX: usize = 16;
/// Time until a follower that did not answer is tried again; doubled each time, up to the longest. One that is back is tried
/// at once.
const RETRY: Duration = Duration::from_millis(100);
const RETRY_MAX: Duration = Duration::from_millis(3200);

/// What a follower answers to entries, or that nothing came.
pub(crate) type Appended = Result<AppendResult<Types>, RPCError<Types>>;

/// What a group's replica here shares with its links to the others.
pub(crate) struct Channel {
    pub(crate) group: GroupId,
    pub(crate) host: Arc<Host>,
    pub(crate) exchange: Exchange,
    pub(crate) lease: Lease,
    /// Set when a request to a follower that is alive was lost: it may have said how far the log is committed, and nothing
    /// else will until there is a new entry.
    pub(crate) troubled: AtomicBool,
    /// Whether a former process may have made promises about the group.
    pub(crate) has_past: bool,
    /// Where the log of its [predecessor](crate::predecessor) ended.
    pub(crate) former_last: Option<EntryId>,
    /// The leave to be elected that a leader gave, and the term of that election.
    pub(crate) leave: Mutex<Option<(Transfer, u64)>>,
    pub(crate) holds: Holds,
    pub(crate) replicated: Replicated,
    /// Has the appends sent that wait for others to be merged with.
    pub(crate) flush: Arc<Notify>,
}

impl Channel {
    pub(crate) fn new(group: GroupId, host: Arc<Host>, former_last: Option<EntryId>) -> Arc<Self> {
        let exchange = Exchange::new(group, Arc::clone(&host), host.random() >> 1);
        let (lease, leave, has_past) = (Lease::default(), Mutex::default(), host.log.vote(group).is_some());
        let (troubled, holds, flush) = Default::default();
        let replicated = Replicated::new(host.log.purged(group).map_or(0, |(index, _)| index));
        Arc::new(Self {
            group,
            host,
            exchange,
            lease,
            troubled,
            has_past,
            former_last,
            leave,
            holds,
            replicated,
            flush,
        })
    }

    /// Has the ticker tell followers how far the log is committed.
    fn note_loss(&self) {
        self.troubled.store(true, Ordering::Release);
        self.host.stir([self.group]);
    }

    /// Whether this replica knows of a later leader or candidate. The log has its vote before anything is committed under it.
    fn has_voted_after(&self, vote: &RaftVote) -> bool {
        let stored = self.host.log.vote(self.group).and_then(|stored| decode_vote(&stored).ok());
        stored.is_some_and(|stored| stored.leader_id > vote.leader_id)
    }
}

/// A channel's exchange, kept alive by whoever waits for an answer.
#[derive(Clone)]
pub(crate) struct Asking(pub(crate) Arc<Channel>);

impl AsRef<Exchange> for Asking {
    fn as_ref(&self) -> &Exchange {
        &self.0.exchange
    }
}

/// Makes links.
pub(crate) struct Links(pub(crate) Arc<Channel>);

impl RaftNetworkFactory<Types> for Links {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _node: &EmptyNode) -> Link {
        Link { channel: Arc::clone(&self.0), target }
    }
}

/// The way to the replica on one node.
#[derive(Clone)]
pub(crate) struct Link {
    pub(crate) channel: Arc<Channel>,
    pub(crate) target: u64,
}

impl Link {
    /// Sends a request at once.
    pub(crate) fn ask(&self, body: Body, wait: Duration) -> impl Future<Output = Result<Body, Lost>> + use<> {
        Exchange::ask(Asking(Arc::clone(&self.channel)), self.target, body, Lane::Prompt, wait)
    }

    /// Sends entries at once, and waits for the answer when polled. Each append on the bulk lane holds a clone of `in_bulk` until
    /// it is answered; later ones follow it there, so as not to overtake it.
    fn append(
        &self,
        request: &AppendEntriesRequest<Types>,
        in_bulk: &Arc<()>,
    ) -> impl Future<Output = Appended> + use<> {
        let (channel, target) = (Arc::clone(&self.channel), self.target);
        let (term, generation) = (request.vote.leader_id.term, channel.lease.generation());
        let mut append = wire::append(request, generation, channel.replicated.index());
        // openraft checks that it leads and then reads the commit position, which may be a later leader's by then.
        if channel.has_voted_after(&request.vote) {
            append.committed = None;
        }
        let bytes = append.encoded_len();
        let in_bulk = (bytes > BULK_BYTES || Arc::strong_count(in_bulk) > 1).then(|| Arc::clone(in_bulk));
        let lane = if in_bulk.is_some() { Lane::Bulk } else { Lane::Prompt };
        let wait = APPEND_WAIT + Duration::from_millis(bytes as u64 * 1000 / DISK_BYTES_PER_SECOND);
        let answer = Exchange::ask(Asking(Arc::clone(&channel)), target, Body::Append(append), lane, wait);
        async move {
            let answer = answer.await;
            drop(in_bulk);
            if answer.is_err() && channel.host.support.is_supported_by(target) {
                channel.note_loss();
            }
            let Body::AppendAnswer(answer) = answer.map_err(lost)? else { return Err(nonsense()) };
            let result = wire::read_append_answer(&answer).map_err(|error| failed(&error))?;
            if let (Ok(_), Some(epoch)) = (&result, &answer.epoch) {
                channel.lease.accept(target, term, generation, Epoch::decode(epoch));
            }
            Ok(result)
        }
    }
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = SnapshotSource;

    async fn append_entries(&mut self, request: AppendEntriesRequest<Types>, _option: RPCOption) -> Appended {
        self.append(&request, &Arc::default()).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Appended>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let (link, in_bulk) = (self.clone(), Arc::default());
        let (channel, follower) = (Arc::clone(&self.channel), Arc::<Mutex<Follower>>::default());
        let (flush, matched) = (Arc::clone(&channel.flush), Arc::<Mutex<Option<EntryId>>>::default());
        let (group, target, known) = (channel.group, self.target, Arc::clone(&matched));
        let appends =
            Batcher::stream(input, Arc::clone(&follower), flush, move || channel.note_loss()).map(move |request| {
                let (follower, last, sent) =
                    (Arc::clone(&follower), request.entries.last().map(|entry| entry.log_id), Instant::now());
                let matched_before = *known.lock();
                link.append(&request, &in_bulk).map(move |answer| {
                    if let (Ok(Ok(_)), Some(last)) = (&answer, last) {
                        follower.lock().note_answer(last, sent.elapsed());
                    }
                    (answer, matched_before)
                })
            });
        let answers = appends.buffered(APPENDS_IN_FLIGHT_MAX);
        let answers = answers.map(move |(answer, matched_before)| {
            let mut matched = matched.lock();
            match &answer {
                Ok(Ok(last)) => *matched = (*matched).max(*last),
                Ok(Err(AppendError::Conflict { log_id, .. })) => match Refusal::of(*log_id, matched_before, *matched) {
                    Refusal::Reordered => return Err(failed(&invalid("a refusal of entries that have come since"))),
                    Refusal::Reverted => tracing::error!(
                        group = group.0,
                        node = target,
                        index = log_id.index,
                        "a follower has lost log entries that it had acknowledged; decommission its node"
                    ),
                    Refusal::Unmatched => {}
                },
                _ => {}
            }
            answer
        });
        Box::pin(async move { Ok(answers.boxed() as BoxStream<'s, _>) })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let leave = self.channel.leave.lock().filter(|(_, term)| *term == request.vote.leader_id.term);
        let request = wire::vote_request(&request, leave.map(|(transfer, _)| transfer));
        let answer = self.ask(Body::Vote(request), VOTE_WAIT).await.map_err(lost)?;
        let Body::VoteAnswer(answer) = answer else { return Err(nonsense()) };
        wire::read_vote_answer(&answer).map_err(|error| failed(&error))
    }

    async fn full_snapshot(
        &mut self,
        vote: RaftVote,
        snapshot: openraft::alias::SnapshotOf<Types, SnapshotSource>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let SnapshotSource::Machine(machine) = snapshot.snapshot else {
            return Err(StreamingError::Unreachable(Unreachable::new(&invalid("a snapshot without a machine"))));
        };
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = send(self, vote, &machine) => match sent {
                Ok(vote) => Ok(SnapshotResponse::new(vote)),
                Err(error) => Err(StreamingError::Unreachable(Unreachable::new(&error))),
            }
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        let doubled = std::iter::successors(Some(RETRY), |delay| Some((*delay * 2).min(RETRY_MAX)));
        Some(Backoff::new(doubled))
    }
}

/// Why a follower lacks the entry before those of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Refusal {
    /// It has never acknowledged that entry.
    Unmatched,
    /// The request has overtaken the one with that entry, which has come since. openraft would take it for a reversion, so it is
    /// sent again instead.
    Reordered,
    /// It had acknowledged that entry before the request was sent, so its log has gone back. openraft hears of it, and asserts in
    /// debug builds.
    Reverted,
}

impl Refusal {
    /// By what the follower had acknowledged when the request was sent, and has by now.
    fn of(lacking: EntryId, matched_before: Option<EntryId>, matched: Option<EntryId>) -> Self {
        match Some(lacking) {
            lacking if lacking <= matched_before => Self::Reverted,
            lacking if lacking <= matched => Self::Reordered,
            _ => Self::Unmatched,
        }
    }
}

fn lost(lost: Lost) -> RPCError<Types> {
    RPCError::Unreachable(Unreachable::new(&lost))
}

fn failed(error: &io::Error) -> RPCError<Types> {
    RPCError::Network(NetworkError::new(error))
}

fn nonsense() -> RPCError<Types> {
    failed(&invalid("an answer to another question"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::decode_id;

    #[test]
    fn only_what_was_acknowledged_after_a_request_left_can_have_been_overtaken() {
        let id = |index| decode_id(&proto::raft::LogId { term: 1, node: 1, index });
        let refusal = |lacking| Refusal::of(id(lacking), Some(id(5)), Some(id(8)));
        let expected = [Refusal::Reverted, Refusal::Reordered, Refusal::Reordered, Refusal::Unmatched];
        assert_eq!([5, 6, 8, 9].map(refusal), expected);
        assert_eq!(Refusal::of(id(0), None, None), Refusal::Unmatched);
    }
}
