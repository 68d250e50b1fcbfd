//! Named points at which a test build pauses at random, so that races between threads and tasks show within minutes.
//!
//! They act only in a build with debug assertions, and only if `SHARDDB_PAUSE_SEED` holds a number. The seed decides how often
//! each point pauses, so that different runs widen different windows. A point belongs between two steps whose order matters to
//! somebody else, and outside every mutex.
//!
//! Does not: make a run repeatable, which only the simulation does; inject errors.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::{
        LazyLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

const SEED_VARIABLE: &str = "SHARDDB_PAUSE_SEED";
/// Long enough for a request of a debug build to overtake, and far below any lease or heartbeat.
const PAUSE_MAX: Duration = Duration::from_millis(20);
/// A point pauses once in so many visits; the seed picks one of these for it.
const PERIODS: [u64; 3] = [4, 16, 128];

static SEED: LazyLock<Option<u64>> = LazyLock::new(|| {
    let text = std::env::var(SEED_VARIABLE).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{SEED_VARIABLE} must be a number, not {text:?}")))
});
static VISITS: AtomicU64 = AtomicU64::new(0);

/// May stop this thread for a moment.
#[inline]
pub fn thread(point: &'static str) {
    if let Some(pause) = next_pause(point) {
        std::thread::sleep(pause);
    }
}

/// May stop this task for a moment.
#[inline]
pub async fn task(point: &'static str) {
    if let Some(pause) = next_pause(point) {
        // Boxed, so that the futures of callers do not grow by a timer.
        Box::pin(tokio::time::sleep(pause)).await;
    }
}

#[inline]
fn next_pause(point: &str) -> Option<Duration> {
    if !cfg!(debug_assertions) {
        return None;
    }
    pause_at((*SEED)?, point, VISITS.fetch_add(1, Ordering::Relaxed))
}

fn pause_at(seed: u64, point: &str, visit: u64) -> Option<Duration> {
    let period = PERIODS[hash((seed, point)) as usize % PERIODS.len()];
    let draw = hash((seed, point, visit));
    // Halved up to seven times: most pauses are little more than a yield.
    draw.is_multiple_of(period).then(|| PAUSE_MAX / (1 << (draw >> 61)))
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_point_pauses_now_and_then_and_more_often_under_some_seeds() {
        let pauses = |seed| (0..2000).filter_map(move |visit| pause_at(seed, "a point", visit));
        let counts: Vec<usize> = (0..20).map(|seed| pauses(seed).count()).collect();
        assert!(counts.iter().all(|count| (1..700).contains(count)), "{counts:?}");
        assert!(counts.iter().any(|count| *count < 50) && counts.iter().any(|count| *count > 300), "{counts:?}");
        assert_eq!((0..20).flat_map(pauses).max(), Some(PAUSE_MAX));
    }
}
