//! Functions and operators on bit strings. Places count from 1 in parts and from 0 in single bits, as in PostgreSQL.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, extended::BitString};

use crate::{
    Aggregate, Function,
    aggregate::{Fold, aggregate},
    number::out_of_range,
    table::{function, operator},
    value::{four, one, three, two},
};

const B: Oid = Oid::BIT;
const V: Oid = Oid::VARBIT;
const I: Oid = Oid::INT4;

/// Bit by bit; both must be of one length.
fn combine(a: &BitString, b: &BitString, name: &str, of: fn(u8, u8) -> u8) -> SqlResult<BitString> {
    if a.len() != b.len() {
        let message = format!("cannot {name} bit strings of different sizes");
        return Err(SqlError::new(SqlState::StringDataLengthMismatch, message));
    }
    BitString::new(a.len(), a.bytes().iter().zip(b.bytes()).map(|(a, b)| of(*a, *b)))
}

fn and(a: &BitString, b: &BitString) -> SqlResult<BitString> {
    combine(a, b, "AND", |a, b| a & b)
}

fn or(a: &BitString, b: &BitString) -> SqlResult<BitString> {
    combine(a, b, "OR", |a, b| a | b)
}

fn xor(a: &BitString, b: &BitString) -> SqlResult<BitString> {
    combine(a, b, "XOR", |a, b| a ^ b)
}

fn not(a: &BitString) -> SqlResult<BitString> {
    BitString::new(a.len(), a.bytes().iter().map(|byte| !byte))
}

fn negative_length() -> SqlError {
    SqlError::new(SqlState::SubstringError, "negative substring length not allowed")
}

fn substring(bits: &BitString, start: i32, length: Option<i32>) -> SqlResult<BitString> {
    let first = i64::from(start) - 1;
    let end = match length {
        Some(length) if length < 0 => return Err(negative_length()),
        Some(length) => first + i64::from(length),
        None => i64::MAX,
    };
    let place = |at: i64| usize::try_from(at.max(0)).unwrap_or(usize::MAX).min(bits.len());
    Ok(bits.part(place(first), place(end)))
}

fn overlay(bits: &BitString, new: &BitString, start: i32, length: i32) -> SqlResult<BitString> {
    if start <= 0 {
        return Err(negative_length());
    }
    let tail = start.checked_add(length).ok_or_else(|| out_of_range("integer"))?;
    substring(bits, 1, Some(start - 1))?.concat(new)?.concat(&substring(bits, tail, None)?)
}

/// An empty string is found at once, unless there is nothing to look in.
fn position(bits: &BitString, part: &BitString) -> i32 {
    if bits.is_empty() {
        return 0;
    }
    bits.find(part).map_or(0, |at| at as i32 + 1)
}

fn place(bits: &BitString, at: i32) -> SqlResult<usize> {
    usize::try_from(at).ok().filter(|at| *at < bits.len()).ok_or_else(|| {
        let message = format!("bit index {at} out of valid range (0..{})", bits.len() as i64 - 1);
        SqlError::new(SqlState::ArraySubscriptError, message)
    })
}

fn set_bit(bits: &BitString, at: i32, value: i32) -> SqlResult<BitString> {
    let at = place(bits, at)?;
    if !matches!(value, 0 | 1) {
        return Err(SqlError::new(SqlState::InvalidParameterValue, "new bit must be 0 or 1"));
    }
    let mut bytes = bits.bytes().to_vec();
    let mask = 0x80 >> (at % 8);
    bytes[at / 8] = if value == 1 { bytes[at / 8] | mask } else { bytes[at / 8] & !mask };
    BitString::new(bits.len(), bytes)
}

fn count_ones(bits: &BitString) -> i64 {
    bits.bytes().iter().map(|byte| i64::from(byte.count_ones())).sum()
}

/// Operators.
pub(crate) static OPERATORS: &[Function] = &[
    operator("bitand", "&", &[B; 2], B, |_, args| two(args, and)),
    operator("bitor", "|", &[B; 2], B, |_, args| two(args, or)),
    operator("bitxor", "#", &[B; 2], B, |_, args| two(args, xor)),
    operator("bitnot", "~", &[B], B, |_, args| one(args, not)),
    operator("bitshiftleft", "<<", &[B, I], B, |_, args| two(args, |bits: &BitString, by: i32| bits.shift(by.into()))),
    operator("bitshiftright", ">>", &[B, I], B, |_, args| {
        two(args, |bits: &BitString, by: i32| bits.shift(-i64::from(by)))
    }),
    operator("bitcat", "||", &[V; 2], V, |_, args| two(args, BitString::concat)),
];

/// Functions.
pub(crate) static FUNCTIONS: &[Function] = &[
    function("length", &[B], I, |_, args| one(args, |bits: &BitString| bits.len() as i32)),
    function("bit_length", &[B], I, |_, args| one(args, |bits: &BitString| bits.len() as i32)),
    function("octet_length", &[B], I, |_, args| one(args, |bits: &BitString| bits.bytes().len() as i32)),
    function("bit_count", &[B], Oid::INT8, |_, args| one(args, count_ones)),
    function("substring", &[B, I], B, |_, args| two(args, |bits: &BitString, start: i32| substring(bits, start, None))),
    function("substring", &[B, I, I], B, |_, args| {
        three(args, |bits: &BitString, start: i32, length: i32| substring(bits, start, Some(length)))
    }),
    function("overlay", &[B, B, I], B, |_, args| {
        three(args, |bits: &BitString, new: &BitString, start: i32| overlay(bits, new, start, new.len() as i32))
    }),
    function("overlay", &[B, B, I, I], B, |_, args| four(args, overlay)),
    function("position", &[B, B], I, |_, args| two(args, position)),
    function("get_bit", &[B, I], I, |_, args| {
        two(args, |bits: &BitString, at: i32| place(bits, at).map(|at| i32::from(bits.get(at))))
    }),
    function("set_bit", &[B, I, I], B, |_, args| three(args, set_bit)),
    function("bit", &[I, I], B, |_, args| two(args, |value: i32, length: i32| from_int(value.into(), length))),
    function("bit", &[Oid::INT8, I], B, |_, args| two(args, from_int)),
];

/// Longest bit(n).
const LENGTH_MAX: i32 = 83_886_080;

fn from_int(value: i64, length: i32) -> SqlResult<BitString> {
    if length > LENGTH_MAX {
        let message = format!("length for type bit cannot exceed {LENGTH_MAX}");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    BitString::from_int(value, length.max(1) as usize)
}

/// bit_and and its like over bit strings.
pub(crate) static AGGREGATES: &[Aggregate] = &[
    aggregate("bit_and", &[B], B, &[B], |_| Fold::boxed(|args| two(args, and))),
    aggregate("bit_or", &[B], B, &[B], |_| Fold::boxed(|args| two(args, or))),
    aggregate("bit_xor", &[B], B, &[B], |_| Fold::boxed(|args| two(args, xor))),
];
