//! Ways to change a file past its descriptor's writes. They are refused for files that are followed; callers have slower ways.

use std::ffi::{c_int, c_uint, c_void};

use libc::{off64_t, size_t, ssize_t};

use crate::{
    sys,
    world::{Open, world},
};

fn followed(file: c_int) -> bool {
    world().is_some_and(|world| matches!(world.what_is(file), Open::File(..)))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn copy_file_range(
    from: c_int,
    from_offset: *mut off64_t,
    to: c_int,
    to_offset: *mut off64_t,
    length: size_t,
    flags: c_uint,
) -> ssize_t {
    if followed(to) {
        return sys::failed(libc::EINVAL);
    }
    // SAFETY: as the caller was told.
    unsafe { libc::syscall(libc::SYS_copy_file_range, from, from_offset, to, to_offset, length, flags) as ssize_t }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sendfile(to: c_int, from: c_int, offset: *mut off64_t, length: size_t) -> ssize_t {
    if followed(to) {
        return sys::failed(libc::EINVAL);
    }
    // SAFETY: as the caller was told.
    unsafe { libc::syscall(libc::SYS_sendfile, to, from, offset, length) as ssize_t }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sendfile64(to: c_int, from: c_int, offset: *mut off64_t, length: size_t) -> ssize_t {
    // SAFETY: as the caller was told.
    unsafe { sendfile(to, from, offset, length) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn splice(
    from: c_int,
    from_offset: *mut off64_t,
    to: c_int,
    to_offset: *mut off64_t,
    length: size_t,
    flags: c_uint,
) -> ssize_t {
    if followed(to) {
        return sys::failed(libc::EINVAL);
    }
    // SAFETY: as the caller was told.
    unsafe { libc::syscall(libc::SYS_splice, from, from_offset, to, to_offset, length, flags) as ssize_t }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn mmap(
    address: *mut c_void,
    length: size_t,
    protection: c_int,
    flags: c_int,
    file: c_int,
    offset: off64_t,
) -> *mut c_void {
    let writable = protection & libc::PROT_WRITE != 0 && flags & libc::MAP_SHARED != 0;
    if writable && file >= 0 && followed(file) {
        sys::set_error(libc::EACCES);
        return libc::MAP_FAILED;
    }
    // SAFETY: as the caller was told.
    unsafe { libc::syscall(libc::SYS_mmap, address, length, protection, flags, file, offset) as *mut c_void }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn mmap64(
    address: *mut c_void,
    length: size_t,
    protection: c_int,
    flags: c_int,
    file: c_int,
    offset: off64_t,
) -> *mut c_void {
    // SAFETY: as the caller was told.
    unsafe { mmap(address, length, protection, flags, file, offset) }
}
