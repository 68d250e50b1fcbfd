//! The processor time that this process has used, and that nobody on the machine has, as Linux tells it.

use std::{
    fs::File,
    os::unix::fs::FileExt,
    time::{Duration, Instant},
};

use crate::progress::ticks_of;

/// The unit of `/proc` on every architecture that ShardDB is built for.
const TICKS_OF_SECOND: f64 = 100.0;
/// Between two readings: ten of those ticks. The kernel goes through all processors and all threads for each.
const INTERVAL: Duration = Duration::from_millis(100);

/// Averages of late, in processors.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// Those that this process has used.
    pub own: f64,
    /// Those that nobody has. They are the machine's also in a container.
    pub idle: f64,
}

/// Measures [`Usage`] from one look to the next.
pub struct UsageMonitor {
    process: File,
    machine: File,
    /// When they were last read, and the own and the idle ticks until then.
    last: (Instant, [u64; 2]),
    /// Between the last two readings.
    usage: Option<Usage>,
}

impl UsageMonitor {
    /// If the system tells it.
    pub fn open() -> Option<Self> {
        let (process, machine) = (File::open("/proc/self/stat").ok()?, File::open("/proc/stat").ok()?);
        Some(Self { last: (Instant::now(), ticks(&process, &machine)?), process, machine, usage: None })
    }

    /// The usage since the last look; the one before, if that was only a moment ago.
    pub fn look(&mut self, now: Instant) -> Option<Usage> {
        let (then, before) = self.last;
        if now - then >= INTERVAL
            && let Some(ticks) = ticks(&self.process, &self.machine)
        {
            let passed = TICKS_OF_SECOND * (now - then).as_secs_f64();
            let [own, idle] = [0, 1].map(|at| ticks[at].saturating_sub(before[at]) as f64 / passed);
            (self.last, self.usage) = ((now, ticks), Some(Usage { own, idle }));
        }
        self.usage
    }
}

fn ticks(process: &File, machine: &File) -> Option<[u64; 2]> {
    let (user, kernel) = parse_start(process, ticks_of)?;
    Some([user + kernel, parse_start(machine, idle_ticks)?])
}

fn parse_start<T>(file: &File, parse: fn(&str) -> Option<T>) -> Option<T> {
    let mut text = [0; 512];
    let length = file.read_at(&mut text, 0).ok()?;
    parse(&String::from_utf8_lossy(&text[..length]))
}

/// A processor that waits for the disk is idle, too.
fn idle_ticks(text: &str) -> Option<u64> {
    let mut counts = text.split_ascii_whitespace().skip(4).map(|count| count.parse::<u64>().ok());
    Some(counts.next()?? + counts.next()??)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fourth_and_the_fifth_count_are_idle() {
        assert_eq!(["cpu  1 2 4 8 16 32 64\ncpu0 1", "cpu  1 2 4 8"].map(idle_ticks), [Some(24), None]);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn linux_tells_it_again_and_again() {
        let mut monitor = UsageMonitor::open().expect("/proc is there");
        let opened = monitor.last.0;
        assert!(monitor.look(opened).is_none());
        for later in [opened + INTERVAL, opened + 2 * INTERVAL] {
            assert!(monitor.look(later).is_some() && monitor.last.0 == later);
        }
    }
}
