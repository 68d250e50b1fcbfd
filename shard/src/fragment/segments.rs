//! Reads a span through the columnar cache, one segment at a time, and builds the segments that it lacks.

use std::{
    ops::Bound::{Excluded, Included},
    sync::Arc,
};

use arrow::array::{ArrayRef, RecordBatch, UInt32Array};
use bytes::Bytes;
use fragment::{Encoded, FindValue, RowsBuilder, ScanColumn, Selection, from_arrow, from_datafusion, merge_rows};
use proto::after_prefix;
use sql_error::{SqlError, SqlResult};
use storage::Span;

use super::{above::Values, leaf::BATCH_BYTES, spans::failed};
use crate::{
    columnar::{Changes, ColumnarCache, Found, SEGMENT_ROWS, Segment, Ticket},
    mvcc::{Direction, ReadView},
};

/// What reading a segment takes.
pub(super) struct Segments<'a> {
    pub(super) cache: &'a ColumnarCache,
    pub(super) ticket: Ticket,
    pub(super) view: &'a ReadView,
    pub(super) find: FindValue<'a>,
    pub(super) columns: &'a [ScanColumn],
    pub(super) selection: &'a Selection,
}

/// The selected rows of a segment.
pub(super) struct Scanned {
    pub(super) batch: RecordBatch,
    /// Rows before the selection.
    pub(super) rows: usize,
    pub(super) was_cached: bool,
}

impl Segments<'_> {
    /// Reads a beginning of a span, under `overlay`. Answers where it ends, and its rows unless they must be read one by one.
    pub(super) fn read(&self, span: &Span, overlay: &Values) -> SqlResult<(Vec<u8>, Option<Scanned>)> {
        let found = self.cache.find(&span.start, self.ticket, self.view.ts());
        let clipped = |end: &Vec<u8>| {
            Span::new(span.start.clone(), if end.is_empty() { &span.end } else { end.min(&span.end) }.clone())
        };
        let cached = found
            .segment
            .as_ref()
            .filter(|(segment, _)| self.columns.iter().all(|column| segment.column(column).is_some()));
        let builds = found.may_build && if cached.is_some() { found.is_stale } else { self.cache.has_room() };
        if builds && let Some((segment, end)) = self.build(&found, span).filter(|(_, end)| span.start < *end) {
            let part = clipped(&end);
            let scanned = self.merge(&segment, &Changes::new(), overlay, &part)?;
            return Ok((part.end, scanned.map(|scanned| Scanned { was_cached: false, ..scanned })));
        }
        let part = clipped(&found.span.end);
        let scanned = cached.map(|(segment, changes)| self.merge(segment, changes, overlay, &part)).transpose()?;
        Ok((part.end, scanned.flatten()))
    }

    /// Builds and keeps the segment at the start of a span, with the columns that were there too. Answers it and its end.
    ///
    /// It reads more than the scan has asked for, so a failure is not the scan's: that finds its own by reading the rows.
    fn build(&self, found: &Found, span: &Span) -> Option<(Arc<Segment>, Vec<u8>)> {
        let built = match &found.segment {
            None => {
                self.encode(Span::new(span.start.clone(), found.span.end.clone().min(span.end.clone())), self.columns)
            }
            Some((old, changes)) => self.encode_again(&found.span, old, changes.is_empty()),
        };
        let Built { segment, span, newer } =
            built.inspect_err(|error| tracing::debug!(sqlstate = error.code(), "could not build a segment")).ok()?;
        let (segment, end) = (Arc::new(segment), span.end.clone());
        if let Some(newer) = newer {
            self.cache.insert(span, Arc::clone(&segment), newer, self.ticket);
        }
        Some((segment, end))
    }

    fn encode_again(&self, span: &Span, old: &Segment, is_unchanged: bool) -> SqlResult<Built> {
        let mut columns: Vec<ScanColumn> =
            self.columns.iter().filter(|column| old.column(column).is_none()).cloned().collect();
        let is_replaced = |old: &ScanColumn, new: &[ScanColumn]| new.iter().any(|new| new.id == old.id);
        if is_unchanged && !old.columns().any(|column| is_replaced(column, &columns)) {
            let mut built = self.encode(span.clone(), &columns)?;
            if built.segment.rows() == old.rows() {
                built.segment.extend(old);
                return Ok(built);
            }
        }
        let kept: Vec<ScanColumn> = old.columns().filter(|column| !is_replaced(column, &columns)).cloned().collect();
        columns.extend(kept);
        // A column that was dropped, or has another type now, may not decode any more.
        self.encode(span.clone(), &columns).or_else(|_| self.encode(span.clone(), self.columns))
    }

    /// Reads the first rows of a span from the snapshot.
    fn encode(&self, mut span: Span, columns: &[ScanColumn]) -> SqlResult<Built> {
        let mut cursor = self.view.scan(span.clone(), Direction::Forward).map_err(failed)?.noting_newer(SEGMENT_ROWS);
        let (mut builder, mut bytes) = (RowsBuilder::unnamed(columns, true, SEGMENT_ROWS), 0);
        while cursor.advance().map_err(failed)? {
            bytes += builder.push_expanding(cursor.key(), cursor.value(), self.find)?;
            if builder.rows() == SEGMENT_ROWS || bytes >= BATCH_BYTES {
                span.end = span.end.min(after_prefix(cursor.key()).into());
                break;
            }
        }
        Ok(Built {
            segment: Segment::new(self.view.ts(), columns, builder.finish()?),
            span,
            newer: cursor.into_newer(),
        })
    }

    /// Those of some changed rows that pass. Their numerics get the fixed width of a segment's, or kernels would have to parse all.
    fn select(&self, changed: RecordBatch) -> SqlResult<(UInt32Array, RecordBatch)> {
        let (_, arrays, rows) = changed.into_parts();
        let encoded = |(column, array): (&ScanColumn, ArrayRef)| {
            if array.data_type().is_binary() { Encoded::new(column.oid, array) } else { Encoded::transient(array) }
        };
        let columns: Vec<Encoded> = self.columns.iter().zip(arrays).map(encoded).collect();
        self.selection
            .apply(&columns.iter().collect::<Vec<_>>(), (0..rows as u32).collect())
            .map_err(|error| from_datafusion(&error))
    }

    /// A segment's rows within a span, as the changes and then the overlay leave them. `None` if these are too large for a batch.
    fn merge(&self, segment: &Segment, changes: &Changes, overlay: &Values, span: &Span) -> SqlResult<Option<Scanned>> {
        let bounds = (Included(&span.start[..]), Excluded(&span.end[..]));
        let changed = changes
            .range::<[u8], _>(bounds)
            .map(|(key, change)| (key, change.position, (change.ts <= self.view.ts()).then_some(&change.value)));
        let mut delta: Vec<_> =
            overlay.range::<[u8], _>(bounds).map(|(key, value)| (key, segment.position(key), Some(value))).collect();
        let is_overlaid = !delta.is_empty();
        delta.extend(changed);
        if is_overlaid {
            delta.sort_by_key(|(key, ..)| *key);
            delta.dedup_by_key(|(key, ..)| *key);
        }

        let (mut added, mut bytes) = (RowsBuilder::unnamed(self.columns, false, delta.len()), 0);
        let (mut rows, mut positions) = (Vec::with_capacity(segment.rows()), Vec::new());
        let mut next = segment.position(&span.start).0 as u32;
        for (key, (position, replaces), known) in delta {
            rows.extend(next..position as u32);
            next = position as u32 + u32::from(replaces);
            let looked_up = if known.is_none() { self.view.get(key).map_err(failed)? } else { None };
            if let Some(value) = known.unwrap_or(&looked_up) {
                bytes += added.push_expanding(key, value, self.find)?;
                positions.push(position as u32);
            }
            if bytes > BATCH_BYTES || positions.len() > SEGMENT_ROWS {
                return Ok(None);
            }
        }
        rows.extend(next..segment.position(&span.end).0 as u32);

        let scanned = rows.len() + positions.len();
        let columns: Option<Vec<_>> = self.columns.iter().map(|column| segment.column(column)).collect();
        let columns = columns.ok_or_else(|| SqlError::internal("a segment lacks a column"))?;
        let (rows, mut batch) = self.selection.apply(&columns, rows).map_err(|error| from_datafusion(&error))?;
        if !positions.is_empty() {
            let (passed, added) = self.select(added.finish()?)?;
            let before = |row: &u32| rows.values().partition_point(|kept| *kept < positions[*row as usize]);
            let positions: Vec<usize> = passed.values().iter().map(before).collect();
            batch = merge_rows(batch, &added, &positions).map_err(|error| from_arrow(&error))?;
        }
        Ok(Some(Scanned { batch, rows: scanned, was_cached: true }))
    }
}

struct Built {
    segment: Segment,
    span: Span,
    /// The keys with versions above it, unless they are too many to keep it.
    newer: Option<Vec<Bytes>>,
}
