//! Queries that compute for long do so on threads of their own.
//!
//! Operators give way every few milliseconds, but not all: to put a million rows in order, or to give out as many groups, is one
//! step. Whoever waits for the rows must be able to give up in the middle of it, and the threads that look after sockets, timers
//! and Raft must not stand still meanwhile. So a query begins where it is asked for, which is fastest, and moves to [`Computing`]
//! once it has shown that it takes long. One with several partitions has tasks of its own anyway, and begins there.
//!
//! The move changes no result: what has effects for each row stays in step with its reader.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use arrow::datatypes::SchemaRef;
use datafusion::{
    execution::{RecordBatchStream, SendableRecordBatchStream, TaskContext},
    physical_plan::{
        ExecutionPlan, ExecutionPlanProperties, execute_stream,
        stream::{RecordBatchReceiverStream, RecordBatchStreamAdapter},
    },
    prelude::SessionConfig,
};
use futures::{Stream, StreamExt, stream};
use governor::CancellationGuard;
use plan::limits::THREAD_STACK_BYTES;
use sql_error::{SqlError, SqlResult};
use tokio::{
    runtime::{Builder, Handle, Runtime, RuntimeFlavor},
    sync::Notify,
    time::Instant,
};

use crate::{context::failed, operators::has_effects_by_row};

/// What a query may compute before it moves: several times what a short one needs.
const SHORT: Duration = Duration::from_millis(20);

/// Beside a busy thread of transactions, one of long queries gets a sixth of a core. Less would let other programs starve it.
const NICENESS: i32 = 7;
/// Each task or fragment that waits for its turn in the middle of a function keeps a thread. Were there none left, one role's would
/// keep out those of all others.
const BLOCKING_THREADS_MAX: usize = 8192;
/// Batches that it gives ahead of its reader from then on.
const AHEAD: usize = 1;

/// The threads for long queries. Operators find it among the extensions of their task's configuration.
pub(crate) struct Computing(Option<Runtime>);

impl Computing {
    /// Starts so many threads, unless the process runs on a single one, as simulations do.
    pub(crate) fn start(threads: usize) -> SqlResult<Self> {
        if !Handle::try_current().is_ok_and(|handle| handle.runtime_flavor() == RuntimeFlavor::MultiThread) {
            return Ok(Self(None));
        }
        let mut builder = Builder::new_multi_thread();
        builder.enable_all().worker_threads(threads).thread_name("sharddb-query").thread_stack_size(THREAD_STACK_BYTES);
        builder.max_blocking_threads(BLOCKING_THREADS_MAX);
        // Elsewhere the priority is that of the whole process. If it cannot be lowered, queries only compete as equals.
        if cfg!(target_os = "linux")
            && let Ok(usual) = rustix::process::getpriority_process(None)
        {
            builder.on_thread_start(move || {
                rustix::process::setpriority_process(None, usual + NICENESS).unwrap_or_default()
            });
        }
        let failed = |error| SqlError::internal(format!("threads for queries cannot be started: {error}"));
        Ok(Self(Some(builder.build().map_err(failed)?)))
    }

    /// Where the long work of a task is done.
    pub(crate) fn of(config: &SessionConfig) -> Handle {
        let computing = config.get_extension::<Self>();
        let own = computing.and_then(|computing| Some(computing.0.as_ref()?.handle().clone()));
        own.unwrap_or_else(Handle::current)
    }
}

impl Drop for Computing {
    /// The last owner may be a task, which must not wait for threads.
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// When rows that have moved are computed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    Ahead,
    /// Each batch only once it is asked for, so that it sees what the reader has done with the one before.
    OnDemand,
}

impl Pace {
    pub(crate) fn of(plan: &Arc<dyn ExecutionPlan>) -> Self {
        if has_effects_by_row(plan) { Self::OnDemand } else { Self::Ahead }
    }
}

/// Starts a plan, which moves if it takes long.
pub(crate) fn start(plan: Arc<dyn ExecutionPlan>, task: &Arc<TaskContext>) -> SqlResult<SendableRecordBatchStream> {
    let pace = Pace::of(&plan);
    let computing = is_parallel(&plan).then(|| Computing::of(task.session_config()));
    let _there = computing.as_ref().map(Handle::enter);
    let time = if computing.is_some() { Duration::ZERO } else { SHORT };
    cancellable(|| Ok(Apart::after(time, execute_stream(plan, Arc::clone(task)).map_err(failed)?, pace, task)))
}

/// The rows of a whole query, whose tasks end when they are dropped, also in the middle of a function.
pub(crate) fn cancellable(
    start: impl FnOnce() -> SqlResult<SendableRecordBatchStream>,
) -> SqlResult<SendableRecordBatchStream> {
    let guard = CancellationGuard::default();
    let mut rows = guard.cancellation().enter(start)?;
    let schema = rows.schema();
    let batches = stream::poll_fn(move |context| guard.cancellation().enter(|| rows.poll_next_unpin(context)));
    Ok(Box::pin(RecordBatchStreamAdapter::new(schema, batches)))
}

/// Has rows move if they take long.
pub(crate) fn apart(rows: SendableRecordBatchStream, pace: Pace, task: &Arc<TaskContext>) -> SendableRecordBatchStream {
    Apart::after(SHORT, rows, pace, task)
}

fn is_parallel(plan: &Arc<dyn ExecutionPlan>) -> bool {
    plan.output_partitioning().partition_count() > 1 || plan.children().into_iter().any(is_parallel)
}

struct Apart {
    schema: SchemaRef,
    /// `None` only while it moves.
    rows: Option<SendableRecordBatchStream>,
    pace: Pace,
    task: Arc<TaskContext>,
    /// Time that it may still take here; `None` once it has moved.
    left: Option<Duration>,
}

impl Apart {
    fn after(
        time: Duration,
        rows: SendableRecordBatchStream,
        pace: Pace,
        task: &Arc<TaskContext>,
    ) -> SendableRecordBatchStream {
        Box::pin(Self { schema: rows.schema(), rows: Some(rows), pace, task: Arc::clone(task), left: Some(time) })
    }
}

/// The same rows, computed elsewhere in the name of the statement that computes now. Dropping them ends that.
fn moved(mut rows: SendableRecordBatchStream, there: &Handle) -> SendableRecordBatchStream {
    let mut receiver = RecordBatchReceiverStream::builder(rows.schema(), AHEAD);
    let sender = receiver.tx();
    let hand_over = async move {
        while let Some(batch) = rows.next().await {
            let is_last = batch.is_err();
            if sender.send(batch).await.is_err() || is_last {
                break;
            }
        }
        Ok(())
    };
    receiver.spawn_on(hand_over, there);
    receiver.build()
}

/// The same without computing ahead.
fn moved_on_demand(rows: SendableRecordBatchStream, there: &Handle) -> SendableRecordBatchStream {
    let demand = Arc::new(Notify::new());
    let asked = Arc::clone(&demand);
    let rows = with_step_before_each(rows, move || Arc::clone(&asked).notified_owned());
    with_step_before_each(moved(rows, there), move || {
        demand.notify_one();
        std::future::ready(())
    })
}

/// Takes a step once for each batch that is asked for, however often the stream is polled for it.
fn with_step_before_each<Step: Future<Output = ()> + Send + 'static>(
    rows: SendableRecordBatchStream,
    step: impl Fn() -> Step + Send + 'static,
) -> SendableRecordBatchStream {
    let schema = rows.schema();
    let batches = stream::unfold(rows, move |mut rows| {
        let step = step();
        async move {
            step.await;
            Some((rows.next().await?, rows))
        }
    });
    Box::pin(RecordBatchStreamAdapter::new(schema, batches.fuse()))
}

impl Stream for Apart {
    type Item = <SendableRecordBatchStream as Stream>::Item;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.left.take_if(|left| left.is_zero()).is_some() {
            let move_to = if self.pace == Pace::Ahead { moved } else { moved_on_demand };
            self.rows = self.rows.take().map(|rows| move_to(rows, &Computing::of(self.task.session_config())));
        }
        let Some(rows) = &mut self.rows else { return Poll::Ready(None) };
        let begun = Instant::now();
        let polled = rows.poll_next_unpin(context);
        self.left = self.left.map(|left| left.saturating_sub(begun.elapsed()));
        polled
    }
}

impl RecordBatchStream for Apart {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }
}
