//! Very large blocks, which are mappings of their own.
//!
//! mimalloc grows a block by copying it, and keeps freed memory for a while. So a string that doubles would be resident twice over
//! before the next checkpoint could refuse it. A mapping grows without a copy, and is the system's again as soon as it is freed.

use std::{alloc::Layout, ffi::c_void, ptr};

/// Where glibc, too, always maps a block. Fresh pages cost a fault each, so blocks that come and go often should stay below.
pub(crate) const BYTES_MIN: usize = 32 << 20;
/// The smallest page of any system.
const ALIGN_MAX: usize = 4096;

/// Whether a block with this layout is a mapping.
#[inline]
pub(crate) fn holds(layout: Layout) -> bool {
    cfg!(target_os = "linux") && layout.size() >= BYTES_MIN && layout.align() <= ALIGN_MAX
}

fn block(address: *mut c_void) -> *mut u8 {
    if address == libc::MAP_FAILED { ptr::null_mut() } else { address.cast() }
}

/// A block of zeros, or null.
#[cold]
pub(crate) fn map(bytes: usize) -> *mut u8 {
    let (access, kind) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
    // SAFETY: the system chooses an address that is not in use.
    let block = block(unsafe { libc::mmap(ptr::null_mut(), bytes, access, kind, -1, 0) });
    #[cfg(target_os = "linux")]
    if !block.is_null() {
        // SAFETY: advice changes no contents. It is refused where there are no huge pages.
        unsafe { libc::madvise(block.cast(), bytes, libc::MADV_HUGEPAGE) };
    }
    block
}

/// # Safety
/// The block is a mapping of so many bytes, and is not used any more.
#[cold]
pub(crate) unsafe fn unmap(block: *mut u8, bytes: usize) {
    // SAFETY: the caller vouches for it.
    unsafe { libc::munmap(block.cast(), bytes) };
}

/// The block with another size; null if it stays as it is.
///
/// # Safety
/// The block is a mapping of `from` bytes.
#[cold]
pub(crate) unsafe fn remap(old: *mut u8, from: usize, to: usize) -> *mut u8 {
    #[cfg(target_os = "linux")]
    // SAFETY: the caller vouches for it.
    return block(unsafe { libc::mremap(old.cast(), from, to, libc::MREMAP_MAYMOVE) });
    #[cfg(not(target_os = "linux"))]
    unreachable!("no block is a mapping: {old:?}, {from}, {to}")
}
