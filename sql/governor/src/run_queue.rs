//! The threads that want a processor on the whole machine, as Linux tells it: those of other programs, too.

use std::{fs::File, os::unix::fs::FileExt};

pub(crate) struct RunQueue {
    load: File,
    /// The machine's, since the count of threads is the machine's also in a container.
    processors: usize,
}

impl RunQueue {
    /// If the system tells it.
    pub(crate) fn open() -> Option<Self> {
        let statistics = std::fs::read_to_string("/proc/stat").ok()?;
        // The first such line is their sum.
        let processors = statistics.lines().filter(|line| line.starts_with("cpu")).count().checked_sub(1)?;
        Some(Self { load: File::open("/proc/loadavg").ok()?, processors })
    }

    /// Processors that no thread wants at this moment, the caller aside. Negative if threads wait for one.
    pub(crate) fn idle_processors(&self) -> Option<f64> {
        let mut line = [0; 64];
        let length = self.load.read_at(&mut line, 0).ok()?;
        Some(self.processors as f64 - f64::from(runnable(str::from_utf8(&line[..length]).ok()?)?) + 1.0)
    }
}

fn runnable(line: &str) -> Option<u32> {
    line.split(' ').nth(3)?.split_once('/')?.0.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_count_is_the_fourth_field() {
        assert_eq!(["0.75 2.37 3.76 12/345 6789\n", "0.75 2.37"].map(runnable), [Some(12), None]);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn linux_tells_it_again_and_again() {
        let queue = RunQueue::open().expect("/proc is there");
        assert!((0..2).all(|_| queue.idle_processors().is_some_and(|idle| idle <= queue.processors as f64 + 1.0)));
    }
}
