//! Names: removing, renaming, linking, directories.

use std::{
    ffi::{CStr, c_char, c_int, c_uint},
    os::unix::ffi::OsStrExt,
};

use chaos_journal::names::NameRecord;
use libc::{mode_t, stat};

use crate::{
    names::NameJournal,
    path::{Found, find},
    sys,
    world::{Kind, World, world},
};

fn refused(error: c_int) -> c_int {
    sys::failed(error) as c_int
}

fn is_directory(status: &stat) -> bool {
    status.st_mode & libc::S_IFMT == libc::S_IFDIR
}

/// Keeps a file under another name that is about to lose this one.
fn keep_aside(world: &World, found: &Found, status: &stat) {
    if sys::link(&found.path, &world.aside_path(status.st_ino)) != 0 && sys::last_error() != libc::EEXIST {
        sys::fatal("what is to be removed cannot be kept");
    }
}

fn remove(world: &World, found: Found, flags: c_int) -> c_int {
    let mut names = world.names();
    let Some(status) = sys::status_of(&found.path) else { return sys::unlink(&found.path, flags) };
    if world.fails(Kind::Write, found.place.0) {
        return refused(libc::EIO);
    }
    if is_directory(&status) != (flags & libc::AT_REMOVEDIR != 0) {
        return sys::unlink(&found.path, flags);
    }
    if is_directory(&status) && !is_empty(&found.path) {
        return refused(libc::ENOTEMPTY);
    }
    let inode = status.st_ino;
    if names.cancel(&found.place, inode) {
        let outcome = sys::unlink(&found.path, flags);
        if status.st_nlink == 1 {
            world.forget(inode);
        }
        return outcome;
    }
    let record = NameRecord::Removed { place: found.place.clone(), inode };
    // A directory has one name only, so it goes aside itself.
    if is_directory(&status) {
        names.record(world, record);
        return taking_back(&mut names, sys::rename(&found.path, &world.aside_path(inode)));
    }
    keep_aside(world, &found, &status);
    names.record(world, record);
    taking_back(&mut names, sys::unlink(&found.path, flags))
}

/// Takes back the record of what was refused.
fn taking_back(names: &mut NameJournal, outcome: c_int) -> c_int {
    if outcome != 0 {
        let error = sys::last_error();
        names.take_back();
        sys::set_error(error);
    }
    outcome
}

fn is_empty(path: &CStr) -> bool {
    let path = std::path::Path::new(std::ffi::OsStr::from_bytes(path.to_bytes()));
    std::fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none())
}

fn rename_followed(world: &World, from: Found, to: Found) -> c_int {
    let mut names = world.names();
    let Some(status) = sys::status_of(&from.path) else { return sys::rename(&from.path, &to.path) };
    if world.fails(Kind::Write, to.place.0) {
        return refused(libc::EIO);
    }
    let replaced = sys::status_of(&to.path);
    if let Some(old) = &replaced {
        if old.st_ino == status.st_ino || is_directory(old) != is_directory(&status) {
            return sys::rename(&from.path, &to.path);
        }
        if is_directory(old) {
            return refused(libc::EOPNOTSUPP);
        }
        keep_aside(world, &to, old);
    }
    let replaced = replaced.map_or(0, |old| old.st_ino);
    let record = NameRecord::Renamed { from: from.place, to: to.place, inode: status.st_ino, replaced };
    names.record(world, record);
    taking_back(&mut names, sys::rename(&from.path, &to.path))
}

/// Makes a call that gives something a name, and records that.
fn named(world: &World, found: Found, call: impl FnOnce() -> c_int) -> c_int {
    let mut names = world.names();
    if world.fails(Kind::Write, found.place.0) {
        return refused(libc::EIO);
    }
    let outcome = call();
    if outcome == 0
        && let Some(status) = sys::status_of(&found.path)
    {
        names.record(world, NameRecord::Created { place: found.place, inode: status.st_ino });
    }
    outcome
}

/// # Safety
/// The path must be a string of C.
unsafe fn followed(directory: c_int, path: *const c_char) -> Option<(&'static World, Found)> {
    let world = world()?;
    // SAFETY: the caller vouches for it.
    Some((world, unsafe { find(world, directory, path) }?))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn unlinkat(directory: c_int, path: *const c_char, flags: c_int) -> c_int {
    // SAFETY: as the caller was told.
    match unsafe { followed(directory, path) } {
        Some((world, found)) => remove(world, found, flags),
        // SAFETY: as the caller was told.
        None => unsafe { libc::syscall(libc::SYS_unlinkat, directory, path, flags) as c_int },
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn unlink(path: *const c_char) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { unlinkat(libc::AT_FDCWD, path, 0) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn rmdir(path: *const c_char) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { unlinkat(libc::AT_FDCWD, path, libc::AT_REMOVEDIR) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn renameat2(
    from_directory: c_int,
    from: *const c_char,
    to_directory: c_int,
    to: *const c_char,
    flags: c_uint,
) -> c_int {
    // SAFETY: as the caller was told.
    let (found_from, found_to) = unsafe { (followed(from_directory, from), followed(to_directory, to)) };
    match (found_from, found_to) {
        (Some((world, from)), Some((_, to))) if flags == 0 => rename_followed(world, from, to),
        // SAFETY: as the caller was told.
        (None, None) => unsafe {
            libc::syscall(libc::SYS_renameat2, from_directory, from, to_directory, to, flags) as c_int
        },
        // Into the directory, out of it, or exchanging two names.
        _ => refused(libc::EXDEV),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn renameat(
    from_directory: c_int,
    from: *const c_char,
    to_directory: c_int,
    to: *const c_char,
) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { renameat2(from_directory, from, to_directory, to, 0) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn rename(from: *const c_char, to: *const c_char) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { renameat2(libc::AT_FDCWD, from, libc::AT_FDCWD, to, 0) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn linkat(
    from_directory: c_int,
    from: *const c_char,
    to_directory: c_int,
    to: *const c_char,
    flags: c_int,
) -> c_int {
    // SAFETY: as the caller was told.
    let call = || unsafe { libc::syscall(libc::SYS_linkat, from_directory, from, to_directory, to, flags) as c_int };
    // SAFETY: as the caller was told.
    match unsafe { followed(to_directory, to) } {
        Some((world, found)) => named(world, found, call),
        None => call(),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn link(from: *const c_char, to: *const c_char) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { linkat(libc::AT_FDCWD, from, libc::AT_FDCWD, to, 0) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn symlink(target: *const c_char, path: *const c_char) -> c_int {
    // SAFETY: as the caller was told.
    let call = || unsafe { libc::syscall(libc::SYS_symlinkat, target, libc::AT_FDCWD, path) as c_int };
    // SAFETY: as the caller was told.
    match unsafe { followed(libc::AT_FDCWD, path) } {
        Some((world, found)) => named(world, found, call),
        None => call(),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn mkdirat(directory: c_int, path: *const c_char, mode: mode_t) -> c_int {
    // SAFETY: as the caller was told.
    let call = || unsafe { libc::syscall(libc::SYS_mkdirat, directory, path, mode) as c_int };
    // SAFETY: as the caller was told.
    match unsafe { followed(directory, path) } {
        Some((world, found)) => named(world, found, call),
        None => call(),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn mkdir(path: *const c_char, mode: mode_t) -> c_int {
    // SAFETY: as the caller was told.
    unsafe { mkdirat(libc::AT_FDCWD, path, mode) }
}
