//! What a node tells operators: logs, metrics, traces and its recent load.

mod certificates;
mod cluster_gauges;
pub(crate) mod exposition;
mod logs;
pub(crate) mod sampler;
mod traces;

pub(crate) use certificates::Certificates;
pub(crate) use cluster_gauges::ClusterGauges;
pub use logs::{LogFormat, LogOptions, Logs};
pub use traces::{TraceOptions, Traces};
