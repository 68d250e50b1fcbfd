//! What a process measures of itself: counters, latency histograms, round trips and trace spans.
//!
//! Every layer may record here, and no layer decides anything by what was recorded. The server exports it.

mod counter;
mod histogram;
pub mod metrics;
pub mod round_trips;
pub mod trace;

pub use counter::Counter;
pub use histogram::{Histogram, Timer, add_counts, quantile};

/// The `tracing` target of the events that make up the audit log.
pub const AUDIT: &str = "audit";
