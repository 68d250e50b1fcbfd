//! Rows within spans of a shard: versions at the snapshot, under intents and the transaction's own writes.

use std::{
    collections::{HashMap, VecDeque},
    ops::Bound,
    sync::Arc,
};

use bytes::Bytes;
use fragment::{FindValue, RowsBuilder, ScanColumn, Selection};
use proto::{Timestamp, kv};
use sql_error::{SqlError, SqlResult, SqlState};
use storage::Span;

use super::{
    above::{Above, Values},
    out_of_line,
    segments::{Scanned, Segments},
};
use crate::{
    columnar::{ColumnarCache, Ticket},
    intent_resolution::Standing,
    mvcc::{Direction, ReadView, VersionCursor},
};

/// Reads spans one after the other. A cursor is opened when its span's turn comes: there may be many spans of a row each.
pub(super) struct SpanReader {
    /// Once every span is ready: the replica may be split, moved or removed while the fragment runs.
    view: Option<ReadView>,
    /// The transaction's buffered writes in all spans, and the values that these store out of line.
    own: Values,
    spans: VecDeque<ReadySpan>,
    open: Option<OpenSpan>,
    /// Key of the last row read.
    last: Vec<u8>,
    /// The end of the last segment read, unless a row was read since.
    segment_end: Option<Bytes>,
    columnar: Option<(Arc<ColumnarCache>, Ticket)>,
    /// Readers of further shards, which take its place in turn.
    further: VecDeque<Self>,
}

/// A span in which nothing at or below the snapshot can be committed any more.
struct ReadySpan {
    span: Span,
    overlay: Values,
    /// Transactions whose intents are read from the storage.
    writers: HashMap<u64, Timestamp>,
}

struct OpenSpan {
    cursor: VersionCursor,
    /// Whether the cursor stands on a row.
    more: bool,
    above: Above,
}

impl std::fmt::Debug for SpanReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SpanReader").field("spans", &self.spans.len()).finish_non_exhaustive()
    }
}

impl SpanReader {
    pub(super) fn new(own: &[kv::Write]) -> Self {
        let own = own.iter().map(|write| (write.key.clone(), write.value.clone())).collect();
        Self {
            view: None,
            own,
            spans: VecDeque::new(),
            open: None,
            last: Vec::new(),
            segment_end: None,
            columnar: None,
            further: VecDeque::new(),
        }
    }

    /// Adds a span that is ready to be read, with what stands there of intents.
    pub(super) fn add(&mut self, span: &kv::Span, intents: Standing) {
        let (values, writers) = match intents {
            Standing::Values(values) => (values, HashMap::new()),
            Standing::Transactions(writers) => (Vec::new(), writers),
        };
        let mut overlay: Values = values.into_iter().map(|(key, _, value)| (key, value)).collect();
        let end = if span.end.is_empty() { Bound::Unbounded } else { Bound::Excluded(&span.end) };
        if span.end.is_empty() || span.start < span.end {
            let own = self.own.range::<Bytes, _>((Bound::Included(&span.start), end));
            overlay.extend(own.map(|(key, value)| (key.clone(), value.clone())));
        }
        self.spans.push_back(ReadySpan { span: Span::new(span.start.to_vec(), span.end.to_vec()), overlay, writers });
    }

    /// Has it use the columnar cache. To be called before the view is taken.
    pub(super) fn read_through(&mut self, cache: &Arc<ColumnarCache>, spans: &[(Vec<u8>, Vec<u8>)]) {
        self.columnar = Some((Arc::clone(cache), cache.track(spans)));
    }

    /// Sets what to read, once every span was added.
    pub(super) fn read_from(&mut self, view: ReadView) {
        self.view = Some(view);
    }

    pub(super) fn followed_by(mut self, next: Self) -> Self {
        self.further.push_back(next);
        self
    }

    fn pass_ended_shard(&mut self) {
        if let Some(next) = self.further.pop_front_if(|_| self.open.is_none() && self.spans.is_empty()) {
            (self.view, self.spans, self.columnar) = (next.view, next.spans, next.columnar);
        }
    }

    /// Where reading goes on behind the last row.
    pub(super) fn resume(&self) -> Bytes {
        self.segment_end.clone().unwrap_or_else(|| proto::after_prefix(&self.last))
    }

    pub(super) fn has_ended(&self) -> bool {
        self.open.is_none() && self.spans.is_empty() && self.further.is_empty()
    }

    /// The next rows from the columnar cache. `None` if [`Self::read_row`] has to read some first.
    pub(super) fn read_segment(
        &mut self,
        (columns, read_ahead): (&[ScanColumn], &[ScanColumn]),
        with_key: bool,
        selection: &Selection,
    ) -> SqlResult<Option<Scanned>> {
        self.pass_ended_shard();
        let (Some((cache, ticket)), Some(view), None) = (&self.columnar, &self.view, &self.open) else {
            return Ok(None);
        };
        let Some(mut next) = self.spans.pop_front() else { return Ok(None) };
        if next.writers.is_empty() && next.span.start < next.span.end {
            let find = |key: &[u8]| out_of_line::find(view, &self.own, key).map_err(failed);
            let segments = Segments { cache, ticket: *ticket, view, find: &find, columns, read_ahead, with_key };
            let (end, scanned) = segments.read(&next.span, &next.overlay, selection)?;
            if end < next.span.end {
                let overlay = next.overlay.split_off(&end[..]);
                let span = Span::new(end.clone(), std::mem::replace(&mut next.span.end, end));
                self.spans.push_front(ReadySpan { span, overlay, writers: HashMap::new() });
            }
            if scanned.is_some() {
                self.segment_end = Some(next.span.end.into());
                return Ok(scanned);
            }
        }
        self.open = Some(OpenSpan::new(view, next).map_err(failed)?);
        Ok(None)
    }

    /// Adds the next row to the builder. Answers its size, `None` at the end, or where a segment or another shard may follow.
    pub(super) fn read_row(&mut self, builder: &mut RowsBuilder) -> SqlResult<Option<usize>> {
        let view = self.view.as_ref().ok_or_else(|| SqlError::internal("a leaf is read before it is ready"))?;
        let own = &self.own;
        let find = |key: &[u8]| out_of_line::find(view, own, key).map_err(failed);
        loop {
            if let Some(open) = &mut self.open
                && let Some(bytes) = open.read_row(builder, &find, &mut self.last)?
            {
                self.segment_end = None;
                return Ok(Some(bytes));
            }
            self.open = None;
            let Some(next) = self.spans.pop_front_if(|_| self.columnar.is_none()) else { return Ok(None) };
            self.open = Some(OpenSpan::new(view, next).map_err(failed)?);
        }
    }
}

pub(super) fn failed(error: storage::Error) -> SqlError {
    let state = SqlState::from_code(error.sqlstate()).unwrap_or(SqlState::IoError);
    SqlError::new(state, error.to_string())
}

impl OpenSpan {
    fn new(view: &ReadView, ready: ReadySpan) -> storage::Result<Self> {
        let above = Above::open(view.snapshot(), &ready.span, ready.writers, ready.overlay)?;
        let mut cursor = view.scan(ready.span, Direction::Forward)?;
        let more = cursor.advance()?;
        Ok(Self { cursor, more, above })
    }

    fn read_row(
        &mut self,
        builder: &mut RowsBuilder,
        find: FindValue<'_>,
        last: &mut Vec<u8>,
    ) -> SqlResult<Option<usize>> {
        loop {
            let is_above = match (self.above.key(), self.more) {
                (None, false) => return Ok(None),
                (None, true) => false,
                (Some(_), false) => true,
                (Some(key), true) => key[..] <= *self.cursor.key(),
            };
            if !is_above {
                let (key, value) = (self.cursor.key(), self.cursor.value());
                let bytes = builder.push_expanding(key, value, find)?;
                note(last, key);
                self.advance()?;
                return Ok(Some(bytes));
            }
            let Some((key, value)) = self.above.next().map_err(failed)? else { return Ok(None) };
            if self.more && key[..] == *self.cursor.key() {
                self.advance()?;
            }
            if let Some(value) = value {
                let bytes = builder.push_expanding(&key, &value, find)?;
                note(last, &key);
                return Ok(Some(bytes));
            }
        }
    }

    fn advance(&mut self) -> SqlResult<()> {
        self.more = self.cursor.advance().map_err(failed)?;
        Ok(())
    }
}

fn note(last: &mut Vec<u8>, key: &[u8]) {
    last.clear();
    last.extend_from_slice(key);
}
