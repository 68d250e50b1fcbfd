//! pgcrypto's OpenPGP functions, on the packets of the crate `pgp`.

mod armor;
mod decrypt;
mod encrypt;
mod options;

pub(super) use armor::{ARMOR, HEADERS};
use pgp::{
    crypto::public_key::PublicKeyAlgorithm,
    packet::{Packet, PacketParser},
    types::{KeyDetails, KeyId},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use self::options::Options;
use crate::{
    EvalContext, Function,
    table::function,
    value::{mismatch, one},
};

const B: Oid = Oid::BYTEA;
const T: Oid = Oid::TEXT;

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
fn key_id(bytes: &[u8]) -> SqlResult<String> {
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

fn text_at(args: &[Datum], at: usize) -> &str {
    if let Some(Datum::Text(text)) = args.get(at) { text } else { "" }
}

/// Takes the data, a password or a public key, and options.
fn encrypt(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let options = Options::parse(text_at(args, 2))?;
    let literal = match &args[0] {
        Datum::Text(text) if options.converts_newlines => {
            encrypt::literal(text.replace('\n', "\r\n").as_bytes(), options.text_mode)
        }
        Datum::Text(text) => encrypt::literal(text.as_bytes(), options.text_mode),
        Datum::Bytes(bytes) => encrypt::literal(bytes, b'b'),
        _ => return Err(mismatch(args)),
    };
    let message = match &args[1] {
        Datum::Bytes(key) => encrypt::for_key(literal?, key, &options),
        _ => encrypt::with_password(literal?, text_at(args, 1), &options),
    };
    Ok(Datum::Bytes(message?.into()))
}

/// Takes the message, a password or a secret key with its password, and options.
fn decrypt(args: &[Datum], result: Oid) -> SqlResult<Datum> {
    let (message, key, rest) = match args {
        [Datum::Bytes(message), Datum::Bytes(key), rest @ ..] => (message, Some(&key[..]), rest),
        [Datum::Bytes(message), rest @ ..] => (message, None, rest),
        _ => return Err(mismatch(args)),
    };
    let options = Options::parse(text_at(rest, 1))?;
    let (data, is_text) = decrypt::open(message, key, text_at(rest, 0))?;
    match result {
        B => Ok(Datum::Bytes(data.into())),
        _ if !is_text => Err(failed("Not text data")),
        _ if options.converts_newlines => Ok(Datum::text(types::wire::decode_utf8(&data)?.replace("\r\n", "\n"))),
        _ => Ok(Datum::text(types::wire::decode_utf8(&data)?)),
    }
}

macro_rules! functions {
    ($($suffix:literal $data:ident)*) => { &[$(
        function(concat!("pgp_sym_encrypt", $suffix), &[$data, T], B, encrypt).volatile(),
        function(concat!("pgp_sym_encrypt", $suffix), &[$data, T, T], B, encrypt).volatile(),
        function(concat!("pgp_pub_encrypt", $suffix), &[$data, B], B, encrypt).volatile(),
        function(concat!("pgp_pub_encrypt", $suffix), &[$data, B, T], B, encrypt).volatile(),
        function(concat!("pgp_sym_decrypt", $suffix), &[B, T], $data, |_, args| decrypt(args, $data)),
        function(concat!("pgp_sym_decrypt", $suffix), &[B, T, T], $data, |_, args| decrypt(args, $data)),
        function(concat!("pgp_pub_decrypt", $suffix), &[B, B], $data, |_, args| decrypt(args, $data)),
        function(concat!("pgp_pub_decrypt", $suffix), &[B, B, T], $data, |_, args| decrypt(args, $data)),
        function(concat!("pgp_pub_decrypt", $suffix), &[B, B, T, T], $data, |_, args| decrypt(args, $data)),
    )*
        function("pgp_key_id", &[B], T, |_, args| one(args, key_id)),
    ] };
}

pub(super) static FUNCTIONS: &[Function] = functions! { "" T "_bytea" B };
