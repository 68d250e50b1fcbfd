//! Reads a path at a snapshot, a batch at a time: first the entries that lead to rows, then the rows.
//!
//! Cursors send nothing themselves. Each adds what it needs to a [`Round`], so that many of them share one request to each shard.

use std::collections::VecDeque;

use bytes::Bytes;
use catalog::key::Covering;
use kv::{KeyValue, SPANS_AT_ONCE_MAX, ScanOptions, SnapshotReader, SpanQueue};
use proto::kv::Span;
use sql_error::SqlResult;

use super::{choice::Path, postings::Postings};

/// Entries that the first round of a narrowed path may bring in vain, where only its first ones are wanted.
const SPECULATIVE_ENTRIES: usize = 64;

/// Entries that are asked of each of many spans at least: the second shows that a span of one entry has ended.
const SPAN_ENTRIES_MIN: usize = 2;

/// The key of a row, and the row itself if it was read already.
pub type Entry = (Bytes, Option<Bytes>);

/// What one step of a cursor has brought, which may be nothing yet.
pub struct Batch {
    pub entries: Vec<Entry>,
    /// Keys that shards have sent.
    pub keys_read: usize,
}

/// The reads of one step of some cursors.
pub struct Round<'r> {
    reader: &'r SnapshotReader,
    keys: Vec<Bytes>,
    scans: Vec<(Span, ScanOptions)>,
}

/// What a round has brought. The cursors take their parts in the order in which they asked.
pub struct Answers {
    values: std::vec::IntoIter<(Bytes, Option<Bytes>)>,
    scans: std::vec::IntoIter<kv::Batch>,
}

impl<'r> Round<'r> {
    pub fn new(reader: &'r SnapshotReader) -> Self {
        Self { reader, keys: Vec::new(), scans: Vec::new() }
    }

    /// Keys and spans that are asked for.
    pub fn lookups(&self) -> usize {
        self.keys.len() + self.scans.len()
    }

    /// The spans among them.
    pub fn spans(&self) -> usize {
        self.scans.len()
    }

    pub async fn send(self) -> SqlResult<Answers> {
        let values = if self.keys.is_empty() { Vec::new() } else { self.reader.get(&self.keys).await? };
        let scans = if self.scans.is_empty() { Vec::new() } else { self.reader.scan_each(&self.scans).await? };
        let values: Vec<_> = self.keys.into_iter().zip(values).collect();
        Ok(Answers { values: values.into_iter(), scans: scans.into_iter() })
    }
}

/// A position in a path.
pub struct Cursor {
    search: Option<Postings>,
    rest: Rest,
    /// The keys are those of rows, not of index entries.
    of_rows: bool,
    covering: Option<Covering>,
    /// The entries that the present step is to bring.
    count: usize,
    /// The keys or spans that it has added to the round.
    asked: usize,
}

enum Rest {
    Keys(std::vec::IntoIter<Bytes>),
    /// One after the other.
    Sequence(SpanQueue),
    /// In any order.
    Spans(VecDeque<Span>),
    Merge {
        runs: Vec<Run>,
        reverse: bool,
    },
}

/// One span of a merge.
struct Run {
    read: VecDeque<KeyValue>,
    rest: Option<Span>,
    /// Bytes of each key that do not count for the order.
    skipped: usize,
    /// Entries that were asked for last. It doubles, as the first rows may all lie in one span.
    asked: usize,
    /// Its rest is in the present round.
    is_asking: bool,
}

impl Cursor {
    /// If only the `first` entries are wanted, spans come one after the other, so that pages of a result follow each other.
    pub fn new(path: Path, covering: Option<Covering>, first: Option<usize>) -> Self {
        let of_rows = path.reads_rows();
        let run =
            |(span, skipped)| Run { read: VecDeque::new(), rest: Some(span), skipped, asked: 0, is_asking: false };
        let spans = path.spans.into_iter();
        let rest = match (path.merge, first) {
            (Some(merge), _) => {
                Rest::Merge { runs: spans.zip(merge.skipped).map(run).collect(), reverse: merge.reverse }
            }
            _ if path.names_keys => Rest::Keys(spans.map(|span| span.start).collect::<Vec<_>>().into_iter()),
            (_, Some(_)) if path.narrowed == 0 => Rest::Sequence(SpanQueue::new(spans, 1)),
            (_, Some(first)) => Rest::Sequence(SpanQueue::new(spans, SPECULATIVE_ENTRIES / first.max(1))),
            (_, None) => Rest::Spans(spans.collect()),
        };
        Self { search: path.search.map(|search| search.postings), rest, of_rows, covering, count: 0, asked: 0 }
    }

    /// Whether nothing is left.
    pub fn has_ended(&self) -> bool {
        self.search.is_none()
            && match &self.rest {
                Rest::Keys(keys) => keys.as_slice().is_empty(),
                Rest::Sequence(spans) => spans.is_empty(),
                Rest::Spans(spans) => spans.is_empty(),
                Rest::Merge { runs, .. } => runs.is_empty(),
            }
    }

    /// About `count` more entries, with a round of its own.
    pub async fn next(&mut self, reader: &SnapshotReader, count: usize) -> SqlResult<Vec<Entry>> {
        let mut round = Round::new(reader);
        self.ask(count, &mut round);
        Ok(self.take(&mut round.send().await?)?.entries)
    }

    /// Begins a step for about `count` more entries. [`Self::take`] ends it.
    pub fn ask(&mut self, count: usize, round: &mut Round<'_>) {
        if let Some(postings) = &mut self.search {
            let reads = postings.next_reads(round.reader.has_peers());
            if !reads.is_empty() {
                self.asked = reads.len();
                return round
                    .scans
                    .extend(reads.into_iter().map(|(span, count)| (span, options(count as usize, false))));
            }
            if let Some(keys) = self.search.take().and_then(Postings::finish) {
                (self.rest, self.of_rows) = (Rest::Keys(keys.into_iter()), true);
            }
        }
        let (count, before) = (count.max(1), round.lookups());
        match &mut self.rest {
            Rest::Keys(_) if self.of_rows => {}
            Rest::Keys(keys) => round.keys.extend(keys.take(count)),
            Rest::Sequence(spans) => round.scans.extend(spans.next_scans(options(count, false))),
            Rest::Spans(spans) => {
                let width = spans.len().min(SPANS_AT_ONCE_MAX);
                let each = options(count.div_ceil(width.max(1)).max(SPAN_ENTRIES_MIN.min(count)), false);
                round.scans.extend(spans.drain(..width).map(|span| (span, each)));
            }
            Rest::Merge { runs, reverse } => {
                // More than an even share, because each run that is used up takes another round.
                let share = (2 * count).div_ceil(runs.len().max(1)) + SPAN_ENTRIES_MIN;
                // Those that are running low come along with one that is used up.
                let is_due = runs.iter().any(|run| run.read.is_empty());
                for run in runs.iter_mut().filter(|run| is_due && run.read.len() < share.min(count)) {
                    let Some(span) = run.rest.take() else { continue };
                    (run.asked, run.is_asking) = (share.max(2 * run.asked).min(count), true);
                    round.scans.push((span, options(run.asked, *reverse)));
                }
            }
        }
        (self.count, self.asked) = (count, round.lookups() - before);
    }

    /// Takes its part of the answers.
    pub fn take(&mut self, answers: &mut Answers) -> SqlResult<Batch> {
        let asks_keys = self.search.is_none() && matches!(self.rest, Rest::Keys(_));
        let scans: Vec<kv::Batch> = answers.scans.by_ref().take(if asks_keys { 0 } else { self.asked }).collect();
        let keys_read = if asks_keys { self.asked } else { scans.iter().map(|(entries, _)| entries.len()).sum() };
        if let Some(postings) = &mut self.search {
            scans.into_iter().for_each(|(entries, rest)| postings.take(entries, rest));
            return Ok(Batch { entries: Vec::new(), keys_read });
        }
        let found: Vec<KeyValue> = match &mut self.rest {
            Rest::Keys(keys) if self.of_rows => {
                return Ok(Batch { entries: keys.take(self.count).map(|key| (key, None)).collect(), keys_read });
            }
            Rest::Keys(_) => {
                answers.values.by_ref().take(self.asked).filter_map(|(key, value)| Some((key, value?))).collect()
            }
            Rest::Sequence(spans) => spans.take(scans, self.count),
            Rest::Spans(spans) => {
                let (found, rests): (Vec<_>, Vec<_>) = scans.into_iter().unzip();
                rests.into_iter().flatten().rev().for_each(|rest| spans.push_front(rest));
                found.into_iter().flatten().collect()
            }
            Rest::Merge { runs, reverse } => {
                for (run, (entries, rest)) in runs.iter_mut().filter(|run| run.is_asking).zip(scans) {
                    run.read.extend(entries);
                    (run.rest, run.is_asking) = (rest, false);
                }
                merge(runs, self.count, *reverse)
            }
        };
        Ok(Batch { entries: found.into_iter().map(|found| self.entry(found)).collect::<SqlResult<_>>()?, keys_read })
    }

    fn entry(&self, (key, value): KeyValue) -> SqlResult<Entry> {
        if self.of_rows {
            return Ok((key, Some(value)));
        }
        let row = self.covering.as_ref().map(|covering| covering.row(&key, &value)).transpose()?;
        Ok((value, row.map(Bytes::from)))
    }
}

fn options(count: usize, reverse: bool) -> ScanOptions {
    ScanOptions { reverse, batch_rows: u32::try_from(count).unwrap_or(u32::MAX) }
}

impl Run {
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
