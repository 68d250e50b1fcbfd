//! Serving reads: Get and Scan.

use bytes::{Bytes, BytesMut};
use proto::{Timestamp, TxnId, kv};
use storage::Span;

use crate::{
    intent_resolution::{Acquaintances, Met, Overlay},
    mvcc,
    mvcc::{Direction, VersionCursor},
    range_cache::SHORT_ROWS_MAX,
    replica::{Failure, Replica, read_failure},
};

/// Rows and bytes of one scan answer when the request sets no lower bound.
pub(crate) const SCAN_ROWS_MAX: u32 = 4096;
pub(crate) const SCAN_BYTES_MAX: usize = 4 << 20;
/// Further rows that a sequential scan reads for the range cache, and the bytes at which it ends.
const AHEAD_ROWS: usize = 64;
const AHEAD_BYTES_MAX: usize = 64 << 10;

impl Replica {
    pub(crate) async fn get(&self, header: &kv::Header, get: kv::Get) -> Result<kv::GetResult, Failure> {
        let at = self.check(header, get.keys.iter())?;
        let txn = TxnId(header.txn);
        // One key's latest version is a consistent cut by itself; several need a timestamp.
        let versions = if let ([key], 0) = (get.keys.as_slice(), get.read_ts) {
            vec![self.read_newest(key, txn).await?]
        } else {
            let ts = if get.read_ts == 0 { self.fresh() } else { Timestamp(get.read_ts) };
            self.read_keys(&get.keys, ts, txn).await?
        };
        self.check_still(at)?;
        Ok(kv::GetResult { versions, deletions: Vec::new() })
    }

    async fn read_keys(&self, keys: &[Bytes], ts: Timestamp, txn: TxnId) -> Result<Vec<kv::Version>, Failure> {
        self.shared.latches.raise_timestamp_cache(ts);
        let mut versions = Vec::with_capacity(keys.len());
        for key in keys {
            self.wait_for_key(key, ts).await?;
            versions.push(self.read_key(key, ts, txn).await?);
        }
        Ok(versions)
    }

    async fn read_key(&self, key: &Bytes, ts: Timestamp, txn: TxnId) -> Result<kv::Version, Failure> {
        if let Some(intent) = self.intent(key)? {
            if intent.txn == txn.0 {
                return Ok(own_version(intent));
            }
            if let Met::Visible(commit_ts) = Box::pin(self.meet(key, &intent, ts)).await? {
                return Ok(committed_version(commit_ts, intent.value));
            }
        }
        pause::task("get: after the intent").await;
        self.read_version(key, ts)
    }

    /// What the versions alone say of a key.
    pub(crate) fn read_version(&self, key: &[u8], ts: Timestamp) -> Result<kv::Version, Failure> {
        let found = mvcc::read_at(self.engine(), key, ts).map_err(|error| read_failure(&error))?;
        Ok(found.map_or_else(kv::Version::default, |version| committed_version(version.commit_ts, version.value)))
    }

    /// The newest committed version or own intent of a key. Whoever has seen it takes no snapshot below it afterwards, and
    /// commits nothing below it.
    pub(crate) async fn read_newest(&self, key: &Bytes, txn: TxnId) -> Result<kv::Version, Failure> {
        let version = self.read_key(key, Timestamp::MAX, txn).await?;
        self.environment.reach(Timestamp(version.commit_ts)).await?;
        Ok(version)
    }

    /// Waits until nothing can still be committed at the key at or below `ts`.
    pub(crate) async fn wait_for_key(&self, key: &[u8], ts: Timestamp) -> Result<(), Failure> {
        self.wait_while(|| self.shared.latches.blocks_key(key, ts)).await
    }

    /// Waits until nothing in the span can still be committed at or below `ts`.
    pub(crate) async fn wait_for_span(&self, span: &kv::Span, ts: Timestamp) -> Result<(), Failure> {
        self.wait_while(|| self.shared.latches.blocks_span(span, ts)).await
    }

    /// Waits for writes under way. Who serves no more does not know what becomes of them.
    pub(crate) async fn wait_while(&self, is_blocked: impl Fn() -> bool) -> Result<(), Failure> {
        while is_blocked() {
            let changed = self.shared.latches.changed();
            if !self.has_begun() {
                return Err(self.not_leader());
            }
            if is_blocked() {
                changed.await;
            }
        }
        Ok(())
    }

    pub(crate) async fn scan(&self, header: &kv::Header, scan: kv::Scan) -> Result<kv::ScanResult, Failure> {
        let span = scan.span.clone().unwrap_or_default();
        let at = self.check_span(header, &span)?;
        let ts = if scan.read_ts == 0 { self.fresh() } else { Timestamp(scan.read_ts) };
        self.await_writers(&span, ts).await?;
        let (part, overlay) = self.first_part(&span, ts, TxnId(header.txn), Direction::of(scan.reverse)).await?;
        pause::task("scan: after the intents").await;
        let result = self.scan_versions(&scan, ts, &part, overlay)?;
        self.check_still(at)?;
        Ok(result)
    }

    /// Answers a scan from the versions in the first part of its span, and the intents that lie over them.
    pub(crate) fn scan_versions(
        &self,
        scan: &kv::Scan,
        ts: Timestamp,
        part: &kv::Span,
        overlay: Overlay,
    ) -> Result<kv::ScanResult, Failure> {
        let direction = Direction::of(scan.reverse);
        let mut rows = Rows::bounded(scan.max_rows, scan.max_bytes as usize);
        let is_short = (1..=SHORT_ROWS_MAX).contains(&scan.max_rows) && scan.max_bytes == 0 && part.start < part.end;
        let rest = if is_short && !scan.reverse && overlay.is_empty() {
            self.scan_cached(part, ts, &mut rows)
        } else {
            let cursor = self.shared.empty_spans.scan(inner_span(part), ts, direction);
            cursor.and_then(|mut cursor| rows.fill(&mut cursor, part, direction, overlay))
        };
        let rest = rest.map_err(|error| read_failure(&error))?;
        let span = scan.span.as_ref().unwrap_or(part);
        Ok(kv::ScanResult { rows: rows.rows, rest: left_of(span, part, rest, direction) })
    }

    /// A forward scan of versions through the range cache. Answers what is left of the span.
    fn scan_cached(&self, span: &kv::Span, ts: Timestamp, rows: &mut Rows) -> storage::Result<Option<kv::Span>> {
        let watch = match self.shared.range_cache.scan(span, ts, rows.rows_max) {
            Ok(cached) => {
                rows.rows = cached;
                return Ok(if rows.rows.len() < rows.rows_max { None } else { rows.rest(span, true) });
            }
            Err(watch) => watch,
        };
        let wanted = rows.rows_max;
        if watch.as_ref().is_some_and(|watch| watch.is_sequential) {
            (rows.rows_max, rows.bytes_max) = (wanted + AHEAD_ROWS, AHEAD_BYTES_MAX);
        }
        let mut cursor = self.shared.empty_spans.scan(inner_span(span), ts, Direction::Forward)?.noting_newer(0);
        let rest = rows.fill(&mut cursor, span, Direction::Forward, Overlay::new())?;
        if let Some(watch) = watch.filter(|_| cursor.into_newer().is_some()) {
            let read = kv::Span {
                start: span.start.clone(),
                end: rest.as_ref().map_or(&span.end, |rest| &rest.start).clone(),
            };
            self.shared.range_cache.keep_rows(&watch, &read, ts, &rows.rows);
        }
        rows.rows.truncate(wanted);
        Ok(if rows.rows.len() < wanted { rest } else { rows.rest(span, true) })
    }

    /// The part of a span, from where a scan begins, whose intents one look takes up, and what must be seen of them. A
    /// transaction may have written more than fits into memory, or more than anybody wants to pass over for a few rows.
    pub(crate) async fn first_part(
        &self,
        span: &kv::Span,
        ts: Timestamp,
        txn: TxnId,
        direction: Direction,
    ) -> Result<(kv::Span, Overlay), Failure> {
        let mut part = span.clone();
        if self.shared.intents.is_empty() {
            return Ok((part, Overlay::default()));
        }
        let mut met = Acquaintances::new(ts);
        loop {
            let (overlay, rest) = self.look(&part, txn, &mut met).await?;
            match rest {
                None => return Ok((part, overlay)),
                Some(rest) if direction == Direction::Forward => {
                    return Ok((kv::Span { start: part.start, end: rest.start }, overlay));
                }
                Some(rest) => part = rest,
            }
        }
    }
}

/// Bytes that keys, or values, of an answer have in one piece of memory. Whoever keeps one of them keeps the piece.
const PIECE_BYTES_MAX: usize = 32 << 10;

/// Collects the rows of one answer.
pub(crate) struct Rows {
    pub(crate) rows: Vec<kv::KeyValue>,
    pub(crate) bytes: usize,
    /// Room for the next key and the next value.
    room: [BytesMut; 2],
    rows_max: usize,
    bytes_max: usize,
}

impl Rows {
    /// None yet, and no more than a request wants; 0 is no bound of its own.
    pub(crate) fn bounded(max_rows: u32, max_bytes: usize) -> Self {
        let rows_max = if max_rows == 0 { SCAN_ROWS_MAX } else { max_rows.min(SCAN_ROWS_MAX) } as usize;
        let bytes_max = if max_bytes == 0 { SCAN_BYTES_MAX } else { SCAN_BYTES_MAX.min(max_bytes) };
        Self { rows: Vec::new(), bytes: 0, room: Default::default(), rows_max, bytes_max }
    }

    /// Reads until the span or the answer is full; answers what is left of the span.
    pub(crate) fn fill(
        &mut self,
        cursor: &mut VersionCursor,
        span: &kv::Span,
        direction: Direction,
        mut overlay: Overlay,
    ) -> storage::Result<Option<kv::Span>> {
        let forward = direction == Direction::Forward;
        if !forward {
            overlay.reverse();
        }
        let mut overlay = overlay.into_iter().peekable();
        let mut more = cursor.advance()?;
        loop {
            let overlaid = overlay.peek().map(|(key, ..)| key.clone());
            let from_overlay = match (&overlaid, more) {
                (None, false) => return Ok(None),
                (Some(_), false) => true,
                (None, true) => false,
                (Some(key), true) if forward => key[..] <= *cursor.key(),
                (Some(key), true) => key[..] >= *cursor.key(),
            };
            let same = more && overlaid.as_ref().is_some_and(|key| key[..] == *cursor.key());
            if from_overlay {
                let (key, commit_ts, value) = overlay.next().expect("it was just peeked");
                if let Some(value) = value {
                    self.push(key, value, commit_ts);
                }
            } else {
                let key = self.copied(0, cursor.key());
                let is_large = cursor.value().len() >= PIECE_BYTES_MAX;
                let value = if is_large { Bytes::from(cursor.detach_value()) } else { self.copied(1, cursor.value()) };
                self.push(key, value, cursor.commit_ts());
            }
            // Before the cursor moves on: the next row may be large, or far away.
            if self.rows.len() >= self.rows_max || self.bytes >= self.bytes_max {
                return Ok(self.rest(span, forward));
            }
            if !from_overlay || same {
                more = cursor.advance()?;
            }
        }
    }

    /// Copies a key or a value to where there is room. A piece is as large as what is there already, so few rows take little.
    fn copied(&mut self, room: usize, bytes: &[u8]) -> Bytes {
        let piece = &mut self.room[room];
        if piece.capacity() < bytes.len() {
            *piece = BytesMut::with_capacity(bytes.len().max(self.bytes.min(PIECE_BYTES_MAX)));
        }
        piece.extend_from_slice(bytes);
        piece.split().freeze()
    }

    fn push(&mut self, key: Bytes, value: Bytes, commit_ts: Timestamp) {
        self.bytes += key.len() + value.len();
        self.rows.push(kv::KeyValue { key, value, commit_ts: commit_ts.0 });
    }

    fn rest(&self, span: &kv::Span, forward: bool) -> Option<kv::Span> {
        let last = &self.rows.last()?.key;
        if forward {
            let start = proto::after_prefix(last);
            (!start.is_empty() && (span.end.is_empty() || start < span.end))
                .then(|| kv::Span { start, end: span.end.clone() })
        } else {
            Some(kv::Span { start: span.start.clone(), end: last.clone() })
        }
    }
}

/// What is left of a span of which a part was read up to `rest`.
pub(crate) fn left_of(
    span: &kv::Span,
    part: &kv::Span,
    rest: Option<kv::Span>,
    direction: Direction,
) -> Option<kv::Span> {
    let left = match direction {
        Direction::Forward => {
            kv::Span { start: rest.map_or_else(|| part.end.clone(), |rest| rest.start), end: span.end.clone() }
        }
        Direction::Reverse => {
            kv::Span { start: span.start.clone(), end: rest.map_or_else(|| part.start.clone(), |rest| rest.end) }
        }
    };
    // The end of the key space is no key to go on from.
    let all = match direction {
        Direction::Forward => left.start == span.end,
        Direction::Reverse => left.end == span.start,
    };
    (!all).then_some(left)
}

pub(crate) fn inner_span(span: &kv::Span) -> Span {
    Span::new(span.start.to_vec(), span.end.to_vec())
}

pub(crate) fn own_version(intent: kv::Intent) -> kv::Version {
    committed_version(Timestamp::ZERO, intent.value)
}

pub(crate) fn committed_version(commit_ts: Timestamp, value: Option<Bytes>) -> kv::Version {
    kv::Version { present: value.is_some(), value: value.unwrap_or_default(), commit_ts: commit_ts.0 }
}
