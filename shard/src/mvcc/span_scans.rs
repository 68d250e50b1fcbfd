//! Scans of many spans, one after the other. Opening a cursor of the engine costs more than reading a short span, so they share one.

use std::sync::Arc;

use proto::Timestamp;
use storage::{Result, Span};

use super::{Direction, EmptySpans, GapFinder, VersionCursor};

pub(crate) struct SpanScans<'c> {
    cache: &'c Arc<EmptySpans>,
    /// The bounds of the shared cursor. `None` where tombstones are known to lie within them: the engine would step over those
    /// between two spans, so each span gets a cursor of its own.
    hull: Option<Span>,
    ts: Timestamp,
    direction: Direction,
    cursor: Option<VersionCursor>,
}

impl<'c> SpanScans<'c> {
    /// For spans within `hull`.
    pub(crate) fn new(cache: &'c Arc<EmptySpans>, hull: Span, ts: Timestamp, direction: Direction) -> Self {
        let hull = Some(hull).filter(|hull| !cache.has_within(hull, ts));
        Self { cache, hull, ts, direction, cursor: None }
    }

    /// Whether the cursor shows without a move that a span has no versions.
    pub(crate) fn has_passed(&self, start: &[u8], end: &[u8]) -> bool {
        self.hull.is_some() && self.cursor.as_ref().is_some_and(|cursor| cursor.has_passed(start, end))
    }

    /// Starts the scan of a span. It is cheapest if that lies behind the one before.
    pub(crate) fn start(&mut self, span: Span) -> Result<&mut VersionCursor> {
        let Some(hull) = &self.hull else {
            return Ok(self.cursor.insert(self.cache.scan(span, self.ts, self.direction)?));
        };
        let cursor = match &mut self.cursor {
            Some(cursor) => cursor,
            none => none.insert(VersionCursor::unpositioned(self.cache.engine(), hull, self.ts, self.direction)?),
        };
        cursor.restart(span.clone(), GapFinder::new(Arc::clone(self.cache), span, self.direction))?;
        Ok(cursor)
    }
}
