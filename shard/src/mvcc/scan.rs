//! Range reads of versions: one value for each key that has one at a timestamp.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use proto::Timestamp;
use storage::{Cf, Cursor, Engine, Result, Snapshot, Span};

use super::{
    empty_spans::is_before,
    gaps::GapFinder,
    key::{decode_version, split_version, version_key},
    read::damaged,
};

/// Versions of a key that are stepped over before the next key is sought instead.
const STEPS_BEFORE_SEEK: usize = 8;

/// Which way a scan goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// From the start of the span.
    Forward,
    /// From the end of the span.
    Reverse,
}

impl Direction {
    pub(crate) fn of(is_reverse: bool) -> Self {
        if is_reverse { Self::Reverse } else { Self::Forward }
    }
}

/// A scan at a timestamp. It sees the state of its creation; a reader makes sure beforehand that nothing at or below
/// its timestamp can appear later.
pub struct VersionCursor {
    cursor: Box<dyn Cursor>,
    ts: Timestamp,
    direction: Direction,
    /// Whether the inner cursor stands on an entry that has not been looked at.
    more: bool,
    key: Vec<u8>,
    value: Vec<u8>,
    commit_ts: Timestamp,
    /// What is read after the inner cursor's span, if the scan skips empty spans.
    parts: Option<Parts>,
    gaps: Option<GapFinder>,
    /// The part of the inner cursor's span that is being read, if several scans share that cursor.
    window: Option<Span>,
    /// Keys with a version above the timestamp, if they are asked for, and how many may be noted.
    newer: Option<(Vec<Bytes>, usize)>,
}

/// Spans of a snapshot in key order. Each gets a cursor of its own, whose bounds keep the engine from stepping over its
/// own tombstones in between.
struct Parts {
    snapshot: Arc<dyn Snapshot>,
    spans: VecDeque<Span>,
}

impl Parts {
    fn open_next(&mut self, direction: Direction) -> Result<Option<Box<dyn Cursor>>> {
        let span = match direction {
            Direction::Forward => self.spans.pop_front(),
            Direction::Reverse => self.spans.pop_back(),
        };
        span.map(|span| self.snapshot.cursor(Cf::Data, &span)).transpose()
    }
}

/// Moves a cursor to where a scan begins. Answers whether there is an entry.
fn rewind(cursor: &mut dyn Cursor, direction: Direction) -> Result<bool> {
    match direction {
        Direction::Forward => cursor.first(),
        Direction::Reverse => cursor.last(),
    }
}

impl VersionCursor {
    /// Starts before the first key.
    pub fn open(engine: &dyn Engine, span: &Span, ts: Timestamp, direction: Direction) -> Result<Self> {
        Self::over(engine.cursor(Cf::Data, span)?, ts, direction)
    }

    /// The same over a cursor of `Cf::Data`.
    pub(crate) fn over(mut cursor: Box<dyn Cursor>, ts: Timestamp, direction: Direction) -> Result<Self> {
        let more = rewind(cursor.as_mut(), direction)?;
        Ok(Self::new(cursor, ts, direction, more))
    }

    /// One that reads nothing until [`Self::restart`] gives it a part of the span.
    pub(super) fn unpositioned(engine: &dyn Engine, span: &Span, ts: Timestamp, direction: Direction) -> Result<Self> {
        Ok(Self::new(engine.cursor(Cf::Data, span)?, ts, direction, false))
    }

    fn new(cursor: Box<dyn Cursor>, ts: Timestamp, direction: Direction, more: bool) -> Self {
        let (key, value, commit_ts) = (Vec::new(), Vec::new(), Timestamp::ZERO);
        Self { cursor, ts, direction, more, key, value, commit_ts, parts: None, gaps: None, window: None, newer: None }
    }

    /// A scan of one or more spans in key order.
    pub(super) fn over_parts(
        snapshot: Arc<dyn Snapshot>,
        spans: VecDeque<Span>,
        ts: Timestamp,
        direction: Direction,
    ) -> Result<Self> {
        let mut parts = Parts { snapshot, spans };
        let first = parts.open_next(direction)?.expect("a scan has at least one span");
        Ok(Self { parts: Some(parts), ..Self::over(first, ts, direction)? })
    }

    /// Has the scan report the gaps that it crosses.
    pub(super) fn reporting(self, gaps: GapFinder) -> Self {
        Self { gaps: Some(gaps), ..self }
    }

    /// Has a forward scan note up to so many keys that have a version above its timestamp.
    pub(crate) fn noting_newer(self, keys_max: usize) -> Self {
        Self { newer: Some((Vec::new(), keys_max)), ..self }
    }

    /// Those keys so far; `None` if there were too many.
    pub(crate) fn into_newer(self) -> Option<Vec<Bytes>> {
        self.newer.map(|(keys, _)| keys)
    }

    /// Starts before the first key of a part of the span.
    pub(super) fn restart(&mut self, window: Span, gaps: GapFinder) -> Result<()> {
        if !self.has_reached(&window.start, &window.end) {
            self.more = match self.direction {
                Direction::Forward => self.cursor.seek(&window.start)?,
                Direction::Reverse if window.end.is_empty() => self.cursor.last()?,
                Direction::Reverse => {
                    self.cursor.seek_back(&window.end)? && (self.cursor.key() != window.end || self.cursor.prev()?)
                }
            };
        }
        (self.window, self.gaps) = (Some(window), Some(gaps));
        Ok(())
    }

    /// Whether the inner cursor is where a seek to the beginning of a span would put it. It has consumed nothing beyond its window,
    /// so that holds if it is in or beyond a later span.
    fn has_reached(&self, start: &[u8], end: &[u8]) -> bool {
        self.window.as_ref().is_some_and(|last| match self.direction {
            Direction::Forward => !is_before(start, &last.end) && (!self.more || self.cursor.key() >= start),
            Direction::Reverse => !is_before(&last.start, end) && (!self.more || self.cursor.key() < end),
        })
    }

    /// Whether it is beyond a later span, which then has no entries.
    pub(super) fn has_passed(&self, start: &[u8], end: &[u8]) -> bool {
        let is_inside = |key: &[u8]| key >= start && is_before(key, end);
        self.has_reached(start, end) && !(self.more && is_inside(self.cursor.key()))
    }

    /// Whether the inner cursor stands on an entry that this scan has to look at.
    fn has_entry(&self) -> bool {
        self.more && self.window.as_ref().is_none_or(|window| window.contains(self.cursor.key()))
    }

    /// Moves to the next key with a value. Answers whether there is one.
    pub fn advance(&mut self) -> Result<bool> {
        while self.has_entry() || self.open_next_part()? {
            let found = match self.direction {
                Direction::Forward => self.next_key_forward()?,
                Direction::Reverse => self.next_key_reverse()?,
            };
            if let Some(gaps) = &mut self.gaps {
                gaps.note_key(&self.key, found)?;
            }
            if found {
                return Ok(true);
            }
        }
        if let Some(gaps) = &mut self.gaps {
            gaps.note_end()?;
        }
        Ok(false)
    }

    /// The same for a forward scan of the newest versions in one span. Also answers the newest tombstone on the way.
    pub(super) fn skip_tombstones(&mut self) -> Result<(bool, Timestamp)> {
        let mut newest = Timestamp::ZERO;
        while self.more {
            if self.next_key_forward()? {
                return Ok((true, newest));
            }
            newest = newest.max(self.commit_ts);
        }
        Ok((false, newest))
    }

    /// The key here.
    pub fn key(&self) -> &[u8] {
        &self.key
    }

    /// The value here.
    pub fn value(&self) -> &[u8] {
        &self.value
    }

    /// Takes the value here away, without a copy. The next one needs new memory.
    pub(crate) fn detach_value(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.value)
    }

    /// When the value here was committed.
    pub fn commit_ts(&self) -> Timestamp {
        self.commit_ts
    }

    /// Moves to the next part that has an entry. Answers whether there is one.
    fn open_next_part(&mut self) -> Result<bool> {
        let Some(parts) = &mut self.parts else { return Ok(false) };
        while !self.more
            && let Some(cursor) = parts.open_next(self.direction)?
        {
            self.cursor = cursor;
            self.more = rewind(self.cursor.as_mut(), self.direction)?;
            if let Some(gaps) = &mut self.gaps {
                gaps.note_cursor();
            }
        }
        Ok(self.more)
    }

    /// Reads one key's versions, newest first, and leaves the cursor at the next key.
    fn next_key_forward(&mut self) -> Result<bool> {
        let (key, mut ts) = split_version(self.cursor.key()).ok_or_else(damaged)?;
        self.key.clear();
        self.key.extend_from_slice(key);
        if ts > self.ts {
            match &mut self.newer {
                Some((keys, keys_max)) if keys.len() < *keys_max => keys.push(Bytes::copy_from_slice(&self.key)),
                _ => self.newer = None,
            }
            self.more = self.cursor.seek(&version_key(&self.key, self.ts))?;
            match self.same_key()? {
                Some(at) => ts = at,
                None => return Ok(false),
            }
        }
        let found = self.take_value(ts)?;
        self.skip_key_forward()?;
        Ok(found)
    }

    fn skip_key_forward(&mut self) -> Result<()> {
        for _ in 0..STEPS_BEFORE_SEEK {
            self.more = self.cursor.next()?;
            if self.same_key()?.is_none() {
                return Ok(());
            }
        }
        let last = version_key(&self.key, Timestamp::ZERO);
        self.more = self.cursor.seek(&last)?;
        if self.more && self.cursor.key() == last {
            self.more = self.cursor.next()?;
        }
        Ok(())
    }

    /// Reads one key's versions, oldest first, and leaves the cursor at the key before.
    fn next_key_reverse(&mut self) -> Result<bool> {
        let (key, _) = split_version(self.cursor.key()).ok_or_else(damaged)?;
        self.key.clear();
        self.key.extend_from_slice(key);
        let mut found = false;
        while let Some(ts) = self.same_key()? {
            if ts > self.ts {
                break;
            }
            found = self.take_value(ts)?;
            self.more = self.cursor.prev()?;
        }
        while self.same_key()?.is_some() {
            self.more = self.cursor.prev()?;
        }
        Ok(found)
    }

    /// The timestamp of the version here if it belongs to the present key.
    fn same_key(&self) -> Result<Option<Timestamp>> {
        if !self.more {
            return Ok(None);
        }
        let (key, ts) = split_version(self.cursor.key()).ok_or_else(damaged)?;
        Ok((key == self.key).then_some(ts))
    }

    fn take_value(&mut self, ts: Timestamp) -> Result<bool> {
        let value = decode_version(self.cursor.value()).ok_or_else(damaged)?;
        self.value.clear();
        self.value.extend_from_slice(value.unwrap_or_default());
        self.commit_ts = ts;
        Ok(value.is_some())
    }
}
