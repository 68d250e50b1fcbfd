//! The memory that a pool gets even while the node is full, so that one role's large statements do not fail another's small ones.

use std::sync::{Arc, atomic::Ordering};

use crate::pool::Pool;

/// What some work has of its pool's guarantee. It is given back when this is dropped.
#[derive(Debug, Default)]
pub(crate) struct Guaranteed {
    /// The pool that it has first drawn on, also if the session has another one by now.
    pool: Option<Arc<Pool>>,
    bytes: usize,
}

impl Guaranteed {
    /// Grows to so many bytes, unless the pool's work would have more than `limit` together. Answers whether it has them now.
    pub(crate) fn cover(&mut self, bytes: usize, pool: &Arc<Pool>, limit: usize) -> bool {
        let Some(more @ 1..) = bytes.checked_sub(self.bytes) else { return true };
        let taken = &self.pool.get_or_insert_with(|| Arc::clone(pool)).guaranteed;
        let grown = |taken: usize| taken.checked_add(more).filter(|sum| *sum <= limit);
        let fits = taken.try_update(Ordering::Relaxed, Ordering::Relaxed, grown).is_ok();
        if fits {
            self.bytes = bytes;
        }
        fits
    }

    /// Gives back what it has beyond so many bytes.
    #[inline]
    pub(crate) fn shrink_to(&mut self, bytes: usize) {
        if let (Some(pool), Some(less)) = (&self.pool, self.bytes.checked_sub(bytes)) {
            let before = pool.guaranteed.fetch_sub(less, Ordering::Relaxed);
            debug_assert!(before >= less, "only what was taken is given back");
            self.bytes = bytes;
            self.pool.take_if(|_| bytes == 0);
        }
    }
}

impl Drop for Guaranteed {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}
