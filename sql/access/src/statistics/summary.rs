//! Reads some spans of a large table: counts their rows, sketches their distinct values and samples their rows, all undecoded.

use bytes::Bytes;
use catalog::ColumnId;
use kv::{KeyValue, Pacer, TxnOptions};
use proto::{Timestamp, kv::Span};
use sql_error::SqlResult;

use super::{
    RowCount,
    blocks::{self, SAMPLED_BLOCK_BYTES},
    distinct::{StoredValues, hasher},
    hash_sample::HashSample,
};
use crate::{
    progress::Progress,
    rows::{Histograms, TableScanner, yield_point},
};

/// A longer first or last row is not kept.
const END_BYTES_MAX: usize = 4 << 10;

/// How a table is read.
#[derive(Clone, Copy)]
pub(super) struct Source<'s> {
    pub(super) client: &'s kv::Client,
    pub(super) histograms: &'s dyn Histograms,
    pub(super) columns: &'s [ColumnId],
    /// Pinned by the statement.
    pub(super) snapshot: Timestamp,
    /// One in so many blocks is sampled.
    pub(super) stride: u64,
}

pub(super) struct Summary {
    /// Estimated, unless every block was read.
    pub(super) count: RowCount,
    /// The rows of the sampled blocks, from which the sketches and the sample come.
    pub(super) sampled: RowCount,
    pub(super) stored: StoredValues,
    pub(super) sample: HashSample,
    /// First and last rows, which have the extremes of a column that grows with the key.
    pub(super) ends: Vec<Bytes>,
    /// The number of the present block.
    block: u32,
}

impl Summary {
    pub(super) fn new(columns: &[ColumnId], sample: HashSample) -> Self {
        let (count, sampled, ends, block) = Default::default();
        Self { count, sampled, stored: StoredValues::new(columns), sample, ends, block }
    }

    #[boxed::future]
    pub(super) async fn read(
        &mut self,
        source: &Source<'_>,
        spans: &[Span],
        progress: Option<&Progress<'_>>,
    ) -> SqlResult<()> {
        let Source { client, histograms, columns, snapshot, stride } = *source;
        let (reader, mut pacer) = (client.begin(TxnOptions::default()), Pacer::default());
        let sections = blocks::sections(client, histograms, spans, stride).into_iter();
        let (sections, weights): (_, Vec<_>) = sections.map(|section| (section.span, section.weight)).unzip();
        let mut scanner = TableScanner::of_sections(sections, snapshot, columns);
        // Among the rows that are all read, blocks are cut by their bytes. From 0, every small shard would be in the sample.
        let mut position = hasher().hash_one(spans.first().map(|span| &span.start)) % (stride * SAMPLED_BLOCK_BYTES);
        let (mut first, mut last) = (None, None);
        while let Some(mut rows) = scanner.next(&reader).await? {
            let weight = weights[scanner.section()];
            first = first.or_else(|| rows.first().cloned());
            last = rows.last().cloned().or(last);
            self.add_count(&rows, weight.unwrap_or(1.0));
            if weight.is_none() {
                rows.retain(|(key, value)| {
                    position += (key.len() + value.len()) as u64;
                    (position / SAMPLED_BLOCK_BYTES).is_multiple_of(stride)
                });
            }
            self.add_block(&rows).await?;
            progress.iter().for_each(|progress| progress.show(self.count));
            pacer.pace(client).await;
        }
        self.ends.extend(first.into_iter().chain(last).map(|(_, row)| row).filter(|row| row.len() <= END_BYTES_MAX));
        Ok(())
    }

    fn add_count(&mut self, rows: &[KeyValue], weight: f64) {
        let (mut found, scaled) = (RowCount::default(), |count: u64| (count as f64 * weight).round() as u64);
        found.add_batch(rows);
        self.count += RowCount { rows: scaled(found.rows), bytes: scaled(found.bytes) };
    }

    async fn add_block(&mut self, rows: &[KeyValue]) -> SqlResult<()> {
        let state = hasher();
        self.sampled.add_batch(rows);
        for (at, (key, value)) in rows.iter().enumerate() {
            yield_point().await?;
            // The first row counts as a block of its own: a value that the second one repeats is probably in the block before too.
            self.block = self.block.wrapping_add(u32::from(at < 2));
            self.stored.add(value, self.block, &state)?;
            self.sample.add(state.hash_one(&key[..]), key, value);
        }
        Ok(())
    }
}
