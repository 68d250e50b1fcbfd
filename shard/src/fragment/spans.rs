//! Rows within spans of a shard: versions at the snapshot, under intents and the transaction's own writes.

use std::{
    collections::{HashMap, VecDeque},
    ops::Bound,
};

use bytes::Bytes;
use fragment::{FindValue, RowsBuilder};
use proto::{SqlError, SqlResult, SqlState, Timestamp, kv};
use storage::Span;

use super::{
    above::{Above, Values},
    out_of_line,
};
use crate::{
    intent_resolution::Standing,
    mvcc::{Direction, ReadView, VersionCursor},
};

/// Reads spans one after the other. A cursor is opened when its span's turn comes: there may be many spans of a row each.
pub(super) struct SpanReader {
    /// Once every span is ready: the replica may be cut, moved or removed while the fragment runs.
    view: Option<ReadView>,
    /// The transaction's buffered writes in all spans, and the values that these store out of line.
    own: Values,
    spans: VecDeque<ReadySpan>,
    open: Option<OpenSpan>,
    /// Key of the last row read.
    last: Vec<u8>,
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
        Self { view: None, own, spans: VecDeque::new(), open: None, last: Vec::new() }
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

    /// Sets what to read, once every span was added.
    pub(super) fn read_from(&mut self, view: ReadView) {
        self.view = Some(view);
    }

    /// Where reading goes on behind the last row.
    pub(super) fn resume(&self) -> Bytes {
        proto::after_prefix(&self.last)
    }

    /// Adds the next row to the builder. Answers its size, `None` at the end.
    pub(super) fn read_row(&mut self, builder: &mut RowsBuilder) -> SqlResult<Option<usize>> {
        let view = self.view.as_ref().ok_or_else(|| SqlError::internal("a leaf is read before it is ready"))?;
        let own = &self.own;
        let find = |key: &[u8]| out_of_line::find(view, own, key).map_err(|error| failed(&error));
        loop {
            if let Some(open) = &mut self.open
                && let Some(bytes) = open.read_row(builder, &find, &mut self.last)?
            {
                return Ok(Some(bytes));
            }
            let Some(next) = self.spans.pop_front() else { return Ok(None) };
            self.open = Some(OpenSpan::new(view, next).map_err(|error| failed(&error))?);
        }
    }
}

fn failed(error: &storage::Error) -> SqlError {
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
            let Some((key, value)) = self.above.next().map_err(|error| failed(&error))? else { return Ok(None) };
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
        self.more = self.cursor.advance().map_err(|error| failed(&error))?;
        Ok(())
    }
}

fn note(last: &mut Vec<u8>, key: &[u8]) {
    last.clear();
    last.extend_from_slice(key);
}
