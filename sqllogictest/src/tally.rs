//! Verdicts on records, and their counts.

use std::{fmt, ops::AddAssign};

/// A file with more wrong or failed records than this shows the first ones.
const REPORTS_SHOWN: usize = 50;

/// How a record went. The texts say where it is and what happened.
#[derive(Debug)]
pub(crate) enum Verdict {
    Same,
    Wrong(String),
    Failed(String),
    Skipped,
}

/// How many statements and queries had each outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The expected result, or the expected error.
    pub same: u64,
    /// Another result, another error, or success where an error was expected.
    pub wrong: u64,
    /// An error where none was expected.
    pub failed: u64,
    /// Left out by `skipif` or `onlyif`.
    pub skipped: u64,
}

impl Counts {
    /// Whether no record was wrong or failed.
    pub fn passed(&self) -> bool {
        self.wrong == 0 && self.failed == 0
    }
}

impl AddAssign for Counts {
    fn add_assign(&mut self, other: Self) {
        self.same += other.same;
        self.wrong += other.wrong;
        self.failed += other.failed;
        self.skipped += other.skipped;
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} same, {} wrong, {} failed, {} skipped", self.same, self.wrong, self.failed, self.skipped)
    }
}

/// The outcome of one file.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) counts: Counts,
    /// The first records that were wrong or failed.
    pub(crate) reports: Vec<String>,
}

impl Tally {
    pub(crate) fn add(&mut self, verdict: Verdict) {
        let (count, report) = match verdict {
            Verdict::Same => (&mut self.counts.same, None),
            Verdict::Wrong(report) => (&mut self.counts.wrong, Some(report)),
            Verdict::Failed(report) => (&mut self.counts.failed, Some(report)),
            Verdict::Skipped => (&mut self.counts.skipped, None),
        };
        *count += 1;
        if self.reports.len() < REPORTS_SHOWN {
            self.reports.extend(report);
        }
    }
}
