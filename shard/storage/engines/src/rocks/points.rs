//! Iterators for point reads, kept for the next read: making one costs about as much as the search.
//!
//! A kept iterator holds on to the memtables and files that it has seen, so they are all dropped now and then.

use std::sync::Arc;

use parking_lot::Mutex;
use rocksdb::DB;
use storage::Result;

use super::view::RocksCursor;

/// Iterators that are kept. More readers at once make their own.
const KEPT_MAX: usize = 64;

#[derive(Default)]
pub(crate) struct PointCursors(Mutex<Vec<RocksCursor>>);

impl PointCursors {
    /// Lends a cursor over the present state that finds versions of the keys that it is sent to, and of no others.
    pub(crate) fn with<T>(&self, db: &Arc<DB>, read: impl FnOnce(&mut RocksCursor) -> Result<T>) -> Result<T> {
        let kept = self.0.lock().pop();
        let mut cursor = kept.map_or_else(|| Ok(RocksCursor::for_points(db)), RocksCursor::refreshed)?;
        let found = read(&mut cursor)?;
        let mut kept = self.0.lock();
        if kept.len() < KEPT_MAX {
            kept.push(cursor);
        }
        Ok(found)
    }

    /// Drops those that are not in use. May block, since files are deleted with their last reader.
    pub(crate) fn release(&self) {
        let kept = std::mem::take(&mut *self.0.lock());
        drop(kept);
    }
}
