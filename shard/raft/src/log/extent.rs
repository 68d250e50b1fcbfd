//! How far the log has reached, kept outside it.
//!
//! A log that has lost its newest segments, its oldest or all of them may look whole. Its groups would then vote without what they
//! have acknowledged. So the writer tells an [`ExtentStore`] of its progress, and opening compares.
//!
//! # Invariants
//! * The record never claims more than is synced, so a crash alone never makes the log fall short of it.
//! * A segment is durably on record before anything in it is acknowledged, and durably off it before it is deleted.

use std::io;

use super::error::LogError;

/// What a log holds at least. All zeros for a new one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// The oldest segment that is needed; 0 if that is not known.
    pub first_segment: u64,
    /// The newest segment.
    pub last_segment: u64,
    /// Records that were ever synced.
    pub length: u64,
}

/// Keeps a log's extent where it is not lost together with the log's files.
pub trait ExtentStore: Send + Sync + 'static {
    /// What was recorded last.
    fn extent(&self) -> Extent;
    /// Replaces the record. Unless it is synced, a power failure may bring an earlier one back.
    fn record(&self, extent: Extent, sync: bool) -> io::Result<()>;
    /// Records for good that the volume is an older copy.
    fn outdate(&self) -> io::Result<()>;
}

impl Extent {
    /// Checks that nothing of what was recorded is missing.
    pub(super) fn check_covers(self, recorded: Self) -> Result<(), LogError> {
        Err(LogError::Lost(if self.last_segment < recorded.last_segment {
            format!("segment {} of the Raft log is missing", recorded.last_segment)
        } else if recorded.first_segment != 0 && self.first_segment > recorded.first_segment {
            format!("segment {} of the Raft log is missing", recorded.first_segment)
        } else if self.length < recorded.length {
            format!("the Raft log ends after {} records, and had {}", self.length, recorded.length)
        } else {
            return Ok(());
        }))
    }
}
