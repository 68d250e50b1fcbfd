//! Who uses a shard: whether there is one node that sends it most of its requests.
//!
//! Such a node is best off leading the shard itself. It is found by a majority vote (Boyer and Moore) that costs a request one
//! store. Counts may be lost to races: they need not be exact.

use std::sync::atomic::{AtomicU64, Ordering};

/// Requests of one node by which it must be ahead of all others. A shard that is used less is well off where it is.
const LEAD_MIN: u16 = 64;
/// It must also be ahead by one in so many requests: between equal users the lead wanders with the root of their number.
const LEAD_PART: u16 = 4;

/// An encoded [`Vote`].
#[derive(Debug, Default)]
pub(crate) struct Usage(AtomicU64);

/// The node that is ahead, by how many requests, and of how many.
struct Vote {
    node: u64,
    lead: u16,
    requests: u16,
}

impl Vote {
    fn decode(bits: u64) -> Self {
        Self { node: bits >> 32, lead: (bits >> 16) as u16, requests: bits as u16 }
    }

    fn encode(self) -> u64 {
        self.node << 32 | u64::from(self.lead) << 16 | u64::from(self.requests)
    }
}

impl Usage {
    /// Counts a request, unless enough have been counted.
    pub(crate) fn note(&self, sender: u64) {
        let Vote { node, lead, requests } = Vote::decode(self.0.load(Ordering::Relaxed));
        let Some(requests) = requests.checked_add(1) else { return };
        let (node, lead) = if lead == 0 || sender == node { (sender, lead + 1) } else { (node, lead - 1) };
        self.0.store(Vote { node, lead, requests }.encode(), Ordering::Relaxed);
    }

    /// The sender that used the shard most since the last call, if one did by far.
    ///
    /// Requests that are `waiting` for locks count against it. They may be the other nodes', which have no turn to send more, and a
    /// new leader would make all of them come again.
    pub(crate) fn take(&self, waiting: impl FnOnce() -> usize) -> Option<u64> {
        let Vote { node, lead, requests } = Vote::decode(self.0.swap(0, Ordering::Relaxed));
        let margin = lead.checked_sub(LEAD_MIN.max(requests / LEAD_PART))?;
        (usize::from(margin) >= waiting()).then_some(node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn used(by: &[(u64, u64)]) -> Option<u64> {
        let usage = Usage::default();
        let most = by.iter().map(|(_, count)| *count).max().unwrap_or_default();
        for turn in 0..most {
            by.iter().filter(|(_, count)| turn < *count).for_each(|(node, _)| usage.note(*node));
        }
        let user = usage.take(|| 0);
        assert_eq!(usage.take(|| 0), None, "it begins anew");
        user
    }

    #[test]
    fn a_node_whose_turn_it_is_in_a_long_queue_is_no_user() {
        let users = [100, 4000].map(|waiting| {
            let usage = Usage::default();
            (0..2000).for_each(|_| usage.note(2));
            usage.take(|| waiting)
        });
        assert_eq!(users, [Some(2), None]);
    }

    #[test]
    fn one_node_must_be_far_ahead_of_all_others_together() {
        assert_eq!([used(&[(2, 100)]), used(&[(2, 100_000)]), used(&[(0, 1000)])], [Some(2), Some(2), Some(0)]);
        assert_eq!(used(&[(2, 1000), (0, 300)]), Some(2));
        assert_eq!(used(&[(2, 1000), (0, 900)]), None);
        assert_eq!(used(&[(2, 1000), (3, 1000), (0, 1000)]), None);
        assert_eq!(used(&[(2, 50)]), None);
    }
}
