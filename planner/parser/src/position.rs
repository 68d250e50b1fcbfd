//! Places in a query string: from the tokenizer's line and column to byte offsets and PostgreSQL's positions.
//!
//! A look-up does not depend on the length of the text: the parser makes an error, with its position, for every alternative that
//! it tries in vain.

use sqlparser::tokenizer::Location;

/// Characters from one checkpoint to the next, and so the most that a look-up counts.
const STRIDE: usize = 64;

/// The lines of a query string.
pub struct Positions<'t> {
    text: &'t str,
    /// Byte offset at which each line starts.
    lines: Vec<usize>,
    /// Byte offset of every [`STRIDE`]th character; none if each character is one byte.
    checkpoints: Vec<usize>,
}

impl<'t> Positions<'t> {
    pub fn new(text: &'t str) -> Self {
        let starts = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n').map(|(at, _)| at + 1);
        let checkpoints = match text.is_ascii() {
            true => Vec::new(),
            false => text.char_indices().step_by(STRIDE).map(|(at, _)| at).collect(),
        };
        Self { text, lines: std::iter::once(0).chain(starts).collect(), checkpoints }
    }

    pub fn text(&self) -> &'t str {
        self.text
    }

    /// Byte offset of a location; the text's end for one beyond it.
    pub fn offset(&self, location: Location) -> usize {
        let line = usize::try_from(location.line).unwrap_or(0);
        let column = usize::try_from(location.column).unwrap_or(0);
        let Some(&start) = line.checked_sub(1).and_then(|line| self.lines.get(line)) else {
            return if line == 0 { 0 } else { self.text.len() };
        };
        let before = self.characters_before(start) + column.saturating_sub(1);
        if self.checkpoints.is_empty() {
            return before.min(self.text.len());
        }
        let from = |&known: &usize| Some(known + self.text[known..].char_indices().nth(before % STRIDE)?.0);
        self.checkpoints.get(before / STRIDE).and_then(from).unwrap_or(self.text.len())
    }

    /// Characters before a byte offset, plus one: what the `P` field of an error counts.
    pub fn position(&self, offset: usize) -> u32 {
        let offset = if self.text.is_char_boundary(offset) { offset } else { self.text.len() };
        u32::try_from(self.characters_before(offset) + 1).unwrap_or(u32::MAX)
    }

    /// `position` of a location.
    pub fn of(&self, location: Location) -> u32 {
        self.position(self.offset(location))
    }

    fn characters_before(&self, offset: usize) -> usize {
        let Some(at) = self.checkpoints.partition_point(|known| *known <= offset).checked_sub(1) else { return offset };
        at * STRIDE + self.text[self.checkpoints[at]..offset].chars().count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_character_is_found_from_any_other() {
        for word in ["select 1, ", "sélect '€😀', "] {
            let text = format!("{0}\n\n{0}\nx", word.repeat(20));
            let (mut line, mut column, mut places) = (1, 1, Vec::new());
            for (offset, character) in text.char_indices().chain([(text.len(), ' ')]) {
                places.push((Location::new(line, column), offset));
                (line, column) = if character == '\n' { (line + 1, 1) } else { (line, column + 1) };
            }
            let positions = Positions::new(&text);
            for (before, (location, offset)) in places.into_iter().enumerate().rev() {
                assert_eq!((positions.offset(location), positions.of(location) as usize), (offset, before + 1));
            }
            assert_eq!(positions.offset(Location::new(line, 500)), text.len());
        }
    }
}
