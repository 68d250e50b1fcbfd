//! ANALYZE of a large table as a task for each shard, which counts its rows, sketches its distinct values and samples its rows.
//!
//! A sample is the rows whose keys hash below a bound. Cut to the lowest of their bounds, several are one uniform sample.

use std::collections::BTreeMap;

use bytes::Bytes;
use catalog::{ColumnId, TableDescriptor, row::RowDecoder};
use kv::{KeyValue, Pacer, TaskAttempt, Tasks, TxnOptions};
use prost::Message;
use proto::{
    Timestamp,
    kv::{self as wire, TaskKind},
};
use sql_error::SqlResult;

use super::{
    RowCount,
    distinct::{Distinct, StoredValues, hasher},
    sample,
};
use crate::{
    progress::Progress,
    rows::{TableScanner, decode_table, encode_table, row_spans, yield_point},
};

/// Bytes of one task's sample, which so fits into an ordinary answer.
const TASK_SAMPLE_BYTES_MAX: usize = 3 << 20;
/// A task samples so many times an even share of the rows, since shards differ in size.
const OVERSAMPLING: usize = 2;
/// A longer first or last row of a task is not sent.
const END_BYTES_MAX: usize = 4 << 10;

#[derive(Message)]
struct Input {
    #[prost(bytes = "bytes", tag = 1)]
    table: Bytes,
    #[prost(uint64, tag = 2)]
    read_ts: u64,
    #[prost(uint32, tag = 3)]
    sampled_rows_max: u32,
}

#[derive(Message)]
struct Output {
    #[prost(message, required, tag = 1)]
    count: RowCount,
    /// For each column.
    #[prost(message, repeated, tag = 2)]
    sketches: Vec<Sketch>,
    #[prost(btree_map = "fixed64, message", tag = 3)]
    sample: BTreeMap<u64, wire::KeyValue>,
    #[prost(fixed64, tag = 4)]
    sample_bound: u64,
    #[prost(bytes = "bytes", repeated, tag = 5)]
    ends: Vec<Bytes>,
}

#[derive(Message)]
struct Sketch {
    #[prost(fixed64, repeated, tag = 1)]
    hashes: Vec<u64>,
}

/// Every row so far whose key hashes below `bound`.
struct HashSample {
    rows: BTreeMap<u64, wire::KeyValue>,
    bound: u64,
    bytes: usize,
    rows_max: usize,
    bytes_max: usize,
}

impl HashSample {
    fn new(rows_max: usize, bytes_max: usize) -> Self {
        Self { rows: BTreeMap::new(), bound: u64::MAX, bytes: 0, rows_max, bytes_max }
    }

    fn add(&mut self, hash: u64, key: &[u8], value: &[u8]) {
        if hash < self.bound {
            // Copied, so that a row does not keep its whole batch in memory.
            let (key, value) = (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
            self.bytes += key.len() + value.len();
            self.rows.insert(hash, wire::KeyValue { key, value, commit_ts: 0 });
            self.cut(self.bound);
        }
    }

    /// Lowers the bound to another, and further while the sample is too large.
    fn cut(&mut self, bound: u64) {
        self.bound = self.bound.min(bound);
        while let Some((&hash, row)) = self.rows.last_key_value()
            && (hash >= self.bound || self.rows.len() > self.rows_max || self.bytes > self.bytes_max)
        {
            self.bytes -= row.key.len() + row.value.len();
            self.bound = self.bound.min(hash);
            self.rows.pop_last();
        }
    }
}

/// What all tasks have found.
pub(super) struct Summary {
    pub(super) count: RowCount,
    pub(super) stored: StoredValues,
    /// In key order.
    pub(super) sample: Vec<KeyValue>,
    /// First and last rows of shards, which have the extremes of a column that grows with the key.
    pub(super) ends: Vec<Bytes>,
}

/// Reads a table at a snapshot that the caller keeps pinned.
#[boxed::future]
pub(super) async fn summarize(
    client: &kv::Client,
    (table, columns): (&TableDescriptor, &[ColumnId]),
    snapshot: Timestamp,
    progress: &Progress<'_>,
) -> SqlResult<Summary> {
    let spans = row_spans(table);
    let share = (OVERSAMPLING * sample::ROWS_MAX).div_ceil(client.ranges().by_shard(&spans).len().max(OVERSAMPLING));
    let input = Input { table: encode_table(table)?, read_ts: snapshot.0, sampled_rows_max: share as u32 };
    let mut tasks = Tasks::for_each_shard(client, TaskKind::Analyze, input.encode_to_vec().into(), &spans).await?;
    let (mut count, mut stored, mut ends) = (RowCount::default(), StoredValues::new(columns), Vec::new());
    let mut sample = HashSample::new(sample::ROWS_MAX, sample::BYTES_MAX);
    while let Some(((), output)) = tasks.next::<Output>().await? {
        count += output.count;
        progress.show(count);
        for ((_, distinct), sketch) in stored.0.iter_mut().zip(output.sketches) {
            sketch.hashes.into_iter().for_each(|hash| _ = distinct.add(hash));
        }
        sample.cut(output.sample_bound);
        output.sample.iter().for_each(|(hash, row)| sample.add(*hash, &row.key, &row.value));
        ends.extend(output.ends.iter().map(|row| Bytes::copy_from_slice(row)));
    }
    client.check_snapshot(snapshot.0)?;
    let mut sample: Vec<KeyValue> = sample.rows.into_values().map(|row| (row.key, row.value)).collect();
    sample.sort_unstable();
    Ok(Summary { count, stored, sample, ends })
}

/// Carries out a task of [`TaskKind::Analyze`].
#[boxed::future]
pub async fn run_task(task: &TaskAttempt) -> SqlResult<Vec<u8>> {
    let input: Input = task.input()?;
    let decoder = RowDecoder::all(&*decode_table(&input.table)?)?;
    let (mut count, mut stored) = (RowCount::default(), StoredValues::new(decoder.columns()));
    let mut sample = HashSample::new(input.sampled_rows_max as usize, TASK_SAMPLE_BYTES_MAX);
    let mut scanner = TableScanner::of_task(task, Timestamp(input.read_ts), decoder.columns());
    let (reader, mut pacer) = (task.client().begin(TxnOptions::default()), Pacer::default());
    let (state, mut first, mut last) = (hasher(), None, None);
    while let Some(batch) = scanner.next(&reader).await? {
        count.add_batch(&batch);
        for (key, value) in batch {
            yield_point().await?;
            stored.add(&value, &state)?;
            sample.add(state.hash_one(&key[..]), &key, &value);
            first.get_or_insert_with(|| value.clone());
            last = Some(value);
        }
        pacer.pace(task.client()).await;
    }
    let sketch = |(_, distinct): &(ColumnId, Distinct)| Sketch { hashes: distinct.hashes().collect() };
    let sketches = stored.0.iter().map(sketch).collect();
    let ends = first.into_iter().chain(last).filter(|row| row.len() <= END_BYTES_MAX).collect();
    Ok(Output { count, sketches, sample: sample.rows, sample_bound: sample.bound, ends }.encode_to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_shard_has_no_more_than_its_share_of_a_merged_sample() {
        let mut merged = HashSample::new(2000, usize::MAX);
        for keys in [0..1000_u32, 1000..10_000] {
            let mut part = HashSample::new(900, usize::MAX);
            keys.map(u32::to_be_bytes).for_each(|key| part.add(hasher().hash_one(key), &key, b""));
            assert_eq!(part.rows.len(), 900);
            merged.cut(part.bound);
            part.rows.iter().for_each(|(hash, row)| merged.add(*hash, &row.key, &row.value));
        }
        let of_small = merged.rows.values().filter(|row| row.key[..] < 1000_u32.to_be_bytes()[..]).count();
        assert!((60..140).contains(&of_small) && merged.rows.len() == 900 + of_small, "{of_small}");
    }
}
