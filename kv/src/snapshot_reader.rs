//! Reads at a snapshot by code that runs beside its transaction, or several requests at once.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use proto::{TxnId, kv};

use crate::{
    Client, OwnWrites, Result, ScanOptions, Scanner, SnapshotPin, Txn,
    as_of::ReadAt,
    reads::{ReadSet, fetch_missing, point_span},
    scan::{Batch, covered, fetch_with_own},
    scan_spans::fetch_each,
};

/// Reads what was committed at a timestamp, with the buffered writes that it was given laid over it. A transaction's flushed
/// intents are seen if the reader carries its id. Whoever reads keeps the snapshot from being collected (see `Txn::pin_snapshot`).
#[derive(Clone)]
pub struct SnapshotReader {
    client: Client,
    at: ReadAt,
    own: OwnWrites,
    /// The spans read, if a transaction has to validate them.
    reads: Option<Arc<Mutex<ReadSet>>>,
}

impl Txn {
    /// A reader at the statement's snapshot that sees these own writes. Hand it to [`Self::note_reads`] before its rows are used.
    #[boxed::future]
    pub async fn reader(&mut self, own: OwnWrites) -> Result<SnapshotReader> {
        let read_ts = self.snapshot().await?.0;
        let reads = self.tracks_reads().then(Arc::default);
        Ok(SnapshotReader { client: self.client.clone(), at: self.read_at(read_ts), own, reads })
    }

    /// A reader as of the same moment as a scan, own writes included. What it reads is not validated for SERIALIZABLE.
    pub fn reader_beside(&self, scanner: &Scanner) -> SnapshotReader {
        self.untracked_reader(scanner.read_ts)
    }

    /// The same for what is committed now, whatever the transaction's snapshot. It is good for as long as the pin lives.
    #[boxed::future]
    pub async fn newest_reader(&mut self) -> Result<(SnapshotReader, SnapshotPin)> {
        let now = self.client.timestamp().await?;
        // The commit lands above what the reader sees.
        self.begin_at(now);
        let read_ts = now.max(self.observed);
        Ok((self.untracked_reader(read_ts.0), self.pin(read_ts)))
    }

    /// The same for a reader of some spans only, which may take a [local snapshot](crate::Regions).
    #[boxed::future]
    pub async fn newest_reader_of(&mut self, spans: Vec<kv::Span>) -> Result<(SnapshotReader, SnapshotPin)> {
        match self.local_snapshot(&spans).await? {
            Some(now) => Ok((self.untracked_reader(now.0), self.pin(now))),
            None => self.newest_reader().await,
        }
    }

    fn untracked_reader(&self, read_ts: u64) -> SnapshotReader {
        SnapshotReader { client: self.client.clone(), at: self.read_at(read_ts), own: self.own_writes(), reads: None }
    }

    /// Remembers what a reader has read, for SERIALIZABLE.
    pub fn note_reads(&mut self, reader: SnapshotReader) {
        if let Some(reads) = reader.reads {
            self.reads.append(&mut reads.lock());
        }
    }
}

impl SnapshotReader {
    /// Whether its reads may go to other nodes.
    pub fn has_peers(&self) -> bool {
        self.client.has_peers()
    }

    /// A reader at a timestamp.
    pub fn new(client: Client, txn: TxnId, read_ts: u64) -> Self {
        Self { client, at: ReadAt { txn, ts: read_ts, past: false }, own: OwnWrites::default(), reads: None }
    }

    /// The same for a timestamp in the past, which any replica may answer for.
    pub fn of_past(self, past: bool) -> Self {
        Self { at: ReadAt { past, ..self.at }, ..self }
    }

    /// The same with buffered writes laid over what is committed.
    pub fn with_own(self, own: OwnWrites) -> Self {
        Self { own, ..self }
    }

    /// Values of keys, in order.
    #[boxed::future]
    pub async fn get(&self, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>> {
        if let Some(reads) = &self.reads {
            reads.lock().spans.extend(keys.iter().map(point_span));
        }
        let own = keys.iter().map(|key| self.own.get(key).cloned()).collect();
        Ok(fetch_missing(&self.client, self.at, keys, own).await?.values)
    }

    /// The latest committed value of a key, whatever the reader's timestamp and own writes.
    #[boxed::future]
    pub async fn get_committed(&self, key: Bytes) -> Result<Option<Bytes>> {
        self.client.read_latest(key).await
    }

    /// What each shard ranks best, and the lists that the caller has to scan instead: those with buffered writes, and those that
    /// a follower may serve.
    #[boxed::future]
    pub async fn rank(&self, request: kv::Rank) -> Result<(Vec<kv::Ranked>, Vec<kv::ProbedList>)> {
        let map = self.client.ranges();
        let is_scanned = |span: &kv::Span| {
            self.own.range(&span.start, &span.end).next().is_some()
                || (self.client.regions().are_several()
                    && self.client.read_leases().replica(map.route(&span.start)).is_some())
        };
        let (left, lists): (Vec<_>, Vec<_>) =
            request.lists.into_iter().partition(|list| self.at.past || list.span.iter().any(is_scanned));
        if let Some(reads) = &self.reads {
            lists.iter().flat_map(|list| list.span.clone()).for_each(|span| reads.lock().add_range(span));
        }
        Ok((crate::rank::rank(&self.client, self.at, kv::Rank { lists, ..request }).await?, left))
    }

    /// The first rows of a span, and what is left of it.
    #[boxed::future]
    pub async fn scan(&self, span: &kv::Span, options: ScanOptions) -> Result<Batch> {
        let (rows, rest) = fetch_with_own(&self.client, (self.at, &self.own), span, options).await?;
        if let Some(reads) = &self.reads {
            reads.lock().add_range(covered(span, rest.as_ref(), options.reverse));
        }
        Ok((rows, rest))
    }

    /// The same for many spans, with one request to each shard. Some, but never all, may be left whole for another call.
    #[boxed::future]
    pub async fn scan_each(&self, scans: &[(kv::Span, ScanOptions)]) -> Result<Vec<Batch>> {
        let answers = fetch_each(&self.client, (self.at, &self.own), scans).await?;
        if let Some(reads) = &self.reads {
            let read = scans.iter().zip(&answers).filter(|((span, _), (_, rest))| rest.as_ref() != Some(span));
            let mut reads = reads.lock();
            read.for_each(|((span, options), (_, rest))| {
                reads.add_range(covered(span, rest.as_ref(), options.reverse))
            });
        }
        Ok(answers)
    }
}
