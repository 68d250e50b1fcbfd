//! What the kernel counts for the process beyond the [heap](crate::heap): RocksDB's memory, and what the allocator holds back.
//!
//! Usually that stays within its budgets. After large values it does not, so large work goes by it, too.

use std::sync::{
    OnceLock,
    atomic::{AtomicUsize, Ordering},
};

use crate::heap;

/// The kernel is asked again once the heap has changed by so much.
const SAMPLE_BYTES: usize = 4 << 20;

struct Limit {
    bytes: usize,
    release: fn(),
}

static LIMIT: OnceLock<Limit> = OnceLock::new();
/// At the last sample: the heap, and the resident bytes beyond it.
static HEAP_BYTES: AtomicUsize = AtomicUsize::new(0);
static OTHER_BYTES: AtomicUsize = AtomicUsize::new(0);

/// Sets the resident bytes that large work must not take the process beyond. `release` has the allocator return freed memory.
pub fn set_limit(bytes: usize, release: fn()) {
    LIMIT.get_or_init(|| Limit { bytes, release });
}

/// Resident memory that no file backs, if the system tells it.
fn anonymous_bytes() -> Option<usize> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
    line.trim_end_matches("kB").trim().parse::<usize>().ok()?.checked_mul(1024)
}

fn sample() {
    let heap = heap::total();
    HEAP_BYTES.store(heap, Ordering::Relaxed);
    OTHER_BYTES.store(anonymous_bytes().unwrap_or(0).saturating_sub(heap), Ordering::Relaxed);
}

/// The bytes that are left. Before the answer is not enough, freed memory is returned to the system.
pub(crate) fn left(is_enough: impl Fn(usize) -> bool) -> usize {
    let Some(limit) = LIMIT.get() else { return usize::MAX };
    let left = || limit.bytes.saturating_sub(heap::total() + OTHER_BYTES.load(Ordering::Relaxed));
    if heap::total().abs_diff(HEAP_BYTES.load(Ordering::Relaxed)) >= SAMPLE_BYTES {
        sample();
    }
    if !is_enough(left()) {
        (limit.release)();
        sample();
    }
    left()
}
