//! Savepoints of a transaction: a position in its write buffer and one in its log of locks.

use bytes::Bytes;

use crate::{PriorLocks, Txn, buffer};

/// A mark to roll back to. Rolling back to one forgets later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Savepoint {
    writes: buffer::Savepoint,
    locks: usize,
}

impl Txn {
    /// Opens a savepoint.
    pub fn savepoint(&mut self) -> Savepoint {
        self.drop_needless_log();
        self.guards_at_savepoint = self.guards.len();
        Savepoint { writes: self.buffer.savepoint(), locks: self.lock_log.len() }
    }

    /// Undoes the writes since a savepoint, which stays open. Their locks [stay](Self::release_locks_since).
    pub fn rollback_to(&mut self, savepoint: Savepoint) {
        self.largest_write = 0;
        self.buffer.rollback_to(savepoint.writes);
    }

    /// After a rollback to a savepoint: gives back the locks taken since, and weakens those that were strengthened. Rows for which
    /// `stays` is true remain locked, and so do their tables.
    pub async fn release_locks_since(&mut self, savepoint: Savepoint, stays: impl Fn(&Bytes) -> bool) {
        let prior = self.lock_log.split_off(savepoint.locks).without(stays);
        self.restore_locks(prior).await;
        self.guards_at_savepoint = self.guards.len();
    }

    /// Closes a savepoint and keeps its writes and locks.
    pub fn release(&mut self, savepoint: Savepoint) {
        self.buffer.release(savepoint.writes);
        self.drop_needless_log();
    }

    fn drop_needless_log(&mut self) {
        if !self.buffer.has_savepoints() {
            self.lock_log = PriorLocks::default();
        }
    }
}
