//! The memory that the columnar caches of a node's replicas share.
//!
//! When it is full, only columns that have been idle give way. Evicting the least recently used instead would leave nothing
//! useful of a table that is larger than the cache.

use std::{
    sync::{
        Arc, Weak,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{ColumnarCache, cache::Eviction};

/// For a node that was told no other number.
const DEFAULT_BYTES: usize = 256 << 20;
/// How long a segment must not have been read to give way.
const IDLE: Duration = Duration::from_secs(30);
/// Least time between two searches for idle segments.
const EVICTION_INTERVAL: Duration = Duration::from_secs(1);
/// Eighths of the memory that columns may fill, and new regions with them. The last is left for changes.
const COLUMN_EIGHTHS: usize = 6;
const REGION_EIGHTHS: usize = 7;

pub(crate) struct ColumnarMemory {
    limit: AtomicUsize,
    used: AtomicUsize,
    caches: Mutex<Vec<Weak<ColumnarCache>>>,
    evicted: Mutex<Option<Instant>>,
}

/// Bytes that count against the memory until this is dropped.
pub(crate) struct Charge {
    memory: Arc<ColumnarMemory>,
    bytes: usize,
}

impl Default for ColumnarMemory {
    fn default() -> Self {
        Self { limit: DEFAULT_BYTES.into(), used: 0.into(), caches: Mutex::default(), evicted: Mutex::default() }
    }
}

impl ColumnarMemory {
    pub(crate) fn set_limit(&self, bytes: usize) {
        self.limit.store(bytes, Relaxed);
    }

    /// Notes a cache that is about to hold something.
    pub(super) fn register(&self, cache: &Arc<ColumnarCache>) {
        let mut caches = self.caches.lock();
        caches.retain(|known| known.strong_count() > 0);
        caches.push(Arc::downgrade(cache));
    }

    pub(crate) fn charge(self: &Arc<Self>, bytes: usize) -> Charge {
        self.used.fetch_add(bytes, Relaxed);
        Charge { memory: Arc::clone(self), bytes }
    }

    pub(super) fn is_exceeded(&self) -> bool {
        self.used.load(Relaxed) >= self.limit.load(Relaxed)
    }

    /// Whether a column may stay in memory. The caller holds the lock of no cache.
    pub(crate) fn has_room_for_column(&self, bytes: usize) -> bool {
        self.make_room(COLUMN_EIGHTHS, bytes)
    }

    /// Whether another span may be tracked. Likewise.
    pub(super) fn has_room_for_region(&self) -> bool {
        self.make_room(REGION_EIGHTHS, 0)
    }

    fn fits(&self, eighths: usize, bytes: usize) -> bool {
        self.used.load(Relaxed) + bytes < self.limit.load(Relaxed) / 8 * eighths
    }

    fn make_room(&self, eighths: usize, bytes: usize) -> bool {
        if self.fits(eighths, bytes) {
            return true;
        }
        let mut evicted = self.evicted.lock();
        if evicted.is_none_or(|at| at.elapsed() > EVICTION_INTERVAL) {
            *evicted = Some(Instant::now());
            // The cheapest to get back go first.
            for eviction in [Eviction::Columns, Eviction::ChangedRegions, Eviction::Regions] {
                self.caches().for_each(|cache| cache.evict(eviction, IDLE));
                if self.fits(REGION_EIGHTHS, 0) {
                    break;
                }
            }
        }
        self.fits(eighths, bytes)
    }

    /// Those that have held something.
    pub(super) fn caches(&self) -> impl Iterator<Item = Arc<ColumnarCache>> {
        let caches = self.caches.lock().clone();
        caches.into_iter().filter_map(|cache| cache.upgrade())
    }
}

impl Charge {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn resize(&mut self, bytes: usize) {
        self.memory.used.fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
        self.bytes = bytes;
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.resize(0);
    }
}
