//! Minimum commit timestamps of the pending transactions whose records lie here.
//!
//! A reader that hits an intent of a transaction that is not committing yet need not wait for it. It pushes the
//! transaction's minimum to its snapshot and skips the intent. A decision to commit at or below the minimum is refused, and the
//! coordinator decides again with a new timestamp.
//!
//! # How a reader misses nothing
//! Raising the minimum and beginning a decision exclude each other. While a decision is under way every push fails.
//! Once it has ended the record says how, and the pusher looks at the record again.
//!
//! A new leader knows of no push: it starts with a minimum for all, above every snapshot of before.

use ahash::AHashMap;
use parking_lot::Mutex;
use proto::{Timestamp, TxnId};

/// Minimums of pending transactions, and decisions under way.
#[derive(Default)]
pub(crate) struct MinCommitTimestamps {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Minimum of every transaction.
    minimum: Timestamp,
    txns: AHashMap<TxnId, Pending>,
}

#[derive(Default)]
struct Pending {
    minimum: Timestamp,
    deciding: bool,
}

impl MinCommitTimestamps {
    /// Forgets all but that nobody commits at or below `minimum`.
    pub(crate) fn reset(&self, minimum: Timestamp) {
        *self.state.lock() = State { minimum, txns: AHashMap::default() };
    }

    /// Ensures that no transaction begins a decision at or below `minimum`.
    pub(crate) fn raise_all(&self, minimum: Timestamp) {
        let mut state = self.state.lock();
        state.minimum = state.minimum.max(minimum);
    }

    /// Begins a decision to commit at `commit_ts`; refused with the minimum if that is too low.
    pub(crate) fn begin_decision(&self, txn: TxnId, commit_ts: Timestamp) -> Result<(), Timestamp> {
        let mut state = self.state.lock();
        let least = state.minimum;
        let pending = state.txns.entry(txn).or_default();
        let minimum = pending.minimum.max(least);
        if commit_ts <= minimum {
            return Err(minimum);
        }
        pending.deciding = true;
        Ok(())
    }

    /// The transaction is decided, or its decision is known not to have been carried out.
    pub(crate) fn forget(&self, txn: TxnId) {
        self.state.lock().txns.remove(&txn);
    }

    /// Pushes the transaction above `ts`; false while a decision is under way.
    pub(crate) fn raise(&self, txn: TxnId, ts: Timestamp) -> bool {
        let mut state = self.state.lock();
        let pending = state.txns.entry(txn).or_default();
        if !pending.deciding {
            pending.minimum = pending.minimum.max(ts);
        }
        !pending.deciding
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_is_above_every_push() {
        let minimums = MinCommitTimestamps::default();
        minimums.reset(Timestamp(5));
        let txn = TxnId(1);
        assert_eq!(minimums.begin_decision(txn, Timestamp(5)), Err(Timestamp(5)));
        assert!(minimums.raise(txn, Timestamp(9)) && minimums.raise(txn, Timestamp(7)));
        assert_eq!(minimums.begin_decision(txn, Timestamp(9)), Err(Timestamp(9)));
        assert_eq!(minimums.begin_decision(txn, Timestamp(10)), Ok(()));
        assert!(!minimums.raise(txn, Timestamp(11)), "the decision is under way");
        minimums.forget(txn);
        assert!(minimums.state.lock().txns.is_empty());
    }
}
