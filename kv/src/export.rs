//! Reading versions with their timestamps: what backups and the change feed are made of.
//!
//! An export holds nothing at the shards, so it follows splits, merges and changes of leader like a scan. Once it has ended,
//! nothing more commits in its spans at or below its timestamp. The caller keeps the oldest timestamp that it reads pinned.

use std::collections::VecDeque;

use futures::{Stream, StreamExt, stream};
use proto::{
    Timestamp, TxnId,
    kv::{self, export::Mode, request, response},
};

use crate::{
    Attempts, Client, Error, Result,
    client::{Routed, unexpected},
};

/// Spans in one request.
const SPANS_MAX: usize = 256;

/// Which versions are exported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExportOf {
    /// The rows that a reader at the timestamp sees.
    Snapshot(Timestamp),
    /// Every version after the first timestamp and up to the second.
    History(Timestamp, Timestamp),
    /// The same, and of each such key the row that a reader at the first timestamp sees.
    HistoryWithPrevious(Timestamp, Timestamp),
}

/// An export under way.
pub struct Export {
    client: Client,
    of: ExportOf,
    /// What is left, ascending.
    spans: VecDeque<kv::Span>,
    resume_ts: u64,
}

impl Client {
    /// Begins an export of spans that do not overlap.
    pub fn export(&self, mut spans: Vec<kv::Span>, of: ExportOf) -> Export {
        spans.sort_unstable_by(|one, other| one.start.cmp(&other.start));
        Export { client: self.clone(), of, spans: spans.into(), resume_ts: 0 }
    }
}

impl Export {
    /// The next versions by key, the newest of a key first; `None` at the end. A page may be empty, and may end within a key.
    #[boxed::future]
    pub async fn next_page(&mut self) -> Result<Option<Vec<kv::Revision>>> {
        let (mode, since, until) = match self.of {
            ExportOf::Snapshot(at) => (Mode::Snapshot, at, at),
            ExportOf::History(since, until) => (Mode::History, since, until),
            ExportOf::HistoryWithPrevious(since, until) => (Mode::HistoryWithPrevious, since, until),
        };
        let mut attempts = Attempts::default();
        while let Some(first) = self.spans.front() {
            self.client.check_snapshot(since.0)?;
            let route = self.client.ranges().route(&first.start).clone();
            let spans: Vec<_> = self.spans.iter().take(SPANS_MAX).map_while(|span| route.clip(span)).collect();
            let (resume_ts, mode) = (self.resume_ts, mode.into());
            let export = kv::Export { spans: spans.clone(), mode, since_ts: since.0, read_ts: until.0, resume_ts };
            match self.client.send(&route, TxnId::default(), request::Body::Export(export)).await? {
                Routed::Done(response::Body::Exported(answer)) if !spans.is_empty() => {
                    self.advance(&spans, &answer);
                    return Ok(Some(answer.revisions));
                }
                Routed::Done(_) => return Err(unexpected("Export")),
                Routed::Stale(stale) => self.client.reroute(&mut attempts, stale).await?,
            }
        }
        Ok(None)
    }

    fn advance(&mut self, asked: &[kv::Span], answer: &kv::Exported) {
        for done in asked.iter().take(answer.spans_done as usize) {
            match self.spans.front_mut() {
                Some(span) if span.end != done.end => span.start = done.end.clone(),
                _ => drop(self.spans.pop_front()),
            }
        }
        if let Some(span) = self.spans.front_mut().filter(|_| !answer.resume_key.is_empty()) {
            span.start = answer.resume_key.clone();
        }
        self.resume_ts = answer.resume_ts;
    }

    /// Divides it into one export for each shard.
    pub fn by_shard(self) -> Vec<Self> {
        let (ranges, mut parts) = (self.client.ranges(), Vec::new());
        self.spans.iter().for_each(|span| parts.extend(ranges.routes(span)));
        let export = |parts: &[(crate::Route, kv::Span)]| {
            self.client.export(parts.iter().map(|(_, span)| span.clone()).collect(), self.of)
        };
        parts.chunk_by(|(one, _), (other, _)| one.shard == other.shard).map(export).collect()
    }

    /// Its pages, read from so many shards at once. Those of one shard stay in order.
    pub fn in_parallel(self, shards: usize) -> impl Stream<Item = Result<Vec<kv::Revision>>> + Send + Unpin {
        stream::iter(self.by_shard()).flat_map_unordered(shards, pages)
    }
}

fn pages(export: Export) -> stream::BoxStream<'static, Result<Vec<kv::Revision>>> {
    // A task for each page: a shard of this process does its reading on the caller's thread.
    let next = |mut export: Export| async move {
        let reading = tokio::spawn(async move { Ok(export.next_page().await?.map(|page| (page, export))) });
        reading.await.map_err(|error| Error::Internal(error.to_string()))?
    };
    stream::try_unfold(export, next).boxed()
}
