//! Range reads of a transaction, in batches, with the own writes laid over them.

use bytes::Bytes;
use proto::kv::{self, request, response};
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::mpsc,
};

use crate::{
    Attempts, Client, OwnWrites, Result, SPANS_AT_ONCE_MAX, SnapshotPin, SpanQueue, Txn,
    as_of::ReadAt,
    client::{Routed, unexpected},
    scan_spans::fetch_each,
};

/// Batches that are read ahead of their reader.
const AHEAD_BATCHES_MAX: usize = 8;

/// How a span is scanned.
#[derive(Clone, Copy, Debug, Default)]
pub struct ScanOptions {
    /// From the end to the start.
    pub reverse: bool,
    /// Rows in one batch; 0 leaves it to the shard.
    pub batch_rows: u32,
}

/// A scan in progress. It holds no lock and no resource at a shard.
#[derive(Debug)]
pub struct Scanner {
    /// What is left.
    rest: SpanQueue,
    options: ScanOptions,
    pub(crate) read_ts: u64,
    /// Of a snapshot that is not the transaction's.
    _pin: Option<SnapshotPin>,
    /// The batches of a thread that has taken over what was left.
    ahead: Option<mpsc::Receiver<Result<Option<Vec<KeyValue>>>>>,
}

impl Scanner {
    /// A scan at a snapshot that somebody else keeps pinned. What it reads is not validated for SERIALIZABLE.
    pub fn at(snapshot: proto::Timestamp, spans: Vec<kv::Span>) -> Self {
        let (rest, options) = (SpanQueue::new(spans, SPANS_AT_ONCE_MAX), ScanOptions::default());
        Self { rest, options, read_ts: snapshot.0, _pin: None, ahead: None }
    }

    /// Goes on with other parts of its spans than those that are left.
    pub fn replace_rest(&mut self, spans: Vec<kv::Span>) {
        (self.rest, self.ahead) = (SpanQueue::new(spans, SPANS_AT_ONCE_MAX), None);
    }

    async fn fetch(&mut self, client: &Client, view: (ReadAt, &OwnWrites)) -> Result<Option<Vec<KeyValue>>> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let scans: Vec<_> = self.rest.next_scans(self.options).collect();
        let answers = fetch_each(client, view, &scans).await?;
        let enough = if self.options.batch_rows == 0 { usize::MAX } else { self.options.batch_rows as usize };
        Ok(Some(self.rest.take(answers, enough)))
    }

    /// The snapshot that it reads.
    pub fn timestamp(&self) -> proto::Timestamp {
        proto::Timestamp(self.read_ts)
    }
}

/// A row of a scan.
pub type KeyValue = (Bytes, Bytes);

impl Txn {
    /// Starts a scan of `[start, end)` at the statement's snapshot.
    #[boxed::future]
    pub async fn scan(&mut self, start: Bytes, end: Bytes, options: ScanOptions) -> Result<Scanner> {
        self.scan_spans([kv::Span { start, end }], options).await
    }

    /// The same for several spans, one after the other.
    pub async fn scan_spans(
        &mut self,
        spans: impl IntoIterator<Item = kv::Span>,
        options: ScanOptions,
    ) -> Result<Scanner> {
        let read_ts = self.snapshot().await?.0;
        Ok(Scanner { rest: self.noted(spans), options, read_ts, _pin: None, ahead: None })
    }

    fn noted(&mut self, spans: impl IntoIterator<Item = kv::Span>) -> SpanQueue {
        SpanQueue::new(spans.into_iter().inspect(|span| self.note_read(span.clone())), SPANS_AT_ONCE_MAX)
    }

    /// Starts a scan of what is committed now in spans, one after the other, whatever the transaction's snapshot: for
    /// constraints, which count all rows.
    pub async fn scan_newest(&mut self, spans: impl IntoIterator<Item = kv::Span>) -> Result<Scanner> {
        self.snapshot_if_validated().await?;
        let pin = self.pin(self.client.timestamp().await?);
        let rest = self.noted(spans);
        Ok(Scanner { rest, options: ScanOptions::default(), read_ts: pin.timestamp().0, _pin: Some(pin), ahead: None })
    }

    /// The same for one span from its end on, a few rows at a time.
    #[boxed::future]
    pub async fn scan_newest_backwards(&mut self, span: kv::Span, batch_rows: u32) -> Result<Scanner> {
        let scanner = self.scan_newest([span]).await?;
        Ok(Scanner { options: ScanOptions { reverse: true, batch_rows }, ..scanner })
    }

    /// The next batch of a scan, own writes included; `None` at the end. A batch may be empty.
    pub async fn next_batch(&self, scanner: &mut Scanner) -> Result<Option<Vec<KeyValue>>> {
        match &mut scanner.ahead {
            Some(ahead) => {
                ahead.recv().await.ok_or_else(|| crate::Error::Internal("a scan has panicked".to_owned()))?
            }
            None => scanner.fetch(&self.client, (self.read_at(scanner.read_ts), self.buffer.writes())).await,
        }
    }

    /// Has another thread read the rest of a scan ahead, if the process has threads. The transaction must write nothing there
    /// meanwhile. A task would not do: it runs on the worker that wakes it, which is the reader's.
    pub fn read_ahead(&self, scanner: &mut Scanner) {
        let runtime = Handle::current();
        if scanner.rest.is_empty() || runtime.runtime_flavor() != RuntimeFlavor::MultiThread {
            return;
        }
        // Its buffered writes may become intents meanwhile.
        let at = ReadAt { txn: self.id, ..self.read_at(scanner.read_ts) };
        let (client, own, (batches, ahead)) =
            (self.client.clone(), self.own_writes(), mpsc::channel(AHEAD_BATCHES_MAX));
        let rest = std::mem::replace(&mut scanner.rest, SpanQueue::new([], 1));
        let mut taken = Scanner { rest, _pin: None, ahead: None, ..*scanner };
        scanner.ahead = Some(ahead);
        let reading = async move {
            while let Ok(place) = batches.reserve().await {
                tokio::select! {
                    batch = taken.fetch(&client, (at, &own)) => place.send(batch),
                    () = batches.closed() => {}
                }
            }
        };
        tokio::task::spawn_blocking(move || runtime.block_on(reading));
    }

    /// The first rows of a span at the statement's snapshot, own writes included, and what is left of the span.
    #[boxed::future]
    pub async fn scan_part(&mut self, span: kv::Span, batch_rows: u32) -> Result<Batch> {
        let read_ts = self.snapshot().await?.0;
        self.note_read(span.clone());
        let (at, own) = (self.read_at(read_ts), self.buffer.writes());
        fetch_with_own(&self.client, (at, own), &span, ScanOptions { reverse: false, batch_rows }).await
    }

    /// Every row of a span; for spans known to be small.
    #[boxed::future]
    pub async fn scan_all(&mut self, start: Bytes, end: Bytes) -> Result<Vec<KeyValue>> {
        let mut scanner = self.scan(start, end, ScanOptions::default()).await?;
        let mut rows = Vec::new();
        while let Some(batch) = self.next_batch(&mut scanner).await? {
            rows.extend(batch);
        }
        Ok(rows)
    }
}

/// The first rows of a span with own writes laid over them, and what is left of the span.
pub(crate) async fn fetch_with_own(
    client: &Client,
    (at, own): (ReadAt, &OwnWrites),
    span: &kv::Span,
    options: ScanOptions,
) -> Result<Batch> {
    let reverse = options.reverse;
    let part = first_part(span, own, options);
    let (rows, rest) = fetch_batch(client, at, &part, options).await?;
    Ok(with_own((rows, rest_of(span, &part, rest, reverse)), own, span, reverse))
}

/// Lays own writes over the first rows of a span.
pub(crate) fn with_own((rows, rest): Batch, own: &OwnWrites, span: &kv::Span, reverse: bool) -> Batch {
    if own.is_empty() {
        return (rows, rest);
    }
    let covered = covered(span, rest.as_ref(), reverse);
    let own = own.range(&covered.start, &covered.end);
    (if reverse { merge(rows, own.rev(), reverse) } else { merge(rows, own, reverse) }, rest)
}

/// The first part of a span, in the scan's direction, with at most a batch of own rows: a scan that needs few rows must not copy
/// all that its transaction has written.
pub(crate) fn first_part(span: &kv::Span, own: &OwnWrites, options: ScanOptions) -> kv::Span {
    let mut keys = own.range(&span.start, &span.end).filter(|(_, value)| value.is_some()).map(|(key, _)| key);
    let mut part = span.clone();
    match (options.batch_rows as usize, options.reverse) {
        (0, _) => {}
        (rows, true) => part.start = keys.nth_back(rows - 1).unwrap_or(&span.start).clone(),
        (rows, false) => part.end = keys.nth(rows).unwrap_or(&span.end).clone(),
    }
    part
}

fn merge<'a>(
    rows: Vec<KeyValue>,
    own: impl Iterator<Item = (&'a Bytes, &'a Option<Bytes>)>,
    reverse: bool,
) -> Vec<KeyValue> {
    let mut own = own.peekable();
    if own.peek().is_none() {
        return rows;
    }
    let before = |a: &Bytes, b: &Bytes| if reverse { a > b } else { a < b };
    let mut merged = Vec::with_capacity(rows.len());
    for (key, value) in rows {
        while let Some((own_key, own_value)) = own.next_if(|(own_key, _)| before(own_key, &key)) {
            merged.extend(own_value.clone().map(|value| (own_key.clone(), value)));
        }
        match own.next_if(|(own_key, _)| **own_key == key) {
            Some((_, own_value)) => merged.extend(own_value.clone().map(|value| (key, value))),
            None => merged.push((key, value)),
        }
    }
    merged.extend(own.filter_map(|(key, value)| Some((key.clone(), value.clone()?))));
    merged
}

/// The part of `span` that an answer with this rest has covered.
pub(crate) fn covered(span: &kv::Span, rest: Option<&kv::Span>, reverse: bool) -> kv::Span {
    match rest {
        None => span.clone(),
        Some(rest) if reverse => kv::Span { start: rest.end.clone(), end: span.end.clone() },
        Some(rest) => kv::Span { start: span.start.clone(), end: rest.start.clone() },
    }
}

/// The first rows of a span and what is left of it, following ranges as they move.
async fn fetch_batch(client: &Client, at: ReadAt, span: &kv::Span, options: ScanOptions) -> Result<Batch> {
    let mut attempts = Attempts::default();
    loop {
        client.check_snapshot(at.ts)?;
        match fetch(client, at, span, options).await? {
            Routed::Done(answer) => return Ok(answer),
            Routed::Stale(reason) => client.reroute(&mut attempts, reason).await?,
        }
    }
}

/// The first rows of a span, and what is left of it.
pub type Batch = (Vec<KeyValue>, Option<kv::Span>);

async fn fetch(client: &Client, at: ReadAt, span: &kv::Span, options: ScanOptions) -> Result<Routed<Batch>> {
    let reverse = options.reverse;
    let route = client.ranges().first_route(span, reverse).clone();
    let Some(part) = route.clip(span) else { return Ok(Routed::Done((Vec::new(), None))) };
    let scan =
        kv::Scan { span: Some(part.clone()), read_ts: at.ts, reverse, max_rows: options.batch_rows, max_bytes: 0 };
    match client.send_read(&route, at, request::Body::Scan(scan)).await? {
        Routed::Done(response::Body::Scan(result)) => {
            let rows = result.rows.into_iter().map(|row| (row.key, row.value)).collect();
            Ok(Routed::Done((rows, rest_of(span, &part, result.rest, reverse))))
        }
        Routed::Done(_) => Err(unexpected("Scan")),
        Routed::Stale(reason) => Ok(Routed::Stale(reason)),
    }
}

/// What is left of `span` once `part` was scanned up to the shard's own `rest`.
pub(crate) fn rest_of(span: &kv::Span, part: &kv::Span, rest: Option<kv::Span>, reverse: bool) -> Option<kv::Span> {
    if reverse {
        let end = rest.map_or_else(|| part.start.clone(), |rest| rest.end);
        (end > span.start).then(|| kv::Span { start: span.start.clone(), end })
    } else {
        let start = rest.map_or_else(|| part.end.clone(), |rest| rest.start);
        let done = start.is_empty() || (!span.end.is_empty() && start >= span.end);
        (!done).then(|| kv::Span { start, end: span.end.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(keys: &[&'static str]) -> Vec<KeyValue> {
        keys.iter().map(|key| (Bytes::from(*key), Bytes::from("old"))).collect()
    }

    #[test]
    fn own_writes_replace_add_and_hide_rows() {
        let put = Some(Bytes::from("new"));
        let own = [
            (Bytes::from("a"), put.clone()),
            (Bytes::from("b"), None),
            (Bytes::from("c"), put.clone()),
            (Bytes::from("z"), put),
        ];
        let forward = merge(rows(&["b", "c", "d"]), own.iter().map(|(k, v)| (k, v)), false);
        let shown: Vec<_> = forward.iter().map(|(k, v)| (k.clone(), v.clone())).collect();
        let expected: Vec<KeyValue> = [("a", "new"), ("c", "new"), ("d", "old"), ("z", "new")]
            .iter()
            .map(|(k, v)| (Bytes::from(*k), Bytes::from(*v)))
            .collect();
        assert_eq!(shown, expected);
        let mut backward = merge(rows(&["d", "c", "b"]), own.iter().rev().map(|(k, v)| (k, v)), true);
        backward.reverse();
        assert_eq!(backward, expected);
    }

    #[test]
    fn a_scan_goes_on_in_the_next_shard() {
        let span = |start: &'static str, end: &'static str| kv::Span { start: start.into(), end: end.into() };
        assert_eq!(rest_of(&span("a", "z"), &span("a", "m"), None, false), Some(span("m", "z")));
        assert_eq!(rest_of(&span("a", "z"), &span("a", "m"), Some(span("c", "m")), false), Some(span("c", "z")));
        assert_eq!(rest_of(&span("a", "z"), &span("m", "z"), None, false), None);
        assert_eq!(rest_of(&span("a", ""), &span("m", ""), None, false), None);
        assert_eq!(rest_of(&span("a", "z"), &span("m", "z"), None, true), Some(span("a", "m")));
        assert_eq!(rest_of(&span("a", "z"), &span("a", "m"), None, true), None);
    }
}
