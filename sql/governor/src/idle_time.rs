//! The processor time that nobody on the machine has used, as Linux tells it.

use std::{
    fs::File,
    os::unix::fs::FileExt,
    time::{Duration, Instant},
};

/// The unit of `/proc/stat` on every architecture that ShardDB is built for.
const TICKS_OF_SECOND: f64 = 100.0;
/// Between two readings: ten of those ticks. The kernel formats the counts of all processors for each.
const INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct IdleTime {
    statistics: File,
    /// When it was last read, and the ticks until then.
    last: (Instant, u64),
    /// The average between the last two readings.
    processors: f64,
}

impl IdleTime {
    /// If the system tells it.
    pub(crate) fn open() -> Option<Self> {
        let statistics = File::open("/proc/stat").ok()?;
        Some(Self { last: (Instant::now(), read(&statistics)?), statistics, processors: f64::INFINITY })
    }

    /// The processors that have been idle of late. They are the machine's also in a container.
    pub(crate) fn processors(&mut self, now: Instant) -> f64 {
        let (then, before) = self.last;
        if now - then >= INTERVAL
            && let Some(ticks) = read(&self.statistics)
        {
            self.processors = ticks.saturating_sub(before) as f64 / TICKS_OF_SECOND / (now - then).as_secs_f64();
            self.last = (now, ticks);
        }
        self.processors
    }
}

fn read(statistics: &File) -> Option<u64> {
    let mut text = [0; 128];
    let length = statistics.read_at(&mut text, 0).ok()?;
    idle_ticks(str::from_utf8(&text[..length]).ok()?)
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
        let mut idle = IdleTime::open().expect("/proc is there");
        let opened = idle.last.0;
        for later in [opened + INTERVAL, opened + 2 * INTERVAL] {
            assert!(idle.processors(later).is_finite() && idle.last.0 == later);
        }
    }
}
