//! Every row of a table, in batches, as it is now. A scan can leave its rest to [tasks](kv::Tasks).

use std::sync::Arc;

use bytes::Bytes;
use catalog::{
    ColumnId, Descriptor, TableDescriptor,
    key::{self, KeySpan},
};
use proto::{Timestamp, kv::Span};
use sql_error::{SqlError, SqlResult};

use super::{
    expand,
    sections::{Histograms, SectionScan, blocks_of, sections_of},
    take_batch,
};

/// Rows of a batch that show a table to be large, and its rows to be small, enough for reading ahead.
const AHEAD_ROWS_MIN: usize = 2048;

/// A span of keys as requests carry it.
pub fn wire_span((start, end): KeySpan) -> Span {
    Span { start: start.into(), end: end.into() }
}

/// Where a table's rows are, ascending.
pub fn row_spans(table: &TableDescriptor) -> Vec<Span> {
    key::index_spans(table, key::PRIMARY_INDEX).into_iter().map(wire_span).collect()
}

/// The parts of a table's spans from a key on.
pub fn spans_from(spans: &[Span], key: &Bytes) -> Vec<Span> {
    let later = spans.iter().filter(|span| span.end > *key);
    later.map(|span| Span { start: key.max(&span.start).clone(), end: span.end.clone() }).collect()
}

/// A scan of a table's rows in key order.
pub struct TableScanner {
    scanner: kv::Scanner,
    spans: Vec<Span>,
    /// The last key that it has answered.
    last: Option<Bytes>,
    /// Columns whose values are fetched where they are stored out of line.
    wanted: Vec<ColumnId>,
    /// Rows that were read and not yet expanded.
    pending: Vec<kv::KeyValue>,
    reads_ahead: bool,
    /// Reads in the place of `scanner`.
    parallel: Option<SectionScan>,
}

impl TableScanner {
    /// Starts a scan of what is committed now and of the transaction's own writes, whatever its snapshot: what is made of the
    /// rows stands for all of them. The `wanted` columns can be decoded.
    pub async fn new(txn: &mut kv::Txn, table: &TableDescriptor, wanted: &[ColumnId]) -> SqlResult<Self> {
        let spans = row_spans(table);
        Ok(Self::over(txn.scan_newest(spans.clone()).await?, spans, wanted))
    }

    /// Starts a scan of a task's spans, at a snapshot that its coordinator keeps pinned.
    pub fn of_task(task: &kv::TaskAttempt, snapshot: Timestamp, wanted: &[ColumnId]) -> Self {
        Self::over(kv::Scanner::at(snapshot, task.spans().to_vec()), task.spans().to_vec(), wanted)
    }

    /// The same for ascending sections, several at once. A batch has rows of [one](Self::section).
    pub(crate) fn of_sections(sections: Vec<Span>, snapshot: Timestamp, wanted: &[ColumnId]) -> Self {
        let parallel = Some(SectionScan::new(snapshot, sections.clone()));
        Self { parallel, ..Self::over(kv::Scanner::at(snapshot, Vec::new()), sections, wanted) }
    }

    /// The position of the last batch's section.
    pub(crate) fn section(&self) -> usize {
        self.parallel.as_ref().map_or(0, |scan| scan.section)
    }

    fn over(scanner: kv::Scanner, spans: Vec<Span>, wanted: &[ColumnId]) -> Self {
        Self {
            scanner,
            spans,
            last: None,
            wanted: wanted.to_vec(),
            pending: Vec::new(),
            reads_ahead: false,
            parallel: None,
        }
    }

    /// Whether tasks can run, and would see the same rows.
    pub fn can_distribute(&self, txn: &kv::Txn) -> bool {
        kv::can_distribute(txn.client()) && !self.sees_own_writes(txn)
    }

    pub(crate) fn sees_own_writes(&self, txn: &kv::Txn) -> bool {
        self.spans.iter().any(|span| txn.has_written_between(&span.start, &span.end))
    }

    /// Ends the scan, and answers the spans of the rows that it has not answered.
    pub fn take_rest(&mut self) -> Vec<Span> {
        let rest = spans_from(&self.spans, &self.last.as_deref().map(proto::after_prefix).unwrap_or_default());
        self.resume(Vec::new());
        rest
    }

    /// Goes on with some ascending parts of that rest.
    pub fn resume(&mut self, spans: Vec<Span>) {
        self.scanner.replace_rest(spans.clone());
        (self.spans, self.last, self.pending, self.parallel) = (spans, None, Vec::new(), None);
    }

    /// Lets it [read ahead](kv::Txn::read_ahead), for a caller that writes no row of the table. It does so on several threads where
    /// no tasks are likely to take its rest over.
    #[must_use]
    pub fn reading_ahead(self, txn: &kv::Txn, histograms: &dyn Histograms) -> Self {
        let is_parallel = !kv::can_distribute(txn.client()) && !self.sees_own_writes(txn);
        let sections = is_parallel.then(|| sections_of(blocks_of(txn.client(), histograms, &self.spans))).flatten();
        let parallel = sections.map(|sections| SectionScan::new(self.timestamp(), sections));
        Self { reads_ahead: parallel.is_none(), parallel, ..self }
    }

    /// The snapshot that it reads, which stays pinned while it lives.
    pub fn timestamp(&self) -> Timestamp {
        self.scanner.timestamp()
    }

    /// The values of other keys as of the same moment.
    pub async fn get_beside(&self, txn: &mut kv::Txn, keys: &[Bytes]) -> SqlResult<Vec<Option<Bytes>>> {
        Ok(txn.get_beside(&self.scanner, keys).await?)
    }

    /// The next keys and values; `None` at the end.
    pub async fn next(&mut self, txn: &kv::Txn) -> SqlResult<Option<Vec<(Bytes, Bytes)>>> {
        // Shards of this process answer at once: without a pause nobody could cancel what is done with the rows.
        tokio::task::yield_now().await;
        if self.pending.is_empty() {
            let rows = match &mut self.parallel {
                Some(scan) => scan.next(txn.client()).await?,
                None => txn.next_batch(&mut self.scanner).await?,
            };
            let Some(rows) = rows else { return Ok(None) };
            if self.reads_ahead && rows.len() >= AHEAD_ROWS_MIN {
                txn.read_ahead(&mut self.scanner);
            }
            self.pending = rows;
        }
        governor::before_computing().await;
        let mut rows = take_batch(&mut self.pending, &self.wanted);
        expand(&txn.reader_beside(&self.scanner), &mut rows, &self.wanted).await?;
        self.last = rows.last().map(|(key, _)| key.clone()).or(self.last.take());
        Ok(Some(rows))
    }
}

/// A descriptor as a task gets it. A worker's own catalog would lack the changes of the coordinator's transaction.
pub fn encode_table(table: &TableDescriptor) -> SqlResult<Bytes> {
    catalog_store::encode(&Descriptor::Table(Arc::new(TableDescriptor { statistics: None, ..table.clone() })))
}

pub fn decode_table(bytes: &[u8]) -> SqlResult<Arc<TableDescriptor>> {
    match catalog_store::decode(bytes)? {
        Descriptor::Table(table) => Ok(table),
        _ => Err(SqlError::internal("the table of a task is another kind of object")),
    }
}
