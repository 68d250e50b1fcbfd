//! Making UUIDs, and reading their versions and times.

use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Interval, Oid, datetime::add_to_timestamptz};
use uuid::{Builder, Uuid, Variant};

use crate::{
    EvalContext, Function,
    datetime::clock,
    table::function,
    value::{mismatch, one},
};

const U: Oid = Oid::UUID;

/// The time of this process's last UUID of version 7, so that they ascend even if the clock does not.
static LAST_MICROS: AtomicI64 = AtomicI64::new(0);

fn random(_: &EvalContext, _: &[Datum]) -> SqlResult<Datum> {
    Ok(Datum::Uuid(Builder::from_random_bytes(rand::random()).into_uuid().into_bytes()))
}

fn ascending_time(env: &EvalContext) -> i64 {
    LAST_MICROS.fetch_max(clock(env), Relaxed);
    LAST_MICROS.fetch_add(1, Relaxed)
}

/// Version 7, with the fraction of the millisecond in the twelve bits behind it (RFC 9562, section 6.2, method 3).
fn of_time(micros: i64) -> SqlResult<Datum> {
    let Some(micros) = u64::try_from(micros).ok().filter(|micros| micros / 1000 < 1 << 48) else {
        return Err(SqlError::new(SqlState::DatetimeFieldOverflow, "timestamp out of range for UUID version 7"));
    };
    let mut rest: [u8; 10] = rand::random();
    rest[..2].copy_from_slice(&((micros % 1000 * 4096 / 1000) as u16).to_be_bytes());
    Ok(Datum::Uuid(Builder::from_unix_timestamp_millis(micros / 1000, &rest).into_uuid().into_bytes()))
}

/// NULL for a UUID of another variant than that of RFC 9562.
fn read(args: &[Datum], part: fn(Uuid) -> Option<Datum>) -> SqlResult<Datum> {
    let [Datum::Uuid(bytes)] = args else { return Err(mismatch(args)) };
    let uuid = Some(Uuid::from_bytes(*bytes)).filter(|uuid| uuid.get_variant() == Variant::RFC4122);
    Ok(uuid.and_then(part).unwrap_or(Datum::Null))
}

fn timestamp(uuid: Uuid) -> Option<Datum> {
    let (seconds, nanos) = uuid.get_timestamp().filter(|_| matches!(uuid.get_version_num(), 1 | 7))?.to_unix();
    Some(Datum::TimestampTz(i64::try_from(seconds).ok()?.checked_mul(1_000_000)? + i64::from(nanos / 1000)))
}

pub(crate) static FUNCTIONS: &[Function] = &[
    function("gen_random_uuid", &[], U, random).volatile(),
    function("uuidv4", &[], U, random).volatile(),
    function("uuidv7", &[], U, |env, _| of_time(ascending_time(env))).volatile(),
    function("uuidv7", &[Oid::INTERVAL], U, |env, args| {
        one(args, |shift: Interval| of_time(add_to_timestamptz(ascending_time(env), &shift, &env.time_zone)?))
    })
    .volatile(),
    function("uuid_extract_timestamp", &[U], Oid::TIMESTAMPTZ, |_, args| read(args, timestamp)),
    function("uuid_extract_version", &[U], Oid::INT2, |_, args| {
        read(args, |uuid| Some(Datum::Int2(uuid.get_version_num() as i16)))
    }),
];
