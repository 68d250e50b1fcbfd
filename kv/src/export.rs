//! Reading versions with their timestamps: what backups and the change feed are made of.
//!
//! An export holds nothing at the shards, so it follows splits, merges and changes of leader like a scan. Once it has ended,
//! nothing more commits in its spans at or below its timestamp. The caller keeps the oldest timestamp that it reads pinned.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use futures::{Stream, StreamExt, stream};
use proto::{
    ClusterVersion, NodeId, Timestamp, TxnId,
    kv::{self, export::Mode, find_unchanged, request, response},
};

use crate::{
    Attempts, Client, Error, Result, Route,
    client::{Routed, unexpected},
    fan_out::fan_out,
};

/// Spans in one request.
const SPANS_MAX: usize = 256;
/// Shards from which their nodes are first asked which have changed, which costs a round trip, and the most in one such request.
const FILTERED_SHARDS_MIN: usize = 8;
const FILTERED_SHARDS_MAX: usize = 256;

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
        let mut attempts = Attempts::default();
        while let Some(first) = self.spans.front() {
            let route = self.client.ranges().route(&first.start).clone();
            let spans: Vec<_> = self.spans.iter().take(SPANS_MAX).map_while(|span| route.clip(span)).collect();
            let export = self.request(spans.clone());
            self.client.check_snapshot(export.since_ts)?;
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

    /// What is left, for another process to [go on with](Self::resume).
    pub fn rest(&self) -> kv::Export {
        self.request(self.spans.iter().cloned().collect())
    }

    /// Goes on with the rest of an export.
    pub fn resume(client: &Client, rest: kv::Export) -> Self {
        let (since, until) = (Timestamp(rest.since_ts), Timestamp(rest.read_ts));
        let of = match rest.mode() {
            Mode::Snapshot => ExportOf::Snapshot(until),
            Mode::History => ExportOf::History(since, until),
            Mode::HistoryWithPrevious => ExportOf::HistoryWithPrevious(since, until),
        };
        Self { resume_ts: rest.resume_ts, ..client.export(rest.spans, of) }
    }

    fn request(&self, spans: Vec<kv::Span>) -> kv::Export {
        let (mode, since, until) = match self.of {
            ExportOf::Snapshot(at) => (Mode::Snapshot, at, at),
            ExportOf::History(since, until) => (Mode::History, since, until),
            ExportOf::HistoryWithPrevious(since, until) => (Mode::HistoryWithPrevious, since, until),
        };
        kv::Export { spans, mode: mode.into(), since_ts: since.0, read_ts: until.0, resume_ts: self.resume_ts }
    }

    /// Divides one that has not begun into one for each shard. A history of many shards leaves out those that have not changed.
    #[boxed::future]
    pub async fn by_shard(mut self) -> Vec<Self> {
        let mut shards = self.client.ranges().by_shard(self.spans.make_contiguous());
        if let ExportOf::History(since, until) = self.of
            && shards.len() >= FILTERED_SHARDS_MIN
            && self.client.cluster_version() >= ClusterVersion::TASKS
        {
            let unchanged = unchanged(&self.client, &shards, (since, until)).await;
            shards.retain(|(route, _)| !unchanged.contains(&route.shard.0));
        }
        shards.into_iter().map(|(_, spans)| self.client.export(spans, self.of)).collect()
    }

    /// Its pages, read from so many shards at once. Those of one shard stay in order.
    pub fn in_parallel(self, shards: usize) -> impl Stream<Item = Result<Vec<kv::Revision>>> + Send + Unpin {
        let exports = stream::once(async move { self.by_shard().await }).boxed();
        exports.flat_map(stream::iter).flat_map_unordered(shards, pages)
    }
}

/// The shards that are known to have no version between two timestamps. A failure is left to the exports of the others.
async fn unchanged(
    client: &Client,
    shards: &[(Route, Vec<kv::Span>)],
    (since, until): (Timestamp, Timestamp),
) -> BTreeSet<u64> {
    let mut by_node: BTreeMap<NodeId, Vec<Vec<find_unchanged::Shard>>> = BTreeMap::new();
    for (route, spans) in shards.iter().filter(|(_, spans)| spans.len() <= SPANS_MAX) {
        let shard = find_unchanged::Shard { shard: route.shard.0, epoch: route.epoch.0, spans: spans.clone() };
        let requests = by_node.entry(route.node).or_default();
        match requests.last_mut().filter(|last| last.len() < FILTERED_SHARDS_MAX) {
            Some(last) => last.push(shard),
            None => requests.push(vec![shard]),
        }
    }
    let mut asking = Vec::new();
    for (node, shards) in by_node.into_iter().flat_map(|(node, requests)| std::iter::repeat(node).zip(requests)) {
        let find = kv::FindUnchanged { shards, since_ts: since.0, read_ts: until.0 };
        asking.push(client.exchange(node, kv::Header::default(), request::Body::FindUnchanged(find)));
    }
    let named = |answer| if let Some(response::Body::Unchanged(found)) = answer { found.shards } else { Vec::new() };
    let answers = fan_out(asking).await;
    answers.into_iter().filter(|_| client.check_snapshot(since.0).is_ok()).flat_map(named).collect()
}

fn pages(export: Export) -> stream::BoxStream<'static, Result<Vec<kv::Revision>>> {
    // A task for each page: a shard of this process does its reading on the caller's thread.
    let next = |mut export: Export| async move {
        let reading = tokio::spawn(async move { Ok(export.next_page().await?.map(|page| (page, export))) });
        reading.await.map_err(|error| Error::Internal(error.to_string()))?
    };
    stream::try_unfold(export, next).boxed()
}
