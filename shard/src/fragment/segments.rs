//! Reads a span through the columnar cache, one segment at a time, and builds the segments that it lacks.

use std::{
    io,
    ops::Bound::{Excluded, Included},
    sync::Arc,
};

use arrow::array::{ArrayRef, RecordBatch, UInt32Array};
use bytes::Bytes;
use fragment::{
    BATCH_BYTES, Encoded, FindValue, RowsBuilder, ScanColumn, Selection, from_arrow, from_datafusion, merge_rows,
};
use proto::after_prefix;
use sql_error::SqlResult;
use storage::Span;

use super::{above::Values, spans::failed};
use crate::{
    columnar::{Changes, ColumnarCache, Found, SEGMENT_ROWS, Segment, Ticket},
    mvcc::{Direction, ReadView},
};

/// Columns that a pass over the rows decodes beside those that are asked for. Together they cost about as much as another pass.
const READ_AHEAD_MAX: usize = 16;

/// What reading a segment takes.
pub(super) struct Segments<'a> {
    pub(super) cache: &'a ColumnarCache,
    pub(super) ticket: Ticket,
    pub(super) view: &'a ReadView,
    pub(super) find: FindValue<'a>,
    pub(super) columns: &'a [ScanColumn],
    /// Others that later scans may want.
    pub(super) read_ahead: &'a [ScanColumn],
    /// The rows' keys follow the columns.
    pub(super) with_key: bool,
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
    pub(super) fn read(
        &self,
        span: &Span,
        overlay: &Values,
        selection: &Selection,
    ) -> SqlResult<(Vec<u8>, Option<Scanned>)> {
        let found = self.cache.find(&span.start, self.ticket, self.view.ts());
        let clipped = |end: &Vec<u8>| {
            Span::new(span.start.clone(), if end.is_empty() { &span.end } else { end.min(&span.end) }.clone())
        };
        let cached = found.segment.as_ref().filter(|(segment, _)| self.has_columns(segment));
        let builds = found.may_build && if cached.is_some() { found.is_stale } else { self.cache.has_room() };
        if builds && let Some((segment, end)) = self.build(&found, span).filter(|(_, end)| span.start < *end) {
            let part = clipped(&end);
            let scanned = self.merge(&segment, &Changes::new(), overlay, &part, selection)?;
            return Ok((part.end, scanned.map(|scanned| Scanned { was_cached: false, ..scanned })));
        }
        let part = clipped(&found.span.end);
        let scanned =
            cached.map(|(segment, changes)| self.merge(segment, changes, overlay, &part, selection)).transpose()?;
        Ok((part.end, scanned.flatten()))
    }

    /// Builds the segment at the start of a span unless it is there, and reads nothing of it. Answers its end, if it can go on.
    pub(super) fn warm(&self, span: &Span) -> Option<Vec<u8>> {
        let found = self.cache.find(&span.start, self.ticket, self.view.ts());
        if !found.may_build || found.segment.as_ref().is_some_and(|(segment, _)| self.has_columns(segment)) {
            return Some(found.span.end).filter(|end| !end.is_empty());
        }
        self.cache.has_room().then(|| self.build(&found, span))?.map(|(_, end)| end)
    }

    fn has_columns(&self, segment: &Segment) -> bool {
        self.columns.iter().all(|column| segment.column(column).is_some())
    }

    /// Builds and keeps the segment at the start of a span, with the columns that were there too. Answers it and its end.
    ///
    /// It reads more than the scan has asked for, so a failure is not the scan's: that finds its own by reading the rows.
    fn build(&self, found: &Found, span: &Span) -> Option<(Arc<Segment>, Vec<u8>)> {
        let missing = self.missing_columns(found.segment.as_ref().map(|(segment, _)| &**segment));
        let (whole, built) = match &found.segment {
            None => {
                let whole = Span::new(span.start.clone(), found.span.end.clone().min(span.end.clone()));
                (whole.clone(), self.encode(whole, &missing))
            }
            Some((old, changes)) => {
                (found.span.clone(), self.encode_again(&found.span, old, missing, changes.is_empty()))
            }
        };
        // Another column may not decode: it was dropped, has another type now, or is damaged.
        let built = built.or_else(|_| self.encode(whole, self.columns));
        let Built { segment, span, newer } =
            built.inspect_err(|error| tracing::debug!(sqlstate = error.code(), "could not build a segment")).ok()?;
        let (segment, end) = (Arc::new(segment), span.end.clone());
        if let Some(newer) = newer {
            self.cache.insert(span, Arc::clone(&segment), newer, self.ticket);
        }
        Some((segment, end))
    }

    /// The scan's columns that a segment lacks. If there are any, and files can take more, also some that are read ahead.
    fn missing_columns(&self, segment: Option<&Segment>) -> Vec<ScanColumn> {
        let lacks = |column: &&ScanColumn| segment.is_none_or(|segment| segment.column(column).is_none());
        let mut missing: Vec<ScanColumn> = self.columns.iter().filter(lacks).cloned().collect();
        if (segment.is_none() || !missing.is_empty()) && self.cache.has_room_in_files() {
            missing.extend(self.read_ahead.iter().filter(lacks).take(READ_AHEAD_MAX).cloned());
        }
        missing
    }

    /// A segment with some columns beside those of an old one.
    fn encode_again(
        &self,
        span: &Span,
        old: &Segment,
        mut columns: Vec<ScanColumn>,
        is_unchanged: bool,
    ) -> SqlResult<Built> {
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
        self.encode(span.clone(), &columns)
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
    fn select(&self, changed: RecordBatch, selection: &Selection) -> SqlResult<(UInt32Array, RecordBatch)> {
        let (_, arrays, rows) = changed.into_parts();
        let encoded = |(at, array): (usize, ArrayRef)| match self.columns.get(at) {
            Some(column) if array.data_type().is_binary() => Encoded::new(column.oid, array),
            _ => Encoded::transient(array),
        };
        let columns: Vec<Encoded> = arrays.into_iter().enumerate().map(encoded).collect();
        selection
            .apply(&columns.iter().collect::<Vec<_>>(), (0..rows as u32).collect())
            .map_err(|error| from_datafusion(&error))
    }

    /// Gets all that a merge needs of a segment's files.
    fn fetch<'d>(
        &self,
        segment: &Segment,
        changes: &'d Changes,
        overlay: &'d Values,
        span: &Span,
    ) -> io::Result<Fetched<'d>> {
        let bounds = (Included(&span.start[..]), Excluded(&span.end[..]));
        let (mut index, mut delta) = (segment.key_index(&self.cache.memory), Vec::new());
        for (key, value) in overlay.range::<[u8], _>(bounds) {
            delta.push((key, index.position(key)?, Some(value)));
        }
        let is_overlaid = !delta.is_empty();
        for (key, change) in changes.range::<[u8], _>(bounds) {
            let position = change.position.get().map_or_else(|| index.position(key), |known| Ok(*known))?;
            delta.push((
                key,
                *change.position.get_or_init(|| position),
                (change.ts <= self.view.ts()).then_some(&change.value),
            ));
        }
        if is_overlaid {
            delta.sort_by_key(|(key, ..)| *key);
            delta.dedup_by_key(|(key, ..)| *key);
        }
        let values = |column| segment.column(column).ok_or(io::ErrorKind::NotFound)?.values(&self.cache.memory);
        let keys = self.with_key.then(|| segment.keys(&self.cache.memory).map(Arc::new));
        let columns = self.columns.iter().map(values).chain(keys).collect::<io::Result<_>>()?;
        Ok(Fetched { columns, delta, first: index.position(&span.start)?.0, end: index.position(&span.end)?.0 })
    }

    /// A segment's rows within a span, as the changes and then the overlay leave them. `None` if these are too large for a batch, or
    /// the segment is lost.
    fn merge(
        &self,
        segment: &Segment,
        changes: &Changes,
        overlay: &Values,
        span: &Span,
        selection: &Selection,
    ) -> SqlResult<Option<Scanned>> {
        let Fetched { columns, delta, first, end } = match self.fetch(segment, changes, overlay, span) {
            Ok(fetched) => fetched,
            Err(error) => {
                // Files may be deleted at any time; any other failure points at the disk.
                match error.kind() {
                    io::ErrorKind::NotFound => tracing::debug!("a columnar segment's file is gone"),
                    _ => tracing::warn!(%error, "could not read a columnar segment, which the next scan builds again"),
                }
                self.cache.discard(&span.start);
                return Ok(None);
            }
        };
        let (mut added, mut bytes) = (RowsBuilder::unnamed(self.columns, self.with_key, delta.len()), 0);
        let (mut rows, mut positions) = (Vec::with_capacity(segment.rows()), Vec::new());
        let mut next = first as u32;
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
        rows.extend(next..end as u32);

        let scanned = rows.len() + positions.len();
        let columns: Vec<&Encoded> = columns.iter().map(Arc::as_ref).collect();
        let (rows, mut batch) = selection.apply(&columns, rows).map_err(|error| from_datafusion(&error))?;
        if !positions.is_empty() {
            let (passed, added) = self.select(added.finish()?, selection)?;
            let before = |row: &u32| rows.values().partition_point(|kept| *kept < positions[*row as usize]);
            let positions: Vec<usize> = passed.values().iter().map(before).collect();
            batch = merge_rows(batch, &added, &positions).map_err(|error| from_arrow(&error))?;
        }
        Ok(Some(Scanned { batch, rows: scanned, was_cached: true }))
    }
}

/// A key that differs from its segment, its position there, and its value unless that has to be looked up.
type Delta<'d> = (&'d Bytes, (usize, bool), Option<&'d Option<Bytes>>);

struct Fetched<'d> {
    columns: Vec<Arc<Encoded>>,
    delta: Vec<Delta<'d>>,
    /// The segment's rows within the span.
    first: usize,
    end: usize,
}

struct Built {
    segment: Segment,
    span: Span,
    /// The keys with versions above it, unless they are too many to keep it.
    newer: Option<Vec<Bytes>>,
}
