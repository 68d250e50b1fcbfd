//! Synchronous work that may take long, done on a worker thread of the runtime without holding up its other tasks.
//!
//! State machines call the engine from asynchronous tasks, because a write usually takes microseconds and a hop to another thread
//! would cost more. Where a call is known to wait, the worker first hands its tasks to another thread.

use std::{
    cell::Cell,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use tokio::runtime::{Handle, RuntimeFlavor};

/// Bytes whose copying takes about a millisecond, far more than handing a worker's tasks over.
pub const LARGE_BYTES: usize = 2 << 20;

static DISK_WAITS: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static HAS_WAITED: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work` on this thread while another one takes over the runtime's tasks. Outside a multi-threaded runtime, as in the
/// simulation, it just runs it.
pub fn blocking<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        Ok(_) | Err(_) => work(),
    }
}

/// The same for work that copies or checksums so many bytes, if that takes long.
pub fn blocking_if_large<T>(bytes: usize, work: impl FnOnce() -> T) -> T {
    if bytes < LARGE_BYTES { work() } else { blocking(work) }
}

/// The same for a read that has missed the page cache.
pub fn waiting_for_disk<T>(read: impl FnOnce() -> T) -> T {
    if Handle::try_current().is_ok() {
        DISK_WAITS.fetch_add(1, Relaxed);
    }
    HAS_WAITED.set(true);
    blocking(read)
}

/// Runs `work`, and answers whether it has made such a read.
pub fn misses_cache(work: impl FnOnce()) -> bool {
    HAS_WAITED.set(false);
    work();
    HAS_WAITED.get()
}

/// How many such reads this process has begun, but for those of the engines' own threads.
#[inline]
pub fn disk_waits() -> u64 {
    DISK_WAITS.load(Relaxed)
}
