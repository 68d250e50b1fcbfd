//! Keeps a worker for Raft, leases, logins and health checks, whatever statements do.
//!
//! A computation that comes to no checkpoint keeps its worker. So the runtime has one worker more than processors, which a task
//! keeps blocked: it is in reserve, and costs nothing. A thread outside the runtime spawns an empty task now and then. If that is
//! not run in time and few statements have been polled meanwhile, and one is [stuck](crate::progress), the runtime counts
//! as stalled, and the reserve is released.
//!
//! If it is merely late, the runtime is overloaded: its queue has thousands of sessions, and heartbeats wait behind them. Then
//! statements wait for a turn in the scheduler instead, until that has no backlog.
//!
//! # Invariant
//! While the runtime counts as stalled, each poll of a statement first hands its worker to another thread. It ceases to count so
//! only when no poll is stuck, or when the reserve is blocked again and the other workers answer. So a statement has the last worker
//! only if it begins while the reserve is released and before any is known to be stuck, and only until the first of them ends its step.

use std::{
    io,
    pin::pin,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU32, Ordering},
        mpsc,
    },
    task::{Context, Wake, Waker},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use tokio::runtime::{Handle, RuntimeMetrics};
use types::interrupt;

use crate::{progress, resident::PressureMonitor, scheduler};

/// Workers that the runtime must have beyond those that it is to use.
pub const RESERVE_WORKERS: usize = 1;

/// Time between ticks while nobody waits for a permit: short beside a lease and the timeout of a ping.
const DORMANT_INTERVAL: Duration = Duration::from_millis(100);
/// How long a probe may wait for a worker: a twentieth of the time between heartbeats.
const PROBE_TIME: Duration = Duration::from_millis(10);
/// Over how long the polls are counted after that: several times what a computation with checkpoints keeps a worker.
const STALL_TIME: Duration = Duration::from_millis(80);
/// With fewer in that time the workers are stuck, or as good as that.
const POLLS_MIN: u32 = 40;
/// After this the reserve is released although no poll is stuck, since work without a meter may have the workers. A ping may take longer.
const UNEXPLAINED_TIME: Duration = Duration::from_millis(400);
/// Waiters for a turn that would overload the runtime again if they were let in at once.
const BACKLOG_MIN: usize = 64;
/// Tasks in the runtime's shared queue that tell of a burst before a probe does. A worker's own queue overflows by so many.
const QUEUED_TASKS_MAX: usize = 128;
/// How long the reserve works before it is tried whether the others are back.
const RELEASE_TIME: Duration = Duration::from_secs(1);

static METRICS: OnceLock<RuntimeMetrics> = OnceLock::new();
static IS_STALLED: AtomicBool = AtomicBool::new(false);
static IS_OVERLOADED: AtomicBool = AtomicBool::new(false);
/// Polls of sessions that have begun while the runtime was overloaded.
static POLLS: AtomicU32 = AtomicU32::new(0);

#[inline]
pub(crate) fn is_stalled() -> bool {
    IS_STALLED.load(Ordering::SeqCst)
}

#[inline]
fn is_overloaded() -> bool {
    IS_OVERLOADED.load(Ordering::Relaxed)
}

/// Whether the runtime is overloaded, which a burst makes it at once.
pub(crate) fn finds_overload() -> bool {
    if !is_overloaded() && METRICS.get().is_some_and(|metrics| metrics.global_queue_depth() >= QUEUED_TASKS_MAX) {
        IS_OVERLOADED.store(true, Ordering::Relaxed);
    }
    is_overloaded()
}

#[inline]
pub(crate) fn note_poll() {
    if is_overloaded() {
        POLLS.fetch_add(1, Ordering::Relaxed);
    }
}

/// The thread that watches the runtime and ticks the scheduler. It ends, and frees the reserve, when this is dropped.
pub struct Watchdog {
    stops: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

/// Starts to govern a runtime that has [`RESERVE_WORKERS`] more workers than `processors`.
pub fn start(workers: Handle, processors: usize) -> io::Result<Watchdog> {
    METRICS.get_or_init(|| workers.metrics());
    let stops = Arc::new(AtomicBool::new(false));
    let stopped = Arc::clone(&stops);
    let thread = thread::Builder::new().name("sharddb-governor".to_owned()).spawn(move || {
        let mut guard = WorkerGuard::new(workers);
        let mut pressure = PressureMonitor::default();
        while !stopped.load(Ordering::Relaxed) {
            interrupt::check_soon();
            let was_stalled = is_stalled();
            guard.look(Instant::now());
            if is_stalled() && !was_stalled {
                tracing::debug!("a statement computes without a checkpoint, so each poll leaves its worker");
            }
            pressure.look(Instant::now());
            thread::park_timeout(if scheduler::tick() || is_overloaded() || is_stalled() {
                scheduler::SLICE
            } else {
                DORMANT_INTERVAL
            });
        }
    })?;
    scheduler::start(processors, thread.thread().clone());
    Ok(Watchdog { stops, thread: Some(thread) })
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.stops.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            let _panicked = thread.join();
        }
    }
}

enum Reserve {
    /// A task blocks a worker, or is about to, until the sender is dropped. It ends at once if no worker can be spared.
    Blocked {
        task: tokio::task::JoinHandle<()>,
        has_worker: Arc<AtomicBool>,
        _release: mpsc::Sender<()>,
    },
    Released {
        since: Instant,
    },
}

impl Reserve {
    fn block(workers: &Handle) -> Self {
        let ((release, released), has_worker) = (mpsc::channel(), Arc::new(AtomicBool::new(false)));
        let reported = Arc::clone(&has_worker);
        let task = workers.spawn(async move { block_worker(&reported, &released) });
        Self::Blocked { task, has_worker, _release: release }
    }

    fn has_given_up(&self) -> bool {
        matches!(self, Self::Blocked { task, .. } if task.is_finished())
    }

    fn has_worker(&self) -> bool {
        matches!(self, Self::Blocked { has_worker, .. } if has_worker.load(Ordering::SeqCst))
    }
}

/// Blocks this worker until it is released, but only if the others take over all tasks that wait for it.
///
/// A worker has tasks in three places. Those that have yielded on it are woken only by itself, no other worker can steal the one in its
/// LIFO slot, and they steal from its queue only when they have nothing else.
fn block_worker(has_worker: &AtomicBool, released: &mpsc::Receiver<()>) {
    // This moves the tasks that have yielded to the queue. It also offers the worker to another thread, which is seldom quick enough.
    tokio::task::block_in_place(|| {});
    if !is_on_worker() {
        return;
    }
    let (last_of_queue, is_stolen) = mpsc::channel();
    // Each new task takes the slot, and moves the one that was there to the end of the queue.
    tokio::spawn(async move { last_of_queue.send(()) });
    tokio::spawn(async {});
    if is_stolen.recv_timeout(PROBE_TIME).is_ok() {
        has_worker.store(true, Ordering::SeqCst);
        let _dropped = released.recv();
    }
}

/// Whether this thread runs a worker. Only a worker defers the wake-up of what yields.
fn is_on_worker() -> bool {
    #[derive(Default)]
    struct Woken(AtomicBool);
    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let woken = Arc::<Woken>::default();
    let yielded = pin!(tokio::task::yield_now()).poll(&mut Context::from_waker(&Waker::from(Arc::clone(&woken))));
    yielded.is_pending() && !woken.0.load(Ordering::Relaxed)
}

/// An empty task. It also wakes an idle worker: only one waits for sockets and timers, and it runs what they wake itself. If that
/// takes long, as copying a large value does, nobody would look at them meanwhile although other workers sleep.
struct Probe {
    task: tokio::task::JoinHandle<()>,
    spawned: Instant,
    /// It has run, but not within [`PROBE_TIME`].
    was_late: Arc<AtomicBool>,
    /// Since when polls are counted.
    counted: Option<Instant>,
    /// The reserve was blocked all the time, so another worker has to run it.
    excludes_reserve: bool,
}

impl Probe {
    fn spawn(workers: &Handle, spawned: Instant, excludes_reserve: bool) -> Self {
        let was_late = Arc::new(AtomicBool::new(false));
        let reported = Arc::clone(&was_late);
        let task = workers.spawn(async move { reported.store(spawned.elapsed() > PROBE_TIME, Ordering::Relaxed) });
        Self { task, spawned, was_late, counted: None, excludes_reserve }
    }

    /// For one that has not run yet.
    fn finds_stall(&mut self, now: Instant) -> bool {
        if now - self.spawned <= PROBE_TIME || self.counted.is_some_and(|since| now - since < STALL_TIME) {
            return false;
        }
        IS_OVERLOADED.store(true, Ordering::Relaxed);
        let polls = POLLS.swap(0, Ordering::Relaxed);
        self.counted.replace(now).is_some() && polls < POLLS_MIN
    }
}

struct WorkerGuard {
    workers: Handle,
    reserve: Reserve,
    probe: Option<Probe>,
    /// When a poll was last found stuck.
    stuck: Option<Instant>,
}

impl WorkerGuard {
    fn new(workers: Handle) -> Self {
        Self { reserve: Reserve::block(&workers), probe: None, stuck: None, workers }
    }

    fn look(&mut self, now: Instant) {
        if self.reserve.has_given_up() {
            self.reserve = Reserve::Released { since: now };
        }
        let is_released = matches!(self.reserve, Reserve::Released { .. });
        if (is_overloaded() || is_released || is_stalled()) && progress::is_any_stuck(now) {
            self.stuck = Some(now);
        }
        let is_stuck = self.stuck.is_some_and(|stuck| now - stuck < STALL_TIME);
        match &mut self.probe {
            Some(probe) if !probe.task.is_finished() => {
                let releases = probe.finds_stall(now) && (is_stuck || now - probe.spawned > UNEXPLAINED_TIME);
                // Before the reserve can take a statement.
                IS_STALLED.store(is_stuck && (releases || is_released || is_stalled()), Ordering::SeqCst);
                if releases {
                    probe.excludes_reserve = false;
                    self.reserve = Reserve::Released { since: now };
                }
                return;
            }
            Some(probe) if probe.excludes_reserve => IS_STALLED.store(false, Ordering::SeqCst),
            _ => IS_STALLED.store(is_stuck && (is_released || is_stalled()), Ordering::SeqCst),
        }
        let was_late = self.probe.as_ref().is_some_and(|probe| probe.was_late.load(Ordering::Relaxed));
        let is_overloaded = was_late || (is_overloaded() && scheduler::backlog() >= BACKLOG_MIN);
        IS_OVERLOADED.store(is_overloaded, Ordering::Relaxed);
        let excludes_reserve = self.reserve.has_worker();
        if matches!(self.reserve, Reserve::Released { since } if now - since > RELEASE_TIME) {
            tracing::debug!("all workers were busy for long, so the reserve has served");
            self.reserve = Reserve::block(&self.workers);
        }
        self.probe = Some(Probe::spawn(&self.workers, now, excludes_reserve));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use futures::FutureExt;

    use super::*;
    use crate::{Meter, scope};

    fn await_reserve(guard: &mut WorkerGuard) {
        while !guard.reserve.has_worker() {
            guard.look(Instant::now());
            thread::sleep(scheduler::SLICE);
        }
    }

    #[test]
    fn statements_that_never_give_way_leave_a_worker_to_other_tasks() {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(2 + RESERVE_WORKERS).build().expect("a runtime");
        let workers = runtime.handle().clone();
        let mut guard = WorkerGuard::new(workers);
        await_reserve(&mut guard);
        let mut look_until = |holds: &dyn Fn() -> bool| {
            while !holds() {
                guard.look(Instant::now());
                thread::sleep(scheduler::SLICE);
            }
        };
        let (ends, begun): (Arc<AtomicBool>, Arc<std::sync::atomic::AtomicUsize>) = Default::default();
        for _ in 0..8 {
            let (ends, begun) = (Arc::clone(&ends), Arc::clone(&begun));
            let statement = async move {
                begun.fetch_add(1, Ordering::SeqCst);
                while !ends.load(Ordering::SeqCst) {
                    thread::sleep(scheduler::SLICE);
                }
            };
            runtime.spawn(scope(Meter::new(Default::default()), Box::pin(statement)));
        }
        look_until(&|| begun.load(Ordering::SeqCst) == 8);
        let other = runtime.spawn(async {});
        look_until(&|| other.is_finished());
        assert!(is_stalled());
        ends.store(true, Ordering::SeqCst);
        look_until(&|| !is_stalled());
        await_reserve(&mut guard);
        assert!(!is_stalled());
    }

    #[test]
    fn the_reserve_keeps_no_task_from_running() {
        // With one worker nobody takes the tasks over, and with two the other does.
        for workers in [1, 2] {
            let runtime =
                tokio::runtime::Builder::new_multi_thread().worker_threads(workers).build().expect("a runtime");
            let ((_release, released), (ran, have_run)) = (mpsc::channel(), mpsc::channel());
            runtime.spawn(async move {
                for (number, ran) in std::iter::repeat_n(ran.clone(), 3).enumerate() {
                    tokio::spawn(async move { ran.send(number) });
                }
                let yielder = Waker::from(Arc::new(Yielder(ran, 3)));
                assert!(Box::pin(tokio::task::yield_now()).poll_unpin(&mut Context::from_waker(&yielder)).is_pending());
                block_worker(&AtomicBool::new(false), &released);
            });
            let numbers = std::iter::from_fn(|| have_run.recv_timeout(Duration::from_secs(60)).ok()).take(4);
            assert_eq!(numbers.collect::<BTreeSet<_>>(), [0, 1, 2, 3].into(), "with {workers} workers");
        }
    }

    /// Stands for a task that has yielded, and sends its number when it is woken.
    struct Yielder(mpsc::Sender<usize>, usize);

    impl Wake for Yielder {
        fn wake(self: Arc<Self>) {
            let _ended = self.0.send(self.1);
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_thread_whose_worker_was_taken_over_is_no_reserve() {
        let taken_over = tokio::spawn(async {
            assert!(is_on_worker());
            while is_on_worker() {
                crate::handover::hand_over();
            }
            let (has_worker, (_, released)) = (AtomicBool::new(false), mpsc::channel());
            block_worker(&has_worker, &released);
            has_worker.into_inner()
        });
        assert!(!taken_over.await.expect("no panic"));
    }
}
