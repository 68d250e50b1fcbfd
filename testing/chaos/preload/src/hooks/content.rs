//! Writing, cutting and extending files.

use std::ffi::{c_int, c_void};

use libc::{iovec, off64_t, size_t, ssize_t};

use crate::{
    content::length_of,
    sys,
    world::{Kind, Open, World, lock, world},
};

/// Makes a call that writes, with its record before it. Without an offset it writes where the file stands.
fn written(file: c_int, offset: Option<off64_t>, length: usize, call: impl FnOnce() -> ssize_t) -> ssize_t {
    let Some(world) = world() else { return call() };
    let Open::File(inode, journal) = world.what_is(file) else { return call() };
    if world.fails(Kind::Write, inode) {
        return sys::failed(libc::EIO);
    }
    let mut journal = lock(&journal);
    // SAFETY: it takes numbers only.
    let appends = unsafe { libc::fcntl(file, libc::F_GETFL) } & libc::O_APPEND != 0;
    let at = match offset {
        _ if appends => length_of(file),
        Some(offset) => u64::try_from(offset).unwrap_or(0),
        // SAFETY: it takes numbers only.
        None => u64::try_from(unsafe { libc::lseek64(file, 0, libc::SEEK_CUR) }).unwrap_or(0),
    };
    if !journal.before_write(file, at, length as u64) {
        return sys::failed(libc::EIO);
    }
    call()
}

/// Gives a file another length, with its record before that.
pub(super) fn change_length(world: &World, file: c_int, length: off64_t) -> c_int {
    let Open::File(_, journal) = world.what_is(file) else { return sys::truncate(file, length) };
    let mut journal = lock(&journal);
    match u64::try_from(length) {
        Ok(length) if !journal.before_length(file, length) => sys::failed(libc::EIO) as c_int,
        _ => sys::truncate(file, length),
    }
}

fn truncated(file: c_int, length: off64_t) -> c_int {
    let Some(world) = world() else { return sys::truncate(file, length) };
    if matches!(world.what_is(file), Open::File(inode, _) if world.fails(Kind::Write, inode)) {
        return sys::failed(libc::EIO) as c_int;
    }
    change_length(world, file, length)
}

fn allocated(file: c_int, mode: c_int, offset: off64_t, length: off64_t) -> c_int {
    // SAFETY: it takes numbers only.
    let call = || unsafe { libc::syscall(libc::SYS_fallocate, file, mode, offset, length) as c_int };
    let Some(world) = world() else { return call() };
    let Open::File(inode, journal) = world.what_is(file) else { return call() };
    if world.fails(Kind::Write, inode) {
        return sys::failed(libc::EIO) as c_int;
    }
    if mode & !libc::FALLOC_FL_KEEP_SIZE != 0 {
        return sys::failed(libc::EOPNOTSUPP) as c_int;
    }
    let mut journal = lock(&journal);
    let end = u64::try_from(offset.saturating_add(length)).unwrap_or(0);
    if mode == 0 && end > length_of(file) && !journal.before_length(file, end) {
        return sys::failed(libc::EIO) as c_int;
    }
    call()
}

/// # Safety
/// The vector must be valid for its length.
unsafe fn total(vector: *const iovec, count: c_int) -> usize {
    let parts = 0..usize::try_from(count).unwrap_or(0);
    // SAFETY: the caller vouches for the vector.
    parts.map(|part| unsafe { (*vector.add(part)).iov_len }).fold(0, usize::saturating_add)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn write(file: c_int, bytes: *const c_void, length: size_t) -> ssize_t {
    // SAFETY: as the caller was told.
    written(file, None, length, || unsafe { libc::syscall(libc::SYS_write, file, bytes, length) as ssize_t })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pwrite(file: c_int, bytes: *const c_void, length: size_t, offset: off64_t) -> ssize_t {
    // SAFETY: as the caller was told.
    let call = || unsafe { libc::syscall(libc::SYS_pwrite64, file, bytes, length, offset) as ssize_t };
    written(file, Some(offset), length, call)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pwrite64(file: c_int, bytes: *const c_void, length: size_t, offset: off64_t) -> ssize_t {
    // SAFETY: as the caller was told.
    unsafe { pwrite(file, bytes, length, offset) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn writev(file: c_int, vector: *const iovec, count: c_int) -> ssize_t {
    // SAFETY: as the caller was told.
    let length = unsafe { total(vector, count) };
    // SAFETY: as the caller was told.
    written(file, None, length, || unsafe { libc::syscall(libc::SYS_writev, file, vector, count) as ssize_t })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pwritev(file: c_int, vector: *const iovec, count: c_int, offset: off64_t) -> ssize_t {
    // SAFETY: as the caller was told.
    let length = unsafe { total(vector, count) };
    // The kernel takes the offset in two halves and has no use for the upper one here.
    // SAFETY: as the caller was told.
    let call = || unsafe { libc::syscall(libc::SYS_pwritev, file, vector, count, offset, 0i64) as ssize_t };
    written(file, Some(offset), length, call)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pwritev64(file: c_int, vector: *const iovec, count: c_int, offset: off64_t) -> ssize_t {
    // SAFETY: as the caller was told.
    unsafe { pwritev(file, vector, count, offset) }
}

#[unsafe(no_mangle)]
extern "C" fn ftruncate(file: c_int, length: off64_t) -> c_int {
    truncated(file, length)
}

#[unsafe(no_mangle)]
extern "C" fn ftruncate64(file: c_int, length: off64_t) -> c_int {
    truncated(file, length)
}

#[unsafe(no_mangle)]
extern "C" fn fallocate(file: c_int, mode: c_int, offset: off64_t, length: off64_t) -> c_int {
    allocated(file, mode, offset, length)
}

#[unsafe(no_mangle)]
extern "C" fn fallocate64(file: c_int, mode: c_int, offset: off64_t, length: off64_t) -> c_int {
    allocated(file, mode, offset, length)
}

#[unsafe(no_mangle)]
extern "C" fn posix_fallocate(file: c_int, offset: off64_t, length: off64_t) -> c_int {
    if allocated(file, 0, offset, length) == 0 { 0 } else { sys::last_error() }
}

#[unsafe(no_mangle)]
extern "C" fn posix_fallocate64(file: c_int, offset: off64_t, length: off64_t) -> c_int {
    posix_fallocate(file, offset, length)
}
