//! Making durable.

use std::ffi::{c_int, c_uint};

use libc::off64_t;

use crate::{
    sys,
    world::{Kind, Open, lock, world},
};

fn synced(file: c_int, call: impl FnOnce(c_int) -> c_int) -> c_int {
    let Some(world) = world() else { return call(file) };
    match world.what_is(file) {
        Open::Other => call(file),
        Open::Directory(inode) if world.fails(Kind::Sync, inode) => sys::failed(libc::EIO) as c_int,
        Open::Directory(directory) => {
            let mark = world.names().mark();
            let outcome = call(file);
            if outcome == 0 {
                world.names().synced(world, directory, mark);
            }
            outcome
        }
        Open::File(inode, journal) => {
            let mark = lock(&journal).mark();
            let outcome = if world.fails(Kind::Sync, inode) { sys::failed(libc::EIO) as c_int } else { call(file) };
            let error = sys::last_error();
            if outcome == 0 {
                lock(&journal).synced(mark);
            } else {
                lock(&journal).lose(mark);
                sys::set_error(error);
            }
            outcome
        }
    }
}

#[unsafe(no_mangle)]
extern "C" fn fsync(file: c_int) -> c_int {
    synced(file, sys::sync)
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(file: c_int) -> c_int {
    synced(file, sys::sync_data)
}

#[unsafe(no_mangle)]
extern "C" fn sync_file_range(file: c_int, offset: off64_t, length: off64_t, flags: c_uint) -> c_int {
    if let Some(world) = world()
        && world.may_fail()
        && matches!(world.what_is(file), Open::File(inode, _) if world.fails(Kind::Write, inode))
    {
        return sys::failed(libc::EIO) as c_int;
    }
    // SAFETY: it takes numbers only.
    unsafe { libc::syscall(libc::SYS_sync_file_range, file, offset, length, flags) as c_int }
}
