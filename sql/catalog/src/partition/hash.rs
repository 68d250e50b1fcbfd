//! The hash by which PostgreSQL divides rows among partitions: a dump restores rows into the partition that it names, so both
//! must agree on where a row belongs.
//!
//! Bytes are mixed as in Bob Jenkins' lookup3, in 12-byte blocks, with a seed of 64 bits; each type decides which bytes stand for
//! a value, so that equal values of related types hash alike.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Interval, Numeric, Oid, SqlType, type_names::format_type};

/// The seed of all hash partitioning.
pub const SEED: u64 = 0x7a5b_2236_7996_dcfd;

/// Stands for the type of a value that is a hash already: that of an operator class of one's own.
pub(super) const HASHED: SqlType = SqlType::new(Oid::INVALID);

/// Days and microseconds from 1970-01-01 to 2000-01-01, where PostgreSQL's dates begin.
const EPOCH_DAYS: i32 = 10_957;
const EPOCH_MICROS: i64 = 946_684_800_000_000;

/// The hash of a partition key's values. NULLs add nothing.
///
/// # Errors
/// 42704 for a type without a hash.
pub fn partition_hash(values: &[Datum], types: &[SqlType]) -> SqlResult<u64> {
    let mut all = 0_u64;
    for (value, sql_type) in values.iter().zip(types) {
        if value.is_null() {
            continue;
        }
        let hash = match value {
            Datum::Int8(hash) if *sql_type == HASHED => hash.cast_unsigned(),
            value => hash(value, *sql_type, SEED).ok_or_else(|| no_hash(*sql_type))?,
        };
        let mixed = hash.wrapping_add(0x49a0_f4dd_15e5_a8e3).wrapping_add(all << 54).wrapping_add(all >> 7);
        all ^= mixed;
    }
    Ok(all)
}

/// 42704 for a type that has no hash.
fn no_hash(sql_type: SqlType) -> SqlError {
    let name = sql_type.oid.type_info().map_or("unknown", |info| info.sql_name);
    let message = format!("data type {name} has no default operator class for access method \"hash\"");
    SqlError::new(SqlState::UndefinedObject, message)
        .with_hint("You must specify a hash operator class or define a default hash operator class for the data type.")
}

/// 42704 for a type whose values cannot be in the key of hash partitions.
pub fn check_hashable(sql_type: SqlType) -> SqlResult<()> {
    let element = sql_type.oid.element_type().unwrap_or(sql_type.oid);
    match element {
        Oid::JSON => Err(no_hash(sql_type)),
        element if is_hashed(element) => Ok(()),
        _ => Err(SqlError::unsupported(format!("hash partitions by {}", format_type(sql_type)))),
    }
}

fn is_hashed(element: Oid) -> bool {
    let plain = matches!(
        element,
        Oid::BOOL
            | Oid::CHAR
            | Oid::INT2
            | Oid::INT4
            | Oid::INT8
            | Oid::OID
            | Oid::FLOAT4
            | Oid::FLOAT8
            | Oid::NUMERIC
            | Oid::TEXT
            | Oid::VARCHAR
            | Oid::BPCHAR
            | Oid::NAME
            | Oid::BYTEA
            | Oid::UUID
            | Oid::DATE
            | Oid::TIME
            | Oid::TIMETZ
            | Oid::TIMESTAMP
            | Oid::TIMESTAMPTZ
            | Oid::INTERVAL
    );
    plain || element.is_object_name() || element.is_enum()
}

fn hash(value: &Datum, sql_type: SqlType, seed: u64) -> Option<u64> {
    Some(match value {
        Datum::Null | Datum::Json(_) | Datum::Jsonb(_) | Datum::Record(_) | Datum::Extended(_) => return None,
        Datum::Bool(value) => word(u32::from(*value), seed),
        Datum::Char(value) => word(i32::from(value.cast_signed()).cast_unsigned(), seed),
        Datum::Int2(value) => word(i32::from(*value).cast_unsigned(), seed),
        Datum::Int4(value) => word(value.cast_unsigned(), seed),
        Datum::Int8(value) => integer(*value, seed),
        Datum::Oid(value) => word(*value, seed),
        Datum::Float4(value) => float((*value).into(), seed),
        Datum::Float8(value) => float(*value, seed),
        Datum::Numeric(value) => numeric(value, seed),
        Datum::Text(text) if sql_type.oid == Oid::BPCHAR => bytes(text.trim_end_matches(' ').as_bytes(), seed),
        Datum::Text(text) => bytes(text.as_bytes(), seed),
        Datum::Bytes(value) => bytes(value, seed),
        Datum::Uuid(value) => bytes(value, seed),
        Datum::Date(days @ (i32::MAX | i32::MIN)) => word(days.cast_unsigned(), seed),
        Datum::Date(days) => word(days.wrapping_sub(EPOCH_DAYS).cast_unsigned(), seed),
        Datum::Time(micros) => integer(*micros, seed),
        Datum::TimeTz(micros, west) => integer(*micros, seed) ^ word(west.cast_unsigned(), seed),
        Datum::Timestamp(micros @ (i64::MAX | i64::MIN)) | Datum::TimestampTz(micros @ (i64::MAX | i64::MIN)) => {
            integer(*micros, seed)
        }
        Datum::Timestamp(micros) | Datum::TimestampTz(micros) => integer(micros.wrapping_sub(EPOCH_MICROS), seed),
        Datum::Interval(value) => interval(*value, seed),
        // PostgreSQL takes the label's OID, which a restored type does not keep either.
        Datum::Enum(_, label) => integer(*label, seed),
        Datum::Array(array) => {
            let element = SqlType::new(array.element);
            let mut all = 1_u64;
            for value in &array.values {
                let hashed = if value.is_null() { 0 } else { hash(value, element, seed)? };
                all = (all << 5).wrapping_sub(all).wrapping_add(hashed);
            }
            all
        }
    })
}

/// Integers of 64 bits that fit 32 hash as those do.
fn integer(value: i64, seed: u64) -> u64 {
    let (low, high) = (value as u32, (value >> 32) as u32);
    word(low ^ if value >= 0 { high } else { !high }, seed)
}

fn float(value: f64, seed: u64) -> u64 {
    if value == 0.0 {
        return seed;
    }
    let value = if value.is_nan() { f64::NAN } else { value };
    bytes(&value.to_bits().to_le_bytes(), seed)
}

fn interval(value: Interval, seed: u64) -> u64 {
    const DAY: i128 = 86_400_000_000;
    let days = i128::from(value.months) * 30 + i128::from(value.days);
    integer((days * DAY + i128::from(value.micros)) as i64, seed)
}

/// The digits in base 10,000 without zeros at either end, and the power of the first.
fn numeric(value: &Numeric, seed: u64) -> u64 {
    let Some((digits, scale)) = value.to_big() else { return seed };
    let mut decimal = digits.magnitude().to_string();
    if decimal == "0" {
        return seed.wrapping_sub(1);
    }
    // Groups of four count from the decimal point.
    let missing = (4 - usize::from(scale) % 4) % 4;
    decimal.extend(std::iter::repeat_n('0', missing));
    let fraction = (usize::from(scale) + missing) / 4;
    let lead = (4 - decimal.len() % 4) % 4;
    let padded = format!("{}{decimal}", "0".repeat(lead));
    let groups: Vec<i16> = padded.as_bytes().chunks(4).map(group).collect();
    let first = groups.iter().position(|group| *group != 0).unwrap_or(0);
    let last = groups.iter().rposition(|group| *group != 0).unwrap_or(0);
    let weight = groups.len() as i64 - 1 - fraction as i64 - first as i64;
    let stored: Vec<u8> = groups[first..=last].iter().flat_map(|group| group.to_le_bytes()).collect();
    bytes(&stored, seed) ^ weight.cast_unsigned()
}

fn group(digits: &[u8]) -> i16 {
    digits.iter().fold(0, |value, digit| value * 10 + i16::from(digit - b'0'))
}

/// Three words that are mixed with each other.
struct State(u32, u32, u32);

impl State {
    fn new(length: usize, seed: u64) -> Self {
        let start = 0x9e37_79b9_u32.wrapping_add(length as u32).wrapping_add(3_923_095);
        let mut state = Self(start, start, start);
        if seed != 0 {
            state.0 = state.0.wrapping_add((seed >> 32) as u32);
            state.1 = state.1.wrapping_add(seed as u32);
            state.mix();
        }
        state
    }

    fn add(&mut self, a: u32, b: u32, c: u32) {
        *self = Self(self.0.wrapping_add(a), self.1.wrapping_add(b), self.2.wrapping_add(c));
    }

    fn mix(&mut self) {
        let Self(mut a, mut b, mut c) = *self;
        for (first, second) in [(4, 6), (16, 19)] {
            a = a.wrapping_sub(c) ^ c.rotate_left(first);
            c = c.wrapping_add(b);
            b = b.wrapping_sub(a) ^ a.rotate_left(second);
            a = a.wrapping_add(c);
            c = c.wrapping_sub(b) ^ b.rotate_left(if first == 4 { 8 } else { 4 });
            b = b.wrapping_add(a);
        }
        *self = Self(a, b, c);
    }

    fn finish(mut self) -> u64 {
        let Self(a, b, c) = &mut self;
        *c = (*c ^ *b).wrapping_sub(b.rotate_left(14));
        *a = (*a ^ *c).wrapping_sub(c.rotate_left(11));
        *b = (*b ^ *a).wrapping_sub(a.rotate_left(25));
        *c = (*c ^ *b).wrapping_sub(b.rotate_left(16));
        *a = (*a ^ *c).wrapping_sub(c.rotate_left(4));
        *b = (*b ^ *a).wrapping_sub(a.rotate_left(14));
        *c = (*c ^ *b).wrapping_sub(b.rotate_left(24));
        u64::from(*b) << 32 | u64::from(*c)
    }
}

fn word(value: u32, seed: u64) -> u64 {
    let mut state = State::new(4, seed);
    state.add(value, 0, 0);
    state.finish()
}

fn bytes(value: &[u8], seed: u64) -> u64 {
    let mut state = State::new(value.len(), seed);
    let (blocks, rest) = value.as_chunks::<12>();
    for block in blocks {
        let [a, b, c] = words(block);
        state.add(a, b, c);
        state.mix();
    }
    let mut last = [0; 12];
    // The lowest byte of the third word is left to the length.
    for (at, byte) in rest.iter().enumerate() {
        last[if at < 8 { at } else { at + 1 }] = *byte;
    }
    let [a, b, c] = words(&last);
    state.add(a, b, c);
    state.finish()
}

fn words(block: &[u8; 12]) -> [u32; 3] {
    let word = |at: usize| u32::from_le_bytes([block[at], block[at + 1], block[at + 2], block[at + 3]]);
    [word(0), word(4), word(8)]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Answers of PostgreSQL's `hash…extended` functions.
    #[test]
    fn values_hash_as_in_postgresql() {
        let numeric = |text: &str| Datum::Numeric(Numeric::parse(text).expect("a number"));
        let known = [
            (Datum::text("abc"), Oid::TEXT, 8_816_678_312_871_386_365, 3_628_778_498_291_917_250_i64),
            (Datum::text(""), Oid::TEXT, 0, -6_939_563_903_564_495_251),
            (Datum::text("abcdefghijklmnopqrstuvwxyz"), Oid::TEXT, 3, -2_841_273_699_559_880_919),
            (Datum::Int4(5), Oid::INT4, 8_816_678_312_871_386_365, -2_840_406_021_921_404_358),
            (Datum::Int8(-5), Oid::INT8, 1, 7_577_986_230_592_267_202),
            (Datum::Float8(1.5), Oid::FLOAT8, 1, 3_331_962_287_256_816_647),
            (numeric("12345.678"), Oid::NUMERIC, 1, 8_937_381_504_604_897_645),
            (numeric("100000000"), Oid::NUMERIC, 1, 90_269_248_940_323_820),
            (Datum::Timestamp(1_577_836_800_000_000), Oid::TIMESTAMP, 1, 3_645_592_091_445_874_967),
            (Datum::TimeTz(36_000_000_000, -7200), Oid::TIMETZ, 1, 1_809_258_405_291_595_374),
            (Datum::text("ab  "), Oid::BPCHAR, 1, 6_831_083_245_906_393_158),
            (Datum::Char(b'a'), Oid::CHAR, 1, 8_124_554_040_851_940_494),
            (
                Datum::Interval(Interval { months: 1, days: 3, micros: 14_400_000_000 }),
                Oid::INTERVAL,
                1,
                -620_651_433_055_819_389,
            ),
        ];
        for (value, oid, seed, expected) in known {
            let found = hash(&value, SqlType::new(oid), seed).map(u64::cast_signed);
            assert_eq!(found, Some(expected), "{value:?}");
        }
    }

    #[test]
    fn keys_fall_into_postgresqls_partitions() {
        let types = [SqlType::new(Oid::TEXT), SqlType::new(Oid::INT4)];
        let remainder = |values: [Datum; 2]| partition_hash(&values, &types).expect("hashes") % 4;
        assert_eq!(remainder([Datum::text("x"), Datum::Int4(5)]), 2);
        assert_eq!(remainder([Datum::Null, Datum::Int4(5)]), 1);
        assert_eq!(remainder([Datum::text("hello world"), Datum::Int4(77)]), 1);
    }
}
