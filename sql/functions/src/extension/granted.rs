//! Functions of extensions that programs take for granted: uuid-ossp, and the digests and random bytes of pgcrypto.
//!
//! They are there without CREATE EXTENSION, which only notes that it was said.

use hmac::{Hmac, KeyInit, Mac};
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};
use uuid::Builder;

use crate::{
    EvalContext, Function,
    table::function,
    value::{one, three, two},
};

const B: Oid = Oid::BYTEA;
const T: Oid = Oid::TEXT;
const U: Oid = Oid::UUID;

/// What names are hashed with that are made into identifiers: the standard's namespaces differ in their first part.
const fn namespace(first: u32) -> [u8; 16] {
    let [a, b, c, d] = first.to_be_bytes();
    [a, b, c, d, 0x9d, 0xad, 0x11, 0xd1, 0x80, 0xb4, 0x00, 0xc0, 0x4f, 0xd4, 0x30, 0xc8]
}

/// Microseconds from the beginning of the Gregorian calendar, which identifiers count from, to 1970.
const GREGORIAN_TO_UNIX: i64 = 12_219_292_800_000_000;

/// An identifier of time and a random node: no address of the machine is given away.
fn of_time(env: &EvalContext) -> Datum {
    let now = env.host.as_ref().and_then(|host| host.clock_time()).unwrap_or(env.statement_time);
    let ticks = now.saturating_add(GREGORIAN_TO_UNIX).saturating_mul(10).cast_unsigned();
    let mut node: [u8; 6] = rand::random();
    // The bit of group addresses: no network card has it.
    node[0] |= 1;
    Datum::Uuid(Builder::from_gregorian_timestamp(ticks, rand::random(), &node).into_uuid().into_bytes())
}

fn of_name<D: Digest>(namespace: &[u8; 16], name: &str) -> [u8; 16] {
    let hash = D::new().chain_update(namespace).chain_update(name.as_bytes()).finalize();
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&hash[..16]);
    bytes
}

fn by_md5(namespace: &[u8; 16], name: &str) -> [u8; 16] {
    Builder::from_md5_bytes(of_name::<Md5>(namespace, name)).into_uuid().into_bytes()
}

fn by_sha1(namespace: &[u8; 16], name: &str) -> [u8; 16] {
    Builder::from_sha1_bytes(of_name::<Sha1>(namespace, name)).into_uuid().into_bytes()
}

/// uuid-ossp.
pub(crate) static UUIDS: &[Function] = &[
    function("uuid_generate_v1", &[], U, |env, _| Ok(of_time(env))).volatile(),
    function("uuid_generate_v1mc", &[], U, |env, _| Ok(of_time(env))).volatile(),
    function("uuid_generate_v3", &[U, T], U, |_, args| two(args, by_md5)),
    function("uuid_generate_v4", &[], U, |_, _| {
        Ok(Datum::Uuid(Builder::from_random_bytes(rand::random()).into_uuid().into_bytes()))
    })
    .volatile(),
    function("uuid_generate_v5", &[U, T], U, |_, args| two(args, by_sha1)),
    function("uuid_nil", &[], U, |_, _| Ok(Datum::Uuid([0; 16]))),
    function("uuid_ns_dns", &[], U, |_, _| Ok(Datum::Uuid(namespace(0x6ba7_b810)))),
    function("uuid_ns_oid", &[], U, |_, _| Ok(Datum::Uuid(namespace(0x6ba7_b812)))),
    function("uuid_ns_url", &[], U, |_, _| Ok(Datum::Uuid(namespace(0x6ba7_b811)))),
    function("uuid_ns_x500", &[], U, |_, _| Ok(Datum::Uuid(namespace(0x6ba7_b814)))),
];

fn unknown(algorithm: &str) -> SqlError {
    let message = format!("Cannot use \"{algorithm}\": No such hash algorithm");
    SqlError::new(SqlState::InvalidParameterValue, message)
}

fn digest(data: &[u8], algorithm: &str) -> SqlResult<Vec<u8>> {
    Ok(match algorithm.to_ascii_lowercase().as_str() {
        "md5" => Md5::digest(data).to_vec(),
        "sha1" => Sha1::digest(data).to_vec(),
        "sha224" => Sha224::digest(data).to_vec(),
        "sha256" => Sha256::digest(data).to_vec(),
        "sha384" => Sha384::digest(data).to_vec(),
        "sha512" => Sha512::digest(data).to_vec(),
        _ => return Err(unknown(algorithm)),
    })
}

fn sign<M: Mac + KeyInit>(data: &[u8], key: &[u8]) -> SqlResult<Vec<u8>> {
    let mac = M::new_from_slice(key).map_err(|_| SqlError::internal("a key has no length that fits"))?;
    Ok(mac.chain_update(data).finalize().into_bytes().to_vec())
}

fn hmac(data: &[u8], key: &[u8], algorithm: &str) -> SqlResult<Vec<u8>> {
    match algorithm.to_ascii_lowercase().as_str() {
        "md5" => sign::<Hmac<Md5>>(data, key),
        "sha1" => sign::<Hmac<Sha1>>(data, key),
        "sha224" => sign::<Hmac<Sha224>>(data, key),
        "sha256" => sign::<Hmac<Sha256>>(data, key),
        "sha384" => sign::<Hmac<Sha384>>(data, key),
        "sha512" => sign::<Hmac<Sha512>>(data, key),
        _ => Err(unknown(algorithm)),
    }
}

fn random_bytes(count: i32) -> SqlResult<Vec<u8>> {
    /// As in pgcrypto.
    const MOST: i32 = 1024;
    if !(1..=MOST).contains(&count) {
        return Err(SqlError::new(SqlState::ExternalRoutineInvocation, "Length not in range"));
    }
    Ok((0..count).map(|_| rand::random()).collect())
}

/// Of pgcrypto.
pub(crate) static DIGESTS: &[Function] = &[
    function("digest", &[T, T], B, |_, args| two(args, |data: &str, how: &str| digest(data.as_bytes(), how))),
    function("digest", &[B, T], B, |_, args| two(args, |data: &[u8], how: &str| digest(data, how))),
    function("hmac", &[T, T, T], B, |_, args| {
        three(args, |data: &str, key: &str, how: &str| hmac(data.as_bytes(), key.as_bytes(), how))
    }),
    function("hmac", &[B, B, T], B, |_, args| three(args, |data: &[u8], key: &[u8], how: &str| hmac(data, key, how))),
    function("gen_random_bytes", &[Oid::INT4], B, |_, args| one(args, random_bytes)).volatile(),
];
