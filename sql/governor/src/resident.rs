//! What the kernel counts for the process beyond the [heap](crate::heap): RocksDB's memory, and what the allocator holds back.
//!
//! Usually that stays within its budgets. After large values or with many threads it does not. So the allocator is told when the
//! process nears its limit, and large work goes by the kernel's count, too.

use std::{
    cell::Cell,
    sync::{
        OnceLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use crate::heap;

/// The kernel is asked again once the heap has changed by so much.
const SAMPLE_BYTES: usize = 4 << 20;

/// What a computing thread makes resident with huge pages.
const THREAD_BYTES: usize = 10 << 20;
/// Between looks for memory pressure.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);
/// Pressure lasts so long after memory was last short, since it is what keeps it from being short again.
const PRESSURE_TIME: Duration = Duration::from_secs(30);
/// How often a thread returns what it keeps, under pressure.
const TRIM_INTERVAL: Duration = Duration::from_secs(1);

/// The resident memory that the process should stay within, and how its allocator helps with that.
pub struct Limit {
    pub bytes: usize,
    /// Returns freed memory to the system now.
    pub release: fn(),
    /// Gives up the freed memory that the calling thread keeps.
    pub trim_thread: fn(),
    /// Trades speed for memory, or no longer.
    pub set_pressure: fn(bool),
}

static LIMIT: OnceLock<Limit> = OnceLock::new();
/// At the last sample: the heap, and the resident bytes beyond it.
static HEAP_BYTES: AtomicUsize = AtomicUsize::new(0);
static OTHER_BYTES: AtomicUsize = AtomicUsize::new(0);
/// At the last look.
static HAS_PRESSURE: AtomicBool = AtomicBool::new(false);
static IS_EXHAUSTED: AtomicBool = AtomicBool::new(false);

thread_local! {
    static TRIMMED: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Whether the process is beyond its limit.
pub(crate) fn is_exhausted() -> bool {
    IS_EXHAUSTED.load(Ordering::Relaxed)
}

/// Called after each poll. Idle threads take turns at blocking work, so those of a burst can live long, and only a thread itself can
/// give up what it keeps.
#[inline]
pub(crate) fn trim_thread(now: Instant) {
    if HAS_PRESSURE.load(Ordering::Relaxed)
        && TRIMMED.get().is_none_or(|trimmed| now - trimmed >= TRIM_INTERVAL)
        && let Some(limit) = LIMIT.get()
    {
        TRIMMED.set(Some(now));
        (limit.trim_thread)();
    }
}

/// The first one counts.
pub fn set_limit(limit: Limit) {
    LIMIT.get_or_init(|| limit);
}

/// Tells the allocator while three quarters of the limit are resident, which full caches alone do not reach, or while threads
/// could take half of it.
#[derive(Default)]
pub(crate) struct PressureMonitor {
    looked: Option<Instant>,
    /// When memory was last short, while there is pressure.
    short: Option<Instant>,
}

impl PressureMonitor {
    pub(crate) fn look(&mut self, now: Instant) {
        let Some(limit) = LIMIT.get() else { return };
        if self.looked.is_some_and(|looked| now - looked < LOOK_INTERVAL) {
            return;
        }
        self.looked = Some(now);
        let status = Status::read();
        IS_EXHAUSTED.store(status.as_ref().is_some_and(|status| status.bytes > limit.bytes), Ordering::Relaxed);
        let is_short = status.is_some_and(|status| {
            status.bytes > limit.bytes / 4 * 3 || status.threads * THREAD_BYTES > limit.bytes / 2
        });
        let short = if is_short { Some(now) } else { self.short.filter(|short| now - *short < PRESSURE_TIME) };
        if std::mem::replace(&mut self.short, short).is_some() != short.is_some() {
            HAS_PRESSURE.store(short.is_some(), Ordering::Relaxed);
            (limit.set_pressure)(short.is_some());
        }
    }
}

struct Status {
    /// Resident, and backed by no file.
    bytes: usize,
    threads: usize,
}

impl Status {
    /// If the system tells it.
    fn read() -> Option<Self> {
        let text = std::fs::read_to_string("/proc/self/status").ok()?;
        let number = |name| -> Option<usize> {
            text.lines().find_map(|line| line.strip_prefix(name))?.trim_end_matches("kB").trim().parse().ok()
        };
        Some(Self { bytes: number("RssAnon:")?.checked_mul(1024)?, threads: number("Threads:")? })
    }
}

fn sample() {
    let heap = heap::total();
    HEAP_BYTES.store(heap, Ordering::Relaxed);
    OTHER_BYTES.store(Status::read().map_or(0, |status| status.bytes).saturating_sub(heap), Ordering::Relaxed);
}

/// The bytes that are left. Before the answer is not enough, freed memory is returned to the system.
pub(crate) fn left(is_enough: impl Fn(usize) -> bool) -> usize {
    let Some(limit) = LIMIT.get() else { return usize::MAX };
    let left = || limit.bytes.saturating_sub(heap::total() + OTHER_BYTES.load(Ordering::Relaxed));
    if heap::total().abs_diff(HEAP_BYTES.load(Ordering::Relaxed)) >= SAMPLE_BYTES {
        sample();
    }
    if !is_enough(left()) {
        (limit.release)();
        sample();
    }
    left()
}

#[cfg(test)]
mod tests {
    use sql_error::SqlState;

    use super::*;
    use crate::{memory::check_thread, pool::Pool};

    #[test]
    fn only_a_crowded_pool_is_refused_a_thread_and_only_beyond_the_limit() {
        let pool = std::sync::Arc::<Pool>::default();
        let is_refused = |is_exhausted| {
            IS_EXHAUSTED.store(is_exhausted, Ordering::Relaxed);
            check_thread(&pool).is_err_and(|error| error.state() == SqlState::OutOfMemory)
        };
        assert_eq!([true, false].map(is_refused), [false, false]);
        let _threads: Vec<_> = std::iter::from_fn(|| (!pool.is_crowded()).then(|| pool.block_thread())).collect();
        assert_eq!([true, false].map(is_refused), [true, false]);
    }

    #[test]
    fn a_thread_is_trimmed_under_pressure_and_not_too_often() {
        thread_local! {
            static TRIMS: Cell<u32> = const { Cell::new(0) };
        }
        let count = || TRIMS.set(TRIMS.get() + 1);
        set_limit(Limit { bytes: usize::MAX, release: || (), trim_thread: count, set_pressure: |_| () });
        let began = Instant::now();
        let trims_after = |(has_pressure, half_intervals): (bool, u32)| {
            HAS_PRESSURE.store(has_pressure, Ordering::Relaxed);
            trim_thread(began + TRIM_INTERVAL / 2 * half_intervals);
            TRIMS.get()
        };
        assert_eq!([(false, 0), (true, 1), (true, 2), (true, 3), (false, 9)].map(trims_after), [0, 1, 1, 2, 2]);
    }
}
