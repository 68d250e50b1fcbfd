//! Differences of PostgreSQL's own files that are meant, with their reasons: what `meant.txt` lists.
//!
//! The corpus marks such statements itself. These files are not ours, so a list names them by file and line.

use std::ops::RangeInclusive;

const LIST: &str = include_str!("meant.txt");

/// Statements of a file that answer differently for a reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Meant {
    lines: Vec<RangeInclusive<u32>>,
    pub(crate) reason: &'static str,
}

impl Meant {
    /// Whether a statement that begins in this line is one of them.
    pub(crate) fn covers(&self, line: u32) -> bool {
        self.lines.iter().any(|lines| lines.contains(&line))
    }
}

/// What is listed of a file.
pub(crate) fn meant_in(file: &str) -> Vec<Meant> {
    let entries = LIST.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let entries =
        entries.map(|line| entry(line).unwrap_or_else(|| panic!("meant.txt has a line of another form: {line}")));
    entries.filter(|(name, _)| *name == file).map(|(_, meant)| meant).collect()
}

/// `file 10,20-30: reason`
fn entry(line: &'static str) -> Option<(&'static str, Meant)> {
    let (place, reason) = line.split_once(": ")?;
    let (file, lines) = place.split_once(' ')?;
    let range = |part: &str| {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        Some(first.parse().ok()?..=last.parse().ok()?)
    };
    Some((file, Meant { lines: lines.split(',').map(range).collect::<Option<_>>()?, reason }))
}
