//! ANALYZE of a large table as a task for each shard, whose [summaries](Summary) the coordinator merges.

use bytes::Bytes;
use catalog::{ColumnId, TableDescriptor, row::RowDecoder};
use kv::{TaskAttempt, Tasks};
use prost::Message;
use proto::{Timestamp, kv::TaskKind};
use sql_error::SqlResult;

use super::{
    RowCount,
    distinct::Distinct,
    hash_sample::{HashSample, SampledRow},
    sample,
    summary::{Source, Summary},
};
use crate::{
    progress::Progress,
    rows::{Histograms, decode_table, encode_table, row_spans},
};

/// Bytes of one task's sample, which so fits into an ordinary answer.
const TASK_SAMPLE_BYTES_MAX: usize = 3 << 20;
/// A task samples so many times an even share of the rows, since shards differ in size.
const OVERSAMPLING: usize = 2;

#[derive(Message)]
struct Input {
    #[prost(bytes = "bytes", tag = 1)]
    table: Bytes,
    #[prost(uint64, tag = 2)]
    read_ts: u64,
    #[prost(uint32, tag = 3)]
    sampled_rows_max: u32,
    #[prost(uint64, tag = 4)]
    stride: u64,
}

#[derive(Message)]
struct Output {
    #[prost(message, required, tag = 1)]
    count: RowCount,
    /// For each column.
    #[prost(message, repeated, tag = 2)]
    sketches: Vec<Sketch>,
    #[prost(message, repeated, tag = 3)]
    sample: Vec<SampledRow>,
    #[prost(fixed64, tag = 4)]
    sample_bound: u64,
    #[prost(bytes = "bytes", repeated, tag = 5)]
    ends: Vec<Bytes>,
    #[prost(message, required, tag = 6)]
    sampled: RowCount,
}

#[derive(Message)]
struct Sketch {
    #[prost(fixed64, repeated, tag = 1)]
    hashes: Vec<u64>,
    /// In how many blocks each was found.
    #[prost(uint32, repeated, tag = 2)]
    blocks: Vec<u32>,
}

/// Reads a table, by tasks if there are other nodes.
#[boxed::future]
pub(super) async fn summarize(
    source: &Source<'_>,
    table: &TableDescriptor,
    progress: &Progress<'_>,
) -> SqlResult<Summary> {
    let (Source { client, columns, snapshot, stride, .. }, spans) = (*source, row_spans(table));
    let mut all = Summary::new(columns, HashSample::new(sample::ROWS_MAX, sample::BYTES_MAX));
    if !kv::can_distribute(client) {
        return all.read(source, &spans, Some(progress)).await.map(|()| all);
    }
    let share = (OVERSAMPLING * sample::ROWS_MAX).div_ceil(client.ranges().by_shard(&spans).len().max(OVERSAMPLING));
    let input = Input { table: encode_table(table)?, read_ts: snapshot.0, sampled_rows_max: share as u32, stride };
    let mut tasks = Tasks::for_each_shard(client, TaskKind::Analyze, input.encode_to_vec().into(), &spans).await?;
    let mut merged = 0;
    while let Some(((), output)) = tasks.next::<Output>().await? {
        merged += 1;
        all.count += output.count;
        all.sampled += output.sampled;
        progress.show(all.count);
        for ((_, distinct), Sketch { hashes, blocks }) in all.stored.0.iter_mut().zip(output.sketches) {
            hashes.into_iter().zip(blocks).for_each(|(hash, blocks)| _ = distinct.merge(hash, merged, blocks));
        }
        all.sample.cut(output.sample_bound);
        output.sample.iter().for_each(|row| all.sample.add(row.hash, &row.key, &row.value));
        all.ends.extend(output.ends.iter().map(|row| Bytes::copy_from_slice(row)));
    }
    client.check_snapshot(snapshot.0)?;
    Ok(all)
}

/// Carries out a task of [`TaskKind::Analyze`].
#[boxed::future]
pub async fn run_task(task: &TaskAttempt, histograms: &dyn Histograms) -> SqlResult<Vec<u8>> {
    let input: Input = task.input()?;
    let decoder = RowDecoder::all(&*decode_table(&input.table)?)?;
    let (columns, snapshot, stride) = (decoder.columns(), Timestamp(input.read_ts), input.stride.max(1));
    let mut summary = Summary::new(columns, HashSample::new(input.sampled_rows_max as usize, TASK_SAMPLE_BYTES_MAX));
    summary.read(&Source { client: task.client(), histograms, columns, snapshot, stride }, task.spans(), None).await?;
    let Summary { count, sampled, stored, sample, ends, .. } = summary;
    let sketch = |(_, distinct): &(ColumnId, Distinct)| {
        let (hashes, blocks) = distinct.hashes().unzip();
        Sketch { hashes, blocks }
    };
    let sketches = stored.0.iter().map(sketch).collect();
    Ok(Output { count, sketches, sample: sample.rows.into_vec(), sample_bound: sample.bound, ends, sampled }
        .encode_to_vec())
}
