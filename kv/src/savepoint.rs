//! Savepoints of a transaction: a position in its write buffer and one in its log of locks.

use bytes::Bytes;

use crate::{Prefetch, PriorLocks, Txn, buffer};

/// A mark to roll back to. Rolling back to one forgets later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Savepoint {
    writes: buffer::Savepoint,
    locks: usize,
    objects: usize,
}

/// Where a part of a statement began that may have to run again. Unlike a savepoint it keeps no write from going to the shards.
#[derive(Clone, Copy, Debug)]
pub struct Attempt(buffer::Savepoint);

impl Txn {
    /// Opens a savepoint.
    pub fn savepoint(&mut self) -> Savepoint {
        self.drop_needless_log();
        Savepoint { writes: self.buffer.savepoint(), locks: self.locks.log.len(), objects: self.locks.objects.mark() }
    }

    /// Undoes the writes since a savepoint, which stays open. Their locks [stay](Self::release_locks_since).
    pub fn rollback_to(&mut self, savepoint: Savepoint) {
        self.largest_write = 0;
        self.buffer.rollback_to(savepoint.writes);
    }

    /// After a rollback to a savepoint: gives back the locks taken since, and weakens those that were strengthened. Rows for which
    /// `stays` is true remain locked, and so do their tables.
    pub async fn release_locks_since(&mut self, savepoint: Savepoint, stays: impl Fn(&Bytes) -> bool) {
        Prefetch::of(self).end().await;
        let prior = self.locks.log.split_off(savepoint.locks).without(stays);
        self.restore_locks(prior).await;
        self.release_objects_since(savepoint.objects).await;
    }

    /// Closes a savepoint and keeps its writes and locks.
    pub fn release(&mut self, savepoint: Savepoint) {
        self.buffer.release(savepoint.writes);
        self.drop_needless_log();
    }

    /// Begins an attempt, which can be undone until the statement's writes [stay](Self::keep_statement).
    pub fn begin_attempt(&mut self) -> Attempt {
        Attempt(self.buffer.mark_within_statement())
    }

    /// Undoes its writes; locks stay. Answers false, and does nothing, once writes have gone to the shards.
    pub fn undo_attempt(&mut self, attempt: Attempt) -> bool {
        !self.is_large() && self.buffer.undo_within_statement(attempt.0)
    }

    fn drop_needless_log(&mut self) {
        if !self.buffer.has_savepoints() {
            self.locks.log = PriorLocks::default();
        }
    }
}
