//! Affinity: whether a shard's keys fall into ranges that are each used by one node.
//!
//! The places at which nodes append to a table without a key are such ranges, and so are tenants whose clients each connect to one node.
//! Once they are shards, each can be led where it is used.

use bytes::Bytes;

use crate::traffic::Sample;

/// Adjacent samples that make a range. Fewer may be chance.
const RANGE_SAMPLES_MIN: usize = 4;

/// Keys from `start` up to the next range.
struct Range<'s> {
    start: &'s Bytes,
    /// `None` if several nodes share it.
    user: Option<u64>,
    samples: usize,
}

/// The keys that separate such ranges; none unless the ranges of the older samples predict the senders of the newer ones.
pub(crate) fn borders(samples: &[Sample]) -> Vec<Bytes> {
    let (older, newer) = samples.split_at(samples.len() / 2);
    if !predicts(&ranges(older), newer) {
        return Vec::new();
    }
    ranges(samples).iter().skip(1).map(|range| range.start.clone()).collect()
}

fn ranges(samples: &[Sample]) -> Vec<Range<'_>> {
    let mut sorted: Vec<&Sample> = samples.iter().collect();
    sorted.sort_by_key(|sample| &sample.first);
    let runs = sorted.chunk_by(|left, right| left.sender == right.sender).map(|run| Range {
        start: &run[0].first,
        user: (run.len() >= RANGE_SAMPLES_MIN).then_some(run[0].sender),
        samples: run.len(),
    });
    coalesce(coalesce(runs).into_iter().filter(|range| range.samples >= RANGE_SAMPLES_MIN))
}

/// Joins neighbours that have the same user.
fn coalesce<'s>(ranges: impl Iterator<Item = Range<'s>>) -> Vec<Range<'s>> {
    let mut joined: Vec<Range<'s>> = Vec::new();
    for range in ranges {
        match joined.last_mut().filter(|last| last.user == range.user) {
            Some(last) => last.samples += range.samples,
            None => joined.push(range),
        }
    }
    joined
}

/// Whether three quarters of the requests lie within a range of their sender. Not all in one: ascending keys would pass otherwise.
fn predicts(ranges: &[Range<'_>], samples: &[Sample]) -> bool {
    let place = |key: &Bytes| ranges.partition_point(|range| range.start <= key).saturating_sub(1);
    let mut hits = vec![0; ranges.len()];
    for sample in samples {
        let at = place(&sample.first);
        if at == place(&sample.last) && ranges.get(at).is_some_and(|range| range.user == Some(sample.sender)) {
            hits[at] += 1;
        }
    }
    let all: usize = hits.iter().sum();
    all * 4 >= samples.len() * 3 && hits.iter().all(|hits| hits * 4 <= all * 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first byte of each border, for 128 requests of which each names its sender and the first bytes of its two ends.
    fn places(request: impl Fn(u8) -> (u8, u8, u8)) -> Vec<u8> {
        let sample = |at: u8| {
            let (sender, first, last) = request(at);
            Sample { first: vec![first, at].into(), last: vec![last, at].into(), sender: sender.into(), is_write: true }
        };
        borders(&(0..128).map(sample).collect::<Vec<_>>()).iter().map(|border| border[0]).collect()
    }

    #[test]
    fn each_place_at_which_a_node_appends_becomes_a_range() {
        assert_eq!(places(|at| (at % 9, at % 9, at % 9)), [1, 2, 3, 4, 5, 6, 7, 8]);
    }

    #[test]
    fn keys_that_all_nodes_use_become_one_range() {
        assert_eq!(places(|at| if at % 8 == 0 { (at % 3, 9, 9) } else { (at % 3, at % 3, at % 3) }), [1, 2, 9]);
    }

    #[test]
    fn there_is_none_where_keys_are_shared_ascend_or_are_written_together() {
        assert!(places(|at| (at % 3, at % 7, at % 7)).is_empty());
        assert!(places(|at| (u8::from(at >= 40), 0, 0)).is_empty());
        assert!(places(|at| (at % 3, at % 3, 9)).is_empty());
    }
}
