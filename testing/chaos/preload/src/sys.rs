//! System calls, made directly, as the C library's functions are those that this library replaces.

use std::ffi::{CStr, CString, c_char, c_int, c_void};

use libc::{mode_t, off64_t, size_t, ssize_t, stat};

/// Sets the error that the caller of a function of C sees.
pub(crate) fn set_error(error: c_int) {
    // SAFETY: the pointer is to this thread's own variable and always valid.
    unsafe { *libc::__errno_location() = error }
}

/// The error of the last call of this thread.
pub(crate) fn last_error() -> c_int {
    // SAFETY: as above.
    unsafe { *libc::__errno_location() }
}

/// Ends the process because what it does can no longer be undone.
pub(crate) fn fatal(what: &str) -> ! {
    let line = format!("sharddb-chaos-preload: fatal: {what}: error {}\n", last_error());
    // SAFETY: the buffer is valid for its length.
    unsafe { libc::syscall(libc::SYS_write, 2, line.as_ptr(), line.len()) };
    // SAFETY: it has no preconditions.
    unsafe { libc::abort() }
}

/// A path for the system, which has no byte 0.
pub(crate) fn path(bytes: Vec<u8>) -> CString {
    CString::new(bytes).unwrap_or_default()
}

pub(crate) fn open(path: &CStr, flags: c_int, mode: mode_t) -> c_int {
    // SAFETY: the path is a string of C.
    unsafe { open_at(libc::AT_FDCWD, path.as_ptr(), flags, mode) }
}

/// # Safety
/// The path must be a string of C.
pub(crate) unsafe fn open_at(directory: c_int, path: *const c_char, flags: c_int, mode: mode_t) -> c_int {
    // SAFETY: the caller vouches for the path; the kernel checks everything else.
    unsafe { libc::syscall(libc::SYS_openat, directory, path, flags, mode) as c_int }
}

pub(crate) fn close(file: c_int) {
    // SAFETY: callers close only descriptors of their own, once.
    unsafe { libc::syscall(libc::SYS_close, file) };
}

/// What the system says about an open file.
pub(crate) fn status(file: c_int) -> Option<stat> {
    // SAFETY: all zeros are a value of this plain structure.
    let mut status: stat = unsafe { std::mem::zeroed() };
    // SAFETY: the structure is valid and the call fills it.
    (unsafe { libc::fstat(file, &raw mut status) } == 0).then_some(status)
}

/// What it says about a name, itself where it is a link.
pub(crate) fn status_of(path: &CStr) -> Option<stat> {
    // SAFETY: all zeros are a value of this plain structure.
    let mut status: stat = unsafe { std::mem::zeroed() };
    // SAFETY: the path is a string of C, the structure is valid and the call fills it.
    (unsafe { libc::lstat(path.as_ptr(), &raw mut status) } == 0).then_some(status)
}

/// Writes all bytes; answers whether that worked.
pub(crate) fn write_all(file: c_int, mut bytes: &[u8]) -> bool {
    while !bytes.is_empty() {
        // SAFETY: the buffer is valid for its length.
        let written = unsafe { libc::syscall(libc::SYS_write, file, bytes.as_ptr(), bytes.len()) };
        match usize::try_from(written) {
            Ok(written) => bytes = bytes.get(written..).unwrap_or_default(),
            Err(_) if last_error() == libc::EINTR => {}
            Err(_) => return false,
        }
    }
    true
}

/// Reads as many bytes at an offset as there are; answers `None` for an error.
pub(crate) fn read_at(file: c_int, offset: u64, length: usize) -> Option<Vec<u8>> {
    let mut bytes = vec![0; length];
    let mut filled = 0;
    while let Some(rest) = bytes.get_mut(filled..).filter(|rest| !rest.is_empty()) {
        let at = offset + filled as u64;
        // SAFETY: the buffer is valid for its length.
        let read = unsafe { libc::syscall(libc::SYS_pread64, file, rest.as_mut_ptr(), rest.len(), at) };
        match usize::try_from(read) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(_) if last_error() == libc::EINTR => {}
            Err(_) => return None,
        }
    }
    bytes.truncate(filled);
    Some(bytes)
}

pub(crate) fn truncate(file: c_int, length: off64_t) -> c_int {
    // SAFETY: it takes numbers only.
    unsafe { libc::syscall(libc::SYS_ftruncate, file, length) as c_int }
}

pub(crate) fn sync(file: c_int) -> c_int {
    // SAFETY: it takes a number only.
    unsafe { libc::syscall(libc::SYS_fsync, file) as c_int }
}

pub(crate) fn sync_data(file: c_int) -> c_int {
    // SAFETY: it takes a number only.
    unsafe { libc::syscall(libc::SYS_fdatasync, file) as c_int }
}

/// Makes everything durable on the file system of an open file.
pub(crate) fn sync_all(file: c_int) -> c_int {
    // SAFETY: it takes a number only.
    unsafe { libc::syscall(libc::SYS_syncfs, file) as c_int }
}

pub(crate) fn rename(from: &CStr, to: &CStr) -> c_int {
    // SAFETY: both paths are strings of C.
    unsafe {
        libc::syscall(libc::SYS_renameat2, libc::AT_FDCWD, from.as_ptr(), libc::AT_FDCWD, to.as_ptr(), 0) as c_int
    }
}

pub(crate) fn link(from: &CStr, to: &CStr) -> c_int {
    // SAFETY: both paths are strings of C.
    unsafe { libc::syscall(libc::SYS_linkat, libc::AT_FDCWD, from.as_ptr(), libc::AT_FDCWD, to.as_ptr(), 0) as c_int }
}

/// Takes away a name, of a directory if the flag says so.
pub(crate) fn unlink(path: &CStr, flags: c_int) -> c_int {
    // SAFETY: the path is a string of C.
    unsafe { libc::syscall(libc::SYS_unlinkat, libc::AT_FDCWD, path.as_ptr(), flags) as c_int }
}

/// Maps the beginning of a file, to be read by everybody who has it.
pub(crate) fn map_shared(file: c_int, length: size_t) -> Option<*mut c_void> {
    let (protection, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED);
    // SAFETY: a new mapping at an address of the kernel's choice touches nothing that is there.
    let address = unsafe { libc::syscall(libc::SYS_mmap, 0usize, length, protection, flags, file, 0i64) };
    (address != -1).then_some(address as *mut c_void)
}

/// What a function of C answers that has failed.
pub(crate) fn failed(error: c_int) -> ssize_t {
    set_error(error);
    -1
}
