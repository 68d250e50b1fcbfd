//! `transaction_timeout`, which cancels the running statement and then ends the session.

use std::time::{Duration, Instant};

use sql_error::{SqlError, SqlState};

#[derive(Default)]
pub struct TransactionTimer {
    deadline: Option<Instant>,
}

impl TransactionTimer {
    /// Called before each statement. As in PostgreSQL, a running timer can be stopped but not moved.
    pub(crate) fn update(&mut self, timeout: Option<Duration>, is_open: bool) -> Option<Instant> {
        self.deadline =
            timeout.map(|timeout| self.deadline.filter(|_| is_open).unwrap_or_else(|| Instant::now() + timeout));
        self.deadline
    }

    /// How long the open transaction may still last.
    pub(crate) fn remaining(&self, timeout: Option<Duration>) -> Option<Duration> {
        timeout
            .map(|timeout| self.deadline.map_or(timeout, |deadline| deadline.saturating_duration_since(Instant::now())))
    }

    pub(crate) fn has_expired(&self) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= Instant::now())
    }

    /// The error that ends the session, if the timer is why a statement has failed.
    pub fn cause_of(&self, error: &SqlError) -> Option<SqlError> {
        (matches!(error.state(), SqlState::QueryCanceled | SqlState::TransactionTimeout) && self.has_expired())
            .then(Self::error)
    }

    pub(crate) fn error() -> SqlError {
        SqlError::new(SqlState::TransactionTimeout, "terminating connection due to transaction timeout")
    }
}
