//! A fragment's leaves: batches of the rows within the spans of each.
//!
//! A leaf is read at once, or, if it is the only one, batch by batch: then each run of the plan above gets one batch, and all that comes of it is known
//! to come of the rows up to one key.

use std::{
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll},
};

use arrow::{
    array::UInt32Array,
    compute::{concat_batches, take_record_batch},
    datatypes::SchemaRef,
    record_batch::RecordBatch,
};
use bytes::Bytes;
use datafusion::{
    common::Result,
    execution::{RecordBatchStream, SendableRecordBatchStream, TaskContext},
    physical_plan::ExecutionPlan,
};
use fragment::{
    BATCH_BYTES, FragmentTransport, LeafSource, RowsBuilder, ScanColumn, ScanLeaf, ScanSpec, Selection, from_arrow,
    from_datafusion, to_datafusion,
};
use futures::Stream;
use parking_lot::Mutex;
use sql_error::{SqlError, SqlResult};
use tokio::sync::mpsc;

use super::{PartResult, spans::SpanReader};
use crate::columnar::SEGMENT_ROWS;

/// A small table has a tiny segment in each slot. Such pieces are joined until they reach one of these bounds, since each batch
/// costs every operator some microseconds.
const JOINED_ROWS: u64 = 1024;
const JOINED_BYTES: usize = 64 << 10;
const JOINED_PIECES_MAX: usize = 64;

/// Gives the leaves their rows. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct ShardSource(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    leaves: Mutex<Vec<(Arc<ScanSpec>, State)>>,
    /// Tells whether somebody still waits for rows.
    receiver: mpsc::Sender<PartResult>,
    exchange: Option<Weak<dyn FragmentTransport>>,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Empty,
    /// Prepared and not begun.
    Ready {
        reader: Box<SpanReader>,
        by_batch: bool,
    },
    Open(Box<LeafRows>),
}

/// How far the leaves were read.
#[derive(Debug, Default)]
pub(super) struct Progress {
    pub(super) rows_scanned: u64,
    pub(super) rows_cached: u64,
    /// Where reading goes on in the only one.
    pub(super) resume: Bytes,
    /// Nothing is left.
    pub(super) done: bool,
}

impl ShardSource {
    pub(super) fn new(receiver: mpsc::Sender<PartResult>, exchange: Option<Weak<dyn FragmentTransport>>) -> Self {
        Self(Arc::new(Shared { leaves: Mutex::default(), receiver, exchange }))
    }

    /// Sets what a leaf reads; with `by_batch`, each run of the plan gets one batch of it.
    pub(super) fn fill(&self, leaf: Arc<ScanSpec>, reader: SpanReader, by_batch: bool) {
        self.0.leaves.lock().push((leaf, State::Ready { reader: Box::new(reader), by_batch }));
    }

    pub(super) fn progress(&self) -> Progress {
        let mut progress = Progress { done: true, ..Progress::default() };
        for (_, state) in &*self.0.leaves.lock() {
            if let State::Open(rows) = state {
                progress.rows_scanned += rows.scanned;
                progress.rows_cached += rows.cached;
                progress.resume = rows.reader.resume();
                progress.done &= rows.has_ended();
            }
        }
        progress
    }
}

impl LeafSource for ShardSource {
    fn open(&self, leaf: &ScanLeaf, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        if !leaf.spec().remote.is_empty() {
            return super::exchange::open(self.0.exchange.as_ref().and_then(Weak::upgrade), leaf);
        }
        let mut leaves = self.0.leaves.lock();
        let place = leaves.iter().position(|(spec, _)| Arc::ptr_eq(spec, leaf.spec()));
        let place = place.ok_or_else(|| to_datafusion(SqlError::internal("a leaf has no rows")))?;
        let state = &mut leaves[place].1;
        *state = match std::mem::take(state) {
            State::Ready { reader, by_batch } => {
                State::Open(Box::new(LeafRows::new(leaf, *reader, by_batch, &context)))
            }
            State::Open(rows) if rows.by_batch => State::Open(rows),
            _ => return Err(to_datafusion(SqlError::internal("a leaf is read once"))),
        };
        let schema = leaf.schema();
        Ok(Box::pin(LeafStream { schema, shared: Arc::clone(&self.0), place, ended: false }))
    }
}

/// The rows of a leaf.
#[derive(Debug)]
struct LeafRows {
    reader: SpanReader,
    builder: RowsBuilder,
    columns: Vec<ScanColumn>,
    spec: Arc<ScanSpec>,
    selection: Selection,
    by_batch: bool,
    /// Rows of a full batch.
    rows: usize,
    /// What is left of a segment that is handed on in smaller batches.
    rest: Option<RecordBatch>,
    /// Rows until the limit.
    left: usize,
    /// Rows read.
    scanned: u64,
    /// Those of them that the columnar cache had.
    cached: u64,
}

impl LeafRows {
    fn new(leaf: &ScanLeaf, reader: SpanReader, by_batch: bool, context: &TaskContext) -> Self {
        let spec = leaf.spec();
        let columns: Vec<ScanColumn> = spec.columns.iter().map(|(_, column)| column.clone()).collect();
        let left = spec.limit.unwrap_or(usize::MAX);
        let rows = context.session_config().batch_size().min(left).max(1);
        let builder = RowsBuilder::new(Arc::clone(leaf.batch_schema()), &columns, spec.with_key, rows);
        Self {
            reader,
            builder,
            columns,
            spec: Arc::clone(spec),
            selection: leaf.selection().clone(),
            by_batch,
            rows,
            rest: None,
            left,
            scanned: 0,
            cached: 0,
        }
    }

    /// The selected ones of the next rows, which may be none.
    fn fill(&mut self) -> SqlResult<RecordBatch> {
        let (before, mut pieces, mut count, mut bytes) = (self.scanned, Vec::new(), 0, 0);
        loop {
            let piece = self.next_piece()?;
            let has_rows = piece.num_rows() > 0;
            count += 1;
            bytes += if has_rows { fragment::batch_bytes(&piece) } else { 0 };
            let is_small = self.rows >= SEGMENT_ROWS && self.scanned - before < JOINED_ROWS && bytes < JOINED_BYTES;
            if is_small && !self.has_ended() && count < JOINED_PIECES_MAX {
                pieces.extend(has_rows.then_some(piece));
            } else if pieces.is_empty() {
                return Ok(piece);
            } else {
                return concat_batches(&piece.schema(), pieces.iter().chain([&piece]))
                    .map_err(|error| from_arrow(&error));
            }
        }
    }

    /// The same, up to the end of a segment or a shard.
    fn next_piece(&mut self) -> SqlResult<RecordBatch> {
        if let Some(rest) = self.rest.take() {
            return self.first_of(&rest);
        }
        let columns = (&self.columns[..], &self.spec.read_ahead[..]);
        if let Some(scanned) = self.reader.read_segment(columns, self.spec.with_key, &self.selection)? {
            self.scanned += scanned.rows as u64;
            self.cached += if scanned.was_cached { scanned.rows as u64 } else { 0 };
            return if self.rows < SEGMENT_ROWS { self.first_of(&scanned.batch) } else { Ok(scanned.batch) };
        }
        let mut bytes = 0;
        while self.left > 0
            && self.builder.rows() < self.rows
            && bytes < BATCH_BYTES
            && let Some(size) = self.reader.read_row(&mut self.builder)?
        {
            bytes += size;
            self.scanned += 1;
            self.left -= 1;
        }
        Ok(self.selection.apply_to(&self.builder.finish()?).map_err(|error| from_datafusion(&error))?.1)
    }

    /// One batch of a segment's rows. It is a copy, since operators would charge each slice for the whole segment.
    fn first_of(&mut self, segment: &RecordBatch) -> SqlResult<RecordBatch> {
        debug_assert!(!self.by_batch, "there is no resume key within a segment");
        let rows = self.rows.min(segment.num_rows());
        self.rest = (rows < segment.num_rows()).then(|| segment.slice(rows, segment.num_rows() - rows));
        if segment.num_columns() == 0 {
            return Ok(segment.slice(0, rows));
        }
        take_record_batch(segment, &UInt32Array::from_iter_values(0..rows as u32)).map_err(|error| from_arrow(&error))
    }

    fn has_ended(&self) -> bool {
        self.left == 0 || (self.rest.is_none() && self.reader.has_ended())
    }
}

/// Batches of a leaf. Reading blocks: it runs on a thread for blocking work.
struct LeafStream {
    schema: SchemaRef,
    /// Never contended: one thread runs the plan.
    shared: Arc<Shared>,
    /// Of the leaf among the others.
    place: usize,
    ended: bool,
}

impl LeafStream {
    fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        let mut leaves = self.shared.leaves.lock();
        let (_, State::Open(rows)) = &mut leaves[self.place] else { return Ok(None) };
        while !self.ended && !rows.has_ended() {
            // Asked here and not only when rows are sent: a filter may pass nothing for long.
            if self.shared.receiver.is_closed() {
                rows.left = 0;
                break;
            }
            let batch = rows.fill()?;
            if batch.num_rows() > 0 {
                self.ended = rows.by_batch;
                return Ok(Some(batch));
            }
        }
        Ok(None)
    }
}

impl Stream for LeafStream {
    type Item = Result<RecordBatch>;

    fn poll_next(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        Poll::Ready(self.next().map_err(to_datafusion).transpose())
    }
}

impl RecordBatchStream for LeafStream {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }
}
