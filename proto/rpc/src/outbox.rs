//! Envelopes that wait to leave, already encoded.
//!
//! A message costs both nodes a system call and a wake-up, however little it holds. So an envelope that nobody waits for is *deferred*:
//! it leaves with the next other one, or when its sender flushes it.
//!
//! Not synchronized: each side of a link keeps it under its own lock, together with what belongs to it.

use std::{
    collections::VecDeque,
    task::{Context, Poll, Waker},
};

use bytes::{Bytes, BytesMut};
use proto::rpc::{Envelope, envelope::Body};

use crate::{codec, limits::BATCH_BYTES};

/// When an envelope leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flush {
    Prompt,
    Deferred,
}

impl Flush {
    pub(crate) fn deferred_if(may_linger: bool) -> Self {
        if may_linger { Self::Deferred } else { Self::Prompt }
    }
}

/// Envelopes that wait to leave.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// Batches that are full.
    full: VecDeque<(Bytes, u64)>,
    /// The batch that is being filled.
    filling: BytesMut,
    /// Whether `filling` may leave.
    is_due: bool,
    /// Id of the last request in `filling`.
    last: u64,
    /// Id of the last request that has left.
    sent: u64,
    bytes: usize,
    /// Whoever takes.
    waker: Option<Waker>,
    closed: bool,
}

impl Outbox {
    /// Bytes that wait.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether the request with this id has left, which it does in the order of ids.
    pub(crate) fn has_sent(&self, id: u64) -> bool {
        id <= self.sent
    }

    /// Appends an envelope of this encoded length. Answers whoever is to be woken once the lock is released.
    #[must_use]
    pub(crate) fn push(&mut self, envelope: &Envelope, length: usize) -> Option<Waker> {
        self.push_as(envelope, length, Flush::Prompt)
    }

    /// The same for one that may be deferred.
    #[must_use]
    pub(crate) fn push_as(&mut self, envelope: &Envelope, length: usize, flush: Flush) -> Option<Waker> {
        let before = self.filling.len();
        codec::append(&mut self.filling, envelope, length);
        self.bytes += self.filling.len() - before;
        if matches!(envelope.body, Some(Body::Request(_) | Body::MetaCall(_))) {
            debug_assert!(envelope.id > self.last);
            self.last = envelope.id;
        }
        if self.filling.len() >= BATCH_BYTES {
            self.full.push_back((self.filling.split().freeze(), self.last));
            self.is_due = false;
            return self.waker.take();
        }
        if flush == Flush::Prompt { self.flush() } else { None }
    }

    /// Lets deferred envelopes leave.
    #[must_use]
    pub(crate) fn flush(&mut self) -> Option<Waker> {
        self.is_due = !self.filling.is_empty();
        self.waker.take_if(|_| self.is_due)
    }

    /// Takes the next batch, if there is one.
    pub(crate) fn take(&mut self) -> Option<Bytes> {
        let (batch, last) = match self.full.pop_front() {
            Some(full) => full,
            None if std::mem::take(&mut self.is_due) => (self.filling.split().freeze(), self.last),
            None => return None,
        };
        self.bytes -= batch.len();
        self.sent = last;
        Some(batch)
    }

    /// Takes the next batch; `None` once the outbox is closed.
    pub(crate) fn poll_take(&mut self, context: &mut Context<'_>) -> Poll<Option<Bytes>> {
        if self.closed {
            return Poll::Ready(None);
        }
        let batch = self.take();
        if batch.is_none() {
            self.waker = Some(context.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(batch)
    }

    /// Nothing leaves any more.
    #[must_use]
    pub(crate) fn close(&mut self) -> Option<Waker> {
        self.closed = true;
        self.full = VecDeque::new();
        (self.filling, self.is_due) = (BytesMut::new(), false);
        self.bytes = 0;
        self.waker.take()
    }
}
