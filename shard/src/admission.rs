//! Admission control: bulk work yields to short transactions.
//!
//! Most of what a backup or an index build costs is spent by the coordinator or task that reads the shard. So a node does not queue
//! such work for its processors; it tells in its answers how long to pause, which grows with its rate of short requests.
//! Bulk writes also wait here while the engine or a follower is behind. Without short requests nothing pauses or waits.
//! Garbage collection, which nobody waits for, yields to both.

use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use parking_lot::Mutex;
use proto::kv::{request, response};
use raft::{Committed, Group};
use storage::Engine;
use tokio::time::{Instant, sleep};

/// Keys of a short request, and bytes of a short command.
const SHORT_KEYS_MAX: usize = 16;
const SHORT_BYTES_MAX: usize = 4 << 10;
/// Rows from which the answer to a scan is part of bulk work.
const BULK_ROWS_MIN: usize = 512;
/// A command costs a replica about as much as this many reads, which are the unit of load.
const COMMAND_LOAD: u64 = 4;
/// The load a second below which a node counts as idle: its own housekeeping stays below.
const IDLE_LOAD: u64 = 400;
/// The load a second for each processor at which bulk work pauses for as long as it works.
const EVEN_LOAD: u64 = 400;
/// A job keeps about two processors busy and gets at least a sixth of a node's, so with this many it never pauses.
const AMPLE_PROCESSORS: u64 = 12;
/// The shortest time over which load is measured.
const PERIOD: Duration = Duration::from_millis(250);
/// A bulk write is admitted after this time at the latest, well within the expiry of its transaction's record.
const WAIT_MAX: Duration = Duration::from_secs(1);
const RECHECK: Duration = Duration::from_millis(10);
/// Bulk work counts as under way for so long after a request, since it also sorts and computes between them.
const BULK_LINGER: Duration = Duration::from_secs(3);

pub(crate) struct Admission {
    load: telemetry::Counter,
    processors: AtomicU64,
    last: Mutex<Sample>,
    last_bulk: Mutex<Option<Instant>>,
}

struct Sample {
    at: Instant,
    total: u64,
    rate: u64,
}

impl Default for Admission {
    fn default() -> Self {
        let last = Mutex::new(Sample { at: Instant::now(), total: 0, rate: 0 });
        Self { load: Default::default(), processors: AtomicU64::new(2), last, last_bulk: Mutex::new(None) }
    }
}

impl Admission {
    pub(crate) fn set_processors(&self, count: usize) {
        self.processors.store(count as u64, Relaxed);
    }

    pub(crate) fn note_request(&self, body: &request::Body) {
        match body {
            request::Body::Get(get) if get.keys.len() <= SHORT_KEYS_MAX => self.load.add(1),
            request::Body::Lock(lock) if lock.keys.len() <= SHORT_KEYS_MAX => self.load.add(1),
            _ => {}
        }
    }

    /// Followers count too: commits wait for them.
    pub(crate) fn note_applied(&self, commands: &[Committed]) {
        let short = commands.iter().filter(|committed| committed.command.len() <= SHORT_BYTES_MAX);
        self.load.add(COMMAND_LOAD * short.count() as u64);
    }

    /// The load a second since about the last call.
    fn rate(&self) -> u64 {
        let mut last = self.last.lock();
        let at = Instant::now();
        if at - last.at >= PERIOD {
            let total = self.load.read();
            *last = Sample { at, total, rate: ((total - last.total) as f64 / (at - last.at).as_secs_f64()) as u64 };
        }
        last.rate
    }

    /// How long bulk work is to pause, in percent of the time that it works.
    pub(crate) fn pause_percent(&self) -> u32 {
        pause_percent(self.rate(), self.processors.load(Relaxed))
    }

    /// Notes a bulk request, and answers its sender's pause.
    pub(crate) fn note_bulk(&self) -> u32 {
        *self.last_bulk.lock() = Some(Instant::now());
        self.pause_percent()
    }

    /// How long work that nobody waits for is to pause, in the same unit.
    pub(crate) fn background_pause_percent(&self) -> u32 {
        let processors = self.processors.load(Relaxed);
        let is_beside_bulk = self.last_bulk.lock().is_some_and(|at| at.elapsed() < BULK_LINGER);
        if is_beside_bulk { longest_pause_percent(processors) as u32 } else { self.pause_percent() }
    }

    /// Waits before a bulk write until the engine has no backlog, and every live voter has what is committed by now.
    pub(crate) async fn admit_bulk_write(&self, engine: &dyn Engine, group: &Group) {
        *self.last_bulk.lock() = Some(Instant::now());
        let (committed, deadline) = (group.committed(), Instant::now() + WAIT_MAX);
        let is_behind = || engine.has_backlog() || group.slowest_voter().is_some_and(|matched| matched < committed);
        while self.rate() >= IDLE_LOAD && is_behind() && Instant::now() < deadline {
            sleep(RECHECK).await;
        }
    }
}

/// Whether an answer is one of many large ones.
pub(crate) fn is_bulk_read(answer: &response::Body) -> bool {
    match answer {
        response::Body::Scan(page) => page.rows.len() >= BULK_ROWS_MIN,
        response::Body::Exported(_) => true,
        _ => false,
    }
}

fn longest_pause_percent(processors: u64) -> u64 {
    (100 * AMPLE_PROCESSORS / processors.max(2)).saturating_sub(100)
}

fn pause_percent(rate: u64, processors: u64) -> u32 {
    let longest = longest_pause_percent(processors);
    if rate < IDLE_LOAD { 0 } else { (100 * rate / (EVEN_LOAD * processors)).min(longest) as u32 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn background_work_yields_while_bulk_work_is_under_way() {
        let admission = Admission::default();
        assert_eq!((admission.background_pause_percent(), admission.note_bulk()), (0, 0));
        assert_eq!(admission.background_pause_percent(), 500);
        sleep(BULK_LINGER).await;
        assert_eq!(admission.background_pause_percent(), 0);
    }

    #[test]
    fn the_pause_grows_with_the_load_and_leaves_a_sixth_of_the_processors() {
        assert_eq!([0, 399, 800, 2400, 1_000_000].map(|rate| pause_percent(rate, 2)), [0, 0, 100, 300, 500]);
        assert_eq!([1, 4, 12, 64].map(|processors| pause_percent(1_000_000, processors)), [500, 200, 0, 0]);
    }
}
