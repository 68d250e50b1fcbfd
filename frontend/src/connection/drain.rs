//! When a connection ends while its server stops.
//!
//! The protocol cannot announce a close, so a client's next request may always cross it. That request is not read, and the error says
//! so: the client can send it to another node, whatever it is.
//!
//! # Invariants
//! * Before the grace period is over, a connection ends only where every statement that it has executed is committed or rolled back,
//!   and answered up to ReadyForQuery.

use std::time::Duration;

use sql_error::SqlError;
use tokio::time::Instant;

/// A session is served for so long in any case. Whoever has just connected has a transaction to run, and does not expect to reconnect.
const SESSION_TIME_MIN: Duration = Duration::from_millis(500);
/// Between the last answer and the error. libpq takes an error that it reads together with ReadyForQuery for a notice, and reports
/// only a lost connection to the next request.
const ERROR_DELAY: Duration = Duration::from_millis(20);

/// What a connection remembers for that.
pub(super) struct Drain {
    /// The end of [`SESSION_TIME_MIN`].
    not_before: Instant,
    /// An Execute has come since the last ReadyForQuery.
    pub(super) awaits_sync: bool,
}

impl Drain {
    pub(super) fn new() -> Self {
        Self { not_before: Instant::now() + SESSION_TIME_MIN, awaits_sync: false }
    }

    /// Whether a request that would begin a transaction ends the connection instead.
    pub(super) fn refuses_requests(&self) -> bool {
        Instant::now() >= self.not_before
    }

    /// When a connection ends that is idle from now on.
    pub(super) fn idle_deadline(&self) -> Instant {
        self.not_before.max(Instant::now() + ERROR_DELAY)
    }
}

/// The last message of a connection that ends between transactions.
pub(super) fn error() -> SqlError {
    super::wait::admin_shutdown()
        .with_detail("The node is stopping. No transaction was open, and no unanswered statement was executed.")
        .with_hint("Connect to another node.")
}
