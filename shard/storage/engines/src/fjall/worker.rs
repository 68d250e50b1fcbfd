//! A thread for flushes or for compactions.

use std::{
    sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel},
    thread::{self, JoinHandle},
    time::Duration,
};

use storage::{Error, Result};

/// After a failure the thread pauses so often for so long, and looks in between whether it is to end.
const PAUSES: u32 = 300;
const PAUSE: Duration = Duration::from_millis(100);

/// Dropping it waits for the step under way.
pub(super) struct Worker(Option<(SyncSender<()>, JoinHandle<()>)>);

impl Worker {
    /// Once woken, it takes steps for as long as they answer that there may be more to do.
    pub(super) fn start(name: &'static str, step: impl Fn() -> Result<bool> + Send + 'static) -> Result<Self> {
        let (waker, woken) = sync_channel(1);
        let thread = thread::Builder::new().name(name.to_owned()).spawn(move || run(name, &woken, step));
        Ok(Self(Some((waker, thread.map_err(|source| Error::io("start a thread", source))?))))
    }

    pub(super) fn wake(&self) {
        let _woken_already = self.0.as_ref().map(|(waker, _)| waker.try_send(()));
    }
}

fn run(name: &str, woken: &Receiver<()>, step: impl Fn() -> Result<bool>) {
    let goes_on = || woken.try_recv() != Err(TryRecvError::Disconnected);
    let mut has_more = false;
    while if has_more { goes_on() } else { woken.recv().is_ok() } {
        has_more = step().unwrap_or_else(|error| {
            tracing::warn!(%error, name, "the engine's background work pauses");
            (0..PAUSES).take_while(|_| goes_on()).for_each(|_| thread::sleep(PAUSE));
            false
        });
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        if let Some((waker, thread)) = self.0.take() {
            drop(waker);
            let _panic_was_told = thread.join();
        }
    }
}
