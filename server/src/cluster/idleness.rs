//! The part of the processor time within this process's reach that it leaves unused.
//!
//! Its worker threads bound that, and so does the machine: threads that are idle are of no use while other processes take every processor.

use std::time::Duration;

use governor::{Usage, UsageMonitor};
use parking_lot::Mutex;
use tokio::{runtime::Handle, time::Instant};

/// The shortest time that is measured.
const PERIOD: Duration = Duration::from_millis(900);

/// The last measurement.
#[derive(Default)]
pub(crate) struct Idleness(Mutex<Option<Sample>>);

struct Sample {
    at: Instant,
    /// Of an average worker, since the process began. One that waits for a processor is busy.
    busy: Duration,
    machine: Option<UsageMonitor>,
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
        let last = last.get_or_insert_with(|| Sample { at, busy, machine: UsageMonitor::open(), percent: 0 });
        let passed = at.saturating_duration_since(last.at);
        if passed >= PERIOD {
            let usage = last.machine.as_mut().and_then(|machine| machine.look(at.into_std()));
            last.percent = idle_percent(busy.saturating_sub(last.busy).div_duration_f64(passed), usage);
            (last.at, last.busy) = (at, busy);
        }
        last.percent
    }
}

/// `busy` is the part of the time in which the workers were.
fn idle_percent(busy: f64, usage: Option<Usage>) -> u32 {
    let taken = usage.filter(|usage| usage.own > 0.0).map_or(0.0, |Usage { own, idle }| own / (own + idle));
    (100.0 * (1.0 - busy.max(taken))).round() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_workers_or_the_machine_bound_it() {
        let percent = |busy, own, idle| idle_percent(busy, Some(Usage { own, idle }));
        assert_eq!(percent(0.25, 0.5, 1.5), 75, "alone on two processors");
        assert_eq!(percent(0.25, 0.5, 0.0), 0, "others take the rest");
        assert_eq!(percent(0.9, 1.8, 60.0), 10, "in a small container of a large machine");
        assert_eq!([percent(0.0, 0.0, 0.0), idle_percent(0.25, None), idle_percent(1.2, None)], [100, 75, 0]);
    }
}
