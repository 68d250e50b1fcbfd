//! OpenPGP messages as pgcrypto writes and reads them, on the packets of the crate `pgp`.
//!
//! It takes and returns bytes and text, so that the generic code of `pgp` is compiled here alone. The SQL functions are in
//! `functions`.

pub mod armor;
pub mod decrypt;
pub mod encrypt;
mod options;

pub use options::Options;
use pgp::{
    crypto::public_key::PublicKeyAlgorithm,
    packet::{Packet, PacketParser},
    types::{KeyDetails, KeyId},
};
use sql_error::{SqlError, SqlResult, SqlState};

/// Packets of a key or a message that are looked at.
const PACKETS_MAX: usize = 10_000;

fn failed(message: &str) -> SqlError {
    SqlError::new(SqlState::ExternalRoutineInvocation, message)
}

/// The library's reason is left out, since it could tell something of a key or a plaintext.
fn corrupt<E>(_: E) -> SqlError {
    failed("Wrong key or corrupt data")
}

fn packets(bytes: &[u8]) -> impl Iterator<Item = SqlResult<Packet>> {
    PacketParser::new(bytes).take(PACKETS_MAX).map(|packet| packet.map_err(corrupt))
}

fn is_elgamal(key: &impl KeyDetails) -> bool {
    matches!(key.algorithm(), PublicKeyAlgorithm::Elgamal | PublicKeyAlgorithm::ElgamalEncrypt)
}

fn encrypts(key: &impl KeyDetails) -> bool {
    key.algorithm().can_encrypt() || is_elgamal(key)
}

fn check_algorithm(key: &impl KeyDetails) -> SqlResult<()> {
    if is_elgamal(key) { Err(SqlError::unsupported("an Elgamal key").with_hint("Use an RSA key.")) } else { Ok(()) }
}

/// The id of a key's subkey for encryption, or of the key that a message is for.
pub fn key_id(bytes: &[u8]) -> SqlResult<String> {
    let shown = |id: &KeyId| {
        if id.is_wildcard() {
            "ANYKEY".to_owned()
        } else {
            id.as_ref().iter().map(|byte| format!("{byte:02X}")).collect()
        }
    };
    for packet in packets(bytes) {
        return Ok(match packet? {
            Packet::PublicSubkey(key) if encrypts(&key) => shown(&key.legacy_key_id()),
            Packet::SecretSubkey(key) if encrypts(&key) => shown(&key.legacy_key_id()),
            Packet::PublicKeyEncryptedSessionKey(session) => shown(session.id().map_err(corrupt)?),
            Packet::SymKeyEncryptedSessionKey(_) => "SYMKEY".to_owned(),
            _ => continue,
        });
    }
    Err(failed("No encryption key found"))
}
