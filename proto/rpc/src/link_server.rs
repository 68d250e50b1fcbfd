//! The answering end of a link: reads requests and messages, and is itself the stream of answers.
//!
//! Reading and answering are one task. A request is polled once where it was read, since most are done at once or soon
//! wait for something else; the rest of it, and requests that may compute for long, run in tasks of their own. While
//! answers that nobody takes pile up, nothing is read. The end of the link ends what runs.

use std::{
    panic::AssertUnwindSafe,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
    time::Duration,
};

use ahash::AHashMap;
use futures::{FutureExt, Stream, StreamExt, future::BoxFuture};
use parking_lot::Mutex;
use prost::Message;
use proto::{
    ClusterVersion, NodeId,
    kv::{self, failure, response},
    meta,
    rpc::{Cancel, Envelope, envelope::Body},
};
use tokio::{sync::Notify, task::AbortHandle};
use tonic::{Status, Streaming};

use crate::{
    Service,
    codec::Batch,
    limits::{LINGER, LINK_ANSWER_BYTES_MAX, OUTBOX_BYTES_MAX, REQUESTS_MAX, envelope_bytes_max},
    link::{wake, within},
    outbox::{Flush, Outbox},
};

/// The answering end of a link.
pub(crate) struct LinkServer {
    incoming: Streaming<Batch>,
    from: NodeId,
    service: Arc<dyn Service>,
    answers: Arc<Answers>,
}

/// Answers on their way, and what is still running.
struct Answers {
    /// The protocol version that the requester speaks.
    version: ClusterVersion,
    state: Mutex<State>,
    /// Told when answers have left.
    room: Notify,
}

#[derive(Default)]
struct State {
    outbox: Outbox,
    running: AHashMap<u64, AbortHandle>,
}

/// How a request is carried out.
#[derive(Clone, Copy)]
struct Handling {
    id: u64,
    deadline_ms: u32,
    /// Its first poll is in the link's task.
    at_once: bool,
    /// Of an answer that is not ready then. `None` if no answer is wanted.
    flush: Option<Flush>,
}

impl LinkServer {
    pub(crate) fn new(
        incoming: Streaming<Batch>,
        from: NodeId,
        service: Arc<dyn Service>,
        version: ClusterVersion,
    ) -> Self {
        let answers = Arc::new(Answers { version, state: Mutex::default(), room: Notify::new() });
        Self { incoming, from, service, answers }
    }

    fn receive(&self, envelope: Envelope, context: &mut Context<'_>) -> Result<(), Status> {
        let Envelope { id, deadline_ms, .. } = envelope;
        let handling = Handling { id, deadline_ms, at_once: true, flush: Some(Flush::Prompt) };
        match envelope.body {
            Some(Body::Raft(message)) => self.service.raft(self.from, message),
            Some(Body::Request(request)) => {
                let flush = (!request.is_one_way()).then(|| Flush::deferred_if(request.answer_may_linger()));
                let handling = Handling { at_once: is_brief(&request), flush, ..handling };
                self.start(|| self.service.request(self.from, request), done, handling, context);
            }
            Some(Body::MetaCall(call)) => {
                self.start(|| self.service.meta(self.from, call), answered_by_meta, handling, context);
            }
            Some(Body::Cancel(_)) => self.answers.cancel(id),
            Some(
                Body::Answer(_) | Body::MetaAnswer(_) | Body::MetaFailed(_) | Body::TurnedAway(_) | Body::UseBulk(_),
            )
            | None => {
                return Err(Status::invalid_argument("an envelope that does not belong here"));
            }
        }
        Ok(())
    }

    /// Begins to carry out a request, and hands what is not done at once to a task. A panic is told to `body`.
    fn start<T: Send + 'static>(
        &self,
        begin: impl FnOnce() -> BoxFuture<'static, T>,
        body: fn(Option<T>) -> Body,
        Handling { id, deadline_ms, at_once, flush }: Handling,
        context: &mut Context<'_>,
    ) {
        if self.answers.state.lock().running.len() >= REQUESTS_MAX {
            let reason = format!("{REQUESTS_MAX} requests are running in the node already");
            return self.answers.push(id, Body::TurnedAway(reason));
        }
        let begun = std::panic::catch_unwind(AssertUnwindSafe(|| {
            let mut work = begin();
            let polled = if at_once { work.poll_unpin(context) } else { Poll::Pending };
            (work, polled)
        }));
        let work = match begun {
            Ok((work, Poll::Pending)) => work,
            Ok((_, Poll::Ready(_))) if flush.is_none() => return,
            Ok((_, Poll::Ready(answer))) => return self.answers.push(id, body(Some(answer))),
            Err(_) => return self.answers.push(id, body(None)),
        };
        let answers = Arc::clone(&self.answers);
        let task = async move {
            let work = AssertUnwindSafe(work).catch_unwind();
            let answer = within(Duration::from_millis(deadline_ms.into()), work).await;
            answers.finish(id, answer.map(|answer| body(answer.ok())).zip(flush)).await;
        };
        // Under the lock, so that a task that ends at once finds itself here.
        let mut state = self.answers.state.lock();
        let handle = tokio::spawn(task).abort_handle();
        state.running.insert(id, handle);
    }
}

impl Stream for LinkServer {
    type Item = Result<Batch, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Some(batch) = self.answers.take() {
                return Poll::Ready(Some(Ok(batch)));
            }
            match self.incoming.poll_next_unpin(context) {
                Poll::Pending => return self.answers.poll_take(context).map(|batch| batch.map(Ok)),
                Poll::Ready(Some(Ok(Batch::Received(envelopes)))) => {
                    for envelope in envelopes {
                        if let Err(status) = self.receive(envelope, context) {
                            return Poll::Ready(Some(Err(status)));
                        }
                    }
                }
                Poll::Ready(Some(Ok(Batch::Encoded(_)))) => unreachable!("decoding makes received batches"),
                Poll::Ready(Some(Err(status))) => return Poll::Ready(Some(Err(status))),
                Poll::Ready(None) => return Poll::Ready(None),
            }
        }
    }
}

impl Drop for LinkServer {
    fn drop(&mut self) {
        let mut state = self.answers.state.lock();
        state.running.drain().for_each(|(_, task)| task.abort());
        // Nobody takes any more.
        let _ = state.outbox.close();
    }
}

impl Answers {
    /// The envelope of an answer and its length. Only reads and locks have long answers, and both may be repeated.
    fn envelope(&self, id: u64, body: Body) -> (Envelope, usize) {
        let (envelope, length) = answer(id, body, self.version);
        let is_long = length > LINK_ANSWER_BYTES_MAX && matches!(envelope.body, Some(Body::Answer(_)));
        if is_long && self.version >= ClusterVersion::LARGE_VALUES {
            return answer(id, Body::UseBulk(Cancel {}), self.version);
        }
        (envelope, length)
    }

    /// Queues an answer from the link's own task, which looks at the outbox next and so needs no wake-up.
    fn push(&self, id: u64, body: Body) {
        let (envelope, length) = self.envelope(id, body);
        let _own_waker = self.state.lock().outbox.push(&envelope, length);
    }

    /// Queues the answer of a task, once there is room for it.
    async fn finish(&self, id: u64, answer: Option<(Body, Flush)>) {
        // The requester has given up too, or never waited.
        let Some((body, flush)) = answer else {
            self.state.lock().running.remove(&id);
            return;
        };
        let (envelope, length) = self.envelope(id, body);
        loop {
            let room = self.room.notified();
            if let Some(waker) = self.push_task(&envelope, length, flush) {
                wake(waker);
                break;
            }
            room.await;
        }
        if flush == Flush::Deferred {
            self.linger().await;
        }
    }

    fn push_task(&self, envelope: &Envelope, length: usize, flush: Flush) -> Option<Option<Waker>> {
        let mut state = self.state.lock();
        if state.outbox.bytes() >= OUTBOX_BYTES_MAX {
            return None;
        }
        state.running.remove(&envelope.id);
        Some(state.outbox.push_as(envelope, length, flush))
    }

    /// Sees to it that a deferred answer leaves in the end.
    async fn linger(&self) {
        within(LINGER, self.room.notified()).await;
        let waker = self.state.lock().outbox.flush();
        wake(waker);
    }

    fn cancel(&self, id: u64) {
        if let Some(task) = self.state.lock().running.remove(&id) {
            task.abort();
        }
    }

    fn poll_take(&self, context: &mut Context<'_>) -> Poll<Option<Batch>> {
        let taken = self.state.lock().outbox.poll_take(context);
        if matches!(taken, Poll::Ready(Some(_))) {
            self.room.notify_waiters();
        }
        taken.map(|batch| batch.map(Batch::Encoded))
    }

    /// Takes what is there without asking to be woken.
    fn take(&self) -> Option<Batch> {
        let taken = self.state.lock().outbox.take()?;
        self.room.notify_waiters();
        Some(Batch::Encoded(taken))
    }
}

/// Whether a request computes so little that it may hold up what follows on its link.
fn is_brief(request: &kv::Request) -> bool {
    use proto::kv::request::Body;
    matches!(
        request.body,
        Some(Body::Get(_) | Body::Lock(_) | Body::Commit(_) | Body::Prepare(_) | Body::Decide(_) | Body::QueryTxn(_))
            | Some(Body::Heartbeat(_) | Body::ReleaseLocks(_))
    )
}

/// The answer to a request; `None` is a panic.
pub(crate) fn done(answer: Option<kv::Response>) -> Body {
    let panicked = || failed(failure::Kind::Internal("the request failed in the node".to_owned()));
    Body::Answer(answer.unwrap_or_else(panicked))
}

fn answered_by_meta(answer: Option<meta::Answer>) -> Body {
    answer.map_or_else(|| Body::MetaFailed("the call failed in the node".to_owned()), Body::MetaAnswer)
}

/// The envelope of an answer and its length; an answer that is too large is told of instead.
pub(crate) fn answer(id: u64, body: Body, version: ClusterVersion) -> (Envelope, usize) {
    let envelope = Envelope { id, deadline_ms: 0, body: Some(body) };
    let length = envelope.encoded_len();
    let bytes_max = envelope_bytes_max(version);
    if length <= bytes_max {
        return (envelope, length);
    }
    let message = format!("the answer has {length} bytes, and {bytes_max} are allowed");
    let refused = kv::Refused { sqlstate: sql_error::SqlState::ProgramLimitExceeded.code().to_owned(), message };
    let body = Some(Body::Answer(failed(failure::Kind::Refused(refused))));
    let envelope = Envelope { id, deadline_ms: 0, body };
    let length = envelope.encoded_len();
    (envelope, length)
}

pub(crate) fn failed(kind: failure::Kind) -> kv::Response {
    kv::Response { body: Some(response::Body::Failure(kv::Failure { kind: Some(kind) })), ..kv::Response::default() }
}
