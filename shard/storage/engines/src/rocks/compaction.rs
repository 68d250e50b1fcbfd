//! Compactions that find the disk full, or a damaged block.
//!
//! Left alone, RocksDB keeps a full disk as a background error until the disk has room for the whole compaction, and refuses to
//! flush meanwhile. The node could then not even drop a table. A failed compaction has changed nothing, so the error is cleared, and
//! automatic compactions pause instead. That also lifts the write stalls which wait for them.
//!
//! After a damaged block RocksDB would refuse all writes. The volume's other replicas may be needed for a repair, so the same is done.

use std::{
    ffi::{CStr, c_char, c_void},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering::Relaxed},
    },
};

use librocksdb_sys as ffi;
use rocksdb::{AsRawPtr, Options};
use storage::Cf;

use super::{RocksEngine, SMALL_TABLE_BYTES};

/// Measurements with room on the disk after which compactions try again.
const PAUSE_MEASUREMENTS: u32 = 120;

/// `BackgroundErrorReason::kCompaction`
const REASON_COMPACTION: u32 = 1;

#[derive(Default)]
pub(crate) struct CompactionPause {
    /// Set by RocksDB's threads.
    has_failed: Arc<AtomicBool>,
    /// Measurements until it ends; 0 while compactions run.
    left: AtomicU32,
}

impl CompactionPause {
    /// Has a database with these options report here. The `rocksdb` crate has no event listeners.
    pub(crate) fn listen(&self, options: &mut Options) {
        let state = Arc::into_raw(Arc::clone(&self.has_failed)).cast_mut().cast();
        // SAFETY: the options own the listener from here on, and it owns `state` until it calls `release`. RocksDB calls every
        // callback without checking for null, so all are given.
        unsafe {
            let listener = ffi::rocksdb_eventlistener_create(
                state,
                Some(release),
                Some(ignore_job),
                Some(ignore_job),
                Some(ignore_job),
                Some(ignore_job),
                Some(ignore),
                Some(ignore),
                Some(ignore_job),
                Some(on_background_error),
                Some(ignore),
                Some(ignore),
            );
            ffi::rocksdb_options_add_eventlistener(options.as_raw_ptr(), listener);
        }
    }
}

extern "C" fn ignore<Info>(_: *mut c_void, _: *const Info) {}

extern "C" fn ignore_job<Info>(_: *mut c_void, _: *mut ffi::rocksdb_t, _: *const Info) {}

unsafe extern "C" fn release(state: *mut c_void) {
    // SAFETY: it comes from `Arc::into_raw`, and is released once.
    drop(unsafe { Arc::from_raw(state.cast::<AtomicBool>()) });
}

unsafe extern "C" {
    fn sharddb_is_corruption(status: *const ffi::rocksdb_status_ptr_t) -> bool;
    fn sharddb_is_no_space(status: *const ffi::rocksdb_status_ptr_t) -> bool;
}

unsafe extern "C" fn on_background_error(state: *mut c_void, reason: u32, status: *mut ffi::rocksdb_status_ptr_t) {
    // SAFETY: `status` is valid during the call and `state` until `release`. The text of an error is a C string that the caller must free.
    unsafe {
        let is_damage = sharddb_is_corruption(status);
        if reason != REASON_COMPACTION || !(is_damage || sharddb_is_no_space(status)) {
            return;
        }
        if is_damage {
            let mut text: *mut c_char = std::ptr::null_mut();
            ffi::rocksdb_status_ptr_get_error(status, &raw mut text);
            // Counting it starts the scrubber.
            let error = crate::corrupt(CStr::from_ptr(text).to_string_lossy().into_owned());
            ffi::rocksdb_free(text.cast());
            tracing::error!(%error, "a compaction has read a damaged block");
        }
        ffi::rocksdb_reset_status(status);
        (*state.cast::<AtomicBool>()).store(true, Relaxed);
    }
}

impl RocksEngine {
    /// Pauses compactions after one has failed, and resumes them once the disk has had room for a while. To be called after
    /// each measurement of the disk, by one caller; may block.
    pub(super) fn pace_compactions(&self, is_short: bool) {
        let CompactionPause { has_failed, left } = &self.compaction_pause;
        let before = left.load(Relaxed);
        let after = if has_failed.swap(false, Relaxed) {
            PAUSE_MEASUREMENTS
        } else {
            before.saturating_sub((!is_short).into())
        };
        left.store(after, Relaxed);
        if (before == 0) == (after == 0) {
            return;
        }
        if after > 0 {
            tracing::warn!("a compaction found the disk full or damaged: compactions pause");
        }
        let option = [("disable_auto_compactions", if after > 0 { "true" } else { "false" })];
        for cf in Cf::ALL {
            // The option takes effect even if RocksDB cannot write its file of options, which no start reads.
            if let Err(error) = self.with_room(SMALL_TABLE_BYTES, || self.db.set_options_cf(self.family(cf), &option)) {
                tracing::debug!(%error, "could not store the engine's options");
            }
        }
    }
}
