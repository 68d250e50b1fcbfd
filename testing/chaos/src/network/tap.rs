//! TAP devices: interfaces whose other end is a file. It reads the frames that the interface sends, and what is written to it
//! the interface receives.
//!
//! A device is gone as soon as its file is closed, whatever ends the process.

use std::{
    ffi::c_int,
    fs::{File, OpenOptions},
    io,
    os::unix::fs::OpenOptionsExt,
};

use rustix::{
    fs::OFlags,
    ioctl::{Opcode, Updater, ioctl, opcode},
};

/// The file that devices are made with.
const MAKER: &str = "/dev/net/tun";
/// The call that makes one.
const TUNSETIFF: Opcode = opcode::write::<c_int>(b'T', 202);
/// Frames, not packets.
const IFF_TAP: u16 = 0x0002;
/// Nothing before a frame.
const IFF_NO_PI: u16 = 0x1000;
/// Only a new device.
const IFF_TUN_EXCL: u16 = 0x8000;
/// Bytes of an interface's name, with a zero at the end.
const NAME_BYTES: usize = 16;

/// The kernel's `struct ifreq` as this call reads and writes it.
#[repr(C)]
struct Request {
    name: [u8; NAME_BYTES],
    flags: u16,
    rest: [u8; 22],
}

/// The kernel copies so many bytes, on machines of 64 bits.
const _: () = assert!(size_of::<Request>() == 40);

/// Makes a device, which is down. Reading its file does not wait.
pub(super) fn create(name: &str) -> io::Result<File> {
    let mut request = Request { name: [0; NAME_BYTES], flags: IFF_TAP | IFF_NO_PI | IFF_TUN_EXCL, rest: [0; 22] };
    let room = request.name[..NAME_BYTES - 1].get_mut(..name.len());
    room.ok_or(io::ErrorKind::InvalidInput)?.copy_from_slice(name.as_bytes());
    let mut options = OpenOptions::new();
    options.read(true).write(true).custom_flags(OFlags::NONBLOCK.bits().cast_signed());
    let file = options.open(MAKER).map_err(|error| io::Error::new(error.kind(), format!("{MAKER}: {error}")))?;
    // SAFETY: the call reads and writes a `struct ifreq`, which the request is as large as, and keeps no pointer to it.
    unsafe { ioctl(&file, Updater::<TUNSETIFF, Request>::new(&mut request)) }?;
    Ok(file)
}
