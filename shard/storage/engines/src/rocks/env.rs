//! How RocksDB reaches its files: through the volume's encryption if it has one, and without waiting for the disk on a worker
//! of the runtime. The other half is `env.cc`.

use std::{
    ffi::{CStr, CString, c_char, c_int, c_void},
    io,
    os::unix::ffi::OsStrExt,
    path::Path,
    slice,
    sync::Arc,
};

use encryption::{Encryption, HEADER_BYTES, Keyring, Keystream};
use librocksdb_sys as ffi;
use rocksdb::{AsRawPtr, BlockBasedOptions, Env, Options};
use storage::{Error, Result};

use crate::corrupt;

/// A share of a keyring, and what C++ may do with it.
#[repr(C)]
struct Cipher {
    keyring: *const c_void,
    header_bytes: usize,
    release_keyring: unsafe extern "C" fn(*const c_void),
    new_header: unsafe extern "C" fn(*const c_void, *mut [u8; HEADER_BYTES]),
    open_keystream: unsafe extern "C" fn(*const c_void, *const u8, usize) -> *mut c_void,
    apply: unsafe extern "C" fn(*const c_void, u64, *mut u8, usize),
    release_keystream: unsafe extern "C" fn(*mut c_void),
}

type WaitingRead = unsafe extern "C" fn(c_int, *mut c_void, usize, u64) -> isize;

unsafe extern "C" {
    fn sharddb_env(read: WaitingRead, cipher: Option<&Cipher>) -> *mut ffi::rocksdb_env_t;
    fn sharddb_set_first_readahead(options: *mut ffi::rocksdb_options_t, bytes: usize);
    fn sharddb_verify_table(
        options: *const ffi::rocksdb_options_t,
        file: *const c_char,
        is_io_error: &mut bool,
    ) -> *mut c_char;
}

pub(super) struct FileEnv(Env);

impl FileEnv {
    pub(super) fn new(encryption: &Encryption) -> Self {
        let cipher = encryption.keyring().map(|keyring| {
            let (keyring, header_bytes) = (Arc::into_raw(Arc::clone(keyring)).cast(), HEADER_BYTES);
            Cipher { keyring, header_bytes, release_keyring, new_header, open_keystream, apply, release_keystream }
        });
        // SAFETY: the environment is new and owned by `Env` alone. It holds the keyring until it calls `release_keyring`.
        Self(unsafe { Env::from_raw(sharddb_env(waiting_read, cipher.as_ref())) })
    }

    /// Default options with this environment, which they keep alive.
    pub(super) fn options(&self) -> Options {
        let mut options = Options::default();
        options.set_env(&self.0);
        options
    }

    /// Reads every block of a table and checks its checksum.
    pub(super) fn verify_table(&self, file: &Path) -> Result<()> {
        let failed = |source| Error::io("verify a table", source);
        let name = CString::new(file.as_os_str().as_bytes()).map_err(|error| failed(error.into()))?;
        let (options, mut is_io_error) = (self.options(), false);
        // SAFETY: the arguments outlive the call, which answers null or a C string from `malloc`.
        let reason = unsafe {
            let text = sharddb_verify_table(options.as_raw_ptr(), name.as_ptr(), &mut is_io_error);
            if text.is_null() {
                return Ok(());
            }
            let reason = CStr::from_ptr(text).to_string_lossy().into_owned();
            ffi::rocksdb_free(text.cast());
            reason
        };
        Err(if is_io_error { failed(io::Error::other(reason)) } else { corrupt(reason) })
    }
}

/// Gives a column family its tables, in which a scan that has begun to read ahead first takes so many bytes.
pub(super) fn set_tables(family: &mut Options, table: &BlockBasedOptions, readahead_bytes: usize) {
    family.set_block_based_table_factory(table);
    // SAFETY: the factory is one of block-based tables, and nothing shares it yet.
    unsafe { sharddb_set_first_readahead(family.as_raw_ptr(), readahead_bytes) }
}

unsafe extern "C" fn waiting_read(file: c_int, bytes: *mut c_void, length: usize, offset: u64) -> isize {
    // SAFETY: the file is open, and the bytes are a buffer that RocksDB lends for the call.
    storage::waiting_for_disk(|| match unsafe { libc::pread(file, bytes, length, offset as libc::off_t) } {
        ..0 => -io::Error::last_os_error().raw_os_error().unwrap_or(libc::EIO) as isize,
        count => count,
    })
}

unsafe extern "C" fn release_keyring(keyring: *const c_void) {
    // SAFETY: it comes from `Arc::into_raw`, and is released once.
    drop(unsafe { Arc::from_raw(keyring.cast::<Keyring>()) });
}

unsafe extern "C" fn new_header(keyring: *const c_void, header: *mut [u8; HEADER_BYTES]) {
    // SAFETY: the keyring is not released yet, and RocksDB gives room for `header_bytes`.
    unsafe { header.write((*keyring.cast::<Keyring>()).new_header()) }
}

unsafe extern "C" fn open_keystream(keyring: *const c_void, header: *const u8, length: usize) -> *mut c_void {
    // SAFETY: the keyring is not released yet, and the header is a slice of RocksDB's.
    let keystream = unsafe { (*keyring.cast::<Keyring>()).keystream(slice::from_raw_parts(header, length)) };
    keystream.map_or(std::ptr::null_mut(), |keystream| Box::into_raw(Box::new(keystream)).cast())
}

/// RocksDB counts offsets from the beginning of the header.
unsafe extern "C" fn apply(keystream: *const c_void, offset: u64, bytes: *mut u8, length: usize) {
    // SAFETY: the keystream is not released yet, and the bytes are a buffer that RocksDB lends for the call.
    let (keystream, bytes) = unsafe { (&*keystream.cast::<Keystream>(), slice::from_raw_parts_mut(bytes, length)) };
    keystream.apply(offset - HEADER_BYTES as u64, bytes);
}

unsafe extern "C" fn release_keystream(keystream: *mut c_void) {
    // SAFETY: it comes from `open_keystream`, and is released once.
    drop(unsafe { Box::from_raw(keystream.cast::<Keystream>()) });
}
