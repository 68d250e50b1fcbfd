//! Block sampling: which parts of a large table ANALYZE reads.
//!
//! A replica's histogram divides its keys into blocks. Of every `stride` blocks one is read (stratified sampling), and stands for the others
//! by its bytes. Where the histogram is coarse or missing, and at the ends of each span, all rows are read and counted.

use proto::kv::Span;

use super::distinct::hasher;
use crate::rows::{Histograms, blocks_of};

/// The usual size of a block.
pub(super) const SAMPLED_BLOCK_BYTES: u64 = 128 << 10;
/// A larger block would weigh too much to be left to chance.
const BLOCK_BYTES_MAX: u64 = 4 * SAMPLED_BLOCK_BYTES;
/// A smaller table is read whole.
const TABLE_BYTES_MIN: u64 = 64 << 20;
/// The sampled bytes are the geometric mean of this and the table's. The smallest sample so has more blocks than a column's
/// histogram has buckets.
const BASE_BYTES: u64 = 4 << 20;

/// A span that is read.
#[derive(Debug)]
pub(super) struct Section {
    pub(super) span: Span,
    /// For a sampled block, the rows that each of its own stands for.
    pub(super) weight: Option<f64>,
}

/// Of how many blocks one is read in a table of so many bytes.
pub(super) fn stride_for(bytes: u64) -> u64 {
    if bytes < TABLE_BYTES_MIN { 1 } else { (bytes / BASE_BYTES).isqrt() }
}

/// The bytes in some spans, extrapolated from the shards whose blocks this process knows.
pub(super) fn estimate_bytes(client: &kv::Client, histograms: &dyn Histograms, spans: &[Span]) -> Option<u64> {
    let shards = client.ranges().by_shard(spans);
    let sizes = shards.iter().map(|(route, spans)| {
        histograms.blocks(route.shard, spans).iter().map(|(_, bytes)| BLOCK_BYTES_MAX.min(*bytes)).sum()
    });
    let known: Vec<u64> = sizes.filter(|bytes| *bytes > 0).collect();
    (known.iter().sum::<u64>() * shards.len() as u64).checked_div(known.len() as u64)
}

/// What is read of ascending spans, in order.
pub(super) fn sections(client: &kv::Client, histograms: &dyn Histograms, spans: &[Span], stride: u64) -> Vec<Section> {
    if stride == 1 {
        return spans.iter().map(|span| Section { span: span.clone(), weight: None }).collect();
    }
    let mut parts = blocks_of(client, histograms, spans);
    parts.iter_mut().for_each(|(_, size)| *size = size.filter(|bytes| (1..=BLOCK_BYTES_MAX).contains(bytes)));
    choose(parts, stride as usize)
}

/// Parts without a size are all read.
fn choose(parts: Vec<(Span, Option<u64>)>, stride: usize) -> Vec<Section> {
    let sizes = || parts.iter().filter_map(|(_, size)| *size);
    if sizes().count() < stride {
        return parts.into_iter().map(|(span, _)| Section { span, weight: None }).collect();
    }
    // At even distances, the blocks of a column whose values come in cycles could all hold the same part of the cycle.
    let turns = || (0..).map(|at: usize| at % stride == hasher().hash_one(at / stride) as usize % stride);
    let sampled: u64 = sizes().zip(turns()).filter_map(|(size, is_read)| is_read.then_some(size)).sum();
    let (weight, mut turns) = (sizes().sum::<u64>() as f64 / sampled as f64, turns());
    let read = parts.into_iter().filter(|(_, size)| size.is_none() || turns.next() == Some(true));
    read.map(|(span, size)| Section { span, weight: size.map(|_| weight) }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(sizes: &[u64], stride: usize) -> Vec<(u8, Option<f64>)> {
        let span = |at: u8| Span { start: vec![at].into(), end: vec![at + 1].into() };
        let parts = (0..).zip(sizes).map(|(at, size)| (span(at), Some(*size).filter(|size| *size > 0)));
        choose(parts.collect(), stride).into_iter().map(|section| (section.span.start[0], section.weight)).collect()
    }

    #[test]
    fn sampled_blocks_stand_for_the_bytes_of_all() {
        let sizes: Vec<u64> = (1..=200).chain([0]).collect();
        let found = chosen(&sizes, 4);
        assert!(found.iter().map(|(at, _)| at / 4).eq(0..=50) && found[50] == (200, None));
        assert!((0..4).all(|phase| found.iter().any(|(at, _)| at % 4 == phase)));
        let bytes: f64 = found.iter().map(|(at, weight)| sizes[usize::from(*at)] as f64 * weight.unwrap_or(1.0)).sum();
        assert_eq!(bytes.round() as u64, sizes.iter().sum::<u64>());
        assert_eq!(chosen(&[0, 10, 10], 3), [(0, None), (1, None), (2, None)]);
        assert_eq!([0, 63 << 20, 64 << 20, 1 << 30].map(stride_for), [1, 1, 4, 16]);
    }
}
