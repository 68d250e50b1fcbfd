//! The reads of a check: at one snapshot, in small batches, and at a limited rate.

use std::{num::NonZeroU32, sync::Arc, time::Duration};

use bytes::Bytes;
use catalog::{ColumnId, IndexId, TableDescriptor, key};
use catalog_store::{Snapshot, Store};
use kv::{Isolation, KeyValue, ScanOptions, TxnOptions};
use sql_error::SqlResult;
use tokio::time::Instant;
use types::{Datum, Oid};

use crate::rows::{PartDecoder, expand_seen, wire_span, yield_point};

/// Keys of one scan request: a few milliseconds of work, so that the load is even.
const SCAN_KEYS: u32 = 2048;
/// Keys that are looked up together. Each may answer a whole row.
pub(super) const LOOKUP_KEYS: usize = 256;

/// A snapshot of committed data, which is kept from garbage collection while this lives.
pub struct CheckReader {
    txn: kv::Txn,
    keys_per_second: Option<NonZeroU32>,
    /// When the keys that were read so far are paid for.
    paid_until: Instant,
}

/// A scan of all keys of one index.
pub(super) struct Scan {
    scanner: kv::Scanner,
    batch: std::vec::IntoIter<KeyValue>,
}

impl CheckReader {
    /// A new snapshot, and the catalog of a database as of then.
    #[boxed::future]
    pub async fn open(
        store: &Store,
        database: Oid,
        keys_per_second: Option<NonZeroU32>,
    ) -> SqlResult<(Self, Arc<Snapshot>)> {
        let mut txn = store.client().begin(TxnOptions { isolation: Isolation::RepeatableRead, read_only: true });
        let timestamp = txn.snapshot().await?;
        // In this order: if the catalog is unchanged at the second look, it was so at the first.
        let present = store.catalog().get(database).await?;
        let past = store.catalog().of_past(database, timestamp, &mut txn).await?;
        Ok((Self { txn, keys_per_second, paid_until: Instant::now() }, past.unwrap_or(present)))
    }

    pub(super) async fn scan(&mut self, table: &TableDescriptor, index: IndexId) -> SqlResult<Scan> {
        let batch_rows = self.keys_per_second.map_or(SCAN_KEYS, |rate| rate.get().min(SCAN_KEYS));
        let spans = key::index_spans(table, index).into_iter().map(wire_span);
        let scanner = self.txn.scan_spans(spans, ScanOptions { reverse: false, batch_rows }).await?;
        Ok(Scan { scanner, batch: Vec::new().into_iter() })
    }

    /// The next key of a scan with its value; `None` at the end.
    pub(super) async fn next(&mut self, scan: &mut Scan) -> SqlResult<Option<KeyValue>> {
        loop {
            yield_point().await?;
            if let Some(next) = scan.batch.next() {
                return Ok(Some(next));
            }
            let Some(batch) = self.txn.next_batch(&mut scan.scanner).await? else { return Ok(None) };
            self.pace(batch.len()).await;
            scan.batch = batch.into_iter();
        }
    }

    /// The next row of a scan of the primary index, with its key.
    pub(super) async fn next_row(
        &mut self,
        scan: &mut Scan,
        decoder: &mut PartDecoder,
    ) -> SqlResult<Option<(Bytes, Vec<Datum>)>> {
        let Some((key, value)) = self.next(scan).await? else { return Ok(None) };
        let row = self.decode(decoder, &key, value).await?;
        Ok(Some((key, row)))
    }

    /// The values of keys, in order.
    pub(super) async fn get(&mut self, keys: &[Bytes]) -> SqlResult<Vec<Option<Bytes>>> {
        self.pace(keys.len()).await;
        Ok(self.txn.get(keys).await?)
    }

    /// The stored rows to which index entries point. A damaged entry may point anywhere, also into another table.
    pub(super) async fn rows_at(&mut self, table: &TableDescriptor, keys: &[Bytes]) -> SqlResult<Vec<Option<Bytes>>> {
        let is_row = |key: &Bytes| {
            proto::table_id(key) == Some(table.storage_id) && key::index_of(key) == Some(key::PRIMARY_INDEX)
        };
        let wanted: Vec<Bytes> = keys.iter().filter(|key| is_row(key)).cloned().collect();
        let mut found = self.get(&wanted).await?.into_iter();
        Ok(keys.iter().map(|key| if is_row(key) { found.next().flatten() } else { None }).collect())
    }

    /// One row by its key.
    pub(super) async fn row(
        &mut self,
        table: &TableDescriptor,
        decoder: &mut PartDecoder,
        key: &Bytes,
    ) -> SqlResult<Option<Vec<Datum>>> {
        match self.rows_at(table, std::slice::from_ref(key)).await?.pop().flatten() {
            Some(value) => self.decode(decoder, key, value).await.map(Some),
            None => Ok(None),
        }
    }

    /// Values that are stored out of line are fetched for one row at a time.
    pub(super) async fn decode(
        &mut self,
        decoder: &mut PartDecoder,
        key: &Bytes,
        value: Bytes,
    ) -> SqlResult<Vec<Datum>> {
        Ok(self.decode_readable(decoder, key, value).await?.0)
    }

    /// The same, and the columns whose fields are no values of their types. These read as NULL, so that the check goes on.
    pub(super) async fn decode_readable(
        &mut self,
        decoder: &mut PartDecoder,
        key: &Bytes,
        value: Bytes,
    ) -> SqlResult<(Vec<Datum>, Vec<ColumnId>)> {
        let value = expand_seen(&mut self.txn, key, value, decoder.columns()).await?;
        decoder.decode_readable(&value)
    }

    /// Waits until the earlier keys are paid for, and charges these. Idle time earns no credit.
    async fn pace(&mut self, keys: usize) {
        let Some(rate) = self.keys_per_second else { return };
        let now = Instant::now();
        if self.paid_until > now {
            tokio::time::sleep_until(self.paid_until).await;
        }
        self.paid_until = self.paid_until.max(now) + Duration::from_secs_f64(keys as f64 / f64::from(rate.get()));
    }
}
