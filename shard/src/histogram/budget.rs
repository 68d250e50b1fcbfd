//! The memory that the histograms of one volume share.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use super::{BUCKET_BYTES, Histogram};

/// Until the server sets it.
const USUAL_BYTES: usize = 64 << 20;

/// Buckets grow no further. With so few that a shard has one, larger ones would save nothing.
const BUCKET_BYTES_MAX: u64 = 1 << 30;

/// Buckets shrink again once they take less than one part in so many of the budget.
const SLACK: usize = 4;

/// Chooses the size of buckets at which the histograms fit.
pub(crate) struct HistogramBudget {
    bytes_max: AtomicUsize,
    bucket_bytes: AtomicU64,
}

impl Default for HistogramBudget {
    fn default() -> Self {
        Self { bytes_max: USUAL_BYTES.into(), bucket_bytes: BUCKET_BYTES.into() }
    }
}

impl HistogramBudget {
    pub(crate) fn set(&self, bytes_max: usize) {
        self.bytes_max.store(bytes_max, Ordering::Relaxed);
    }

    /// Merges buckets until all histograms fit, and tells each how large new ones are to be. One caller calls it regularly.
    pub(crate) fn enforce(&self, histograms: &[&Histogram]) {
        let (bytes_max, mut size) = (self.bytes_max.load(Ordering::Relaxed), self.bucket_bytes.load(Ordering::Relaxed));
        let used = || histograms.iter().map(|histogram| histogram.memory_bytes()).sum::<usize>();
        if used() < bytes_max / SLACK {
            size = (size / 2).max(BUCKET_BYTES);
        }
        while used() > bytes_max && size < BUCKET_BYTES_MAX {
            histograms.iter().for_each(|histogram| histogram.coarsen(size));
            // Loads leave small buckets whatever the size is, so merging those may do, if it leaves room to grow.
            if used() > bytes_max - bytes_max / SLACK {
                size *= 2;
                histograms.iter().for_each(|histogram| histogram.coarsen(size));
            }
        }
        histograms.iter().for_each(|histogram| histogram.set_bucket_bytes(size));
        self.bucket_bytes.store(size, Ordering::Relaxed);
    }
}
