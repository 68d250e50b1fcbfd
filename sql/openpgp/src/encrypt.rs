//! Writing messages. They are put together from packets, since the library's builder refuses text with bare newlines and the
//! older ways to derive a key, which pgcrypto offers.

use std::io::Read;

use flate2::{
    Compression,
    bufread::{DeflateEncoder, ZlibEncoder},
};
use pgp::{
    packet::{Packet, PacketHeader, PublicKeyEncryptedSessionKey, SymEncryptedProtectedData},
    ser::Serialize,
    types::{CompressionAlgorithm, Tag},
};
use rand::{rand_core::UnwrapErr, rngs::SysRng};
use sql_error::{SqlError, SqlResult};

use super::{Options, check_algorithm, corrupt, encrypts, failed, packets};

/// Of a packet that says how a password gives the key.
const PASSWORD_PACKET_VERSION: u8 = 4;

fn unwritten(error: impl std::fmt::Display) -> SqlError {
    failed(&format!("could not encrypt: {error}"))
}

fn packet(tag: Tag, parts: &[&[u8]]) -> SqlResult<Vec<u8>> {
    let length = u32::try_from(parts.iter().map(|part| part.len()).sum::<usize>()).map_err(unwritten)?;
    let mut bytes = PacketHeader::new_fixed(tag, length).to_bytes().map_err(unwritten)?;
    parts.iter().for_each(|part| bytes.extend_from_slice(part));
    Ok(bytes)
}

/// The packet that holds the data, without a file name and a date.
pub fn literal(data: &[u8], mode: u8) -> SqlResult<Vec<u8>> {
    packet(Tag::LiteralData, &[&[mode], &[0; 5], data])
}

fn compressed(literal: Vec<u8>, options: &Options) -> SqlResult<Vec<u8>> {
    let (level, mut body) = (Compression::new(options.level), vec![options.compression.into()]);
    let read = match options.compression {
        CompressionAlgorithm::ZIP if options.level > 0 => {
            DeflateEncoder::new(&literal[..], level).read_to_end(&mut body)
        }
        CompressionAlgorithm::ZLIB if options.level > 0 => ZlibEncoder::new(&literal[..], level).read_to_end(&mut body),
        _ => return Ok(literal),
    };
    read.map_err(unwritten)?;
    packet(Tag::CompressedData, &[&body])
}

/// Appends the encrypted data to the packet that leads to its key.
fn message(mut first: Vec<u8>, literal: Vec<u8>, key: &[u8], options: &Options) -> SqlResult<Vec<u8>> {
    let data = SymEncryptedProtectedData::encrypt_seipdv1(
        &mut UnwrapErr(SysRng),
        options.cipher,
        key,
        &compressed(literal, options)?,
    );
    first
        .extend(packet(Tag::SymEncryptedProtectedData, &[&data.and_then(|data| data.to_bytes()).map_err(unwritten)?])?);
    Ok(first)
}

pub fn with_password(literal: Vec<u8>, password: &str, options: &Options) -> SqlResult<Vec<u8>> {
    let cipher = options.key_cipher.unwrap_or(options.cipher);
    let mut key = options.string_to_key.derive_key(password.as_bytes(), cipher.key_size()).map_err(unwritten)?;
    let mut wrapped = Vec::new();
    if options.key_cipher.is_some() {
        let derived = std::mem::replace(&mut key, options.cipher.new_session_key(&mut UnwrapErr(SysRng)));
        wrapped = [&[options.cipher.into()], key.as_ref()].concat();
        cipher
            .encrypt_with_iv_regular(derived.as_ref(), &vec![0; cipher.block_size()], &mut wrapped)
            .map_err(unwritten)?;
    }
    let derivation = options.string_to_key.to_bytes().map_err(unwritten)?;
    let first =
        packet(Tag::SymKeyEncryptedSessionKey, &[&[PASSWORD_PACKET_VERSION, cipher.into()], &derivation, &wrapped])?;
    message(first, literal, key.as_ref(), options)
}

pub fn for_key(literal: Vec<u8>, public_key: &[u8], options: &Options) -> SqlResult<Vec<u8>> {
    let mut subkeys = Vec::new();
    for packet in packets(public_key) {
        match packet? {
            Packet::SecretKey(_) | Packet::SecretSubkey(_) => {
                return Err(failed("Refusing to encrypt with secret key"));
            }
            Packet::PublicSubkey(subkey) if encrypts(&subkey) => subkeys.push(subkey),
            _ => {}
        }
    }
    let [subkey] = &subkeys[..] else {
        return Err(failed(if subkeys.is_empty() {
            "No encryption key found"
        } else {
            "Several subkeys not supported"
        }));
    };
    check_algorithm(subkey)?;
    let key = options.cipher.new_session_key(&mut UnwrapErr(SysRng));
    let wrapped =
        PublicKeyEncryptedSessionKey::from_session_key_v3(&mut UnwrapErr(SysRng), &key, options.cipher, subkey, false)
            .map_err(corrupt)?;
    message(
        packet(Tag::PublicKeyEncryptedSessionKey, &[&wrapped.to_bytes().map_err(unwritten)?])?,
        literal,
        key.as_ref(),
        options,
    )
}
