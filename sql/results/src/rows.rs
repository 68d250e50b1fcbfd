//! The rows of a statement, on their way to whoever takes them.

use std::{collections::VecDeque, ops::Range, sync::Arc, time::Instant};

use access::CancelHandle;
use arrow::record_batch::RecordBatch;
use datafusion::execution::{SendableRecordBatchStream, memory_pool::MemoryReservation};
use futures::StreamExt;
use parking_lot::Mutex;
use pg_catalog::statement_counts::Run;
use plan::Field;
use query::Place;
use sql_error::SqlResult;
use types::{Datum, Oid};

use crate::{CommandTag, walk::weight};

/// What a statement without a stream of COPY data answers.
pub enum Executed {
    /// Rows, to be drained or dropped.
    Rows {
        /// Their columns.
        fields: Arc<[Field]>,
        /// The rows.
        rows: RowStream,
    },
    /// Done, without rows.
    Command(CommandTag),
    /// The text held no statement.
    Empty,
}

/// Some rows.
pub enum RowBatch {
    /// As datums, row by row.
    Datums(Vec<Vec<Datum>>),
    /// As Arrow columns.
    Arrow(RecordBatch),
}

impl RowBatch {
    /// How many rows these are.
    pub fn rows(&self) -> usize {
        match self {
            Self::Datums(rows) => rows.len(),
            Self::Arrow(batch) => batch.num_rows(),
        }
    }

    /// Some of the rows as datums.
    ///
    /// # Errors
    /// For columns that hold no values of the fields' types.
    pub fn datums(&self, fields: &[Field], range: Range<usize>) -> SqlResult<Vec<Vec<Datum>>> {
        match self {
            Self::Datums(rows) => Ok(rows[range].to_vec()),
            Self::Arrow(batch) => Self::Arrow(batch.slice(range.start, range.len())).into_datums(fields),
        }
    }

    /// The rows as datums.
    pub fn into_datums(self, fields: &[Field]) -> SqlResult<Vec<Vec<Datum>>> {
        match self {
            Self::Datums(rows) => Ok(rows),
            Self::Arrow(batch) => {
                let types: Vec<Oid> = fields.iter().map(|field| field.sql_type.oid).collect();
                fragment::batch_rows(&types, &batch)
            }
        }
    }
}

/// Rows on their way. Independent of the session, which may run other statements of the same transaction while a
/// portal is suspended. After an error the caller must tell the session (`Session::abort`).
pub struct RowStream {
    source: Source,
    tag: CommandTag,
    guard: Option<(CancelHandle, Option<Instant>)>,
    run: Option<Run>,
    binary: bool,
}

enum Source {
    Ready(Option<RowBatch>),
    Collected(VecDeque<RowBatch>),
    /// Rows that are all there, with what they take of the memory for queries.
    Kept {
        batches: VecDeque<RecordBatch>,
        _memory: MemoryReservation,
    },
    Arrow {
        /// Never locked: it makes the stream shareable, which DataFusion's is not.
        batches: Mutex<SendableRecordBatchStream>,
        /// Keeps the versions that the rows are read from.
        _pin: Option<kv::SnapshotPin>,
        /// Among the running queries, until the first rows are there: from then on the client sets the pace.
        place: Option<Place>,
    },
}

impl RowStream {
    /// Rows that are all there.
    pub fn ready(rows: Vec<Vec<Datum>>, tag: CommandTag) -> Self {
        let ready = (!rows.is_empty()).then_some(RowBatch::Datums(rows));
        Self { source: Source::Ready(ready), tag, guard: None, run: None, binary: false }
    }

    /// Rows that FETCH has read.
    pub fn fetched(rows: Vec<Vec<Datum>>) -> Self {
        let number = rows.len() as u64;
        Self::ready(rows, CommandTag::Fetch(number))
    }

    /// Rows of a query that has run to its end.
    pub fn kept(batches: Vec<RecordBatch>, memory: MemoryReservation) -> Self {
        let source = Source::Kept { batches: batches.into(), _memory: memory };
        Self { source, tag: CommandTag::Select(0), guard: None, run: None, binary: false }
    }

    /// Rows of the vectorized path.
    pub fn arrow(batches: SendableRecordBatchStream, pin: Option<kv::SnapshotPin>, place: Option<Place>) -> Self {
        Self {
            source: Source::Arrow { batches: Mutex::new(batches), _pin: pin, place },
            tag: CommandTag::Select(0),
            guard: None,
            run: None,
            binary: false,
        }
    }

    /// Waits for all rows that there are.
    pub async fn collected(mut self) -> SqlResult<Self> {
        let mut batches = VecDeque::new();
        while let Some(batch) = self.next().await? {
            batches.push_back(batch);
        }
        Ok(Self { source: Source::Collected(batches), tag: self.tag, guard: None, run: None, binary: self.binary })
    }

    /// Rows that are all there and come with another command.
    pub fn of_command(mut self, tag: CommandTag) -> Self {
        self.tag = tag;
        self
    }

    /// Rows that go to the client in binary form, whatever it asks for: those of a BINARY cursor.
    pub fn in_binary(mut self, binary: bool) -> Self {
        self.binary = binary;
        self
    }

    /// Whether a client that speaks the simple protocol gets the rows in binary form.
    pub fn is_binary(&self) -> bool {
        self.binary
    }

    /// Lets a cancel request or a deadline end the stream.
    pub fn cancelled_by(mut self, cancel: &CancelHandle, deadline: Option<Instant>) -> Self {
        match self.source {
            Source::Ready(_) | Source::Collected(_) | Source::Kept { .. } => cancel.end(),
            Source::Arrow { .. } => self.guard = Some((cancel.clone(), deadline)),
        }
        self
    }

    /// Counts what they cost, until the last of them has gone.
    pub fn counted_by(mut self, run: Run) -> Self {
        self.run = Some(run);
        self
    }

    /// Gives up its place among the running queries, since nobody asks for its rows yet.
    pub(crate) fn leave_queue(&mut self) {
        if let Source::Arrow { place, .. } = &mut self.source {
            *place = None;
        }
    }

    /// Bytes of the rows that are there and that nobody has counted.
    pub(crate) fn ready_bytes(&self) -> usize {
        let bytes = |batch: &RowBatch| match batch {
            RowBatch::Datums(rows) => rows.iter().map(|row| weight(row)).sum(),
            RowBatch::Arrow(batch) => fragment::batch_bytes(batch),
        };
        match &self.source {
            Source::Ready(batch) => batch.iter().map(bytes).sum(),
            Source::Collected(batches) => batches.iter().map(bytes).sum(),
            Source::Kept { .. } | Source::Arrow { .. } => 0,
        }
    }

    /// The client wants no more rows for now; other statements may run meanwhile.
    pub fn suspend(&self) {
        if let Some((cancel, _)) = &self.guard {
            cancel.end();
        }
    }

    /// It goes on, with time of its own.
    pub fn resume(&mut self, deadline: Option<Instant>) {
        if let Some((cancel, until)) = &mut self.guard {
            cancel.begin();
            *until = deadline;
        }
    }

    /// The next rows; `None` at the end.
    pub async fn next(&mut self) -> SqlResult<Option<RowBatch>> {
        let (batches, _place) = match &mut self.source {
            Source::Ready(rows) => return Ok(rows.take()),
            Source::Collected(batches) => return Ok(batches.pop_front()),
            Source::Kept { batches, .. } => {
                let batch = batches.pop_front();
                if let (Some(batch), CommandTag::Select(rows)) = (&batch, &mut self.tag) {
                    *rows += batch.num_rows() as u64;
                }
                return Ok(batch.map(RowBatch::Arrow));
            }
            Source::Arrow { batches, place, .. } => (batches.get_mut(), place.take()),
        };
        let next = async {
            match batches.next().await {
                None => Ok(None),
                Some(Ok(batch)) => Ok(Some(batch)),
                Some(Err(error)) => Err(fragment::from_datafusion(&error)),
            }
        };
        let batch = match &self.guard {
            // Rows that are always there would never let the guard look.
            Some((cancel, deadline)) => match cancel.check_until(*deadline) {
                Ok(()) => cancel.guard(*deadline, next).await,
                ended => ended.map(|()| None),
            },
            None => next.await,
        };
        match batch {
            Ok(Some(batch)) => {
                if let CommandTag::Select(rows) = &mut self.tag {
                    *rows += batch.num_rows() as u64;
                }
                Ok(Some(RowBatch::Arrow(batch)))
            }
            Ok(None) => {
                self.finish();
                Ok(None)
            }
            Err(error) => {
                // Its tasks end with it, also if a failed cursor or portal stays.
                (self.source, self.run) = (Source::Ready(None), None);
                self.finish();
                Err(error)
            }
        }
    }

    fn finish(&mut self) {
        if let Some((cancel, _)) = self.guard.take() {
            cancel.end();
        }
        if let Some(run) = self.run.take() {
            run.end(self.tag.rows());
        }
    }

    /// The command's tag, with the number of rows seen once `next` has answered `None`.
    pub fn tag(&self) -> CommandTag {
        self.tag
    }
}

impl Drop for RowStream {
    fn drop(&mut self) {
        self.finish();
    }
}
