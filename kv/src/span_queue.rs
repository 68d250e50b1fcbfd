//! Spans that are read one after the other.
//!
//! A lookup in a hash-sharded table without its whole shard key has a span in every slot, and most of them are empty. So several
//! spans are asked for at once for as long as they turn out short. What comes for those behind an unfinished one is dropped.

use std::collections::VecDeque;

use proto::kv::Span;

use crate::scan::{Batch, KeyValue, ScanOptions};

/// Spans of one queue that are asked for at once.
pub const SPANS_AT_ONCE_MAX: usize = 256;
/// Rows that are asked of a span beside others. It bounds what is read in vain.
const SHORT_SPAN_ROWS: u32 = 32;
/// A reader whose batches have so many rows reads everything. It asks more of each span, up to some batches in all.
const BULK_ROWS_MIN: u32 = 512;
const BULK_BATCHES: u32 = 4;
/// By how much the number of spans grows after a round of short ones.
const WIDENING: usize = 8;

/// What is left of some spans.
#[derive(Debug)]
pub struct SpanQueue {
    spans: VecDeque<Span>,
    /// Spans of the next round.
    width: usize,
    /// Whether the first span is the end of a longer one, which tells nothing of the others.
    is_resumed: bool,
}

impl SpanQueue {
    /// The first round asks for `width` spans.
    pub fn new(spans: impl IntoIterator<Item = Span>, width: usize) -> Self {
        Self { spans: spans.into_iter().collect(), width: width.clamp(1, SPANS_AT_ONCE_MAX), is_resumed: false }
    }

    /// Whether everything has been read.
    pub fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    /// The scans of the next round.
    pub fn next_scans(&self, mut options: ScanOptions) -> impl Iterator<Item = (Span, ScanOptions)> {
        options.batch_rows = match (self.width.min(self.spans.len()) as u32, options.batch_rows) {
            (..=1, rows) | (_, rows @ 1..SHORT_SPAN_ROWS) => rows,
            (width, rows @ BULK_ROWS_MIN..) => (rows.saturating_mul(BULK_BATCHES) / width).clamp(SHORT_SPAN_ROWS, rows),
            _ => SHORT_SPAN_ROWS,
        };
        self.spans.iter().take(self.width).map(move |span| (span.clone(), options))
    }

    /// Takes the answers to those scans in order, until a span is unfinished or there are `enough` rows.
    pub fn take(&mut self, answers: impl IntoIterator<Item = Batch>, enough: usize) -> Vec<KeyValue> {
        let (mut rows, mut are_short) = (Vec::new(), !self.is_resumed);
        for (found, rest) in answers {
            are_short &= rest.is_none() && (self.width > 1 || found.len() < SHORT_SPAN_ROWS as usize);
            match rows.is_empty() {
                true => rows = found,
                false => rows.extend(found),
            }
            self.spans.pop_front();
            self.is_resumed = rest.is_some();
            if let Some(rest) = rest {
                self.spans.push_front(rest);
                break;
            }
            if rows.len() >= enough {
                break;
            }
        }
        self.width = if are_short { (self.width * WIDENING).min(SPANS_AT_ONCE_MAX) } else { 1 };
        rows
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn key(span: u8, row: u8) -> Bytes {
        Bytes::from(vec![span, row])
    }

    /// Reads spans with so many rows each. Answers the keys, the rounds, and the rows that were sent.
    fn read(sizes: &[u8], width: usize) -> (Vec<Bytes>, usize, usize) {
        read_in_batches(sizes, width, 100)
    }

    fn read_in_batches(sizes: &[u8], width: usize, batch_rows: u32) -> (Vec<Bytes>, usize, usize) {
        let spans = (0..).zip(sizes).map(|(span, size)| Span { start: key(span, 0), end: key(span, *size) });
        let mut queue = SpanQueue::new(spans, width);
        let (mut keys, mut rounds, mut sent) = (Vec::new(), 0, 0);
        while !queue.is_empty() {
            let answer = |(span, options): (Span, ScanOptions)| {
                let to = u32::from(span.end[1]).min(u32::from(span.start[1]) + options.batch_rows) as u8;
                let rows: Vec<_> = (span.start[1]..to).map(|row| (key(span.start[0], row), Bytes::new())).collect();
                (rows, (to < span.end[1]).then(|| Span { start: key(span.start[0], to), end: span.end }))
            };
            let answers: Vec<_> = queue.next_scans(ScanOptions { reverse: false, batch_rows }).map(answer).collect();
            sent += answers.iter().map(|(rows, _)| rows.len()).sum::<usize>();
            keys.extend(queue.take(answers, batch_rows as usize).into_iter().map(|(key, _)| key));
            rounds += 1;
        }
        (keys, rounds, sent)
    }

    #[test]
    fn rows_come_in_order_whatever_the_sizes() {
        for sizes in [&[0, 3, 0, 250, 1, 0, 40, 40, 0, 0, 32, 31][..], &[20; 30], &[0; 5], &[200]] {
            let all: Vec<_> =
                (0..).zip(sizes).flat_map(|(span, size)| (0..*size).map(move |row| key(span, row))).collect();
            for width in [1, 4, SPANS_AT_ONCE_MAX] {
                assert_eq!(read(sizes, width).0, all, "{sizes:?} from width {width}");
            }
        }
    }

    #[test]
    fn short_spans_take_few_rounds_and_long_ones_are_read_once() {
        assert_eq!(read(&[1; 64], SPANS_AT_ONCE_MAX).1, 1);
        assert_eq!(read(&[1; 64], 1).1, 3);
        assert_eq!(read(&[180; 64], 1).2, 180 * 64);
        assert_eq!(read(&[180; 64], SPANS_AT_ONCE_MAX).2, 180 * 64 + 63 * SHORT_SPAN_ROWS as usize);
    }

    #[test]
    fn a_reader_of_everything_takes_a_round_for_each_batch() {
        assert_eq!(read_in_batches(&[40; 12], SPANS_AT_ONCE_MAX, BULK_ROWS_MIN).1, 1);
        assert_eq!(read_in_batches(&[64; 16], SPANS_AT_ONCE_MAX, BULK_ROWS_MIN).1, 2);
    }

    #[test]
    fn the_short_end_of_a_long_span_does_not_widen_the_next_round() {
        assert_eq!(read(&[210; 64], 1).2, 210 * 64);
    }
}
