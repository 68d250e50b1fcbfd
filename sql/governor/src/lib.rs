//! The resource governor: it keeps statements from taking a node's threads, processors and memory from each other.
//!
//! Each connection, and each fragment at a shard, runs under a [`Meter`], which counts its time and its allocations for the
//! resource pools of its role and its database. Long computations call `types::interrupt::check`, which ends in [`checkpoint`]:
//! there they give up their worker thread, wait for their pool's share of the processors, and fail if memory is short.
//!
//! The heap and the processors belong to the process, so this state is global. Until [`start`] nothing waits for a processor,
//! which keeps simulations deterministic.

#![expect(clippy::disallowed_methods, reason = "processor time is real time, and no simulation runs under a meter")]

mod cancellation;
mod guarantee;
mod handover;
pub mod heap;
mod memory;
mod meter;
mod pool;
mod progress;
mod remote;
pub mod resident;
mod running;
mod scheduler;
mod shares;
mod temp_files;
mod usage;
mod watchdog;

pub use cancellation::{Cancellation, CancellationGuard};
pub use handover::{blocking, hand_over, keep_thread};
pub use memory::{HeldMemory, MemoryQuota, allocated, check_memory};
pub use meter::{Meter, WaitEvent, Waiting};
pub use remote::{note_remote_request, note_replication};
pub use running::{before_computing, checkpoint, current, current_share, fork, fork_blocking, idle, scope, yield_now};
pub use temp_files::TempFileSize;
pub use usage::{Usage, UsageMonitor};
pub use watchdog::{RESERVE_WORKERS, Watchdog, start};
