//! Reads few rows of one table through an index.

use access::eval;
use bytes::Bytes;
use functions::RelationUse;
use proto::SqlResult;
use types::Datum;

use super::source::{Ordered, Source};

/// Rows that are read at most: some milliseconds of work. Shards read more of them faster, and beside each other.
const ROWS_MAX: usize = 2000;
/// Bytes of such rows.
const BYTES_MAX: usize = 4 << 20;
/// The same for a query that asks for so many, and gets them in order.
const ORDERED_ROWS_MAX: usize = 20_000;
/// Requests that are sent one after the other: a few milliseconds of work.
const REQUESTS_MAX: usize = 320;
/// Requests to this node in the time that one to another takes.
const FAR_REQUEST: usize = 32;
/// Rows read at first where a condition may leave some out.
const FIRST_ROWS: usize = 32;

/// What may still be read.
pub(super) struct Budget<'c> {
    client: &'c kv::Client,
    rows: usize,
    bytes: usize,
    requests: usize,
}

impl<'c> Budget<'c> {
    pub(super) fn new(client: &'c kv::Client, needed: Option<usize>) -> Self {
        let rows = needed.unwrap_or(0).clamp(ROWS_MAX, ORDERED_ROWS_MAX);
        Self { client, rows, bytes: BYTES_MAX, requests: REQUESTS_MAX }
    }

    /// Takes the requests for spans, or with `together` those for single keys, of which each shard is asked at once. Answers
    /// whether there was enough.
    pub(super) fn ask(&mut self, spans: &[(Bytes, Bytes)], together: bool) -> bool {
        let ranges = self.client.ranges();
        let mut asked = Vec::new();
        for (start, _) in spans {
            let route = ranges.route(start);
            if together && asked.contains(&route.shard) {
                continue;
            }
            asked.push(route.shard);
            let cost = if self.client.is_near(route.node) { 1 } else { FAR_REQUEST };
            let Some(left) = self.requests.checked_sub(cost) else { return false };
            self.requests = left;
        }
        true
    }

    /// Takes rows; answers whether there was enough.
    fn take(&mut self, rows: &[kv::KeyValue]) -> bool {
        let bytes: usize = rows.iter().map(|(_, value)| value.len()).sum();
        let enough = rows.len() <= self.rows && bytes <= self.bytes;
        (self.rows, self.bytes) = (self.rows.saturating_sub(rows.len()), self.bytes.saturating_sub(bytes));
        enough
    }
}

/// A row with its key.
pub(super) struct Found {
    pub(super) key: Bytes,
    pub(super) row: Vec<Datum>,
}

impl Source {
    /// The rows that satisfy the condition, of each span the first `needed` ones in the wanted order if it has one. `None` if
    /// there are too many.
    pub(super) async fn read(
        &self,
        txn: &mut kv::Txn,
        context: &eval::Context<'_>,
        needed: Option<usize>,
        budget: &mut Budget<'_>,
    ) -> SqlResult<Option<Vec<Found>>> {
        let spans = self.access.spans(&self.table, context)?;
        let names_keys = self.access.names_keys(&self.table);
        if !budget.ask(&spans, names_keys) {
            return Ok(None);
        }
        self.access.count(&self.table, context.session, 0);
        let mut found = Vec::new();
        if names_keys {
            if spans.len() > budget.rows {
                return Ok(None);
            }
            let keys: Vec<Bytes> = spans.into_iter().map(|(key, _)| key).collect();
            let values = txn.get(&keys).await?;
            let entries = keys.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))).collect();
            return Ok(self.take(txn, context, entries, budget, &mut found).await?.then_some(found));
        }
        let needed = needed.filter(|_| self.ordered != Ordered::No);
        for (start, end) in spans {
            if !self.read_span(txn, context, (start, end), needed, (&mut *budget, &mut found)).await? {
                return Ok(None);
            }
            if self.ordered == Ordered::AsTable && needed.is_some_and(|needed| found.len() >= needed) {
                break;
            }
        }
        Ok(Some(found))
    }

    async fn read_span(
        &self,
        txn: &mut kv::Txn,
        context: &eval::Context<'_>,
        (start, end): (Bytes, Bytes),
        needed: Option<usize>,
        (budget, found): (&mut Budget<'_>, &mut Vec<Found>),
    ) -> SqlResult<bool> {
        // One more than there may be tells that there are too many.
        let first = match needed {
            Some(needed) if self.residual.is_none() => needed,
            Some(needed) => needed.saturating_mul(2).max(FIRST_ROWS),
            None => usize::MAX,
        };
        let batch_rows = u32::try_from(first.clamp(1, budget.rows + 1)).unwrap_or(u32::MAX);
        let reverse = self.ordered == Ordered::Backward;
        let mut scanner = txn.scan(start, end, kv::ScanOptions { reverse, batch_rows }).await?;
        let before = found.len();
        while let Some(entries) = txn.next_batch(&mut scanner).await? {
            if !self.take(txn, context, entries, budget, found).await? {
                return Ok(false);
            }
            if let Some(needed) = needed.filter(|needed| found.len() - before >= *needed) {
                found.truncate(before + needed);
                break;
            }
        }
        Ok(true)
    }

    /// Adds those of some entries' rows that satisfy the condition; answers whether there were not too many.
    async fn take(
        &self,
        txn: &mut kv::Txn,
        context: &eval::Context<'_>,
        entries: Vec<kv::KeyValue>,
        budget: &mut Budget<'_>,
        found: &mut Vec<Found>,
    ) -> SqlResult<bool> {
        if entries.len() > budget.rows {
            return Ok(false);
        }
        let rows = if self.access.reads_rows() || entries.is_empty() {
            entries
        } else {
            let keys: Vec<Bytes> = entries.into_iter().map(|(_, key)| key).collect();
            let values = txn.get(&keys).await?;
            keys.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))).collect()
        };
        if !budget.take(&rows) {
            return Ok(false);
        }
        self.access.counted(&self.table).add(context.session, RelationUse::RowsRead, rows.len());
        for (key, value) in rows {
            let row = self.decoder.decode(&value)?;
            let holds = match &self.residual {
                Some(residual) => context.condition(residual, &row)?,
                None => true,
            };
            if holds {
                found.push(Found { key, row });
            }
        }
        Ok(true)
    }
}
