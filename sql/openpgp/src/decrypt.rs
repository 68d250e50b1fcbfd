//! Reading messages. These say themselves how much work and memory they take, so both are bounded here.

use std::io::Read;

use pgp::{
    composed::{DecryptionOptions, Deserializable, Esk, Message, SignedSecretKey, TheRing},
    packet::DataMode,
    types::{Password, S2kParams, SecretParams, StringToKey},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::interrupt;

use super::{check_algorithm, corrupt, failed};

/// Recipients of a message, and subkeys of a key. Trying one can take a fifth of a second.
const KEYS_MAX: usize = 4;

/// Of data after decompression, and of what is read between two looks for a cancel request.
const DATA_BYTES_MAX: usize = 256 << 20;
const STEP_BYTES: u64 = 1 << 20;

fn too_much(what: &str, most: usize) -> SqlError {
    SqlError::new(SqlState::ProgramLimitExceeded, format!("{what} must not exceed {most}"))
}

/// It can demand gigabytes, and pgcrypto lacks it too.
fn argon2() -> SqlError {
    SqlError::unsupported("deriving a key with Argon2")
}

fn secret_key(bytes: &[u8]) -> SqlResult<SignedSecretKey> {
    let key = SignedSecretKey::from_bytes(bytes).map_err(corrupt)?;
    if key.secret_subkeys.len() > KEYS_MAX {
        return Err(too_much("the subkeys of a key", KEYS_MAX));
    }
    key.secret_subkeys.iter().try_for_each(|subkey| check_algorithm(&subkey.key))?;
    let uses_argon2 = |secret: &SecretParams| {
        let SecretParams::Encrypted(locked) = secret else { return false };
        let (S2kParams::Aead { s2k, .. } | S2kParams::Cfb { s2k, .. } | S2kParams::MalleableCfb { s2k, .. }) =
            locked.string_to_key_params()
        else {
            return false;
        };
        matches!(s2k, StringToKey::Argon2 { .. })
    };
    let secrets =
        key.secret_subkeys.iter().map(|subkey| subkey.key.secret_params()).chain([key.primary_key.secret_params()]);
    let is_costly = { secrets }.any(uses_argon2);
    if is_costly { Err(argon2()) } else { Ok(key) }
}

/// The data of a message, and whether it is text. The password is that of the secret key if there is one.
pub fn open(message: &[u8], key: Option<&[u8]>, password: &str) -> SqlResult<(Vec<u8>, bool)> {
    let message = Message::from_bytes(message).map_err(corrupt)?;
    let Message::Encrypted { esk, .. } = &message else { return Err(corrupt(())) };
    if esk.len() > KEYS_MAX {
        return Err(too_much("the recipients of a message", KEYS_MAX));
    }
    if esk.iter().any(|one| matches!(one, Esk::SymKeyEncryptedSessionKey(one) if matches!(one.s2k(), Some(StringToKey::Argon2 { .. })))) {
        return Err(argon2());
    }
    let (key, password) = (key.map(secret_key).transpose()?, Password::from(password));
    let ring = TheRing {
        secret_keys: key.iter().collect(),
        key_passwords: vec![&password],
        message_password: key.is_none().then_some(&password).into_iter().collect(),
        session_keys: Vec::new(),
        // For what pgcrypto has written with `disable-mdc`.
        decrypt_options: DecryptionOptions::new().enable_legacy(),
    };
    interrupt::check_now()?;
    let mut message =
        message.decrypt_the_ring(ring, true).and_then(|(message, _)| message.decompress()).map_err(corrupt)?;
    let header = message.literal_data_header().map_err(corrupt)?.ok_or_else(|| failed("Corrupt data"))?;
    let (is_text, mut data) = (header.mode() != DataMode::Binary, Vec::new());
    while message.by_ref().take(STEP_BYTES).read_to_end(&mut data).map_err(corrupt)? > 0 {
        interrupt::check_now()?;
        if data.len() > DATA_BYTES_MAX {
            return Err(too_much("the bytes of decrypted data", DATA_BYTES_MAX));
        }
    }
    Ok((data, is_text))
}
