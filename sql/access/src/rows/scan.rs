//! Every row of a table, in batches, as it is now.

use bytes::Bytes;
use catalog::{TableDescriptor, key, key::KeySpan};
use proto::SqlResult;

/// A span of keys as requests carry it.
pub fn wire_span((start, end): KeySpan) -> proto::kv::Span {
    proto::kv::Span { start: start.into(), end: end.into() }
}

/// A scan of a table's rows in key order.
pub struct TableScanner {
    scanner: kv::Scanner,
}

impl TableScanner {
    /// Starts a scan of what is committed now and of the transaction's own writes, whatever its snapshot: what is made of the
    /// rows stands for all of them.
    pub async fn new(txn: &mut kv::Txn, table: &TableDescriptor) -> SqlResult<Self> {
        let spans = key::index_spans(table, key::PRIMARY_INDEX).into_iter().map(wire_span);
        Ok(Self { scanner: txn.scan_newest(spans).await? })
    }

    /// The next keys and values; `None` at the end.
    pub async fn next(&mut self, txn: &kv::Txn) -> SqlResult<Option<Vec<(Bytes, Bytes)>>> {
        // Shards of this process answer at once: without a pause nobody could cancel what is done with the rows.
        tokio::task::yield_now().await;
        Ok(txn.next_batch(&mut self.scanner).await?)
    }
}
