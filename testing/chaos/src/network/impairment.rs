//! What a bad link does to frames, and the queue of those that are on their way.
//!
//! Reads no clock and knows no device: whoever holds a queue tells it the time. Chance comes from a seed.
//!
//! # Invariants
//! * Frames arrive in the order in which they were sent, also when an impairment begins or ends meanwhile, save for those
//!   that are held back so that others pass them.
//! * No more than [`WAITING_MAX`] frames wait.

use std::{collections::BTreeMap, fmt, time::Duration};

use rand::{RngExt, SeedableRng, rngs::StdRng};

/// Frames on their way in one direction; more are lost, as at any full device. At full size they are 12 MB, what a gigabit
/// in flight for a tenth of a second takes.
const WAITING_MAX: usize = if cfg!(test) { 8 } else { 8192 };

/// What happens to the frames of a link; nothing by default.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Impairment {
    /// Every frame takes so long.
    pub delay: Duration,
    /// And up to so much longer.
    pub jitter: Duration,
    /// Share of frames that are lost.
    pub loss: f64,
    /// Share of frames that are held back.
    pub held: f64,
    /// For how long: those sent meanwhile pass them.
    pub back: Duration,
    /// What chance comes from.
    pub seed: u64,
}

impl fmt::Display for Impairment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = |duration: Duration| duration.as_secs_f64() * 1e3;
        let (delay, jitter, back) = (millis(self.delay), millis(self.jitter), millis(self.back));
        let (loss, held) = (self.loss * 100.0, self.held * 100.0);
        let mut parts = Vec::new();
        if delay + jitter > 0.0 {
            parts.push(format!("{delay:.0} to {:.0} ms", delay + jitter));
        }
        if self.loss > 0.0 {
            parts.push(format!("{loss:.0} % lost"));
        }
        if self.held > 0.0 {
            parts.push(format!("{held:.0} % held back for {back:.0} ms"));
        }
        f.write_str(&parts.join(", "))
    }
}

/// Frames on their way in one direction.
#[derive(Debug)]
pub(super) struct Queue {
    impairment: Impairment,
    rng: StdRng,
    /// By the time at which they arrive, and their number.
    waiting: BTreeMap<(Duration, u64), Vec<u8>>,
    /// How many were sent.
    sent: u64,
    /// When the last one arrives that was not held back.
    last: Duration,
}

impl Queue {
    /// An empty one, of a perfect link.
    pub(super) fn new() -> Self {
        Self {
            impairment: Impairment::default(),
            rng: StdRng::seed_from_u64(0),
            waiting: BTreeMap::new(),
            sent: 0,
            last: Duration::ZERO,
        }
    }

    /// What happens to frames from now on. Those on their way arrive as they were to.
    pub(super) fn impair(&mut self, impairment: Impairment) {
        if self.impairment != impairment {
            self.rng = StdRng::seed_from_u64(impairment.seed);
            self.impairment = impairment;
        }
    }

    /// A frame is sent.
    pub(super) fn push(&mut self, frame: &[u8], now: Duration) {
        let Impairment { delay, jitter, loss, held, back, .. } = self.impairment;
        // The same draws for every frame, whatever the impairment: so those of one frame do not depend on the others' fate.
        let [lost, longer, later] = [(); 3].map(|()| self.rng.random::<f64>());
        if lost < loss || self.waiting.len() >= WAITING_MAX {
            return;
        }
        let mut due = self.last.max(now + delay + jitter.mul_f64(longer));
        if later < held {
            due += back;
        } else {
            self.last = due;
        }
        self.waiting.insert((due, self.sent), frame.to_vec());
        self.sent += 1;
    }

    /// The next frame that has arrived by now.
    pub(super) fn pop(&mut self, now: Duration) -> Option<Vec<u8>> {
        let first = self.waiting.first_entry().filter(|first| first.key().0 <= now)?;
        Some(first.remove())
    }

    /// When the next frame arrives.
    pub(super) fn next(&self) -> Option<Duration> {
        self.waiting.first_key_value().map(|((due, _), _)| *due)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn millis(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    fn queue(impairment: Impairment) -> Queue {
        let mut queue = Queue::new();
        queue.impair(impairment);
        queue
    }

    /// Sends a frame every millisecond and answers when which arrived.
    fn arrivals(queue: &mut Queue, frames: u8) -> Vec<(u64, u8)> {
        let mut arrived = Vec::new();
        for at in 0..10_000 {
            if let Some(number) = u8::try_from(at).ok().filter(|number| *number < frames) {
                queue.push(&[number], millis(at));
            }
            while let Some(frame) = queue.pop(millis(at)) {
                arrived.push((at, frame[0]));
            }
        }
        arrived
    }

    fn is_in_order(arrived: &[(u64, u8)]) -> bool {
        arrived.is_sorted_by_key(|(_, number)| *number)
    }

    #[test]
    fn frames_pass_a_perfect_link_at_once() {
        let expected: Vec<(u64, u8)> = (0..100).map(|number| (u64::from(number), number)).collect();
        assert_eq!(arrivals(&mut Queue::new(), 100), expected);
    }

    #[test]
    fn delayed_frames_keep_their_order() {
        let slow = Impairment { delay: millis(2), jitter: millis(4), seed: 1, ..Impairment::default() };
        let arrived = arrivals(&mut queue(slow), 100);
        assert_eq!(arrived.len(), 100);
        assert!(is_in_order(&arrived));
        let took = |(at, number): &(u64, u8)| at - u64::from(*number);
        assert!(arrived.iter().all(|frame| (2..=7).contains(&took(frame))), "{arrived:?}");
        assert!(arrived.iter().any(|frame| took(frame) != took(&arrived[0])), "jitter");
    }

    #[test]
    fn the_end_of_a_delay_lets_nobody_pass() {
        let mut queue = queue(Impairment { delay: millis(50), ..Impairment::default() });
        queue.push(b"first", millis(0));
        queue.impair(Impairment::default());
        queue.push(b"second", millis(1));
        assert_eq!((queue.pop(millis(49)), queue.next()), (None, Some(millis(50))));
        assert_eq!(queue.pop(millis(50)).as_deref(), Some(b"first".as_slice()));
        assert_eq!(queue.pop(millis(50)).as_deref(), Some(b"second".as_slice()));
        assert_eq!(queue.next(), None);
    }

    #[test]
    fn a_share_is_lost() {
        let lossy = Impairment { loss: 0.3, seed: 7, ..Impairment::default() };
        let arrived = arrivals(&mut queue(lossy), 250);
        assert!((140..=210).contains(&arrived.len()), "{} of 250 arrived", arrived.len());
        assert!(is_in_order(&arrived) && arrived.iter().all(|(at, number)| *at == u64::from(*number)));
    }

    #[test]
    fn those_held_back_are_passed_by_others() {
        let shuffled = Impairment { held: 0.2, back: millis(5), seed: 3, ..Impairment::default() };
        let arrived = arrivals(&mut queue(shuffled), 200);
        assert_eq!(arrived.len(), 200);
        let late = arrived.iter().filter(|(at, number)| *at == u64::from(*number) + 5).count();
        let at_once = arrived.iter().filter(|(at, number)| *at == u64::from(*number)).count();
        assert_eq!(late + at_once, 200);
        assert!((20..=60).contains(&late), "{late} of 200 were held back");
        assert!(!is_in_order(&arrived));
    }

    #[test]
    fn a_seed_decides() {
        let of = |seed| {
            let bad =
                Impairment { jitter: millis(3), loss: 0.1, held: 0.1, back: millis(4), seed, ..Impairment::default() };
            arrivals(&mut queue(bad), 100)
        };
        assert_eq!(of(5), of(5));
        assert_ne!(of(5), of(6));
    }

    #[test]
    fn what_waits_is_bounded() {
        let mut queue = queue(Impairment { delay: millis(10), ..Impairment::default() });
        for number in 0..20 {
            queue.push(&[number], millis(0));
        }
        let arrived: Vec<u8> = std::iter::from_fn(|| queue.pop(millis(10))).map(|frame| frame[0]).collect();
        assert_eq!(arrived, (0..8).collect::<Vec<u8>>());
        queue.push(&[20], millis(10));
        assert_eq!(queue.next(), Some(millis(20)), "there is room again");
    }

    #[test]
    fn an_impairment_says_what_it_does() {
        let all = Impairment { delay: millis(5), jitter: millis(3), loss: 0.1, held: 0.2, back: millis(4), seed: 1 };
        assert_eq!(all.to_string(), "5 to 8 ms, 10 % lost, 20 % held back for 4 ms");
        assert_eq!(Impairment { loss: 0.1, ..Impairment::default() }.to_string(), "10 % lost");
        assert_eq!(Impairment::default().to_string(), "");
    }
}
