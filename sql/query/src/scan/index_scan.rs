//! Reads the rows of an access path at the coordinator: through secondary indexes, whose entries and rows may lie at different
//! shards, or in the order of an index.

use std::sync::Arc;

use access::{
    paths::{Cursor, Path, fetch},
    relation_counts::Counted,
    rows::{expand, take_batch, yield_point},
};
use arrow::record_batch::RecordBatch;
use catalog::{ColumnId, key::Covering};
use datafusion::execution::SendableRecordBatchStream;
use fragment::{RowsBuilder, ScanColumn};
use functions::RelationUse;
use sql_error::SqlResult;

use crate::{
    context::Statement,
    operators::{Inputs, Operator},
};

/// Entries read at a time: as many rows are fetched with one request to each shard.
pub(crate) const ENTRIES: usize = 1024;

/// A scan through an index.
#[derive(Debug)]
pub(crate) struct IndexScan {
    pub statement: Arc<Statement>,
    pub path: Path,
    pub covering: Option<Covering>,
    /// Entries of the first batch. Each further one has four times as many, so a reader that stops early has read few.
    pub first: usize,
    pub columns: Vec<ScanColumn>,
    /// The row's key is the last column.
    pub(crate) with_key: bool,
    pub counted: Counted,
}

struct Run {
    statement: Arc<Statement>,
    reader: kv::SnapshotReader,
    cursor: Cursor,
    count: usize,
    wanted: Vec<ColumnId>,
    /// Rows that were read and not yet expanded.
    pending: Vec<kv::KeyValue>,
    builder: RowsBuilder,
    counted: Counted,
}

impl Operator for IndexScan {
    fn name(&self) -> &'static str {
        "Index Scan"
    }

    fn open(&self, inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let count = self.first.clamp(1, ENTRIES);
        let run = Run {
            reader: self.statement.reader(),
            statement: Arc::clone(&self.statement),
            cursor: Cursor::new(self.path.clone(), self.covering.clone(), None),
            count,
            wanted: self.columns.iter().map(|column| column.id).collect(),
            pending: Vec::new(),
            builder: RowsBuilder::new(Arc::clone(&inputs.schema), &self.columns, self.with_key, count),
            counted: self.counted,
        };
        let batches = futures::stream::try_unfold(run, |mut run| async move {
            let batch = run.next().await?;
            Ok(batch.map(|batch| (batch, run)))
        });
        Ok(inputs.answer(batches))
    }
}

impl Run {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        while self.pending.is_empty() {
            if self.cursor.has_ended() {
                return Ok(None);
            }
            yield_point().await?;
            let entries = self.cursor.next(&self.reader, self.count).await?;
            self.pending = fetch(&self.reader, entries).await?;
        }
        let mut rows = take_batch(&mut self.pending, &self.wanted);
        expand(&self.reader, &mut rows, &self.wanted).await?;
        let bytes: usize = rows.iter().map(|(key, value)| key.len() + value.len()).sum();
        self.statement.traffic().add_batch(rows.len() as u64, bytes as u64);
        for (key, value) in rows {
            self.builder.push(&key, &value)?;
        }
        self.count = (self.count * 4).min(ENTRIES);
        self.counted.add(&self.statement.eval, RelationUse::RowsRead, self.builder.rows());
        self.builder.finish().map(Some)
    }
}
