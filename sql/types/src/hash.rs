//! PostgreSQL's hash functions: what `hashtext` and its kin answer, and by which hash partitions are chosen.
//!
//! Numbers that users have stored, and lock keys made with `hashtext`, mean the same here. The function is Bob Jenkins's
//! lookup3 over little-endian words. Without a seed the lower half of the result is PostgreSQL's 32-bit hash.

use sql_error::{SqlError, SqlResult};

use crate::{
    Datum, Extended, Numeric,
    case::stored_lower,
    extended::Network,
    json_scan::{Kind, elements, members, unquote},
};

/// Microseconds and days from 1970-01-01 to PostgreSQL's beginning, 2000-01-01.
const EPOCH_MICROS: i64 = 946_684_800_000_000;
const EPOCH_DAYS: i32 = 10_957;

/// The three words that are mixed.
struct Words {
    a: u32,
    b: u32,
    c: u32,
}

impl Words {
    fn new(length: usize, seed: u64) -> Self {
        let start = 0x9e37_79b9_u32.wrapping_add(length as u32).wrapping_add(3_923_095);
        let mut words = Self { a: start, b: start, c: start };
        if seed != 0 {
            words.a = words.a.wrapping_add((seed >> 32) as u32);
            words.b = words.b.wrapping_add(seed as u32);
            words.mix();
        }
        words
    }

    fn add(&mut self, a: u32, b: u32, c: u32) {
        self.a = self.a.wrapping_add(a);
        self.b = self.b.wrapping_add(b);
        self.c = self.c.wrapping_add(c);
    }

    fn mix(&mut self) {
        let Self { a, b, c } = self;
        let step = |target: &mut u32, from: &mut u32, other: u32, by: u32| {
            *target = target.wrapping_sub(*from) ^ from.rotate_left(by);
            *from = from.wrapping_add(other);
        };
        step(a, c, *b, 4);
        step(b, a, *c, 6);
        step(c, b, *a, 8);
        step(a, c, *b, 16);
        step(b, a, *c, 19);
        step(c, b, *a, 4);
    }

    fn finish(mut self) -> u64 {
        let Self { a, b, c } = &mut self;
        let step = |target: &mut u32, from: u32, by: u32| *target = (*target ^ from).wrapping_sub(from.rotate_left(by));
        step(c, *b, 14);
        step(a, *c, 11);
        step(b, *a, 25);
        step(c, *b, 16);
        step(a, *c, 4);
        step(b, *a, 14);
        step(c, *b, 24);
        u64::from(*b) << 32 | u64::from(*c)
    }
}

/// The hash of bytes.
pub fn hash_bytes(bytes: &[u8], seed: u64) -> u64 {
    let mut words = Words::new(bytes.len(), seed);
    let word =
        |bytes: &[u8]| bytes.iter().take(4).enumerate().fold(0, |word, (at, byte)| word | u32::from(*byte) << (8 * at));
    let (blocks, rest) = bytes.as_chunks::<12>();
    for block in blocks {
        words.add(word(block), word(&block[4..]), word(&block[8..]));
        words.mix();
    }
    // The lowest byte of the last word is left to the length.
    let part = |from: usize| word(rest.get(from..).unwrap_or_default());
    words.add(part(0), part(4), part(8) << 8);
    words.finish()
}

fn hash_word(word: u32, seed: u64) -> u64 {
    let mut words = Words::new(4, seed);
    words.add(word, 0, 0);
    words.finish()
}

/// Integers of all sizes have one hash.
fn hash_int(value: i64, seed: u64) -> u64 {
    let high = (value >> 32) as u32;
    hash_word(value as u32 ^ if value >= 0 { high } else { !high }, seed)
}

fn hash_float(value: f64, seed: u64) -> u64 {
    match value {
        0.0 => seed,
        _ if value.is_nan() => hash_bytes(&f64::NAN.to_le_bytes(), seed),
        _ => hash_bytes(&value.to_le_bytes(), seed),
    }
}

fn hash_numeric(value: &Numeric, seed: u64) -> u64 {
    let Some((groups, weight)) = value.digit_groups() else { return seed };
    if groups.is_empty() {
        return seed.wrapping_sub(1);
    }
    let bytes: Vec<u8> = groups.iter().flat_map(|group| group.to_le_bytes()).collect();
    hash_bytes(&bytes, seed) ^ i64::from(weight) as u64
}

/// Both halves of a hash in which one element after the other is mixed.
fn hash_all(hashes: impl Iterator<Item = SqlResult<u64>>, start: u64) -> SqlResult<u64> {
    let mut hash = start;
    for next in hashes {
        hash = (hash << 5).wrapping_sub(hash).wrapping_add(next?);
    }
    Ok(hash)
}

fn hash_json(json: &str, seed: u64) -> SqlResult<u64> {
    const ARRAY: u64 = 0x4000_0000;
    const OBJECT: u64 = 0x2000_0000;
    let both = |flag: u64| flag << 32 | flag;
    let rotate =
        |hash: u64| u64::from(((hash >> 32) as u32).rotate_left(1)) << 32 | u64::from((hash as u32).rotate_left(1));
    let is_empty = match Kind::of(json) {
        Kind::Array => elements(json).is_empty(),
        Kind::Object => members(json).is_empty(),
        _ => false,
    };
    if is_empty {
        return Ok(seed);
    }
    // What is left to hash, the next piece last.
    let mut hash = if matches!(Kind::of(json), Kind::Array | Kind::Object) { 0 } else { both(ARRAY) };
    let mut pending = vec![(json.to_owned(), false)];
    while let Some((piece, is_key)) = pending.pop() {
        let scalar = match Kind::of(&piece) {
            _ if is_key => hash_bytes(piece.as_bytes(), seed),
            Kind::Array => {
                hash ^= both(ARRAY);
                pending.extend(elements(&piece).into_iter().rev().map(|element| (element.to_owned(), false)));
                continue;
            }
            Kind::Object => {
                hash ^= both(OBJECT);
                for (key, value) in members(&piece).into_iter().rev() {
                    pending.extend([(value.to_owned(), false), (key, true)]);
                }
                continue;
            }
            Kind::Null => seed.wrapping_add(1),
            Kind::Boolean if seed != 0 => hash_word(u32::from(piece == "true"), seed),
            Kind::Boolean => {
                if piece == "true" {
                    2
                } else {
                    4
                }
            }
            Kind::String => hash_bytes(unquote(&piece).as_bytes(), seed),
            Kind::Number => hash_numeric(&Numeric::parse(&piece)?, seed),
        };
        hash = rotate(hash) ^ scalar;
    }
    Ok(hash)
}

/// The hash of a value that is not NULL; its lower half is PostgreSQL's 32-bit hash if the seed is 0.
///
/// # Errors
/// 42883 for types that have none.
pub fn hash_value(value: &Datum, seed: u64) -> SqlResult<u64> {
    let optional = |value: &Datum| if value.is_null() { Ok(0) } else { hash_value(value, seed) };
    let micros = |micros: i64| if matches!(micros, i64::MIN | i64::MAX) { micros } else { micros - EPOCH_MICROS };
    Ok(match value {
        Datum::Bool(value) => hash_word(u32::from(*value), seed),
        Datum::Char(value) => hash_word(i32::from(*value as i8) as u32, seed),
        Datum::Int2(value) => hash_int((*value).into(), seed),
        Datum::Int4(value) => hash_int((*value).into(), seed),
        Datum::Int8(value) | Datum::Time(value) => hash_int(*value, seed),
        Datum::Oid(value) => hash_word(*value, seed),
        Datum::Enum(_, label) => hash_int(*label, seed),
        Datum::Float4(value) => hash_float((*value).into(), seed),
        Datum::Float8(value) => hash_float(*value, seed),
        Datum::Numeric(value) => hash_numeric(value, seed),
        Datum::Text(text) => hash_bytes(text.as_bytes(), seed),
        Datum::Bytes(bytes) => hash_bytes(bytes, seed),
        Datum::Uuid(bytes) => hash_bytes(bytes, seed),
        Datum::Date(days @ (i32::MIN | i32::MAX)) => hash_int((*days).into(), seed),
        Datum::Date(days) => hash_int((days - EPOCH_DAYS).into(), seed),
        Datum::Timestamp(value) | Datum::TimestampTz(value) => hash_int(micros(*value), seed),
        Datum::TimeTz(value, west) => hash_int(*value, seed) ^ hash_word(*west as u32, seed),
        Datum::Interval(value) => hash_int(value.comparable() as i64, seed),
        Datum::Jsonb(json) => hash_json(json, seed)?,
        Datum::Array(array) => hash_all(array.values.iter().map(optional), 1)?,
        Datum::Record(fields) => hash_all(fields.iter().map(|(_, value)| optional(value)), 0)?,
        Datum::Extended(value) => hash_extended(value, seed)?,
        Datum::Null | Datum::Json(_) => return Err(without_hash()),
    })
}

fn hash_extended(value: &Extended, seed: u64) -> SqlResult<u64> {
    Ok(match value {
        Extended::Network(address) => hash_network(address, seed),
        Extended::Mac(address) => hash_bytes(&address.0, seed),
        Extended::Mac8(address) => hash_bytes(&address.0, seed),
        Extended::Lsn(position) => hash_int(position.0 as i64, seed),
        Extended::TransactionId(id) => hash_int(id.0 as i64, seed),
        Extended::CiText(text) => hash_bytes(stored_lower(&text.0).as_bytes(), seed),
        _ => return Err(without_hash()),
    })
}

/// The family's number, the prefix and the address.
fn hash_network(address: &Network, seed: u64) -> u64 {
    let mut bytes = vec![if address.is_v6() { 3 } else { 2 }, address.prefix()];
    bytes.extend_from_slice(&address.bits().to_be_bytes()[..usize::from(address.width() / 8)]);
    hash_bytes(&bytes, seed)
}

#[cold]
fn without_hash() -> SqlError {
    SqlError::new(sql_error::SqlState::UndefinedFunction, "could not identify a hash function for this type")
}
