//! What the operators of a row plan have done, for EXPLAIN ANALYZE.

use std::time::Duration;

use ahash::AHashMap;
use parking_lot::Mutex;

use super::operator::Operator;

/// Sums over all frames and all runs of each operator.
#[derive(Default)]
pub(super) struct Profile {
    /// Rows and time, by the operator's address.
    operators: Mutex<AHashMap<usize, (usize, Duration)>>,
    /// Stored rows that shards have sent, and their bytes.
    pub(super) sent: Mutex<(u64, u64)>,
}

impl Profile {
    pub(super) fn add(&self, operator: &Operator, rows: usize, time: Duration) {
        let mut operators = self.operators.lock();
        let sums = operators.entry(std::ptr::from_ref(operator).addr()).or_default();
        *sums = (sums.0 + rows, sums.1 + time);
    }

    pub(super) fn add_sent(&self, bytes: usize) {
        let mut sent = self.sent.lock();
        *sent = (sent.0 + 1, sent.1 + bytes as u64);
    }

    /// `None` for an operator that has never finished.
    pub(super) fn of(&self, operator: &Operator) -> Option<(usize, Duration)> {
        self.operators.lock().get(&std::ptr::from_ref(operator).addr()).copied()
    }
}
