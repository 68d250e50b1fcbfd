//! Answers that are withheld until the session has written its [deferred INSERTs](DeferredInserts).
//!
//! If one of these fails, the client gets what it would have got had nothing run since: the answers before that statement, and its error.

use std::sync::Arc;

use session::{DeferredInserts, Prepared};
use sql_error::SqlError;

use super::{Connection, Stop, wait::watch};
use crate::{socket::OUTPUT_BYTES, wire};

/// The connection as it was before a deferred statement.
pub(super) struct Checkpoint {
    withheld_bytes: usize,
    unnamed: Option<Arc<Prepared>>,
}

/// Whether the next message is there and leaves nothing behind that a [`Checkpoint`] could not undo. Execute is asked about later.
fn is_undoable(input: &[u8]) -> bool {
    // Both begin with a name.
    let is_unnamed = || input.get(wire::HEADER_BYTES) == Some(&0);
    match wire::next_whole(input) {
        Some(b'P' | b'B') => is_unnamed(),
        Some(b'D' | b'E') => true,
        _ => false,
    }
}

impl Connection {
    /// Whether they must be written before the next message is handled or awaited.
    #[inline]
    pub(super) fn must_write_deferred(&self) -> bool {
        !self.checkpoints.is_empty() && (self.socket.output.len() >= OUTPUT_BYTES || !is_undoable(&self.socket.input))
    }

    /// Before a statement: lets the session defer it, or has the deferred ones written. `has_next` says that the client has sent more
    /// without waiting for the answer.
    #[boxed::future]
    pub(super) async fn defer_or_write(&mut self, prepared: &Arc<Prepared>, has_next: bool) -> Result<(), Stop> {
        let deferred = DeferredInserts::of(&mut self.session);
        let defers = (has_next || !deferred.is_empty()) && deferred.accepts(prepared);
        if !defers || deferred.is_full() || self.socket.output.len() >= OUTPUT_BYTES {
            self.write_deferred().await?;
        }
        if defers {
            DeferredInserts::of(&mut self.session).offer(self.checkpoints.len(), prepared);
            self.checkpoints.push(Checkpoint { withheld_bytes: self.socket.withhold(), unnamed: self.unnamed.clone() });
        }
        Ok(())
    }

    /// Has them written, and releases the answers.
    #[inline]
    pub(super) async fn write_deferred(&mut self) -> Result<(), Stop> {
        if self.checkpoints.is_empty() {
            return Ok(());
        }
        let mut writing = DeferredInserts::of(&mut self.session).write_for_client();
        watch(&mut self.socket, &self.control, std::pin::Pin::new(&mut writing)).await??;
        self.checkpoints.clear();
        self.socket.release(usize::MAX);
        Ok(())
    }

    /// The session has aborted. If a deferred statement is the first that has failed, goes back to it and answers its error.
    pub(super) fn rewind(&mut self) -> Option<SqlError> {
        let (number, error) = DeferredInserts::of(&mut self.session).take_failure().unzip();
        let checkpoint = number.and_then(|number| self.checkpoints.drain(..).nth(number));
        self.checkpoints.clear();
        self.socket.release(checkpoint.as_ref().map_or(usize::MAX, |checkpoint| checkpoint.withheld_bytes));
        self.unnamed = checkpoint?.unnamed;
        error.flatten()
    }
}
