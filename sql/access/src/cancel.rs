//! Cancelling a running statement, from any thread or by a deadline.
//!
//! Each statement takes a new generation, so a late cancel request never hits the statement after the one it was
//! meant for once that has ended.

use std::{
    future::Future,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::Poll,
    time::Instant,
};

use futures::task::AtomicWaker;
use parking_lot::Mutex;
use sql_error::{SqlError, SqlResult, SqlState};
use types::interrupt::{self, Interrupt};

use crate::handover::{blocking, is_long};

/// Cancels the statement a session is running. Cheap to clone; may outlive the session.
#[derive(Clone, Debug, Default)]
pub struct CancelHandle {
    state: Arc<State>,
}

#[derive(Debug, Default)]
struct State {
    running: AtomicBool,
    cancelled: AtomicBool,
    /// The statements of one query string run: a request is meant for all of them.
    in_string: AtomicBool,
    /// A commit is under way: to give up waiting for it would tell the client that it did not happen.
    committing: AtomicBool,
    /// When the statement has to end, for functions that are asked in the middle of their work.
    deadline: Mutex<Option<Instant>>,
    /// The statement is so long that no step of it runs on a thread that others need.
    is_long: AtomicBool,
    waker: AtomicWaker,
}

impl Interrupt for State {
    fn ended(&self) -> SqlResult<()> {
        if self.committing.load(Ordering::Relaxed) {
            governor::keep_thread();
            return Ok(());
        }
        governor::checkpoint(|| self.check_ended())
    }

    fn reserve(&self, bytes: usize) -> SqlResult<()> {
        governor::check_memory(bytes)
    }
}

impl State {
    fn check_ended(&self) -> SqlResult<()> {
        if self.committing.load(Ordering::Relaxed) {
            return Ok(());
        }
        if self.cancelled.load(Ordering::Acquire) {
            return Err(cancelled_by_user());
        }
        let deadline = *self.deadline.lock();
        if deadline.is_some_and(|deadline| Instant::now() >= deadline) { Err(timed_out()) } else { Ok(()) }
    }
}

impl CancelHandle {
    /// Ends a wait with the running statement, on a thread that is blocked by it and so cannot poll the statement's guard.
    pub async fn until_ended<T>(&self, work: impl Future<Output = SqlResult<T>>) -> SqlResult<T> {
        const CHECK_INTERVAL: std::time::Duration = std::time::Duration::from_millis(20);
        let mut work = pin!(work);
        loop {
            match tokio::time::timeout(CHECK_INTERVAL, work.as_mut()).await {
                Ok(outcome) => return outcome,
                Err(_) => self.state.check_ended()?,
            }
        }
    }

    /// Asks the running statement to end with 57014. Nothing happens if none runs.
    pub fn cancel(&self) {
        if self.state.running.load(Ordering::Acquire) || self.state.in_string.load(Ordering::Acquire) {
            self.state.cancelled.store(true, Ordering::Release);
            self.state.waker.wake();
        }
    }

    /// A statement begins: requests for earlier ones are forgotten.
    pub fn begin(&self) {
        if !self.state.in_string.load(Ordering::Acquire) {
            self.state.cancelled.store(false, Ordering::Release);
        }
        self.state.running.store(true, Ordering::Release);
    }

    /// Keeps requests from one statement to the next as long as the answer lives. A short statement never looks for one, so a query
    /// string of very many could not be cancelled otherwise.
    pub fn span_statements(&self) -> CancelSpan {
        self.state.cancelled.store(false, Ordering::Release);
        self.state.in_string.store(true, Ordering::Release);
        CancelSpan(self.clone())
    }

    /// Says which statement the work from now on belongs to.
    pub fn note_text(&self, text: &str) {
        self.state.is_long.store(is_long(text), Ordering::Relaxed);
    }

    /// Runs work that never waits as a statement by itself, while another thread takes over the tasks of this one.
    pub fn watch_blocking<T>(&self, deadline: Option<Instant>, work: impl FnOnce() -> T) -> T {
        self.begin();
        *self.state.deadline.lock() = deadline;
        let interrupt: Arc<dyn Interrupt> = Arc::<State>::clone(&self.state);
        let result = blocking(|| interrupt::watched(&interrupt, work));
        self.end();
        result
    }

    /// The statement has ended.
    pub fn end(&self) {
        self.state.running.store(false, Ordering::Release);
    }

    /// When the running statement has to end.
    pub fn deadline(&self) -> Option<Instant> {
        *self.state.deadline.lock()
    }

    /// Whether a statement runs.
    pub fn is_running(&self) -> bool {
        self.state.running.load(Ordering::Acquire)
    }

    /// Lets neither requests nor deadlines end the statement as long as the answer lives.
    pub fn hold(&self) -> Held {
        self.state.committing.store(true, Ordering::Relaxed);
        Held(self.clone())
    }

    /// Whether the last statement was cancelled, or its time is over.
    pub fn has_struck(&self) -> bool {
        let is_over = self.state.deadline.lock().is_some_and(|deadline| Instant::now() >= deadline);
        is_over || self.state.cancelled.load(Ordering::Acquire)
    }

    /// Fails with 57014 if the statement should end; for loops that may never have to wait, once for each batch.
    pub fn check(&self) -> SqlResult<()> {
        interrupt::check_now()?;
        if self.state.cancelled.load(Ordering::Acquire) { Err(cancelled_by_user()) } else { Ok(()) }
    }

    /// The same outside of [`Self::guard`], which knows the deadline.
    pub fn check_until(&self, deadline: Option<Instant>) -> SqlResult<()> {
        self.check()?;
        if deadline.is_some_and(|deadline| Instant::now() >= deadline) { Err(timed_out()) } else { Ok(()) }
    }

    /// Runs a piece of work that is a statement by itself, such as to prepare one, as [`Self::guard`] does.
    pub async fn watch<T>(&self, deadline: Option<Instant>, work: impl Future<Output = SqlResult<T>>) -> SqlResult<T> {
        self.begin();
        let result = self.guard(deadline, work).await;
        self.end();
        result
    }

    /// Runs `work` until it ends, the statement is cancelled, or the deadline passes. A future that is ready at once
    /// costs no timer and no registration.
    pub async fn guard<T>(&self, deadline: Option<Instant>, work: impl Future<Output = SqlResult<T>>) -> SqlResult<T> {
        let mut work = pin!(work);
        let mut timer = None;
        *self.state.deadline.lock() = deadline;
        let interrupt: Arc<dyn Interrupt> = Arc::<State>::clone(&self.state);
        std::future::poll_fn(|context| {
            let mut poll = || interrupt::watched(&interrupt, || work.as_mut().poll(context));
            if let Poll::Ready(answer) =
                if self.state.is_long.load(Ordering::Relaxed) { blocking(poll) } else { poll() }
            {
                return Poll::Ready(answer);
            }
            self.state.waker.register(context.waker());
            if self.state.committing.load(Ordering::Relaxed) {
                return Poll::Pending;
            }
            if self.state.cancelled.load(Ordering::Acquire) {
                return Poll::Ready(Err(cancelled_by_user()));
            }
            if let Some(deadline) = deadline {
                let timer = timer.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(deadline.into())));
                // Work that never waits uses up what the task may do at a time, and the timer with it.
                if Instant::now() >= deadline || timer.as_mut().poll(context).is_ready() {
                    return Poll::Ready(Err(timed_out()));
                }
            }
            Poll::Pending
        })
        .await
    }
}

/// Several statements that are cancelled as one.
pub struct CancelSpan(CancelHandle);

impl CancelSpan {
    /// Fails with 57014 if a request has come since the first of them began.
    pub fn check(&self) -> SqlResult<()> {
        self.0.check()
    }
}

impl Drop for CancelSpan {
    fn drop(&mut self) {
        self.0.state.in_string.store(false, Ordering::Release);
    }
}

/// Keeps a statement from being cancelled.
pub struct Held(CancelHandle);

impl Drop for Held {
    fn drop(&mut self) {
        self.0.state.committing.store(false, Ordering::Relaxed);
    }
}

fn cancelled_by_user() -> SqlError {
    SqlError::new(SqlState::QueryCanceled, "canceling statement due to user request")
}

fn timed_out() -> SqlError {
    SqlError::new(SqlState::QueryCanceled, "canceling statement due to statement timeout")
}
