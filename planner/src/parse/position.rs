//! Places in a query string: from the tokenizer's line and column to byte offsets and PostgreSQL's positions.

use std::cell::Cell;

use sqlparser::tokenizer::Location;

/// The lines of a query string.
pub(crate) struct Positions<'t> {
    text: &'t str,
    /// Byte offset at which each line starts.
    lines: Vec<usize>,
    /// Line, characters before the place in it, and byte offset of the place asked for last. Counting goes on from there, so that
    /// many statements on one line do not each count it from its start.
    last: Cell<(usize, usize, usize)>,
}

impl<'t> Positions<'t> {
    pub(crate) fn new(text: &'t str) -> Self {
        let starts = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n').map(|(at, _)| at + 1);
        Self { text, lines: std::iter::once(0).chain(starts).collect(), last: Cell::default() }
    }

    pub(crate) fn text(&self) -> &'t str {
        self.text
    }

    /// Byte offset of a location; the text's end for one beyond it.
    pub(crate) fn offset(&self, location: Location) -> usize {
        let line = usize::try_from(location.line).unwrap_or(0);
        let column = usize::try_from(location.column).unwrap_or(0);
        let Some(&start) = line.checked_sub(1).and_then(|line| self.lines.get(line)) else {
            return if line == 0 { 0 } else { self.text.len() };
        };
        let before = column.saturating_sub(1);
        let (known, start) = match self.last.get() {
            (last, known, offset) if last == line && known <= before => (known, offset),
            _ => (0, start),
        };
        let rest = &self.text[start..];
        let offset = start + rest.char_indices().nth(before - known).map_or(rest.len(), |(at, _)| at);
        self.last.set((line, before, offset));
        offset
    }

    /// Characters before a byte offset, plus one: what the `P` field of an error counts.
    pub(crate) fn position(&self, offset: usize) -> u32 {
        let before = self.text.get(..offset).unwrap_or(self.text);
        u32::try_from(before.chars().count() + 1).unwrap_or(u32::MAX)
    }

    /// `position` of a location.
    pub(crate) fn of(&self, location: Location) -> u32 {
        self.position(self.offset(location))
    }
}
