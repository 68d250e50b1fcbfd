//! Finds polls that compute for long without a checkpoint.
//!
//! By the clock alone, a thread that waits for a processor on a busy machine would look the same. So its processor time decides.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// Processor time of a stuck poll, in Linux's ticks of 10 ms. One could be a short poll's.
const STUCK_TICKS: u64 = 2;
/// After this a poll is stuck all the same if it may be blocked with a worker, or if the system does not tell its time.
const STUCK_TIME: Duration = Duration::from_millis(300);

static THREADS: Mutex<Vec<Watched>> = Mutex::new(Vec::new());

thread_local! {
    static PROGRESS: Arc<Progress> = register();
}

/// What a thread tells of itself.
#[derive(Default)]
struct Progress {
    /// Changes with each step, and is odd while it computes for a meter.
    step: AtomicU64,
    is_handed_over: AtomicBool,
}

struct Watched {
    progress: Weak<Progress>,
    /// The thread's `stat` in `/proc`.
    statistics: Option<PathBuf>,
    seen: Option<Seen>,
}

/// A step when it was first seen, and the thread's ticks when it was seen again.
struct Seen {
    step: u64,
    since: Instant,
    ticks: Option<u64>,
}

fn register() -> Arc<Progress> {
    let progress = Arc::default();
    let statistics = std::fs::read_link("/proc/thread-self").ok().map(|own| Path::new("/proc").join(own).join("stat"));
    let mut threads = THREADS.lock();
    threads.retain(|thread| thread.progress.strong_count() > 0);
    threads.push(Watched { progress: Arc::downgrade(&progress), statistics, seen: None });
    progress
}

/// This thread has got on: to a computation or a checkpoint in one, or out of it.
#[inline]
pub(crate) fn note(is_computing: bool) {
    let next = |step: &AtomicU64| (step.load(Ordering::Relaxed) | 1) + 1 + u64::from(is_computing);
    let _has_ended = PROGRESS.try_with(|own| own.step.store(next(&own.step), Ordering::Relaxed));
}

/// Marks this thread as having handed its worker over, for as long as it lives.
///
/// Its waits then hold up nobody. If they counted, a stall would keep itself up: it gives each poll a thread, and the more threads
/// there are, the longer each waits for a processor or a mutex. The same goes for its time in the kernel, since each new thread
/// first faults in its stack and its heap.
pub(crate) struct HandedOver {
    was_before: bool,
}

impl HandedOver {
    pub(crate) fn begin() -> Self {
        Self { was_before: PROGRESS.with(|own| own.is_handed_over.swap(true, Ordering::Relaxed)) }
    }
}

impl Drop for HandedOver {
    fn drop(&mut self) {
        PROGRESS.with(|own| own.is_handed_over.store(self.was_before, Ordering::Relaxed));
    }
}

/// Whether a thread is stuck in the step in which earlier calls have seen it.
pub(crate) fn is_any_stuck(now: Instant) -> bool {
    THREADS.lock().iter_mut().any(|thread| thread.is_stuck(now))
}

impl Watched {
    fn is_stuck(&mut self, now: Instant) -> bool {
        let Some(progress) = self.progress.upgrade() else { return false };
        let step = progress.step.load(Ordering::Relaxed);
        let Some(seen) = self.seen.as_mut().filter(|seen| seen.step == step) else {
            self.seen = (step % 2 == 1).then_some(Seen { step, since: now, ticks: None });
            return false;
        };
        let has_worker = !progress.is_handed_over.load(Ordering::Relaxed);
        let times = self.statistics.as_ref().and_then(|file| ticks_of(&std::fs::read_to_string(file).ok()?));
        let ticks = times.map(|(user, kernel)| if has_worker { user + kernel } else { user });
        let goes_by_clock = ticks.is_none() || has_worker;
        (goes_by_clock && now - seen.since >= STUCK_TIME)
            || ticks.is_some_and(|ticks| ticks >= *seen.ticks.get_or_insert(ticks) + STUCK_TICKS)
    }
}

/// The time in user and in kernel mode. The thread's name, in parentheses, may have spaces.
pub(crate) fn ticks_of(statistics: &str) -> Option<(u64, u64)> {
    let mut fields = statistics.rsplit_once(") ")?.1.split(' ').skip(11).map(|field| field.parse::<u64>().ok());
    Some((fields.next()??, fields.next()??))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn statistics(user: u64, kernel: u64) -> String {
        format!("7 (a) b) R 1 1 1 0 -1 64 9 0 0 0 {user} {kernel} 0 0 20 0")
    }

    #[test]
    fn a_poll_is_stuck_if_it_computes_or_lasts_very_long_and_not_if_it_waits_for_a_processor() {
        let file = std::env::temp_dir().join(format!("sharddb-progress-{}", std::process::id()));
        let (progress, began) = (Arc::<Progress>::default(), Instant::now());
        let mut thread = Watched { progress: Arc::downgrade(&progress), statistics: Some(file.clone()), seen: None };
        let mut look = |now_at: u64, user: u64, milliseconds: u64| {
            progress.step.store(now_at, Ordering::Relaxed);
            std::fs::write(&file, statistics(user, 3)).expect("a file");
            thread.is_stuck(began + Duration::from_millis(milliseconds))
        };
        assert_eq!([look(1, 10, 0), look(1, 10, 5), look(1, 11, 200), look(1, 12, 205)], [false, false, false, true]);
        assert_eq!([look(3, 20, 210), look(3, 20, 215), look(3, 20, 510)], [false, false, true]);
        assert_eq!([look(4, 30, 715), look(4, 40, 720), look(4, 50, 2000)], [false; 3]);
        progress.is_handed_over.store(true, Ordering::Relaxed);
        assert_eq!(
            [look(5, 60, 2005), look(5, 60, 2010), look(5, 61, 9000), look(5, 62, 9005)],
            [false, false, false, true]
        );
        for (step, is_handed_over) in [(7, true), (9, false)] {
            progress.step.store(step, Ordering::Relaxed);
            progress.is_handed_over.store(is_handed_over, Ordering::Relaxed);
            let looks = [0, 0, 2].map(|kernel| {
                std::fs::write(&file, statistics(70, kernel)).expect("a file");
                thread.is_stuck(began)
            });
            assert_eq!(looks, [false, false, !is_handed_over]);
        }
        std::fs::remove_file(file).expect("the file is there");
    }
}
