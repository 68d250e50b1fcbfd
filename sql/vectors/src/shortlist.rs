//! The candidates that may be among the nearest, given the errors of their estimates.

use crate::Estimate;

/// Candidates beyond twice those that are wanted. It bounds a shortlist of estimates that cannot be told apart.
const EXTRA_MAX: usize = 100;

pub struct Shortlist<T> {
    wanted: usize,
    candidates: Vec<(Estimate, T)>,
    /// As many candidates as are wanted score at most this.
    threshold: f32,
}

impl<T> Shortlist<T> {
    pub fn new(wanted: usize) -> Self {
        Self { wanted: wanted.max(1), candidates: Vec::new(), threshold: f32::INFINITY }
    }

    #[inline]
    pub fn offer(&mut self, estimate: Estimate, candidate: impl FnOnce() -> T) {
        if estimate.score - estimate.error <= self.threshold {
            self.candidates.push((estimate, candidate()));
            if self.candidates.len() >= self.capacity() / 2 * 3 {
                self.prune();
            }
        }
    }

    fn capacity(&self) -> usize {
        2 * self.wanted + EXTRA_MAX
    }

    fn prune(&mut self) {
        if self.candidates.len() <= self.wanted {
            return;
        }
        let (upper, capacity) = (|(estimate, _): &(Estimate, T)| estimate.score + estimate.error, self.capacity());
        self.threshold =
            upper(self.candidates.select_nth_unstable_by(self.wanted - 1, |a, b| upper(a).total_cmp(&upper(b))).1);
        self.candidates.retain(|(estimate, _)| estimate.score - estimate.error <= self.threshold);
        if self.candidates.len() > capacity {
            self.candidates.select_nth_unstable_by(capacity, |a, b| a.0.score.total_cmp(&b.0.score));
            self.candidates.truncate(capacity);
        }
    }

    /// The best first.
    pub fn finish(mut self) -> Vec<(Estimate, T)> {
        self.prune();
        self.candidates.sort_by(|a, b| a.0.score.total_cmp(&b.0.score));
        self.candidates
    }
}
