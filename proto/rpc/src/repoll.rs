//! Polling a future again at once when it has woken itself.
//!
//! The parts of a connection share a task and wake each other for every message. Tokio takes a task that is woken while it runs for
//! one that yields, and unparks another worker for it: a system call and a context switch, for a poll that mostly finds nothing.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
};

use futures::task::AtomicWaker;
use hyper::rt::Executor;

/// Polls in a row, after which other tasks get their turn.
const POLLS_MAX: usize = 4;

/// Only in this state does a wake-up go to the runtime. In the others a further poll is certain to follow it.
const IDLE: u8 = 0;
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

struct Wakeups {
    state: AtomicU8,
    task: AtomicWaker,
}

impl Wake for Wakeups {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.swap(WOKEN, Ordering::AcqRel) == IDLE {
            self.task.wake();
        }
    }
}

/// Runs a future, and answers a wake-up that comes during a poll with another poll.
pub(crate) async fn repolling<T>(future: impl Future<Output = T>) -> T {
    let wakeups = Arc::new(Wakeups { state: AtomicU8::new(IDLE), task: AtomicWaker::new() });
    let waker = Waker::from(Arc::clone(&wakeups));
    let mut future = pin!(future);
    poll_fn(|context| {
        wakeups.task.register(context.waker());
        for _ in 0..POLLS_MAX {
            // Not a plain store: the poll must see what was written before the wake-ups that this clears.
            wakeups.state.swap(POLLING, Ordering::AcqRel);
            let polled = future.as_mut().poll(&mut Context::from_waker(&waker));
            if polled.is_ready()
                || wakeups.state.compare_exchange(POLLING, IDLE, Ordering::AcqRel, Ordering::Acquire).is_ok()
            {
                return polled;
            }
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await
}

/// Spawns hyper's tasks inside [`repolling`].
#[derive(Clone, Copy)]
pub(crate) struct RepollingExecutor;

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for RepollingExecutor {
    fn execute(&self, task: F) {
        tokio::spawn(repolling(task));
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, pin::Pin, sync::atomic::AtomicUsize};

    use tokio::sync::mpsc;

    use super::*;

    /// Counts the wake-ups that reach the runtime.
    #[derive(Default)]
    struct Task(AtomicUsize);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    impl Task {
        fn poll<T>(self: &Arc<Self>, future: Pin<&mut impl Future<Output = T>>) -> Poll<T> {
            future.poll(&mut Context::from_waker(&Waker::from(Arc::clone(self))))
        }

        fn wakeups(&self) -> usize {
            self.0.load(Ordering::Relaxed)
        }
    }

    /// The polls of a future that wakes itself so often, and the wake-ups of its task, after one poll of the task.
    fn polls_and_wakeups(self_wakes: usize) -> (usize, usize) {
        let (task, polls) = (Arc::<Task>::default(), Cell::new(0));
        let future = poll_fn(|context| {
            if polls.replace(polls.get() + 1) < self_wakes {
                context.waker().wake_by_ref();
            }
            Poll::<()>::Pending
        });
        assert!(task.poll(pin!(repolling(future))).is_pending());
        (polls.get(), task.wakeups())
    }

    #[test]
    fn a_future_that_wakes_itself_is_polled_again_without_the_runtime() {
        assert_eq!([0, 1, POLLS_MAX - 1].map(polls_and_wakeups), [(1, 0), (2, 0), (POLLS_MAX, 0)]);
    }

    #[test]
    fn a_future_that_keeps_waking_itself_yields() {
        assert_eq!(polls_and_wakeups(usize::MAX), (POLLS_MAX, 1));
    }

    #[test]
    fn a_wake_up_between_polls_reaches_the_task_that_polled_last() {
        let (sender, mut receiver) = mpsc::channel(1);
        let mut future = pin!(repolling(async move { (receiver.recv().await, receiver.recv().await) }));
        let (first, second) = (Arc::<Task>::default(), Arc::<Task>::default());
        assert!(first.poll(future.as_mut()).is_pending());
        for value in [1, 2] {
            assert!(second.poll(future.as_mut()).is_pending());
            assert!(sender.try_send(value).is_ok());
            assert_eq!((first.wakeups(), second.wakeups()), (0, value));
        }
        assert_eq!(second.poll(future), Poll::Ready((Some(1), Some(2))));
    }
}
