//! The options of the OpenPGP functions: `name=value, …`.

use std::ops::RangeInclusive;

use pgp::{
    crypto::{hash::HashAlgorithm, sym::SymmetricKeyAlgorithm as Cipher},
    types::{CompressionAlgorithm, StringToKey},
};
use sql_error::{SqlError, SqlResult};

use super::failed;

/// The coded count for hashing 65,536 bytes, pgcrypto's least default.
const USUAL_COUNT: u8 = 96;

pub struct Options {
    pub(super) cipher: Cipher,
    /// Set if the password encrypts a random key, and not the data.
    pub(super) key_cipher: Option<Cipher>,
    pub(super) compression: CompressionAlgorithm,
    pub(super) level: u32,
    pub converts_newlines: bool,
    /// What a literal packet with text says of itself.
    pub text_mode: u8,
    /// With a new salt.
    pub(super) string_to_key: StringToKey,
}

fn illegal() -> SqlError {
    failed("Illegal argument to function")
}

fn number(value: &str, range: RangeInclusive<u32>) -> SqlResult<u32> {
    value.parse().ok().filter(|number| range.contains(number)).ok_or_else(illegal)
}

fn cipher(name: &str) -> SqlResult<Cipher> {
    Ok(match name {
        "aes" | "aes128" => Cipher::AES128,
        "aes192" => Cipher::AES192,
        "aes256" => Cipher::AES256,
        "bf" | "blowfish" => Cipher::Blowfish,
        "3des" => Cipher::TripleDES,
        "cast5" => Cipher::CAST5,
        _ => return Err(failed("Unsupported cipher algorithm")),
    })
}

fn digest(name: &str) -> SqlResult<HashAlgorithm> {
    Ok(match name {
        "md5" => HashAlgorithm::Md5,
        "sha1" | "sha-1" => HashAlgorithm::Sha1,
        "ripemd160" => HashAlgorithm::Ripemd160,
        "sha256" => HashAlgorithm::Sha256,
        "sha384" => HashAlgorithm::Sha384,
        "sha512" => HashAlgorithm::Sha512,
        _ => return Err(failed("Unsupported digest algorithm")),
    })
}

/// The least code for at least so many bytes (RFC 4880, section 3.7.1.3).
fn coded_count(bytes: u32) -> u8 {
    (0..u8::MAX).find(|code| (16 + u32::from(code & 15)) << ((code >> 4) + 6) >= bytes).unwrap_or(u8::MAX)
}

impl Options {
    pub fn parse(text: &str) -> SqlResult<Self> {
        let (mut data_cipher, mut key_cipher, mut has_session_key) = (Cipher::AES128, None, false);
        let (mut mode, mut hash_alg, mut count) = (3, HashAlgorithm::Sha256, USUAL_COUNT);
        let (mut compression, mut level, mut converts_newlines, mut text_mode) = (0, 6, false, b't');
        for option in text.to_ascii_lowercase().split(',').filter(|option| !option.trim().is_empty()) {
            let (name, value) = option.split_once('=').ok_or_else(illegal)?;
            let value = value.trim();
            let is_on = || number(value, 0..=1).map(|flag| flag == 1);
            match name.trim() {
                "cipher-algo" => data_cipher = cipher(value)?,
                "s2k-cipher-algo" => key_cipher = Some(cipher(value)?),
                "sess-key" => has_session_key = is_on()?,
                "s2k-mode" if value != "2" => mode = number(value, 0..=3)?,
                "s2k-digest-algo" => hash_alg = digest(value)?,
                "s2k-count" => count = coded_count(number(value, 1024..=65_011_712)?),
                "compress-algo" => compression = number(value, 0..=2)? as u8,
                "compress-level" => level = number(value, 0..=9)?,
                "convert-crlf" => converts_newlines = is_on()?,
                "unicode-mode" => text_mode = if is_on()? { b'u' } else { b't' },
                "disable-mdc" if is_on()? => {
                    return Err(SqlError::unsupported("encrypting without integrity protection"));
                }
                "disable-mdc" => {}
                _ => return Err(illegal()),
            }
        }
        let string_to_key = match mode {
            0 => StringToKey::Simple { hash_alg },
            1 => StringToKey::Salted { hash_alg, salt: rand::random() },
            _ => StringToKey::IteratedAndSalted { hash_alg, salt: rand::random(), count },
        };
        let key_cipher = has_session_key.then(|| key_cipher.unwrap_or(data_cipher));
        Ok(Self {
            cipher: data_cipher,
            key_cipher,
            compression: compression.into(),
            level,
            converts_newlines,
            text_mode,
            string_to_key,
        })
    }
}
