//! Reading at a replica that does not lead.
//!
//! # How a follower knows that it misses nothing
//! The shard's leader closes a timestamp ([`Replica::close`]): as for a reader there, nothing is committed at or below it any
//! more; and what is, stands among the versions, intents resolved. The answer names the log's position. Whoever has applied
//! the log up to there reads at or below that timestamp from versions alone, whoever leads by then: a later leader commits
//! above a timestamp that was handed out later.
//!
//! # Invariants
//! * A closed timestamp holds for the range as it was, which its epoch names: of one that was split since nothing is read.
//! * Only a state is read that is not being replaced or removed. A view of it does not change afterwards.
//!
//! Does not: keep closed timestamps. Who wants to read asks for them, so idle shards cost nothing.

use std::time::Duration;

use proto::{Epoch, Timestamp, kv};
use storage::Snapshot;
use tokio::time::Instant;

use crate::replica::{Failure, Replica};

/// Between looks how far a replica has applied the log.
const APPLIED_CHECK: Duration = Duration::from_millis(5);

impl Replica {
    /// Closes a timestamp: sees to it that versions alone tell what is committed at or below it, and names the position of
    /// the log from which on they do.
    pub(crate) async fn close(&self, header: &kv::Header, close: &kv::Close) -> Result<kv::Closed, Failure> {
        let at = self.check(header, std::iter::empty())?;
        let span = self.range().span.unwrap_or_default();
        self.settle(&span, Timestamp(close.ts)).await?;
        self.check_still(at)?;
        let index = self.group.applied();
        self.group.flush_appends();
        Ok(kv::Closed { index })
    }

    /// Waits until the log is applied up to a position; answers whether it is.
    pub(crate) async fn applies(&self, index: u64, patience: Duration) -> bool {
        let since = Instant::now();
        while self.shared.generation().is_none() || self.group.applied() < index {
            if since.elapsed() >= patience {
                return false;
            }
            tokio::time::sleep(APPLIED_CHECK).await;
        }
        true
    }

    /// The state of a replica that has applied the log up to a position, in the range that the request was made for.
    pub(crate) fn view(
        &self,
        header: &kv::Header,
        spans: &[kv::Span],
        index: u64,
    ) -> Result<Box<dyn Snapshot>, Failure> {
        if self.group.applied() < index {
            return Err(self.not_leader());
        }
        self.read_in_range(header, spans, || self.engine().snapshot())
    }

    /// Reads the state, and fails unless it held the range that the request was made for all the while.
    pub(crate) fn read_in_range<T>(
        &self,
        header: &kv::Header,
        spans: &[kv::Span],
        read: impl FnOnce() -> T,
    ) -> Result<T, Failure> {
        let generation = self.shared.generation().ok_or_else(|| self.not_leader())?;
        self.check_inside(Epoch(header.epoch), spans)?;
        let found = read();
        // A split, a removal or a new state that has begun meanwhile may be in what was read.
        self.check_inside(Epoch(header.epoch), spans)?;
        if self.shared.generation() == Some(generation) { Ok(found) } else { Err(self.not_leader()) }
    }

    fn check_inside(&self, epoch: Epoch, spans: &[kv::Span]) -> Result<(), Failure> {
        let range = self.shared.range.read();
        let own = range.span.as_ref().expect("a range has a span");
        let inside = |span: &kv::Span| {
            span.start >= own.start && (own.end.is_empty() || (!span.end.is_empty() && span.end <= own.end))
        };
        if epoch.0 == range.epoch && spans.iter().all(inside) {
            Ok(())
        } else {
            Err(Failure::StaleEpoch(Box::new(range.clone())))
        }
    }
}
