//! A counter that threads share without contention.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

/// Parts of a counter. A few threads share a part at most, so that counting a statement does not move a cache line
/// between cores.
pub(crate) const PARTS: usize = 16;

/// A number that many threads add to.
#[derive(Debug, Default)]
pub struct Counter {
    parts: [Part; PARTS],
}

/// On cache lines of its own (two: processors fetch them in pairs).
#[derive(Debug, Default)]
#[repr(align(128))]
struct Part(AtomicU64);

impl Counter {
    #[inline]
    pub fn add(&self, count: u64) {
        self.parts[part()].0.fetch_add(count, Ordering::Relaxed);
    }

    #[inline]
    pub fn subtract(&self, count: u64) {
        self.parts[part()].0.fetch_sub(count, Ordering::Relaxed);
    }

    /// The sum. Parts wrap around when one thread subtracts what another has added; the sum does not.
    pub fn read(&self) -> u64 {
        self.parts.iter().fold(0, |sum, part| sum.wrapping_add(part.0.load(Ordering::Relaxed)))
    }
}

/// The part of the running thread.
#[inline]
pub(crate) fn part() -> usize {
    static THREADS: AtomicUsize = AtomicUsize::new(0);
    thread_local! {
        static PART: usize = THREADS.fetch_add(1, Ordering::Relaxed) % PARTS;
    }
    PART.with(|part| *part)
}

#[cfg(test)]
mod tests {
    use super::Counter;

    #[test]
    fn what_one_thread_adds_another_may_subtract() {
        let counter = Counter::default();
        counter.add(5);
        std::thread::scope(|scope| {
            scope.spawn(|| counter.subtract(3));
        });
        assert_eq!(counter.read(), 2);
    }
}
