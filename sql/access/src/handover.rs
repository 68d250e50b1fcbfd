//! Lets other sessions go on while a statement is planned or a function computes for long.
//!
//! Either is done in one go, on a thread that other tasks need, too. If all such threads compute, or the one does that
//! looks after the sockets, nobody hears of anything, not even of a request to cancel. So what takes long keeps its thread to
//! itself, and another thread takes over its tasks.

use std::{
    cell::Cell,
    time::{Duration, Instant},
};

use tokio::runtime::{Handle, RuntimeFlavor};
use types::interrupt;

/// What a function may compute before that: several times what a short statement needs.
const SHORT: Duration = Duration::from_millis(20);

/// What another thread needs to begin where there is processor time to be had. If it has not, the tasks stay, and it is tried
/// again once the function has taken twice as long.
const TAKEOVER: Duration = Duration::from_millis(1);

/// Bytes of a statement that takes some milliseconds to plan, beside which a change of threads does not count.
const LONG_TEXT_BYTES: usize = 32 << 10;

/// Bytes of one that takes as long to free.
const HUGE_TEXT_BYTES: usize = 1 << 20;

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
pub(crate) fn keep_thread() {
    let (turn, now) = (interrupt::turn(), Instant::now());
    let known = COMPUTING.get().filter(|computing| computing.turn == turn);
    let mut computing = known.unwrap_or(Computing { turn, begun: now, next: now + SHORT });
    if now >= computing.next {
        computing.next = now + (now - computing.begun);
        hand_over();
    }
    COMPUTING.set(Some(computing));
}

/// Has another thread take over what waits for this one.
fn hand_over() {
    blocking(|| std::thread::sleep(TAKEOVER));
}

/// Does work while another thread takes over the tasks of this one, if the process has others.
pub fn blocking<T>(work: impl FnOnce() -> T) -> T {
    let is_shared = Handle::try_current().is_ok_and(|handle| handle.runtime_flavor() == RuntimeFlavor::MultiThread);
    if is_shared { tokio::task::block_in_place(work) } else { work() }
}

/// Whether any step over a statement with this text may take long, also one that never asks whether to go on, such as copying or
/// freeing its trees.
pub fn is_long(text: &str) -> bool {
    text.len() > LONG_TEXT_BYTES
}

/// Called before the trees of a statement are freed.
pub fn before_freeing(text: &str) {
    if text.len() > HUGE_TEXT_BYTES {
        hand_over();
    }
}
