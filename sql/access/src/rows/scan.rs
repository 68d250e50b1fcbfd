//! Every row of a table, in batches, as it is now.

use bytes::Bytes;
use catalog::{
    ColumnId, TableDescriptor,
    key::{self, KeySpan},
};
use sql_error::SqlResult;

use super::{expand, take_batch};

/// Rows of a batch that show a table to be large, and its rows to be small, enough for reading ahead.
const AHEAD_ROWS_MIN: usize = 2048;

/// A span of keys as requests carry it.
pub fn wire_span((start, end): KeySpan) -> proto::kv::Span {
    proto::kv::Span { start: start.into(), end: end.into() }
}

/// A scan of a table's rows in key order.
pub struct TableScanner {
    scanner: kv::Scanner,
    /// Columns whose values are fetched where they are stored out of line.
    wanted: Vec<ColumnId>,
    /// Rows that were read and not yet expanded.
    pending: Vec<kv::KeyValue>,
    reads_ahead: bool,
}

impl TableScanner {
    /// Starts a scan of what is committed now and of the transaction's own writes, whatever its snapshot: what is made of the
    /// rows stands for all of them. The `wanted` columns can be decoded.
    pub async fn new(txn: &mut kv::Txn, table: &TableDescriptor, wanted: &[ColumnId]) -> SqlResult<Self> {
        let spans = key::index_spans(table, key::PRIMARY_INDEX).into_iter().map(wire_span);
        Ok(Self {
            scanner: txn.scan_newest(spans).await?,
            wanted: wanted.to_vec(),
            pending: Vec::new(),
            reads_ahead: false,
        })
    }

    /// Lets it [read ahead](kv::Txn::read_ahead), for a caller that writes no row of the table.
    #[must_use]
    pub fn reading_ahead(self) -> Self {
        Self { reads_ahead: true, ..self }
    }

    /// The snapshot that it reads, which stays pinned while it lives.
    pub fn timestamp(&self) -> proto::Timestamp {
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
            let Some(rows) = txn.next_batch(&mut self.scanner).await? else { return Ok(None) };
            if self.reads_ahead && rows.len() >= AHEAD_ROWS_MIN {
                txn.read_ahead(&mut self.scanner);
            }
            self.pending = rows;
        }
        let mut rows = take_batch(&mut self.pending, &self.wanted);
        expand(&txn.reader_beside(&self.scanner), &mut rows, &self.wanted).await?;
        Ok(Some(rows))
    }
}
