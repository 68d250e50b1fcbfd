//! Lets functions that compute for long be ended in the middle.
//!
//! A function is computed in one go, and whoever waits for its statement can do nothing meanwhile. So those with long loops ask
//! [`check`] in them. Who computes says in whose name ([`watched`]); elsewhere nobody is asked.

use std::{
    cell::{Cell, RefCell},
    fmt::Debug,
    sync::Arc,
};

use sql_error::SqlResult;

/// Knows whether a statement should go on.
pub trait Interrupt: Debug + Send + Sync {
    /// Fails once it should end.
    fn ended(&self) -> SqlResult<()>;
}

/// Of so many calls of [`check`] one asks: loops turn in far less than a microsecond.
const SAMPLE: u32 = 256;

thread_local! {
    static CURRENT: RefCell<Option<Arc<dyn Interrupt>>> = const { RefCell::new(None) };
    static CALLS: Cell<u32> = const { Cell::new(0) };
    static TURN: Cell<u64> = const { Cell::new(0) };
}

/// Puts back who was asked before.
struct Before(Option<Arc<dyn Interrupt>>);

impl Drop for Before {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

/// Computes something for a statement.
pub fn watched<T>(by: &Arc<dyn Interrupt>, work: impl FnOnce() -> T) -> T {
    let _before = Before(CURRENT.replace(Some(Arc::clone(by))));
    TURN.set(turn().wrapping_add(1));
    work()
}

/// A number that stays the same while this thread does one piece of work ([`watched`]).
pub fn turn() -> u64 {
    TURN.get()
}

/// Who is asked now, for work that goes on in another task.
pub fn current() -> Option<Arc<dyn Interrupt>> {
    CURRENT.with_borrow(Clone::clone)
}

/// Fails if the statement should end.
#[inline]
pub fn check() -> SqlResult<()> {
    let calls = CALLS.get().wrapping_add(1);
    CALLS.set(calls);
    if calls.is_multiple_of(SAMPLE) { check_now() } else { Ok(()) }
}

/// The same for loops that turn slowly.
pub fn check_now() -> SqlResult<()> {
    current().map_or(Ok(()), |current| current.ended())
}

#[cfg(test)]
mod tests {
    use sql_error::{SqlError, SqlState};

    use super::*;

    #[derive(Debug)]
    struct Ended;

    impl Interrupt for Ended {
        fn ended(&self) -> SqlResult<()> {
            Err(SqlError::new(SqlState::QueryCanceled, "canceling statement due to user request"))
        }
    }

    #[test]
    fn a_loop_ends_with_its_statement_alone() {
        let endless = || (0..).map(|_: u64| check()).find(Result::is_err);
        let by: Arc<dyn Interrupt> = Arc::new(Ended);
        assert!(watched(&by, endless).is_some());
        assert!(check_now().is_ok());
    }
}
