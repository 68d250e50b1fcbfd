//! pgcrypto's raw encryption: AES, Blowfish, CAST5 and DES in the modes CBC and ECB.

use aes::{
    Aes128, Aes192, Aes256,
    cipher::{
        Block, BlockCipherDecrypt, BlockCipherEncrypt, BlockModeDecrypt, BlockModeEncrypt, InnerIvInit, KeyInit,
        block_padding::{NoPadding, Padding, Pkcs7},
        common::InnerInit,
    },
};
use blowfish::Blowfish;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, interrupt::Polled};

use crate::{
    Function,
    table::function,
    value::{four, three},
};

const B: Oid = Oid::BYTEA;
const T: Oid = Oid::TEXT;

/// Of a Blowfish key. A longer one is cut.
const BLOWFISH_KEY_MAX: usize = 56;

#[derive(Clone, Copy)]
enum Direction {
    Encrypt,
    Decrypt,
}

/// One call, but for its cipher.
#[derive(Clone, Copy)]
struct Job<'a> {
    direction: Direction,
    data: &'a [u8],
    /// `None` for ECB. It is cut or filled up with zeros to one block.
    iv: Option<&'a [u8]>,
    is_padded: bool,
}

impl Job<'_> {
    /// `None` if the data or the key do not fit.
    fn with<C: BlockCipherEncrypt + BlockCipherDecrypt + KeyInit>(self, key: &[u8]) -> Option<Vec<u8>> {
        let cipher = C::new_from_slice(key).ok()?;
        if self.is_padded { self.padded::<C, Pkcs7>(cipher) } else { self.padded::<C, NoPadding>(cipher) }
    }

    fn padded<C, P>(self, cipher: C) -> Option<Vec<u8>>
    where
        C: BlockCipherEncrypt + BlockCipherDecrypt,
        P: Padding,
    {
        let iv = self.iv.map(|iv| Block::<C>::from_fn(|at| iv.get(at).copied().unwrap_or(0)));
        let mut buffer = fitted(self.data, self.data.len() + C::block_size());
        let length = match (self.direction, iv) {
            (Direction::Encrypt, Some(iv)) => {
                self.encrypt::<_, P>(cbc::Encryptor::inner_iv_init(cipher, &iv), &mut buffer)
            }
            (Direction::Encrypt, None) => self.encrypt::<_, P>(ecb::Encryptor::inner_init(cipher), &mut buffer),
            (Direction::Decrypt, Some(iv)) => {
                self.decrypt::<_, P>(cbc::Decryptor::inner_iv_init(cipher, &iv), &mut buffer)
            }
            (Direction::Decrypt, None) => self.decrypt::<_, P>(ecb::Decryptor::inner_init(cipher), &mut buffer),
        };
        buffer.truncate(length?);
        Some(buffer)
    }

    /// Bytes before the last block, which has the padding.
    fn head_bytes(self, block_bytes: usize) -> usize {
        self.data.len().saturating_sub(1) / block_bytes * block_bytes
    }

    /// Answers the length of the result.
    fn encrypt<M: BlockModeEncrypt, P: Padding>(self, mut mode: M, buffer: &mut [u8]) -> Option<usize> {
        let (head, tail) = buffer.split_at_mut(self.head_bytes(M::block_size()));
        for block in Block::<M>::slice_as_chunks_mut(head).0.iter_mut().polled() {
            mode.encrypt_block(block);
        }
        Some(head.len() + mode.encrypt_padded::<P>(tail, self.data.len() - head.len()).ok()?.len())
    }

    fn decrypt<M: BlockModeDecrypt, P: Padding>(self, mut mode: M, buffer: &mut [u8]) -> Option<usize> {
        let (head, tail) = buffer[..self.data.len()].split_at_mut(self.head_bytes(M::block_size()));
        for block in Block::<M>::slice_as_chunks_mut(head).0.iter_mut().polled() {
            mode.decrypt_block(block);
        }
        Some(head.len() + mode.decrypt_padded::<P>(tail).ok()?.len())
    }
}

fn fitted(bytes: &[u8], length: usize) -> Vec<u8> {
    let mut fitted = bytes[..bytes.len().min(length)].to_vec();
    fitted.resize(length, 0);
    fitted
}

/// `kind` is `algorithm[-mode][/pad:padding]`.
fn apply(direction: Direction, data: &[u8], key: &[u8], iv: &[u8], kind: &str) -> SqlResult<Vec<u8>> {
    let refused = |why: &str| SqlError::new(SqlState::InvalidParameterValue, format!("Cannot use \"{kind}\": {why}"));
    let lower = kind.to_ascii_lowercase();
    let (name, is_padded) = match lower.split_once('/') {
        None => (lower.as_str(), true),
        Some((name, "pad:pkcs")) => (name, true),
        Some((name, "pad:none")) => (name, false),
        Some(_) => return Err(refused("Unknown option")),
    };
    let (algorithm, iv) = match name.split_once('-') {
        None => (name, Some(iv)),
        Some((algorithm, "cbc")) => (algorithm, Some(iv)),
        Some((algorithm, "ecb")) => (algorithm, None),
        Some(_) => return Err(refused("No such cipher algorithm")),
    };
    let job = Job { direction, data, iv, is_padded };
    let done = match (algorithm, key.len()) {
        ("aes" | "rijndael", ..=16) => job.with::<Aes128>(&fitted(key, 16)),
        ("aes" | "rijndael", 17..=24) => job.with::<Aes192>(&fitted(key, 24)),
        ("aes" | "rijndael", _) => job.with::<Aes256>(&fitted(key, 32)),
        // Its key is used in a circle, so a short one can be repeated to the library's least length.
        ("bf" | "blowfish", ..4) => job.with::<Blowfish>(&key.repeat(4)),
        ("bf" | "blowfish", length) => job.with::<Blowfish>(&key[..length.min(BLOWFISH_KEY_MAX)]),
        ("cast5", length) => job.with::<cast5::Cast5>(&fitted(key, length.clamp(5, 16))),
        ("des", _) => job.with::<des::Des>(&fitted(key, 8)),
        ("3des" | "des3", _) => job.with::<des::TdesEde3>(&fitted(key, 24)),
        _ => return Err(refused("No such cipher algorithm")),
    };
    let message = match direction {
        Direction::Encrypt => "encrypt error: Encryption failed",
        Direction::Decrypt => "decrypt error: Decryption failed",
    };
    done.ok_or_else(|| SqlError::new(SqlState::ExternalRoutineInvocation, message))
}

pub(super) static CIPHERS: &[Function] = &[
    function("encrypt", &[B, B, T], B, |_, args| {
        three(args, |data: &[u8], key: &[u8], kind: &str| apply(Direction::Encrypt, data, key, &[], kind))
    }),
    function("decrypt", &[B, B, T], B, |_, args| {
        three(args, |data: &[u8], key: &[u8], kind: &str| apply(Direction::Decrypt, data, key, &[], kind))
    }),
    function("encrypt_iv", &[B, B, B, T], B, |_, args| {
        four(args, |data: &[u8], key: &[u8], iv: &[u8], kind: &str| apply(Direction::Encrypt, data, key, iv, kind))
    }),
    function("decrypt_iv", &[B, B, B, T], B, |_, args| {
        four(args, |data: &[u8], key: &[u8], iv: &[u8], kind: &str| apply(Direction::Decrypt, data, key, iv, kind))
    }),
];
