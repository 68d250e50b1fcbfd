//! Opening and making files.

use std::ffi::{VaList, c_char, c_int};

use chaos_journal::names::NameRecord;
use libc::mode_t;

use crate::{
    path::{Found, find},
    sys,
    world::{Kind, World, world},
};

/// # Safety
/// The path must be a string of C.
unsafe fn opened(directory: c_int, path: *const c_char, flags: c_int, mode: mode_t) -> c_int {
    // SAFETY: the caller vouches for the path.
    match world().and_then(|world| Some((world, unsafe { find(world, directory, path) }?))) {
        Some((world, found)) => open_followed(world, found, flags, mode),
        // SAFETY: the caller vouches for the path.
        None => unsafe { sys::open_at(directory, path, flags, mode) },
    }
}

fn open_followed(world: &World, found: Found, flags: c_int, mode: mode_t) -> c_int {
    if flags & (libc::O_CREAT | libc::O_TRUNC) == 0 {
        let file = sys::open(&found.path, flags, mode);
        if file >= 0
            && let Some(status) = sys::status(file)
        {
            world.follow(&status, false);
        }
        return file;
    }
    let mut names = world.names();
    let before = sys::status_of(&found.path);
    if (before.is_none() || flags & libc::O_TRUNC != 0) && world.fails(Kind::Write, found.place.0) {
        return sys::failed(libc::EIO) as c_int;
    }
    // It is cut once it is followed.
    let file = sys::open(&found.path, flags & !libc::O_TRUNC, mode);
    let Some(status) = (if file < 0 { None } else { sys::status(file) }) else { return file };
    world.follow(&status, before.is_none());
    if before.is_none() {
        names.record(world, NameRecord::Created { place: found.place, inode: status.st_ino });
    } else if flags & libc::O_TRUNC != 0 && status.st_size > 0 {
        drop(names);
        super::content::change_length(world, file, 0);
    }
    file
}

/// # Safety
/// The arguments must begin with a mode if the flags make a file.
unsafe fn mode_of(flags: c_int, mut rest: VaList<'_>) -> mode_t {
    let makes_file = flags & libc::O_CREAT != 0 || flags & libc::O_TMPFILE == libc::O_TMPFILE;
    // SAFETY: the caller vouches for the argument.
    if makes_file { unsafe { rest.next_arg() } } else { 0 }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn open(path: *const c_char, flags: c_int, rest: ...) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { opened(libc::AT_FDCWD, path, flags, mode_of(flags, rest)) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn open64(path: *const c_char, flags: c_int, rest: ...) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { opened(libc::AT_FDCWD, path, flags, mode_of(flags, rest)) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn openat(directory: c_int, path: *const c_char, flags: c_int, rest: ...) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { opened(directory, path, flags, mode_of(flags, rest)) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn openat64(directory: c_int, path: *const c_char, flags: c_int, rest: ...) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { opened(directory, path, flags, mode_of(flags, rest)) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn creat(path: *const c_char, mode: mode_t) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { opened(libc::AT_FDCWD, path, libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC, mode) }
}
