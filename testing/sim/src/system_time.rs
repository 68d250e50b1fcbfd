//! The standard library's clocks, made to follow the simulated one.
//!
//! The SQL layer and its libraries read `Instant` and `SystemTime`, which ask the C library's `clock_gettime`. In programs with this
//! module, a thread that runs a simulation gets its runtime's paused clock instead, so deadlines and `now()` follow from the seed.

use std::{cell::Cell, ffi::c_int, time::Duration};

use tokio::time::Instant;

/// What every clock shows when a simulation begins.
pub(crate) const BEGIN: Duration = Duration::from_secs(1_700_000_000);

thread_local! {
    static BEGUN: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// While it lives, this thread's clocks are simulated. It must not outlive the runtime.
pub(crate) struct Simulated(());

impl Simulated {
    pub(crate) fn begin() -> Self {
        BEGUN.set(Some(Instant::now()));
        Self(())
    }
}

impl Drop for Simulated {
    fn drop(&mut self) {
        BEGUN.set(None);
    }
}

/// Stands in for the function of the C library of this name.
///
/// # Safety
/// `time` can be written.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
    // Taken for the call, because a runtime whose clock is not paused asks here in turn.
    let Some(begun) = BEGUN.take() else {
        // SAFETY: these are the arguments of the system call, and the caller vouches for the pointer.
        return unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) } as c_int;
    };
    let now = BEGIN + begun.elapsed();
    BEGUN.set(Some(begun));
    // SAFETY: the caller vouches for the pointer.
    unsafe { time.write(libc::timespec { tv_sec: now.as_secs() as libc::time_t, tv_nsec: now.subsec_nanos().into() }) };
    0
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_time_of_day_follows_the_paused_clock() {
        let (simulated, day) = (Simulated::begin(), Duration::from_secs(86_400));
        tokio::time::advance(day).await;
        assert_eq!(UNIX_EPOCH.elapsed().ok(), Some(BEGIN + day));
        drop(simulated);
        assert_ne!(UNIX_EPOCH.elapsed().ok(), Some(BEGIN + day));
    }
}
