//! Running queries that read their own transaction's intents.
//!
//! A shard shows such a reader all of them, also those from after the query began. So later writes to its tables stay in the buffer
//! while it runs, as under a savepoint. A query whose tables have no intents yet reads without the transaction's id, and needs nothing.

use std::sync::{Arc, Weak};

use proto::{kv::Span, table_id};

use crate::Txn;

/// Keeps a transaction from adding or changing intents in some spans for as long as it lives.
#[derive(Debug)]
pub struct IntentReader {
    _spans: Arc<[Span]>,
}

#[derive(Debug, Default)]
pub(crate) struct IntentReaders(Vec<Weak<[Span]>>);

impl IntentReader {
    /// For a query over some spans, each within one table. `None` if the transaction has no intent in those tables.
    pub fn begin(txn: &mut Txn, spans: impl FnOnce() -> Vec<Span>) -> Option<Self> {
        let (flushed, spans) = (txn.flushed.as_mut()?, Arc::<[Span]>::from(spans()));
        let mut tables: Vec<_> = spans.iter().map(|span| table_id(&span.start)).collect();
        tables.dedup();
        flushed.samples.values().any(|key| tables.contains(&table_id(key))).then(|| {
            flushed.readers.0.retain(|reader| reader.strong_count() > 0);
            flushed.readers.0.push(Arc::downgrade(&spans));
            Self { _spans: spans }
        })
    }
}

/// Whether a running query would see the buffered writes, or other writes in key order, if they became intents.
pub(crate) fn would_show(txn: &Txn, others: &[proto::kv::Write]) -> bool {
    let is_written = |span: &Span| {
        let next = others.get(others.partition_point(|write| write.key < span.start));
        next.is_some_and(|write| write.key < span.end) || txn.buffer.range(&span.start, &span.end).next().is_some()
    };
    let readers = txn.flushed.iter().flat_map(|flushed| &flushed.readers.0);
    readers.filter_map(Weak::upgrade).any(|spans| spans.iter().any(is_written))
}
