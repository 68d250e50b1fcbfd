//! Runs a future that blocks on a runtime's blocking threads, and holds one only while the future is being polled.
//!
//! A fragment reads the engine synchronously, so it must not run on a worker. It also waits for its reader, which may be a cursor
//! that nobody fetches from: meanwhile it must hold no thread, or idle cursors would use up the pool.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Wake, Waker},
};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeFlavor};

/// Starts a future. It is kept alive by whatever holds its waker. In a process with one thread, such as a simulation, it is a task.
pub(super) fn spawn(runtime: Handle, future: impl Future<Output = ()> + Send + 'static) {
    let future: BoxFuture<'static, ()> = Box::pin(future);
    if runtime.runtime_flavor() == RuntimeFlavor::CurrentThread {
        runtime.spawn(future);
        return;
    }
    let future = Mutex::new(Some(future));
    Arc::new(Pooled { future, scheduled: AtomicBool::new(false), runtime }).wake();
}

struct Pooled {
    /// `None` once it has ended.
    future: Mutex<Option<BoxFuture<'static, ()>>>,
    /// A poll is due that has not begun.
    scheduled: AtomicBool,
    runtime: Handle,
}

impl Pooled {
    fn poll(self: Arc<Self>) {
        let mut slot = self.future.lock();
        self.scheduled.store(false, Ordering::SeqCst);
        // Taken out, so that a panic drops it and its reader hears of the end.
        let Some(mut future) = slot.take() else { return };
        let waker = Waker::from(Arc::clone(&self));
        if future.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
            *slot = Some(future);
        }
    }
}

impl Wake for Pooled {
    fn wake(self: Arc<Self>) {
        if !self.scheduled.swap(true, Ordering::SeqCst) {
            self.runtime.clone().spawn_blocking(move || self.poll());
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    #[test]
    fn futures_that_wait_for_their_readers_share_one_thread() {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).max_blocking_threads(1).build().expect("a runtime");
        runtime.block_on(async {
            let start = |_| {
                let (sender, receiver) = mpsc::channel(1);
                spawn(Handle::current(), async move {
                    for number in 0..10 {
                        sender.send(number).await.expect("the reader stays");
                    }
                });
                receiver
            };
            let readers: Vec<mpsc::Receiver<i32>> = (0..20).map(start).collect();
            for mut reader in readers.into_iter().rev() {
                for number in 0..10 {
                    assert_eq!(reader.recv().await, Some(number));
                }
                assert_eq!(reader.recv().await, None);
            }
        });
    }
}
