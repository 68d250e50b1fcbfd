//! Synchronous work that may take long, done on a worker thread of the runtime without holding up its other tasks.
//!
//! State machines call the engine from asynchronous tasks, because a write usually takes microseconds and a hop to another thread
//! would cost more. Where a call is known to wait, the worker first hands its tasks to another thread.

use tokio::runtime::{Handle, RuntimeFlavor};

/// Bytes whose copying takes about a millisecond, far more than handing a worker's tasks over.
pub const LARGE_BYTES: usize = 2 << 20;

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
