//! From a path as a program gives it to a place that is followed.

use std::{
    ffi::{CStr, CString, c_char, c_int},
    os::unix::ffi::OsStringExt,
};

use chaos_journal::names::Place;

use crate::{sys, world::World};

/// A path below the directory that is followed.
pub(crate) struct Found {
    /// The whole of it.
    pub(crate) path: CString,
    /// The name and the directory it is in.
    pub(crate) place: Place,
}

/// The place of a path, if it is followed.
///
/// # Safety
/// The path must be a string of C, or nothing.
pub(crate) unsafe fn find(world: &World, directory: c_int, path: *const c_char) -> Option<Found> {
    if path.is_null() {
        return None;
    }
    // SAFETY: the caller vouches for it.
    let path = unsafe { CStr::from_ptr(path) }.to_bytes();
    // Most paths end here, and nothing is allocated for them: memory managers open files, too.
    if path.first() == Some(&b'/') && below(world, path).is_none() {
        return None;
    }
    let path = if path.first() == Some(&b'/') { path.to_vec() } else { absolute(directory, path)? };
    let path = trimmed(path);
    below(world, &path)?;
    let slash = path.iter().rposition(|byte| *byte == b'/')?;
    let (parent, name) = (path.get(..slash)?.to_vec(), path.get(slash + 1..)?.to_vec());
    let place = (sys::status_of(&sys::path(parent))?.st_ino, name);
    Some(Found { path: sys::path(path), place })
}

/// What of a path is below the directory.
fn below<'p>(world: &World, path: &'p [u8]) -> Option<&'p [u8]> {
    let rest = path.strip_prefix(world.root.as_slice())?.strip_prefix(b"/")?;
    (!rest.is_empty() && !path.starts_with(&world.aside)).then_some(rest)
}

fn absolute(directory: c_int, path: &[u8]) -> Option<Vec<u8>> {
    let link =
        if directory == libc::AT_FDCWD { "/proc/self/cwd".to_owned() } else { format!("/proc/self/fd/{directory}") };
    let base = std::fs::read_link(link).ok()?.into_os_string().into_vec();
    Some([base.as_slice(), b"/", path].concat())
}

fn trimmed(mut path: Vec<u8>) -> Vec<u8> {
    while path.len() > 1 && path.last() == Some(&b'/') {
        path.pop();
    }
    path
}
