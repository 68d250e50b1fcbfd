//! The bytes that the process has allocated, as its allocator reports them. What RocksDB allocates is not among them.
//!
//! Each thread counts by itself, and adds to the total only now and then, so an allocation touches no shared cache line.

use std::{
    cell::Cell,
    sync::atomic::{AtomicIsize, AtomicU64, AtomicUsize, Ordering},
};

use types::interrupt;

/// What a thread may have allocated or freed without the total knowing.
const UNREPORTED_BYTES_MAX: isize = 256 << 10;
/// How many allocations of a thread their total may lack.
const UNREPORTED_ALLOCATIONS_MAX: u64 = 1024;

static TOTAL: AtomicIsize = AtomicIsize::new(0);
static ALLOCATIONS: AtomicU64 = AtomicU64::new(0);
static LIMIT: AtomicUsize = AtomicUsize::new(usize::MAX);

struct Counts {
    reported: Cell<isize>,
    unreported: Cell<isize>,
    unreported_allocations: Cell<u64>,
}

thread_local! {
    static THREAD: Counts = const { Counts { reported: Cell::new(0), unreported: Cell::new(0), unreported_allocations: Cell::new(0) } };
}

/// Counts allocated bytes, or freed ones if negative. It does not allocate.
#[inline]
pub fn count(bytes: isize) {
    let unreported = THREAD.with(|thread| {
        thread.unreported.set(thread.unreported.get().wrapping_add(bytes));
        thread.unreported.get()
    });
    if !(-UNREPORTED_BYTES_MAX..=UNREPORTED_BYTES_MAX).contains(&unreported) {
        report();
    }
}

/// Counts a new block. It does not allocate.
#[inline]
pub fn count_allocation(bytes: isize) {
    let before = THREAD.with(|thread| thread.unreported_allocations.replace(thread.unreported_allocations.get() + 1));
    if before >= UNREPORTED_ALLOCATIONS_MAX {
        report_allocations();
    }
    count(bytes);
}

#[cold]
fn report_allocations() {
    ALLOCATIONS.fetch_add(THREAD.with(|thread| thread.unreported_allocations.take()), Ordering::Relaxed);
}

/// Adds this thread's counts to the totals. A thread must do so before it ends.
#[cold]
pub fn report() {
    report_allocations();
    THREAD.with(|thread| {
        let bytes = thread.unreported.replace(0);
        thread.reported.set(thread.reported.get().wrapping_add(bytes));
        TOTAL.fetch_add(bytes, Ordering::Relaxed);
        if bytes > 0 {
            interrupt::check_soon();
        }
    });
}

/// What this thread has allocated less what it has freed. Only differences have a meaning.
pub(crate) fn of_thread() -> isize {
    THREAD.with(|thread| thread.reported.get().wrapping_add(thread.unreported.get()))
}

/// Bytes that are allocated now.
pub fn total() -> usize {
    TOTAL.load(Ordering::Relaxed).try_into().unwrap_or(0)
}

/// Blocks that have been allocated since the start.
pub fn allocations() -> u64 {
    ALLOCATIONS.load(Ordering::Relaxed)
}

/// Sets the total that statements must not take the process beyond.
pub fn set_limit(bytes: usize) {
    LIMIT.store(bytes, Ordering::Relaxed);
}

pub(crate) fn limit() -> usize {
    LIMIT.load(Ordering::Relaxed)
}
