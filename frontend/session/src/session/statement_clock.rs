//! The time of the client's statement, which all statements of its routines and triggers share.
//!
//! It is never before the start of the transaction that the statement begins in, so a transaction's first statement has
//! `statement_timestamp() = now()`. A procedure's later transactions do not move it.

/// When the running statement of the client began.
#[derive(Debug, Default)]
pub(super) struct StatementClock {
    began: i64,
    has_ended_transaction: bool,
}

impl StatementClock {
    /// For a statement that begins now.
    pub(super) fn at(began: i64) -> Self {
        Self { began, has_ended_transaction: false }
    }

    /// The time for whatever runs in the transaction that began at `transaction_time`.
    pub(super) fn time(&self, transaction_time: i64) -> i64 {
        if self.has_ended_transaction { self.began } else { self.began.max(transaction_time) }
    }

    /// A procedure ends that transaction, and the statement goes on.
    pub(super) fn end_transaction(&mut self, transaction_time: i64) {
        *self = Self { began: self.time(transaction_time), has_ended_transaction: true };
    }
}
