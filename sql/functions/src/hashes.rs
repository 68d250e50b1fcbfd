//! hashtext and its kin: the hash functions of PostgreSQL's operator classes.

use sql_error::SqlResult;
use types::{Datum, Oid, hash_value};

use crate::{Function, table::function, value::mismatch};

/// The hash of 32 bits, and of 64 with a seed.
fn hash(args: &[Datum]) -> SqlResult<Datum> {
    match args {
        [value] => Ok(Datum::Int4(hash_value(value, 0)? as i32)),
        [value, Datum::Int8(seed)] => Ok(Datum::Int8(hash_value(value, *seed as u64)? as i64)),
        _ => Err(mismatch(args)),
    }
}

/// char(n): padding does not count.
fn hash_padded(args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Text(text), seed @ ..] = args else { return Err(mismatch(args)) };
    let trimmed = [Datum::text(text.trim_end_matches(' '))];
    hash(&[&trimmed, seed].concat())
}

macro_rules! hashes {
    ($($name:literal $extended:literal $oid:ident $hash:ident;)*) => { &[$(
        function($name, &[Oid::$oid], Oid::INT4, |_, args| $hash(args)),
        function($extended, &[Oid::$oid, Oid::INT8], Oid::INT8, |_, args| $hash(args)),
    )*] };
}

/// Hash functions by type.
pub(crate) static HASHES: &[Function] = hashes! {
    "hashint2" "hashint2extended" INT2 hash;
    "hashint4" "hashint4extended" INT4 hash;
    "hashint8" "hashint8extended" INT8 hash;
    "hashoid" "hashoidextended" OID hash;
    "hashchar" "hashcharextended" CHAR hash;
    "hashtext" "hashtextextended" TEXT hash;
    "hashname" "hashnameextended" NAME hash;
    "hashbpchar" "hashbpcharextended" BPCHAR hash_padded;
    "hashfloat4" "hashfloat4extended" FLOAT4 hash;
    "hashfloat8" "hashfloat8extended" FLOAT8 hash;
    "hash_numeric" "hash_numeric_extended" NUMERIC hash;
    "time_hash" "time_hash_extended" TIME hash;
    "timetz_hash" "timetz_hash_extended" TIMETZ hash;
    "timestamp_hash" "timestamp_hash_extended" TIMESTAMP hash;
    "interval_hash" "interval_hash_extended" INTERVAL hash;
    "uuid_hash" "uuid_hash_extended" UUID hash;
    "jsonb_hash" "jsonb_hash_extended" JSONB hash;
    "hashinet" "hashinetextended" INET hash;
    "hashmacaddr" "hashmacaddrextended" MACADDR hash;
    "hashmacaddr8" "hashmacaddr8extended" MACADDR8 hash;
    "pg_lsn_hash" "pg_lsn_hash_extended" PG_LSN hash;
    "hash_array" "hash_array_extended" ANYARRAY hash;
    "hash_record" "hash_record_extended" RECORD hash;
};
