//! Hands out turns on the processors to long computations, fairly among pools.

mod policy;

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    task::{Poll, Waker},
    thread::Thread,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use sql_error::SqlResult;

use self::policy::{Grant, Rank, State};
use crate::{
    Meter, WaitEvent, Waiting,
    pool::{Pool, PoolId},
    remote,
    usage::UsageMonitor,
};

/// How long a permit is good: a change of threads costs about a hundredth of this.
pub(crate) const SLICE: Duration = Duration::from_millis(5);
/// How often a blocked thread looks whether its statement has ended.
const CANCEL_INTERVAL: Duration = Duration::from_millis(100);

static SCHEDULER: OnceLock<Scheduler> = OnceLock::new();
static IS_CONTENDED: AtomicBool = AtomicBool::new(false);

struct Scheduler {
    state: Mutex<State>,
    /// The thread that calls [`tick`].
    ticker: Thread,
    usage: Option<Mutex<UsageMonitor>>,
}

impl Scheduler {
    /// Tasks are woken outside the lock: a runtime that is stopping drops them, and with them their tickets.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let (outcome, granted) = (change(&mut state), std::mem::take(&mut state.granted));
        drop(state);
        granted.into_iter().for_each(Waker::wake);
        outcome
    }
}

/// From now on long computations take turns on so many processors.
pub(crate) fn start(processors: usize, ticker: Thread) {
    let state = Mutex::new(State::new(processors.max(1), Instant::now()));
    SCHEDULER.get_or_init(|| Scheduler { state, ticker, usage: UsageMonitor::open().map(Mutex::new) });
}

/// Refills the buckets. Answers whether the next tick is due after a slice; otherwise the ticker is unparked once one is.
pub(crate) fn tick() -> bool {
    let Some(scheduler) = SCHEDULER.get() else { return false };
    let has_long_crowd = scheduler.state.lock().has_long_crowd();
    let mut pools = remote::bill(has_long_crowd);
    pools.extend(Pool::all());
    let usage = scheduler.usage.as_ref().and_then(|monitor| monitor.lock().look(Instant::now()));
    scheduler.change(|state| {
        state.open_accounts(&pools);
        drop(pools);
        IS_CONTENDED.store(state.tick(Instant::now(), usage), Ordering::Relaxed);
        !state.is_dormant
    })
}

/// How many wait for a permit.
pub(crate) fn backlog() -> usize {
    SCHEDULER.get().map_or(0, |scheduler| scheduler.state.lock().backlog())
}

/// Whether several pools are busy, or many computations wait.
pub(crate) fn is_contended() -> bool {
    IS_CONTENDED.load(Ordering::Relaxed)
}

/// Asks for a permit; `None` if the process has no scheduler.
pub(crate) fn request(meter: &Arc<Meter>) -> Option<Ticket> {
    let scheduler = SCHEDULER.get()?;
    let (pool, now) = (Arc::clone(&meter.membership.load().share), Instant::now());
    let (used, first_request) = (meter.used(), meter.first_request(now));
    let ((rank, grant), was_dormant) = scheduler
        .change(|state| (state.enqueue(&pool, used, first_request, now), std::mem::take(&mut state.is_dormant)));
    if was_dormant {
        scheduler.ticker.unpark();
    }
    let entry = Some(Entry { scheduler, pool: pool.id, rank });
    Some(Ticket { entry, grant, pool, _waiting: meter.wait_for(WaitEvent::Processor) })
}

/// A request in the scheduler's state, granted or not, which is taken out when this is dropped.
struct Entry {
    scheduler: &'static Scheduler,
    pool: PoolId,
    rank: Rank,
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.scheduler.change(|state| state.leave(self.pool, self.rank, Instant::now()));
    }
}

/// A request for a permit.
pub(crate) struct Ticket {
    /// `None` once the permit is taken.
    entry: Option<Entry>,
    grant: Arc<Grant>,
    pool: Arc<Pool>,
    _waiting: Waiting,
}

impl Ticket {
    pub(crate) fn pool(&self) -> &Arc<Pool> {
        &self.pool
    }

    pub(crate) fn try_take(&mut self) -> Option<Permit> {
        let is_granted = self.grant.state.lock().is_granted;
        self.entry.take_if(|_| is_granted).map(|entry| Permit { _entry: entry, since: Instant::now() })
    }

    pub(crate) fn poll(&mut self, waker: &Waker) -> Poll<Permit> {
        if let Some(permit) = self.try_take() {
            return Poll::Ready(permit);
        }
        // The waker that is replaced may own a task, so it is dropped outside the lock.
        let _before = self.grant.state.lock().waker.replace(waker.clone());
        self.try_take().map_or(Poll::Pending, Poll::Ready)
    }

    /// Blocks the thread until the permit is granted or `ended` fails.
    pub(crate) fn wait(mut self, ended: impl Fn() -> SqlResult<()>) -> SqlResult<Permit> {
        loop {
            let Grant { state, granted, .. } = &*self.grant;
            granted.wait_while_for(&mut state.lock(), |state| !state.is_granted, CANCEL_INTERVAL);
            ended()?;
            if let Some(permit) = self.try_take() {
                return Ok(permit);
            }
        }
    }
}

/// The right to compute for a slice.
pub(crate) struct Permit {
    _entry: Entry,
    since: Instant,
}

impl Permit {
    pub(crate) fn is_used_up(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.since) >= SLICE
    }
}
