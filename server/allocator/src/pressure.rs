//! What the allocator gives up while the process is short of memory.
//!
//! For speed, mimalloc keeps freed memory for a second, and asks for huge pages, which make about 10 MB resident for each thread. With
//! hundreds of computing threads that is several times the heap.

use std::{
    ffi::{c_int, c_long},
    sync::OnceLock,
};

use crate::{CACHE, thread_cache::ThreadCache};

/// `mi_option_purge_delay`, which the bindings lack.
const PURGE_DELAY: c_int = 15;

unsafe extern "C" {
    safe fn mi_collect(force: bool);
    safe fn mi_option_get(option: c_int) -> c_long;
    safe fn mi_option_set(option: c_int, value: c_long);
}

/// Returns freed memory to the system now.
pub fn release() {
    mi_collect(true);
}

/// Gives up the freed blocks and the empty pages that this thread keeps.
pub fn trim_thread() {
    CACHE.with(ThreadCache::clear);
    mi_collect(false);
}

/// While it is set, memory is returned as soon as it is freed, and new pages are small. Afterwards the process's own choices hold again.
pub fn set_memory_pressure(is_set: bool) {
    static USUAL_DELAY: OnceLock<c_long> = OnceLock::new();
    let usual = *USUAL_DELAY.get_or_init(|| mi_option_get(PURGE_DELAY));
    // With no delay mimalloc does not look at what is waiting for its delay.
    release();
    mi_option_set(PURGE_DELAY, if is_set { 0 } else { usual });
    #[cfg(target_os = "linux")]
    {
        static WERE_DISABLED: OnceLock<bool> = OnceLock::new();
        const UNUSED: libc::c_ulong = 0;
        // SAFETY: both calls take only numbers. Where they are refused, huge pages stay as they are.
        unsafe {
            let get = || libc::prctl(libc::PR_GET_THP_DISABLE, UNUSED, UNUSED, UNUSED, UNUSED) != 0;
            if !*WERE_DISABLED.get_or_init(get) {
                libc::prctl(libc::PR_SET_THP_DISABLE, libc::c_ulong::from(is_set), UNUSED, UNUSED, UNUSED);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_option_is_the_delay_of_a_second_and_comes_back() {
        let delays = [true, false].map(|is_set| {
            set_memory_pressure(is_set);
            mi_option_get(PURGE_DELAY)
        });
        assert_eq!(delays, [0, 1000]);
    }
}
