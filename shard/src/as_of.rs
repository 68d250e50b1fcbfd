//! Serving reads at closed timestamps, whether this replica leads or not (see `closed_timestamp`).

use std::{sync::atomic::Ordering, time::Duration};

use bytes::Bytes;
use proto::{
    Timestamp,
    kv::{self, request, response},
};
use storage::{Cf, Snapshot};

use crate::{
    intent_resolution::Overlay,
    mvcc::{Direction, VersionCursor},
    node::Node,
    read::{Rows, committed_version, inner_span},
    replica::{Failure, Replica, read_failure},
    scan_spans::hull,
};

/// How long a reader waits for a replica to apply the log up to where the timestamp was closed. After that the leader is asked.
const LAG_MAX: Duration = Duration::from_millis(300);

impl Replica {
    /// Refuses a read of the past that would miss versions which were dropped.
    pub(crate) fn check_collected(&self, header: &kv::Header, body: &request::Body) -> Result<(), Failure> {
        match body {
            request::Body::Get(get) => self.check_kept(header, get.read_ts),
            request::Body::Scan(scan) => self.check_kept(header, scan.read_ts),
            _ => Ok(()),
        }
    }

    pub(crate) fn check_kept(&self, header: &kv::Header, read_ts: u64) -> Result<(), Failure> {
        if !header.past || read_ts >= self.shared.collected.load(Ordering::SeqCst) {
            return Ok(());
        }
        let message = "the requested time is too old: what was there then may have been removed".to_owned();
        Err(Failure::Refused(kv::Refused { sqlstate: "55000".to_owned(), message }))
    }

    /// Answers a read at a closed timestamp: as a leader does, but from the versions alone.
    pub(crate) async fn read_closed(
        &self,
        header: &kv::Header,
        body: request::Body,
    ) -> Result<response::Body, Failure> {
        let (span, read_ts) = match &body {
            request::Body::Get(get) => (hull_of_keys(&get.keys), get.read_ts),
            request::Body::Scan(scan) => (Some(scan.span.clone().unwrap_or_default()), scan.read_ts),
            request::Body::ScanSpans(scans) => (hull(&scans.spans), scans.read_ts),
            _ => (None, 0),
        };
        let (whole, ts) = (span.clone().unwrap_or_default(), Timestamp(read_ts));
        let read = || match body {
            request::Body::Get(get) => {
                let versions = get.keys.iter().map(|key| self.read_version(key, ts)).collect::<Result<_, _>>()?;
                Ok(response::Body::Get(kv::GetResult { versions, deletions: Vec::new() }))
            }
            request::Body::Scan(scan) => {
                self.scan_versions(&scan, ts, &whole, Overlay::new()).map(response::Body::Scan)
            }
            request::Body::ScanSpans(scans) => {
                self.scan_versions_of_spans(scans, ts, &whole, None).map(response::Body::ScanSpans)
            }
            _ => Err(Failure::Internal("a request that is no read".to_owned())),
        };
        self.at_closed(header, span.as_slice(), read_ts, read).await?
    }

    /// Reads spans at a closed timestamp, once the log is applied as far as the request says.
    async fn at_closed<T>(
        &self,
        header: &kv::Header,
        spans: &[kv::Span],
        read_ts: u64,
        read: impl FnOnce() -> T,
    ) -> Result<T, Failure> {
        if read_ts == 0 || !self.applies(header.past_index, LAG_MAX).await {
            return Err(self.not_leader());
        }
        let found = self.read_in_range(header, spans, read)?;
        // Afterwards, since versions may have been dropped meanwhile.
        self.check_kept(header, read_ts)?;
        if read_ts < self.shared.collected.load(Ordering::SeqCst) {
            return Err(self.not_leader());
        }
        if !self.has_begun() {
            self.environment.follower_reads.fetch_add(1, Ordering::Relaxed);
        }
        Ok(found)
    }
}

impl Node {
    /// What a reader at a closed timestamp sees of spans: versions alone.
    pub(crate) async fn past_view(
        &self,
        header: &kv::Header,
        spans: &[kv::Span],
        read_ts: u64,
    ) -> Result<Box<dyn Snapshot>, Failure> {
        if header.past_index == kv::STANDBY_INDEX {
            return self.standby_view(header, read_ts);
        }
        let replica = self.replica(header.shard).ok_or(Failure::UnknownShard(kv::Done {}))?;
        replica.at_closed(header, spans, read_ts, || replica.engine().snapshot()).await
    }

    fn standby_view(&self, header: &kv::Header, read_ts: u64) -> Result<Box<dyn Snapshot>, Failure> {
        let view = self.inner.environment.standbys.view(header, read_ts)?;
        self.inner.environment.follower_reads.fetch_add(1, Ordering::Relaxed);
        Ok(view)
    }

    /// Answers a read from the checkpoint of a shared volume, which has no replica and so no caches.
    pub(crate) fn read_standby(&self, header: &kv::Header, body: request::Body) -> Result<response::Body, Failure> {
        let answer = match body {
            request::Body::Get(get) => {
                let view = self.standby_view(header, get.read_ts)?;
                let versions = get.keys.iter().map(|key| version(view.as_ref(), key, Timestamp(get.read_ts)));
                let versions = versions.collect::<storage::Result<Vec<_>>>();
                versions.map(|versions| response::Body::Get(kv::GetResult { versions, deletions: Vec::new() }))
            }
            request::Body::Scan(scan) => {
                let view = self.standby_view(header, scan.read_ts)?;
                let (span, direction) = (scan.span.unwrap_or_default(), Direction::of(scan.reverse));
                let mut rows = Rows::bounded(scan.max_rows, scan.max_bytes as usize);
                let cursor = view.cursor(Cf::Data, &inner_span(&span));
                let cursor = cursor.and_then(|cursor| VersionCursor::over(cursor, Timestamp(scan.read_ts), direction));
                let rest = cursor.and_then(|mut cursor| rows.fill(&mut cursor, &span, direction, Vec::new()));
                rest.map(|rest| response::Body::Scan(kv::ScanResult { rest, rows: rows.rows }))
            }
            _ => return Err(Failure::UnknownShard(kv::Done {})),
        };
        answer.map_err(|error| read_failure(&error))
    }
}

fn hull_of_keys(keys: &[Bytes]) -> Option<kv::Span> {
    Some(kv::Span { start: keys.iter().min()?.clone(), end: proto::after_prefix(keys.iter().max()?) })
}

fn version(view: &dyn Snapshot, key: &Bytes, ts: Timestamp) -> storage::Result<kv::Version> {
    let span = kv::Span { start: key.clone(), end: proto::after_prefix(key) };
    let mut cursor = VersionCursor::over(view.cursor(Cf::Data, &inner_span(&span))?, ts, Direction::Forward)?;
    if !cursor.advance()? || cursor.key() != &key[..] {
        return Ok(kv::Version::default());
    }
    Ok(committed_version(cursor.commit_ts(), Some(Bytes::copy_from_slice(cursor.value()))))
}
