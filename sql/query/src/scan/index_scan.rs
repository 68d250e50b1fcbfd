//! Reads rows through a secondary index: entries in index order, then the rows that they name. Through an inverted one the
//! rows come in the order of the table.
//!
//! Runs beside the shards, since a row and its entry may lie at different ones. The own writes of the transaction are laid
//! over both.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use access::{paths::Postings, relation_counts::Counted};
use arrow::record_batch::RecordBatch;
use bytes::Bytes;
use datafusion::execution::SendableRecordBatchStream;
use fragment::{RowsBuilder, ScanColumn};
use functions::RelationUse;
use proto::{SqlResult, kv as wire};

use crate::{
    context::Statement,
    operators::{Inputs, Operator},
};

/// Entries read at a time: as many rows are fetched with one request to each shard.
const ENTRIES: u32 = 1024;

/// A scan through an index.
#[derive(Debug)]
pub(crate) struct IndexScan {
    pub statement: Arc<Statement>,
    /// Storage id of the table.
    pub storage_id: u32,
    pub entries: Entries,
    pub columns: Vec<ScanColumn>,
    /// The row's key is the last column.
    pub(crate) with_key: bool,
    pub counted: Counted,
}

/// What leads to the rows that are not read yet.
#[derive(Clone, Debug)]
pub(crate) enum Entries {
    /// Spans of index keys.
    Spans(VecDeque<wire::Span>),
    /// A search in an inverted index, and the spans of the table's rows for one that finds too many.
    Postings(Postings, VecDeque<wire::Span>),
    /// Keys of rows.
    Keys(std::vec::IntoIter<Bytes>),
    /// Spans of the rows themselves.
    Rows(VecDeque<wire::Span>),
}

struct Run {
    statement: Arc<Statement>,
    reader: kv::SnapshotReader,
    storage_id: u32,
    builder: RowsBuilder,
    counted: Counted,
}

impl Operator for IndexScan {
    fn name(&self) -> &'static str {
        "Index Scan"
    }

    fn open(&self, inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let schema = Arc::clone(&inputs.schema);
        let run = Run {
            reader: self.statement.reader(),
            statement: Arc::clone(&self.statement),
            storage_id: self.storage_id,
            builder: RowsBuilder::new(schema, &self.columns, self.with_key, ENTRIES as usize),
            counted: self.counted,
        };
        let batches = futures::stream::try_unfold((run, self.entries.clone()), |(mut run, entries)| async move {
            let next = run.next(entries).await?;
            Ok(next.map(|(batch, rest)| (batch, (run, rest))))
        });
        Ok(inputs.answer(batches))
    }
}

impl Run {
    /// The next rows, and what is left behind them.
    async fn next(&mut self, mut entries: Entries) -> SqlResult<Option<(RecordBatch, Entries)>> {
        while self.builder.rows() == 0 {
            let Some(rest) = self.step(entries).await? else { return Ok(None) };
            entries = rest;
        }
        self.counted.add(&self.statement.eval, RelationUse::RowsRead, self.builder.rows());
        Ok(Some((self.builder.finish()?, entries)))
    }

    /// Reads on, which may bring no rows yet; `None` at the end.
    async fn step(&mut self, entries: Entries) -> SqlResult<Option<Entries>> {
        Ok(Some(match entries {
            Entries::Spans(mut spans) => {
                let Some(entries) = self.read_first(&mut spans).await? else { return Ok(None) };
                self.fetch(&entries.into_iter().map(|(_, row_key)| row_key).collect::<Vec<_>>()).await?;
                Entries::Spans(spans)
            }
            Entries::Postings(postings, rows) => {
                self.search(postings).await?.map_or(Entries::Rows(rows), |keys| Entries::Keys(keys.into_iter()))
            }
            Entries::Keys(keys) if keys.as_slice().is_empty() => return Ok(None),
            Entries::Keys(mut keys) => {
                self.fetch(&keys.by_ref().take(ENTRIES as usize).collect::<Vec<_>>()).await?;
                Entries::Keys(keys)
            }
            Entries::Rows(mut spans) => {
                let Some(rows) = self.read_first(&mut spans).await? else { return Ok(None) };
                rows.iter().try_for_each(|(key, value)| self.builder.push(key, value))?;
                Entries::Rows(spans)
            }
        }))
    }

    async fn search(&mut self, mut postings: Postings) -> SqlResult<Option<Vec<Bytes>>> {
        while let Some((span, count)) = postings.next_read() {
            let (entries, rest) = self.read(span, count).await?;
            postings.take(entries.into_iter().map(|(_, row_key)| row_key), rest);
            // Shards of this process answer at once: without a pause nobody could cancel.
            tokio::task::yield_now().await;
        }
        Ok(postings.finish())
    }

    /// The beginning of some spans, which is taken off them; `None` without any.
    async fn read_first(&mut self, spans: &mut VecDeque<wire::Span>) -> SqlResult<Option<Vec<kv::KeyValue>>> {
        let Some(span) = spans.pop_front() else { return Ok(None) };
        let (found, rest) = self.read(span, ENTRIES).await?;
        rest.into_iter().for_each(|rest| spans.push_front(rest));
        Ok(Some(found))
    }

    /// The beginning of a span, own writes counted, and what is left of it.
    async fn read(&mut self, span: wire::Span, count: u32) -> SqlResult<(Vec<kv::KeyValue>, Option<wire::Span>)> {
        let (found, rest) = self.reader.scan(&span, count).await?;
        let end = rest.as_ref().map_or(span.end, |rest| rest.start.clone());
        Ok((self.with_own(found, &wire::Span { start: span.start, end }), rest))
    }

    fn with_own(&self, entries: Vec<kv::KeyValue>, covered: &wire::Span) -> Vec<kv::KeyValue> {
        let own = self.statement.view.overlay(self.storage_id, std::slice::from_ref(covered));
        if own.is_empty() {
            return entries;
        }
        let mut merged: BTreeMap<Bytes, Bytes> = entries.into_iter().collect();
        for write in own {
            match write.value {
                Some(primary) => merged.insert(write.key, primary),
                None => merged.remove(&write.key),
            };
        }
        merged.into_iter().collect()
    }

    async fn fetch(&mut self, keys: &[Bytes]) -> SqlResult<()> {
        let view = &self.statement.view;
        let own: Vec<Option<Option<Bytes>>> = keys.iter().map(|key| view.own_value(self.storage_id, key)).collect();
        let missing: Vec<Bytes> =
            keys.iter().zip(&own).filter(|(_, own)| own.is_none()).map(|(key, _)| key.clone()).collect();
        let mut stored = self.reader.get(&missing).await?.into_iter();
        for (key, own) in keys.iter().zip(own) {
            let value = match own {
                Some(value) => value,
                None => stored.next().flatten(),
            };
            if let Some(value) = value {
                self.builder.push(key, &value)?;
            }
        }
        Ok(())
    }
}
