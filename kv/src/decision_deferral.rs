//! Whether the decision of a parallel commit may wait for another log entry to carry it.
//!
//! That saves an entry with its syncs and messages. But whoever meets one of the transaction's stored locks needs the decision, as every
//! writer of its rows does below cluster version 4, and has to demand it, which takes two round trips. So a node defers decisions only
//! while it runs other transactions, whose entries are about to come, and not for a while after one was demanded.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// Commits that are decided at once after a demand. With hot rows, about one commit in so many pays for the attempt.
const EAGER_COMMITS: u32 = 256;

#[derive(Default)]
pub(crate) struct DecisionDeferral {
    eager_left: AtomicU32,
}

impl DecisionDeferral {
    /// Answers for one commit. A sibling is another transaction of this process that holds locks.
    pub(crate) fn defers(&self, has_sibling: impl FnOnce() -> bool) -> bool {
        let is_eager = self.eager_left.try_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok();
        !is_eager && has_sibling()
    }

    pub(crate) fn note_demand(&self) {
        self.eager_left.store(EAGER_COMMITS, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_lone_transaction_defers_nor_those_after_a_demand() {
        let deferral = DecisionDeferral::default();
        assert!(!deferral.defers(|| false) && deferral.defers(|| true));
        deferral.note_demand();
        assert!((0..EAGER_COMMITS).all(|_| !deferral.defers(|| true)));
        assert!(deferral.defers(|| true));
    }
}
