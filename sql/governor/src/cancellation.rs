//! Ends the work of a query in other tasks once nobody waits for its rows.
//!
//! Dropping a stream aborts its tasks only between two polls, and one poll may compute a function for thousands of rows. These
//! tasks cannot ask the session's cancel handle instead: that speaks of the session's newest statement, and a cursor outlives its own.

use std::{
    cell::RefCell,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use sql_error::{SqlError, SqlResult, SqlState};
use types::interrupt::{self, Interrupt};

use crate::{check_memory, checkpoint};

/// Tells the tasks of one query or fragment whether to go on.
#[derive(Clone, Debug, Default)]
pub struct Cancellation(Arc<Flag>);

#[derive(Debug, Default)]
struct Flag(AtomicBool);

/// Cancels when it is dropped. It belongs to whoever takes the rows.
#[derive(Debug, Default)]
pub struct CancellationGuard(Cancellation);

thread_local! {
    static INHERITED: RefCell<Option<Cancellation>> = const { RefCell::new(None) };
}

/// Puts back what tasks inherited before.
struct Before(Option<Cancellation>);

impl Drop for Before {
    fn drop(&mut self) {
        INHERITED.set(self.0.take());
    }
}

impl Cancellation {
    /// The one that a task inherits which is forked now.
    pub(crate) fn inherited() -> Option<Self> {
        INHERITED.with_borrow(Clone::clone)
    }

    /// Does work whose [forks](crate::fork) end with this.
    pub fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        let _before = Before(INHERITED.replace(Some(self.clone())));
        work()
    }

    /// Does work that itself ends with this, as its forks do.
    pub(crate) fn watch<T>(&self, work: impl FnOnce() -> T) -> T {
        let flag: Arc<dyn Interrupt> = Arc::<Flag>::clone(&self.0);
        self.enter(|| interrupt::watched(&flag, work))
    }
}

impl CancellationGuard {
    pub fn cancellation(&self) -> &Cancellation {
        &self.0
    }
}

impl Drop for CancellationGuard {
    fn drop(&mut self) {
        self.0.0.0.store(true, Ordering::Release);
    }
}

impl Interrupt for Flag {
    fn ended(&self) -> SqlResult<()> {
        checkpoint(|| match self.0.load(Ordering::Acquire) {
            true => Err(SqlError::new(SqlState::QueryCanceled, "canceling statement whose rows nobody waits for")),
            false => Ok(()),
        })
    }

    fn reserve(&self, bytes: usize) -> SqlResult<()> {
        check_memory(bytes)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::{fork, fork_blocking};

    #[test]
    fn forks_of_forks_end_with_the_guard_and_other_work_does_not() {
        let guard = CancellationGuard::default();
        let inner = || fork_blocking(interrupt::check_now)();
        let [early, late] = [(); 2].map(|()| guard.cancellation().enter(|| fork(async move { inner() })));
        let other = fork(async move { inner() });
        assert_eq!(early.now_or_never().map(|outcome| outcome.is_ok()), Some(true));
        drop(guard);
        assert_eq!(late.now_or_never().map(|outcome| outcome.is_ok()), Some(false));
        assert_eq!(other.now_or_never().map(|outcome| outcome.is_ok()), Some(true));
    }
}
