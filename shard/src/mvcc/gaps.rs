//! Finding gaps: long runs of keys without a value, which a scan or garbage collection has had to step over.
//!
//! A gap reaches from one key with a value to the next, or to an end of the scanned span, so it also covers tombstones of
//! the engine that no cursor shows. It is only a hint, which [`EmptySpans`] verifies.

use std::sync::Arc;

use proto::after_prefix;
use storage::{Result, Span};

use super::{Direction, EmptySpans};

/// Steps from which a gap is reported. Fewer take no longer than the rest of a small query.
const GAP_STEPS_MIN: usize = if cfg!(test) { 4 } else { 128 };
/// About as many steps as opening a cursor costs.
const CURSOR_STEPS: usize = if cfg!(test) { 2 } else { 32 };
/// Keys from one sample to the next in a short gap.
const SAMPLE_DISTANCE_MIN: usize = GAP_STEPS_MIN / 4;
/// Samples taken while a long gap doubles its length.
const SAMPLES_PER_DOUBLING: usize = 4;
/// Gaps that one scan adds to the cache. Each is read a second time, and a table with very many would evict all others.
const GAPS_MAX: usize = 8;

/// Reports the gaps that reach from one of some ascending keys to the next at least, so that not even the first scan after a large
/// deletion steps over them. Where there is none, a key costs one seek.
pub(crate) fn find_gaps(cache: &EmptySpans, mut keys: &[Vec<u8>], end: &[u8]) -> Result<()> {
    let mut added = 0;
    while let [start, later @ ..] = keys
        && added < GAPS_MAX
    {
        added += usize::from(cache.add(&Span::new(&start[..], end), later)?);
        keys = later;
    }
    Ok(())
}

/// Follows the keys of one scan.
pub(crate) struct GapFinder {
    cache: Arc<EmptySpans>,
    span: Span,
    direction: Direction,
    /// The last key with a value; empty before the first.
    last: Vec<u8>,
    /// Keys without a value since then.
    keys: usize,
    /// Cursors opened since then.
    cursors: usize,
    /// Some of those keys, in the order of the scan.
    samples: Vec<Vec<u8>>,
    /// Gaps that the cache has taken.
    added: usize,
}

impl GapFinder {
    pub(crate) fn new(cache: Arc<EmptySpans>, span: Span, direction: Direction) -> Self {
        Self { cache, span, direction, last: Vec::new(), keys: 0, cursors: 0, samples: Vec::new(), added: 0 }
    }

    /// Notes the scan's next key.
    pub(super) fn note_key(&mut self, key: &[u8], has_value: bool) -> Result<()> {
        if has_value {
            self.end_gap(Some(key))?;
            self.last.clear();
            self.last.extend_from_slice(key);
            return Ok(());
        }
        self.keys += 1;
        let distance = (self.keys / SAMPLES_PER_DOUBLING).next_power_of_two().max(SAMPLE_DISTANCE_MIN);
        if self.keys.is_multiple_of(distance) {
            self.samples.push(key.to_vec());
        }
        Ok(())
    }

    /// Notes that the scan has opened a cursor behind an empty span. Writes leave such spans in pieces, which a gap joins again.
    pub(super) fn note_cursor(&mut self) {
        self.cursors += 1;
    }

    /// Notes that the scan has reached the end of its span.
    pub(super) fn note_end(&mut self) -> Result<()> {
        self.end_gap(None)
    }

    fn end_gap(&mut self, next: Option<&[u8]>) -> Result<()> {
        if self.keys + self.cursors * CURSOR_STEPS >= GAP_STEPS_MIN && self.added < GAPS_MAX {
            self.samples.sort_unstable();
            let added = self.cache.add(&self.gap(next), &self.samples)?;
            self.added += usize::from(added);
        }
        (self.keys, self.cursors) = (0, 0);
        self.samples.clear();
        Ok(())
    }

    fn gap(&self, next: Option<&[u8]>) -> Span {
        let last = (!self.last.is_empty()).then_some(self.last.as_slice());
        let (below, above) = match self.direction {
            Direction::Forward => (last, next),
            Direction::Reverse => (next, last),
        };
        let start = below.map_or_else(|| self.span.start.clone(), |key| after_prefix(key).to_vec());
        Span::new(start, above.unwrap_or(self.span.end.as_slice()))
    }
}
