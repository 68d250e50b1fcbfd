//! Lets other tasks go on while a statement is planned or a function computes for long.
//!
//! Either is done in one go, on a worker that other tasks need, too. If all workers compute, or the one does that looks after
//! the sockets, nobody hears of anything, not even of a request to cancel. So what takes long keeps its thread to itself, and
//! another thread takes over its tasks.

use std::{
    cell::Cell,
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use tokio::runtime::{Handle, RuntimeFlavor};
use types::interrupt;

use crate::{Meter, progress::HandedOver, scheduler};

/// What a function may compute before that: several times what a short statement needs.
const SHORT: Duration = Duration::from_millis(20);

/// The same while several roles are busy, whose statements by key would each wait that long several times. Also while many
/// computations wait: a worker that always has a next task looks at its sockets only after some sixty of them.
const SHORT_IF_CONTENDED: Duration = Duration::from_millis(1);

/// What another thread needs to begin where there is processor time to be had. If it has not, the tasks stay, and it is tried
/// again once the function has taken twice as long.
const TAKEOVER: Duration = Duration::from_micros(200);

/// Threads that may be in that pause at once before a poll. On a busy machine it lasts much longer, and each session would get a thread.
const PAUSING_MAX: usize = 8;

static PAUSING: AtomicUsize = AtomicUsize::new(0);

/// What this thread computes.
#[derive(Clone, Copy)]
struct Computing {
    turn: u64,
    begun: Instant,
    next: Instant,
}

thread_local! {
    static COMPUTING: Cell<Option<Computing>> = const { Cell::new(None) };
}

/// Called every now and then by functions with long loops.
pub fn keep_thread() {
    keep_thread_at(Instant::now());
}

pub(crate) fn keep_thread_at(now: Instant) {
    let turn = interrupt::turn();
    let short = if scheduler::is_contended() { SHORT_IF_CONTENDED } else { SHORT };
    let known = COMPUTING.get().filter(|computing| computing.turn == turn);
    let mut computing = known.unwrap_or(Computing { turn, begun: now, next: now + short });
    if now >= computing.next {
        computing.next = now + (now - computing.begun);
        hand_over();
    }
    COMPUTING.set(Some(computing));
}

/// Called when work has got a permit. While it computes, an idle worker should look after the sockets and after the task in this one's
/// LIFO slot, but tokio wakes none for either.
pub(crate) fn wake_idle_worker(meter: &Meter) {
    if scheduler::is_contended()
        && meter.takes_longer_than(SHORT_IF_CONTENDED)
        && let Ok(workers) = Handle::try_current()
    {
        // The second task moves the first to the queue, which wakes a worker to steal it.
        (0..2).for_each(|_| drop(workers.spawn(async {})));
    }
}

/// Has another thread take over what waits for this one.
pub fn hand_over() {
    blocking(|| std::thread::sleep(TAKEOVER));
}

/// The same, and then does work. Without the pause, work that is short would take its tasks back and start yet another thread the
/// next time, faster than those get to run.
pub(crate) fn handed_over<T>(work: impl FnOnce() -> T) -> T {
    while PAUSING.load(Ordering::Relaxed) >= PAUSING_MAX {
        std::thread::sleep(TAKEOVER);
    }
    blocking(|| {
        PAUSING.fetch_add(1, Ordering::Relaxed);
        std::thread::sleep(TAKEOVER);
        PAUSING.fetch_sub(1, Ordering::Relaxed);
        let _handed_over = HandedOver::begin();
        work()
    })
}

/// Does work while another thread takes over the tasks of this one, if the process has others.
pub fn blocking<T>(work: impl FnOnce() -> T) -> T {
    let is_shared = Handle::try_current().is_ok_and(|handle| handle.runtime_flavor() == RuntimeFlavor::MultiThread);
    if is_shared { tokio::task::block_in_place(work) } else { work() }
}
