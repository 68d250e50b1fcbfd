//! Pauses bulk work for as long as the nodes that serve it ask, so that it yields to short transactions.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::Client;

/// Work between two pauses: long beside what is read ahead during one.
const SLICE: Duration = Duration::from_millis(50);
/// The longest pause, whatever a node asks and however long a step took.
const PAUSE_MAX: Duration = Duration::from_secs(3);
/// How long a node's request holds. It outlasts a pause, in which no answer could renew it.
const VALIDITY: Duration = Duration::from_secs(4);

/// The longest pause that a node has asked of this process lately, in percent, and when.
#[derive(Default)]
pub(crate) struct Backpressure(Mutex<Option<(u32, Instant)>>);

impl Backpressure {
    pub(crate) fn note(&self, percent: u32, now: Instant) {
        if percent >= self.percent(now) {
            *self.0.lock() = Some((percent, now));
        }
    }

    pub(crate) fn percent(&self, now: Instant) -> u32 {
        self.0.lock().filter(|(_, at)| now - *at < VALIDITY).map_or(0, |(percent, _)| percent)
    }

    fn pause_after(&self, worked: Duration, now: Instant) -> Duration {
        (worked.saturating_mul(self.percent(now)) / 100).min(PAUSE_MAX)
    }
}

/// The duty cycle of one job.
pub struct Pacer {
    resumed: Instant,
}

impl Default for Pacer {
    fn default() -> Self {
        Self { resumed: Instant::now() }
    }
}

impl Pacer {
    /// Whether nodes ask for pauses. Work that would go on during one should be awaited before it.
    pub fn is_wanted(client: &Client) -> bool {
        client.inner.backpressure.percent(Instant::now()) > 0
    }

    /// To be called between the steps of the job, while it holds no row lock.
    pub async fn pace(&mut self, client: &Client) {
        if self.resumed.elapsed() >= SLICE {
            self.pause(client).await;
        }
    }

    /// Pauses for the work since the last pause, however little. A task ends with this, since the next one follows at once.
    pub async fn pause(&mut self, client: &Client) {
        let now = Instant::now();
        let pause = client.inner.backpressure.pause_after(now - self.resumed, now);
        self.resumed = now;
        self.sleep_until(now + pause).await;
    }

    /// Sleeps, which does not count as work.
    pub async fn sleep_until(&mut self, due: Instant) {
        let now = Instant::now();
        if now < due {
            Box::pin(tokio::time::sleep_until(due)).await;
            self.resumed += now.elapsed();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_busiest_node_sets_a_bounded_pause_until_it_stops_asking() {
        let (pressure, start) = (Backpressure::default(), Instant::now());
        assert_eq!(pressure.pause_after(SLICE, start), Duration::ZERO);
        pressure.note(300, start);
        pressure.note(100, start + SLICE);
        assert_eq!(pressure.pause_after(SLICE, start + SLICE), 3 * SLICE);
        assert_eq!(pressure.pause_after(Duration::MAX, start), PAUSE_MAX);
        assert_eq!(pressure.pause_after(SLICE, start + VALIDITY), Duration::ZERO);
        pressure.note(100, start + VALIDITY);
        assert_eq!(pressure.pause_after(SLICE, start + VALIDITY), SLICE);
    }
}
