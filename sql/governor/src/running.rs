//! The metered work that a thread is polling, and the checkpoints at which it gives way.
//!
//! # Invariants
//! * A permit is held only within one poll and while that is due, so work that waits for anything else has none.
//! * A session waits for a permit only before a statement, at a checkpoint, in [`yield_now`] or in [`before_computing`]. Between two polls it
//!   may hold latches of a shard or drive a request that others share, so it is always polled at once. Forked tasks only compute, and wait before any poll.

use std::{
    cell::RefCell,
    future::poll_fn,
    pin::pin,
    sync::Arc,
    task::{Context, Poll},
    time::{Duration, Instant},
};

use proto::kv::CpuShare;
use sql_error::SqlResult;

use crate::{
    Cancellation, Meter, blocking, handover, heap, memory, progress, resident,
    scheduler::{self, Permit, Ticket},
    watchdog,
};

/// Time that may pass before a checkpoint counts it, so that frequent checkpoints share no cache line.
const UNCHARGED_MAX: Duration = Duration::from_micros(500);

struct Running {
    meter: Arc<Meter>,
    /// Up to when its time is counted.
    charged: Instant,
    /// The thread's count of the heap when the poll began, and when the meter last heard of it.
    heap_at_start: isize,
    heap_charged: isize,
    permit: Option<Permit>,
}

thread_local! {
    static RUNNING: RefCell<Option<Running>> = const { RefCell::new(None) };
}

fn with<T>(change: impl FnOnce(&mut Running) -> T) -> Option<T> {
    RUNNING.with_borrow_mut(|running| running.as_mut().map(change))
}

impl Running {
    fn charge_time(&mut self, now: Instant) {
        self.meter.charge(now.saturating_duration_since(self.charged));
        self.charged = now;
    }

    fn charge_heap(&mut self) {
        let now = heap::of_thread();
        self.meter.growth.fetch_add(now.wrapping_sub(self.heap_charged), std::sync::atomic::Ordering::Relaxed);
        self.heap_charged = now;
    }

    /// For a task, which computes on a worker.
    fn begin_slice(&mut self, permit: Permit) {
        self.permit = Some(permit);
        handover::wake_idle_worker(&self.meter);
    }

    /// Gives up a permit whose slice is over, and asks for one if it needs one.
    fn ticket(&mut self, now: Instant) -> Option<Ticket> {
        progress::note(true);
        if now.saturating_duration_since(self.charged) > UNCHARGED_MAX {
            self.charge_time(now);
        }
        self.permit.take_if(|permit| permit.is_used_up(now));
        if self.permit.is_some() || !self.meter.waits_at_checkpoint() { None } else { scheduler::request(&self.meter) }
    }
}

/// Ends a poll, also by a panic, and puts back what the thread was doing.
struct Before(Option<Running>);

impl Drop for Before {
    fn drop(&mut self) {
        progress::note(self.0.is_some());
        if let Some(mut running) = RUNNING.replace(self.0.take()) {
            let now = Instant::now();
            running.charge_time(now);
            running.charge_heap();
            resident::trim_thread(now);
        }
    }
}

fn metered<T>(meter: &Arc<Meter>, permit: Option<Permit>, work: impl FnOnce() -> T) -> T {
    let work = || counted(meter, permit, work);
    if watchdog::is_stalled() { handover::handed_over(work) } else { work() }
}

fn counted<T>(meter: &Arc<Meter>, permit: Option<Permit>, work: impl FnOnce() -> T) -> T {
    let (meter, charged, heap) = (Arc::clone(meter), Instant::now(), heap::of_thread());
    let _before =
        Before(RUNNING.replace(Some(Running { meter, charged, heap_at_start: heap, heap_charged: heap, permit })));
    progress::note(true);
    work()
}

/// Runs a connection under its session's meter.
pub async fn scope<F: Future + Unpin>(meter: Arc<Meter>, mut work: F) -> F::Output {
    poll_fn(|context| {
        watchdog::note_poll();
        metered(&meter, None, || std::pin::Pin::new(&mut work).poll(context))
    })
    .await
}

/// The meter of the work that runs on this thread.
pub fn current() -> Option<Arc<Meter>> {
    with(|running| Arc::clone(&running.meter))
}

/// The share of the processors that it uses, for its requests to other nodes.
#[inline]
pub fn current_share() -> Option<CpuShare> {
    with(|running| running.meter.membership.load().share.cpu_share())
}

/// What a task takes over from the work that starts it.
struct Inherited {
    meter: Option<Arc<Meter>>,
    cancellation: Option<Cancellation>,
}

impl Inherited {
    fn run<T>(&self, permit: Option<Permit>, work: impl FnOnce() -> T) -> T {
        let watched = || match &self.cancellation {
            Some(cancellation) => cancellation.watch(work),
            None => work(),
        };
        match &self.meter {
            Some(meter) => metered(meter, permit, watched),
            None => watched(),
        }
    }

    async fn drive<F: Future>(self, work: F) -> F::Output {
        let (mut work, mut ticket) = (pin!(work), None);
        poll_fn(|context| {
            let permit = match &self.meter {
                Some(meter) => std::task::ready!(poll_permit(meter, &mut ticket, context)),
                None => None,
            };
            self.run(permit, || work.as_mut().poll(context))
        })
        .await
    }
}

fn poll_permit(meter: &Arc<Meter>, ticket: &mut Option<Ticket>, context: &mut Context<'_>) -> Poll<Option<Permit>> {
    if ticket.is_none() && meter.needs_permit() {
        *ticket = scheduler::request(meter);
    }
    let Some(asked) = ticket else { return Poll::Ready(None) };
    let permit = std::task::ready!(asked.poll(context.waker()));
    *ticket = None;
    Poll::Ready(Some(permit))
}

/// Prepares a computation for another task. It counts for the caller's meter, and ends with the [`Cancellation`] that was entered.
pub fn fork<F: Future>(work: F) -> impl Future<Output = F::Output> + use<F> {
    Inherited { meter: current(), cancellation: Cancellation::inherited() }.drive(work)
}

/// The same for a thread for blocking work.
pub fn fork_blocking<T, F: FnOnce() -> T>(work: F) -> impl FnOnce() -> T + use<T, F> {
    let inherited = Inherited { meter: current(), cancellation: Cancellation::inherited() };
    move || inherited.run(None, work)
}

impl Meter {
    /// Does short work for it, such as to open its accounts.
    pub fn enter<T>(self: &Arc<Self>, work: impl FnOnce() -> T) -> T {
        metered(self, None, work)
    }

    /// Prepares a computation for a task that has this meter to itself.
    pub fn run<F: Future>(self: Arc<Self>, cancellation: Cancellation, work: F) -> impl Future<Output = F::Output> {
        Inherited { meter: Some(self), cancellation: Some(cancellation) }.drive(work)
    }
}

/// Waits for a permit without taking a thread, if the running work needs one or `in_any_case`.
pub(crate) async fn take_turn(in_any_case: bool) {
    let Some(meter) = current() else { return };
    with(|running| running.permit = None);
    let mut ticket = in_any_case.then(|| scheduler::request(&meter)).flatten();
    if let Some(permit) = poll_fn(|context| poll_permit(&meter, &mut ticket, context)).await {
        with(|running| running.begin_slice(permit));
    }
}

/// To be awaited when rows have arrived. Work that needs a permit waits for it here, and not with a thread at its next checkpoint.
pub async fn before_computing() {
    if with(|running| running.permit.is_none() && running.meter.needs_permit()) == Some(true) {
        Box::pin(take_turn(false)).await;
    }
}

/// Lets other tasks run. Long work asks for its next permit first, so that only those who have one are in the runtime's queue.
pub async fn yield_now() {
    with(|running| {
        running.charge_time(Instant::now());
        running.permit = None;
    });
    let ticket = current().filter(|meter| meter.needs_permit()).and_then(|meter| scheduler::request(&meter));
    tokio::task::yield_now().await;
    if let Some(mut ticket) = ticket {
        let permit = poll_fn(|context| ticket.poll(context.waker())).await;
        with(|running| running.begin_slice(permit));
    }
}

/// What this poll has done so far belongs to a statement that has ended.
pub(crate) fn forget_poll() {
    with(|running| {
        running.charge_time(Instant::now());
        running.charge_heap();
        running.heap_at_start = running.heap_charged;
    });
}

/// Lets `check` see the running work's meter, which is up to date, and the bytes by which the heap has grown in this poll.
pub(crate) fn with_growth<T>(check: impl FnOnce(&Meter, isize) -> T) -> Option<T> {
    with(|running| {
        running.charge_heap();
        check(&running.meter, running.heap_charged.wrapping_sub(running.heap_at_start))
    })
}

/// A place in a long computation at which it may be held back or ended. `ended` fails once it should end.
///
/// # Errors
/// Those of `ended`, and 53200 if the computation has more memory than it may.
pub fn checkpoint(ended: impl Fn() -> SqlResult<()>) -> SqlResult<()> {
    ended()?;
    memory::check_memory(0)?;
    let now = Instant::now();
    handover::keep_thread_at(now);
    let Some(mut ticket) = with(|running| running.ticket(now)).flatten() else { return Ok(()) };
    let permit = match ticket.try_take() {
        Some(permit) => permit,
        None => {
            let pool = Arc::clone(ticket.pool());
            memory::check_thread(&pool)?;
            let _blocked = pool.block_thread();
            idle(|| blocking(|| ticket.wait(ended)))?
        }
    };
    with(|running| running.permit = Some(permit));
    Ok(())
}

/// Blocks the thread without computing, which needs no permit and costs the pool nothing.
pub fn idle<T>(wait: impl FnOnce() -> T) -> T {
    with(|running| {
        running.charge_time(Instant::now());
        running.permit = None;
    });
    progress::note(false);
    let outcome = wait();
    progress::note(with(|running| running.charged = Instant::now()).is_some());
    outcome
}
