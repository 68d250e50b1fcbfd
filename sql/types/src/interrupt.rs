//! Lets functions that compute for long be ended in the middle.
//!
//! A function is computed in one go, and whoever waits for its statement can do nothing meanwhile. So those with long loops ask
//! [`check`] in them. Who computes says in whose name ([`watched`]); elsewhere nobody is asked.
//!
//! Code that cannot return an error, such as a comparator, calls [`poll`], which unwinds to the nearest [`catching`]. So does code that
//! commits share with functions, such as the codecs of values: outside a function nothing may end it.

use std::{
    cell::{Cell, RefCell},
    fmt::Debug,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use sql_error::{SqlError, SqlResult};

/// Knows whether a statement should go on.
pub trait Interrupt: Debug + Send + Sync {
    /// Fails once it should end.
    fn ended(&self) -> SqlResult<()>;

    /// Fails unless it may allocate so many more bytes.
    fn reserve(&self, _bytes: usize) -> SqlResult<()> {
        Ok(())
    }
}

/// Of so many calls of [`check`] one asks: loops turn in far less than a microsecond.
const SAMPLE: u32 = 256;

/// Values of less are made without asking.
const LARGE_BYTES: usize = 256 << 10;

/// How many copies of a value there are at once on its way to a client: in a batch and in the output, too.
const COPIES: usize = 3;

/// Rises when every thread should ask at its next call of [`check`], for loops that turn slowly or allocate much.
static EPOCH: AtomicU32 = AtomicU32::new(0);

thread_local! {
    static CURRENT: RefCell<Option<Arc<dyn Interrupt>>> = const { RefCell::new(None) };
    static CALLS: Cell<u32> = const { Cell::new(0) };
    static SEEN_EPOCH: Cell<u32> = const { Cell::new(0) };
    static TURN: Cell<u64> = const { Cell::new(0) };
    static MAY_UNWIND: Cell<bool> = const { Cell::new(false) };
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
    let before = Before(CURRENT.replace(Some(Arc::clone(by))));
    if before.0.is_none() {
        TURN.set(turn().wrapping_add(1));
    }
    uninterrupted(work)
}

/// Computes what all statements share, such as a cached value, so that the end of one does not spoil it.
pub fn unwatched<T>(work: impl FnOnce() -> T) -> T {
    let _before = Before(CURRENT.take());
    uninterrupted(work)
}

/// Puts back whether [`poll`] may unwind.
struct MayUnwind(bool);

impl Drop for MayUnwind {
    #[inline]
    fn drop(&mut self) {
        MAY_UNWIND.set(self.0);
    }
}

/// What [`poll`] unwinds with.
struct Interrupted(SqlError);

/// Does work that [`poll`] may end anywhere, and answers with its error then. The work must change nothing that outlives an error.
#[inline]
pub fn catching<T>(work: impl FnOnce() -> SqlResult<T>) -> SqlResult<T> {
    let _before = MayUnwind(MAY_UNWIND.replace(true));
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|payload| match payload.downcast::<Interrupted>() {
        Ok(interrupted) => Err(interrupted.0),
        Err(panic) => resume_unwind(panic),
    })
}

/// Does work within [`catching`] that [`poll`] must not end, because it changes state that others see.
#[inline]
pub fn uninterrupted<T>(work: impl FnOnce() -> T) -> T {
    let _before = MayUnwind(MAY_UNWIND.replace(false));
    work()
}

#[cold]
fn unwind_on(ask: impl FnOnce() -> SqlResult<()>) {
    if MAY_UNWIND.get()
        && !std::thread::panicking()
        && let Err(error) = uninterrupted(ask)
    {
        resume_unwind(Box::new(Interrupted(error)));
    }
}

/// As [`check`], by unwinding. Outside [`catching`] it does nothing.
#[inline]
pub fn poll() {
    if MAY_UNWIND.get() && is_due() {
        unwind_on(check_now);
    }
}

/// As [`reserve`], by unwinding. Outside [`catching`] it does nothing.
#[inline]
pub fn poll_room(bytes: usize) {
    if bytes >= LARGE_BYTES {
        unwind_on(|| check_now().and_then(|()| reserve(bytes)));
    }
}

/// Iterators that [`poll`].
pub trait Polled: Iterator + Sized {
    /// Polls for each item.
    #[inline]
    fn polled(self) -> std::iter::Inspect<Self, impl FnMut(&Self::Item) + Clone> {
        self.inspect(|_| poll())
    }
}

impl<I: Iterator> Polled for I {}

/// A number that stays the same while this thread does one piece of work ([`watched`]).
pub fn turn() -> u64 {
    TURN.get()
}

fn current() -> Option<Arc<dyn Interrupt>> {
    CURRENT.with_borrow(Clone::clone)
}

/// Fails if the statement should end.
#[inline]
pub fn check() -> SqlResult<()> {
    if is_due() { check_now() } else { Ok(()) }
}

#[inline]
fn is_due() -> bool {
    let (calls, epoch) = (CALLS.get().wrapping_add(1), EPOCH.load(Ordering::Relaxed));
    CALLS.set(calls);
    calls.is_multiple_of(SAMPLE) || SEEN_EPOCH.get() != epoch
}

/// The same without sampling.
pub fn check_now() -> SqlResult<()> {
    SEEN_EPOCH.set(EPOCH.load(Ordering::Relaxed));
    current().map_or(Ok(()), |current| current.ended())
}

/// Has the next call of [`check`] ask, on every thread. It does not allocate.
pub fn check_soon() {
    EPOCH.fetch_add(1, Ordering::Relaxed);
}

/// Fails with 53200 unless there is room for a value of so many bytes. Functions whose result may be far larger than their
/// arguments ask before they make it.
#[inline]
pub fn reserve(bytes: usize) -> SqlResult<()> {
    if bytes < LARGE_BYTES {
        return Ok(());
    }
    current().map_or(Ok(()), |current| current.reserve(bytes.saturating_mul(COPIES)))
}

#[cfg(test)]
mod tests {
    use sql_error::SqlState;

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

    #[test]
    fn polling_unwinds_only_to_a_boundary_of_the_same_statement() {
        let by: Arc<dyn Interrupt> = Arc::new(Ended);
        let long = || (0..2 * SAMPLE).polled().fold(0, |count, _| count + 1);
        let ended = watched(&by, || catching(|| Ok(long())));
        assert_eq!(ended.map_err(|error| error.state()), Err(SqlState::QueryCanceled));
        assert_eq!(watched(&by, long), 2 * SAMPLE);
        assert_eq!(watched(&by, || catching(|| Ok(uninterrupted(long)))), Ok(2 * SAMPLE));
        assert_eq!(catching(|| Ok(watched(&by, long))), Ok(2 * SAMPLE));
    }
}
