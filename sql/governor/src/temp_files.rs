//! `temp_file_limit`: the bytes that the temporary files of one session, or of one fragment, may have together.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use sql_error::{SqlError, SqlResult, SqlState};

use crate::{Meter, current};

/// The size of temporary files, which counts for the work that made them as long as this lives.
#[derive(Debug)]
pub struct TempFileSize {
    meter: Option<Arc<Meter>>,
    bytes: AtomicU64,
}

impl TempFileSize {
    pub fn of_current() -> Self {
        Self { meter: current(), bytes: AtomicU64::new(0) }
    }

    /// Counts bytes that are about to be written.
    ///
    /// # Errors
    /// 53400 beyond the limit.
    pub fn grow(&self, more: usize) -> SqlResult<()> {
        let (Some(meter), more) = (&self.meter, more as u64) else { return Ok(()) };
        self.bytes.fetch_add(more, Ordering::Relaxed);
        let all = meter.temp_file_bytes.fetch_add(more, Ordering::Relaxed) + more;
        let Some(limit) = meter.membership.load().workload.temp_file_bytes.filter(|limit| all > *limit) else {
            return Ok(());
        };
        let message = format!("temporary file size exceeds temp_file_limit ({}kB)", limit >> 10);
        Err(SqlError::new(SqlState::ConfigurationLimitExceeded, message))
    }
}

impl Drop for TempFileSize {
    fn drop(&mut self) {
        if let Some(meter) = &self.meter {
            meter.temp_file_bytes.fetch_sub(*self.bytes.get_mut(), Ordering::Relaxed);
        }
    }
}
