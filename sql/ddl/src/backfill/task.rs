//! The backfill of one shard's rows, at a worker.

use std::sync::Arc;

use access::{
    eval,
    rows::{Filling, IndexPlan, PartDecoder, Sink, TableScanner, decode_table, encode_table, spans_from, yield_point},
    statistics::RowCount,
};
use bytes::Bytes;
use catalog::{ColumnId, IndexId, TableDescriptor};
use functions::EvalContext;
use kv::{KeyValue, TaskAttempt, TxnOptions};
use prost::Message;
use proto::{Timestamp, kv::Span};
use sql_error::SqlResult;

use super::portability::{bind_conversion, bind_index};
use crate::{
    Env,
    rewrite::{Change, Rewrite},
    unique_keys::EntryCount,
};

/// A rewrite's task ends before a larger row, which may not fit into a load, and leaves the rest to its coordinator.
const ROW_BYTES_MAX: usize = 2 << 20;
/// A task sorts in this fraction of what a statement may use, since a node runs several.
const MEMORY_DIVISOR: usize = 4;

/// What is made of each row.
pub(crate) enum Work<'a> {
    Index(&'a TableDescriptor, IndexId),
    Rewrite { old: &'a TableDescriptor, new: &'a TableDescriptor, converted: Vec<u32>, writer: u32 },
}

#[derive(Message)]
pub(super) struct Input {
    #[prost(uint64, tag = 1)]
    read_ts: u64,
    /// The table that is filled.
    #[prost(bytes = "bytes", tag = 2)]
    table: Bytes,
    /// The index that is built. Without one, the table is rewritten from `old`.
    #[prost(uint32, optional, tag = 3)]
    index: Option<u32>,
    #[prost(bytes = "bytes", optional, tag = 4)]
    old: Option<Bytes>,
    /// Positions of the columns that are cast to their new types, and the `xmin` of such rows.
    #[prost(uint32, repeated, tag = 5)]
    converted: Vec<u32>,
    #[prost(uint32, tag = 6)]
    writer: u32,
}

#[derive(Message)]
pub(super) struct Output {
    #[prost(message, required, tag = 1)]
    pub(super) count: RowCount,
    /// For each index that is filled.
    #[prost(message, repeated, tag = 2)]
    pub(super) entries: Vec<EntryCount>,
    /// The rows that it has left to the coordinator.
    #[prost(message, repeated, tag = 3)]
    pub(super) left: Vec<Span>,
}

impl Work<'_> {
    pub(super) fn input(&self, Timestamp(read_ts): Timestamp) -> SqlResult<Input> {
        Ok(match self {
            Self::Index(table, id) => {
                Input { read_ts, table: encode_table(table)?, index: Some(id.0), ..Input::default() }
            }
            Self::Rewrite { old, new, converted, writer } => {
                let (table, old) = (encode_table(new)?, Some(encode_table(old)?));
                Input { read_ts, table, index: None, old, converted: converted.clone(), writer: *writer }
            }
        })
    }
}

struct Worker<'a> {
    client: &'a kv::Client,
    table: &'a TableDescriptor,
    rewrite: Option<Rewrite<'a>>,
    decoder: PartDecoder,
    plans: Vec<(IndexPlan, EntryCount)>,
    filling: Filling<'a>,
}

/// Carries out a task of [`TaskKind::Backfill`](proto::kv::TaskKind::Backfill).
#[boxed::future]
pub async fn run_task(env: &dyn Env, task: &TaskAttempt) -> SqlResult<Vec<u8>> {
    let (input, client): (Input, _) = (task.input()?, task.client());
    let table = decode_table(&input.table)?;
    let old = input.old.as_deref().map_or_else(|| Ok(Arc::clone(&table)), decode_table)?;
    let stored = table.indexes.iter().skip(1).filter(|index| index.is_stored());
    let filled = stored.filter(|index| input.index.is_none_or(|only| only == index.id.0));
    let plans = filled.map(|index| bind_index(&table, index)).collect::<SqlResult<Vec<_>>>()?;
    let conversions = input.converted.iter().map(|at| Ok((*at as usize, bind_conversion(&old, &table, *at as usize)?)));
    let change =
        if input.converted.is_empty() { Change::None } else { Change::Columns(conversions.collect::<SqlResult<_>>()?) };
    let rewrite =
        input.index.is_none().then_some(Rewrite { old: &old, new: &table, change: &change, writer: input.writer });
    let decoder = match &rewrite {
        Some(rewrite) => rewrite.decoder(&plans)?,
        None => PartDecoder::new(&table, plans.iter().flat_map(|plan| plan.columns(&table)))?,
    };
    let wanted: Vec<ColumnId> = rewrite.as_ref().map_or_else(|| decoder.columns().to_vec(), Rewrite::live_columns);
    let filling = Filling::new(env.query_bytes() / MEMORY_DIVISOR, env.spill_directory());
    let plans = plans.into_iter().map(|plan| (plan, EntryCount::default())).collect();
    let mut worker = Worker { client, table: &table, rewrite, decoder, plans, filling };

    let mut scanner = TableScanner::of_task(task, Timestamp(input.read_ts), &wanted);
    let (reader, mut output) = (client.begin(TxnOptions::default()), Output::default());
    while output.left.is_empty()
        && let Some(mut batch) = scanner.next(&reader).await?
    {
        if worker.rewrite.is_some()
            && let Some(at) = batch.iter().position(|(_, value)| value.len() > ROW_BYTES_MAX)
        {
            output.left = spans_from(task.spans(), &batch[at].0);
            batch.truncate(at);
        }
        output.count.add_batch(&batch);
        worker.add(batch).await?;
        worker.filling.relieve(&mut Sink::Task(task)).await?;
    }
    worker.filling.finish(&mut Sink::Task(task)).await?;
    let unique = if table.has_hidden_row_id() { 0 } else { output.count.rows };
    output.entries.extend(worker.rewrite.map(|_| EntryCount { unique, others: 0 }));
    output.entries.extend(worker.plans.iter().map(|(_, entries)| *entries));
    Ok(output.encode_to_vec())
}

impl Worker<'_> {
    async fn add(&mut self, batch: Vec<KeyValue>) -> SqlResult<()> {
        let session = EvalContext::without_session();
        let (context, mut buffer) = (eval::Context { session: &session, params: &[] }, Vec::new());
        for (mut row_key, value) in batch {
            yield_point().await?;
            let row = self.decoder.decode(&value)?;
            if let Some(rewrite) = &self.rewrite {
                row_key = rewrite.copy(self.client, &context, (&row_key, value, row), &mut self.filling).await?;
            }
            for (plan, entries) in &mut self.plans {
                let mut take = |key: &[u8], is_unique| {
                    self.filling.add(key, &row_key);
                    *if is_unique { &mut entries.unique } else { &mut entries.others } += 1;
                    true
                };
                plan.visit_entries(self.table, (row, &row_key), &context, &mut buffer, &mut take)?;
            }
        }
        Ok(())
    }
}
