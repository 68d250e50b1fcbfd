//! How much of the time this process's worker threads have nothing to do. A thread that waits for a processor counts as busy.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::{runtime::Handle, time::Instant};

/// The shortest time that is measured.
const PERIOD: Duration = Duration::from_millis(900);

/// The last measurement.
#[derive(Default)]
pub(crate) struct Idleness(Mutex<Option<Sample>>);

#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    /// Of an average worker, since the process began.
    busy: Duration,
    percent: u32,
}

impl Idleness {
    /// Since about the last call; zero at the first.
    pub(crate) fn percent(&self) -> u32 {
        let (metrics, at) = (Handle::current().metrics(), Instant::now());
        let workers = metrics.num_workers();
        let busy = (0..workers).map(|worker| metrics.worker_total_busy_duration(worker)).sum::<Duration>();
        let busy = busy.div_f64(workers as f64);
        let mut last = self.0.lock();
        let percent = match *last {
            Some(last) if at - last.at < PERIOD => return last.percent,
            Some(last) => (100.0 * (1.0 - busy.saturating_sub(last.busy).div_duration_f64(at - last.at))) as u32,
            None => 0,
        };
        *last = Some(Sample { at, busy, percent });
        percent
    }
}
