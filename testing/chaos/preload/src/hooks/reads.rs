//! Reading, which is of interest only while it is to fail.

use std::ffi::{c_int, c_void};

use libc::{iovec, off64_t, size_t, ssize_t};

use crate::{
    sys,
    world::{Kind, Open, world},
};

fn read_by(file: c_int, call: impl FnOnce() -> ssize_t) -> ssize_t {
    let failing = world().filter(|world| world.may_fail());
    match failing.map(|world| (world, world.what_is(file))) {
        Some((world, Open::File(inode, _))) if world.fails(Kind::Read, inode) => sys::failed(libc::EIO),
        _ => call(),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn read(file: c_int, bytes: *mut c_void, length: size_t) -> ssize_t {
    // SAFETY: as the caller was told.
    read_by(file, || unsafe { libc::syscall(libc::SYS_read, file, bytes, length) as ssize_t })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pread(file: c_int, bytes: *mut c_void, length: size_t, offset: off64_t) -> ssize_t {
    // SAFETY: as the caller was told.
    read_by(file, || unsafe { libc::syscall(libc::SYS_pread64, file, bytes, length, offset) as ssize_t })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pread64(file: c_int, bytes: *mut c_void, length: size_t, offset: off64_t) -> ssize_t {
    // SAFETY: as the caller was told.
    unsafe { pread(file, bytes, length, offset) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn readv(file: c_int, vector: *const iovec, count: c_int) -> ssize_t {
    // SAFETY: as the caller was told.
    read_by(file, || unsafe { libc::syscall(libc::SYS_readv, file, vector, count) as ssize_t })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn preadv(file: c_int, vector: *const iovec, count: c_int, offset: off64_t) -> ssize_t {
    // The kernel takes the offset in two halves and has no use for the upper one here.
    // SAFETY: as the caller was told.
    read_by(file, || unsafe { libc::syscall(libc::SYS_preadv, file, vector, count, offset, 0i64) as ssize_t })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn preadv64(file: c_int, vector: *const iovec, count: c_int, offset: off64_t) -> ssize_t {
    // SAFETY: as the caller was told.
    unsafe { preadv(file, vector, count, offset) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn preadv2(
    file: c_int,
    vector: *const iovec,
    count: c_int,
    offset: off64_t,
    flags: c_int,
) -> ssize_t {
    // SAFETY: as the caller was told.
    read_by(file, || unsafe { libc::syscall(libc::SYS_preadv2, file, vector, count, offset, 0i64, flags) as ssize_t })
}
