//! Which advisory locks a session has, and how often it has taken each.

use std::collections::BTreeMap;

use functions::AdvisoryLock;
use proto::{TxnId, kv::LockMode};

/// Key and whether it is a pair of integers.
pub(super) type Key = (i64, bool);

/// The session's locks.
#[derive(Default)]
pub(super) struct Held {
    pub(super) txn: TxnId,
    pub(super) keys: BTreeMap<Key, Counts>,
    /// Those of the open transaction, in order.
    pub(super) of_transaction: Vec<AdvisoryLock>,
    pub(super) awaited: Option<AdvisoryLock>,
    /// Counts changes, so that who looks at the locks knows whether they were others meanwhile.
    pub(super) changes: u64,
}

/// How often a key was locked: shared or not, for the session or its transaction.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub(super) session: [u32; 2],
    pub(super) transaction: [u32; 2],
}

impl Counts {
    fn of(&mut self, lock: AdvisoryLock, transaction: bool) -> &mut u32 {
        let counts = if transaction { &mut self.transaction } else { &mut self.session };
        &mut counts[usize::from(lock.shared)]
    }

    /// The strongest lock that there is.
    pub(super) fn mode(&self) -> Option<LockMode> {
        let [exclusive, shared] = [0, 1].map(|at| self.session[at] > 0 || self.transaction[at] > 0);
        match (exclusive, shared) {
            (true, _) => Some(LockMode::Update),
            (false, true) => Some(LockMode::Share),
            (false, false) => None,
        }
    }
}

impl Held {
    pub(super) fn mode(&self, key: Key) -> Option<LockMode> {
        self.keys.get(&key).and_then(Counts::mode)
    }

    pub(super) fn count(&mut self, lock: AdvisoryLock, transaction: bool) {
        self.changes += 1;
        *self.keys.entry((lock.key, lock.pair)).or_default().of(lock, transaction) += 1;
        if transaction {
            self.of_transaction.push(lock);
        }
    }

    /// Takes one lock back; `None` if there is none.
    pub(super) fn discount(&mut self, lock: AdvisoryLock, transaction: bool) -> Option<()> {
        let key = (lock.key, lock.pair);
        let counts = self.keys.get_mut(&key)?;
        let count = counts.of(lock, transaction);
        *count = count.checked_sub(1)?;
        self.changes += 1;
        if counts.mode().is_none() {
            self.keys.remove(&key);
        }
        Some(())
    }

    pub(super) fn of_session(&self) -> bool {
        self.keys.values().any(|counts| counts.session != [0, 0])
    }
}

/// How strongly a lock locks its key.
pub(super) fn mode(lock: AdvisoryLock) -> LockMode {
    if lock.shared { LockMode::Share } else { LockMode::Update }
}

/// A lock as `pg_locks` shows it.
pub(crate) struct ShownLock {
    pub(crate) lock: AdvisoryLock,
    pub(crate) granted: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXCLUSIVE: AdvisoryLock = AdvisoryLock { key: 1, pair: false, shared: false };
    const SHARED: AdvisoryLock = AdvisoryLock { shared: true, ..EXCLUSIVE };

    #[test]
    fn a_key_is_locked_as_strongly_as_its_strongest_lock() {
        let mut held = Held::default();
        held.count(SHARED, false);
        held.count(EXCLUSIVE, true);
        held.count(EXCLUSIVE, true);
        assert_eq!(held.mode((1, false)), Some(LockMode::Update));
        assert_eq!(held.discount(EXCLUSIVE, false), None);
        assert!(held.discount(EXCLUSIVE, true).and_then(|()| held.discount(EXCLUSIVE, true)).is_some());
        assert_eq!((held.mode((1, false)), held.of_session()), (Some(LockMode::Share), true));
        assert!(held.discount(SHARED, false).is_some() && held.keys.is_empty());
    }
}
