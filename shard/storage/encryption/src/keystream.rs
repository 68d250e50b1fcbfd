//! AES-256 in counter mode, which lets a file be read at any offset.

use aes::{
    Aes256Enc,
    cipher::{InnerIvInit, KeyInit, StreamCipher, StreamCipherSeek},
};
use ctr::{Ctr64BE, CtrCore};

use crate::{Key, random};

/// The cipher of one file. No offset may be written twice.
pub struct Keystream(Aes256Enc);

impl Keystream {
    pub(crate) fn new(key: &Key) -> Self {
        Self(Aes256Enc::new(key.into()))
    }

    /// One whose key is never stored, for a file that ends with the process.
    pub fn ephemeral() -> Self {
        Self::new(&random())
    }

    /// Encrypts or decrypts the bytes at an offset.
    pub fn apply(&self, offset: u64, bytes: &mut [u8]) {
        let mut stream = Ctr64BE::from_core(CtrCore::inner_iv_init(self.0.clone(), &Default::default()));
        stream.seek(offset);
        stream.apply_keystream(bytes);
    }
}
