//! Reads a path at a snapshot, a batch at a time: first the entries that lead to rows, then the rows.

use std::collections::VecDeque;

use bytes::Bytes;
use futures::future::try_join_all;
use kv::{KeyValue, ScanOptions, SnapshotReader};
use proto::{SqlResult, kv::Span};

use super::{choice::Path, postings::Postings};

/// Spans that are read at the same time where their order does not matter.
const FAN_OUT: usize = 16;

/// Entries that are asked of each span of a merge at least.
const MERGED_MIN: usize = 2;

/// The key of a row, and the row itself if it was read already.
pub type Entry = (Bytes, Option<Bytes>);

/// What one step of a cursor has brought, which may be nothing yet, and what it has cost.
#[derive(Default)]
pub struct Batch {
    pub entries: Vec<Entry>,
    pub requests: usize,
    /// Keys that shards have sent.
    pub keys_read: usize,
}

/// A position in a path.
pub struct Cursor {
    search: Option<Postings>,
    rest: Rest,
    /// The keys are those of rows, not of index entries.
    of_rows: bool,
}

enum Rest {
    Keys(std::vec::IntoIter<Bytes>),
    Spans(VecDeque<Span>),
    Merge { runs: Vec<Run>, reverse: bool },
}

/// One span of a merge.
struct Run {
    read: VecDeque<KeyValue>,
    rest: Option<Span>,
    /// Bytes of each key that do not count for the order.
    skipped: usize,
    /// Entries that were asked for last. It doubles, as the first rows may all lie in one span.
    asked: usize,
}

impl Cursor {
    pub fn new(path: Path) -> Self {
        let of_rows = path.reads_rows();
        let run = |(span, skipped)| Run { read: VecDeque::new(), rest: Some(span), skipped, asked: 0 };
        let spans = path.spans.into_iter();
        let rest = match path.merge {
            Some(merge) => Rest::Merge { runs: spans.zip(merge.skipped).map(run).collect(), reverse: merge.reverse },
            None if path.names_keys => Rest::Keys(spans.map(|span| span.start).collect::<Vec<_>>().into_iter()),
            None => Rest::Spans(spans.collect()),
        };
        Self { search: path.search.map(|search| search.postings), rest, of_rows }
    }

    /// Whether nothing is left.
    pub fn has_ended(&self) -> bool {
        self.search.is_none()
            && match &self.rest {
                Rest::Keys(keys) => keys.as_slice().is_empty(),
                Rest::Spans(spans) => spans.is_empty(),
                Rest::Merge { runs, .. } => runs.is_empty(),
            }
    }

    /// About `count` more entries, with one round of requests. With `any_order`, spans need not come one after the other.
    pub async fn next(&mut self, reader: &SnapshotReader, count: usize, any_order: bool) -> SqlResult<Batch> {
        if let Some(postings) = &mut self.search {
            if let Some((span, batch_rows)) = postings.next_read() {
                let (entries, rest) = reader.scan(&span, ScanOptions { reverse: false, batch_rows }).await?;
                let batch = Batch { entries: Vec::new(), requests: 1, keys_read: entries.len() };
                postings.take(entries, rest);
                return Ok(batch);
            }
            if let Some(keys) = self.search.take().and_then(Postings::finish) {
                (self.rest, self.of_rows) = (Rest::Keys(keys.into_iter()), true);
            }
        }
        let (count, mut batch) = (count.max(1), Batch::default());
        let found = match &mut self.rest {
            Rest::Keys(keys) if self.of_rows => {
                return Ok(Batch { entries: keys.take(count).map(|key| (key, None)).collect(), ..batch });
            }
            Rest::Keys(keys) => {
                let entries: Vec<Entry> = keys.take(count).map(|key| (key, None)).collect();
                (batch.requests, batch.keys_read) = (1, entries.len());
                fetch(reader, entries).await?
            }
            Rest::Spans(spans) => {
                let first: Vec<Span> = spans.drain(..spans.len().min(if any_order { FAN_OUT } else { 1 })).collect();
                read_spans(reader, first, count, spans, &mut batch).await?
            }
            Rest::Merge { runs, reverse } => {
                refill(reader, runs, (count, *reverse), &mut batch).await?;
                merge(runs, count, *reverse)
            }
        };
        let entry = |(key, value)| if self.of_rows { (key, Some(value)) } else { (value, None) };
        Ok(Batch { entries: found.into_iter().map(entry).collect(), ..batch })
    }
}

fn options(count: usize, reverse: bool) -> ScanOptions {
    ScanOptions { reverse, batch_rows: u32::try_from(count).unwrap_or(u32::MAX) }
}

/// Reads the beginnings of some spans, and puts what is left of them in front of `others`.
async fn read_spans(
    reader: &SnapshotReader,
    spans: Vec<Span>,
    count: usize,
    others: &mut VecDeque<Span>,
    batch: &mut Batch,
) -> SqlResult<Vec<KeyValue>> {
    let each = options(count.div_ceil(spans.len().max(1)), false);
    let scans: Vec<_> = spans.iter().map(|span| reader.scan(span, each)).collect();
    let (found, rests): (Vec<_>, Vec<_>) = try_join_all(scans).await?.into_iter().unzip();
    rests.into_iter().flatten().rev().for_each(|rest| others.push_front(rest));
    let found: Vec<KeyValue> = found.into_iter().flatten().collect();
    (batch.requests, batch.keys_read) = (spans.len(), found.len());
    Ok(found)
}

/// Reads on in the spans of which nothing is at hand.
async fn refill(
    reader: &SnapshotReader,
    runs: &mut [Run],
    (count, reverse): (usize, bool),
    batch: &mut Batch,
) -> SqlResult<()> {
    let share = (2 * count).div_ceil(runs.len().max(1)).max(MERGED_MIN);
    let mut scans = Vec::new();
    for run in runs.iter_mut().filter(|run| run.read.is_empty()) {
        run.asked = share.max(2 * run.asked).min(count);
        scans.push(run.read_on(reader, reverse));
    }
    batch.requests = scans.len();
    batch.keys_read = try_join_all(scans).await?.into_iter().sum();
    Ok(())
}

impl Run {
    /// Answers how many entries have come.
    async fn read_on(&mut self, reader: &SnapshotReader, reverse: bool) -> SqlResult<usize> {
        let Some(span) = self.rest.take() else { return Ok(0) };
        let (entries, rest) = reader.scan(&span, options(self.asked, reverse)).await?;
        (self.read, self.rest) = (entries.into(), rest);
        Ok(self.read.len())
    }

    /// What its next entry is ordered by.
    fn head(&self) -> Option<&[u8]> {
        self.read.front().map(|(key, _)| &key[self.skipped..])
    }
}

/// The next entries in order, as long as every span that goes on has one at hand.
fn merge(runs: &mut Vec<Run>, count: usize, reverse: bool) -> Vec<KeyValue> {
    let mut merged = Vec::new();
    loop {
        runs.retain(|run| !run.read.is_empty() || run.rest.is_some());
        if merged.len() == count || runs.iter().any(|run| run.read.is_empty()) {
            return merged;
        }
        let by_head = |a: &&mut Run, b: &&mut Run| a.head().cmp(&b.head());
        let next = if reverse { runs.iter_mut().max_by(by_head) } else { runs.iter_mut().min_by(by_head) };
        let Some(next) = next else { return merged };
        merged.extend(next.read.pop_front());
    }
}

/// The rows of some entries, in order, with one request to each shard. A key that has no row is left out.
pub async fn fetch(reader: &SnapshotReader, mut entries: Vec<Entry>) -> SqlResult<Vec<KeyValue>> {
    fill(reader, entries.iter_mut().collect()).await?;
    Ok(entries.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
}

/// Reads the rows that some entries lack.
pub async fn fill(reader: &SnapshotReader, mut entries: Vec<&mut Entry>) -> SqlResult<()> {
    entries.retain(|(_, value)| value.is_none());
    if entries.is_empty() {
        return Ok(());
    }
    let keys: Vec<Bytes> = entries.iter().map(|(key, _)| key.clone()).collect();
    let values = reader.get(&keys).await?;
    entries.into_iter().zip(values).for_each(|(entry, value)| entry.1 = value);
    Ok(())
}
