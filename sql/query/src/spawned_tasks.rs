//! The tasks that DataFusion spawns count their round trips, time and memory for the statement that waits for them, and end with it.

use std::any::Any;

use datafusion::common::runtime::{JoinSetTracer, JoinSetTracerError, set_join_set_tracer};
use futures::future::BoxFuture;
use telemetry::round_trips;

type Output = Box<dyn Any + Send>;

struct Forking;

impl JoinSetTracer for Forking {
    fn trace_future(&self, task: BoxFuture<'static, Output>) -> BoxFuture<'static, Output> {
        Box::pin(round_trips::fork(governor::fork(task)))
    }

    fn trace_block(&self, task: Box<dyn FnOnce() -> Output + Send>) -> Box<dyn FnOnce() -> Output + Send> {
        Box::new(governor::fork_blocking(task))
    }
}

/// Holds for the process, which may have several nodes.
pub(crate) fn attach_to_statements() {
    let (Ok(()) | Err(JoinSetTracerError::AlreadySet)) = set_join_set_tracer(&Forking);
}
