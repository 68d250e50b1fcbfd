//! Bit strings: `B'101'`, `X'1F'`. The first bit is the highest of the first byte; bits behind the last are 0.

use std::{fmt::Write, sync::Arc};

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{
    CastContext, FormatSettings, Oid, SqlType, interrupt::Polled, payload::Reader as PayloadReader, wire::WireReader,
};

/// PostgreSQL's VARBITMAXLEN.
const BITS_MAX: usize = 2_147_483_640;

/// A value of bit(n) or bit varying(n): a byte that counts the unused bits of the last one, then the bits.
#[derive(Clone, Debug)]
pub struct BitString(Arc<[u8]>);

fn too_long() -> SqlError {
    let message = format!("bit string length exceeds the maximum allowed ({BITS_MAX})");
    SqlError::new(SqlState::ProgramLimitExceeded, message)
}

impl BitString {
    /// The first `length` bits of some bytes; missing ones are 0.
    pub fn new(length: usize, bytes: impl IntoIterator<Item = u8>) -> SqlResult<Self> {
        if length > BITS_MAX {
            return Err(too_long());
        }
        let (whole, unused) = (length.div_ceil(8), length.div_ceil(8) * 8 - length);
        let mut all = Vec::with_capacity(1 + whole);
        all.push(unused as u8);
        all.extend(bytes.into_iter().take(whole));
        all.resize(1 + whole, 0);
        all[whole] &= if whole > 0 { u8::MAX << unused } else { u8::MAX };
        Ok(Self(all.into()))
    }

    /// The lowest `length` bits of a number; a longer string begins with its sign.
    pub fn from_int(value: i64, length: usize) -> SqlResult<Self> {
        let sign = if value < 0 { u8::MAX } else { 0 };
        let mut bytes = vec![sign; length.div_ceil(8).max(8)];
        let start = bytes.len() - 8;
        bytes[start..].copy_from_slice(&value.to_be_bytes());
        let whole = Self::new(bytes.len() * 8, bytes)?;
        Ok(whole.part(whole.len() - length, whole.len()))
    }

    /// The bits as a number without sign; `None` if there are more than 64.
    pub fn to_int(&self) -> Option<u64> {
        let value = self.bytes().iter().fold(0, |value, byte| value << 8 | u64::from(*byte));
        // An empty string has no byte to shift.
        (self.len() <= 64).then(|| value >> self.0[0])
    }

    /// Number of bits.
    pub fn len(&self) -> usize {
        self.bytes().len() * 8 - usize::from(self.0[0])
    }

    /// Whether it has no bits.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The bits in bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.0[1..]
    }

    /// The bit at a place that exists, counted from 0.
    pub fn get(&self, at: usize) -> bool {
        self.bytes()[at / 8] >> (7 - at % 8) & 1 == 1
    }

    /// Eight bits from any place on; 0 beyond the end.
    fn byte_at(&self, bit: usize) -> u8 {
        let byte = |at: usize| u16::from(self.bytes().get(at).copied().unwrap_or_default());
        let both = byte(bit / 8) << 8 | byte(bit / 8 + 1);
        (both >> (8 - bit % 8)) as u8
    }

    /// The bits from `from` to before `to`, both within the string.
    pub fn part(&self, from: usize, to: usize) -> Self {
        let length = to.saturating_sub(from);
        let bytes = (0..length.div_ceil(8)).map(|at| self.byte_at(from + at * 8));
        // What is no longer than a value cannot be too long.
        Self::new(length, bytes).unwrap_or_else(|_| self.clone())
    }

    /// Both strings, one after the other.
    pub fn concat(&self, other: &Self) -> SqlResult<Self> {
        let length = self.len() + other.len();
        if length > BITS_MAX {
            return Err(too_long());
        }
        let mut bytes = self.bytes().to_vec();
        bytes.resize(length.div_ceil(8), 0);
        let shift = self.len() % 8;
        for (at, byte) in other.bytes().iter().enumerate() {
            let place = self.len() / 8 + at;
            bytes[place] |= byte >> shift;
            if let (Some(next), 1..) = (bytes.get_mut(place + 1), shift) {
                *next |= byte << (8 - shift);
            }
        }
        Self::new(length, bytes)
    }

    /// As many bits, moved to the left, or to the right for a negative count.
    pub fn shift(&self, left: i64) -> SqlResult<Self> {
        let by = usize::try_from(left.unsigned_abs()).unwrap_or(usize::MAX).min(self.len());
        let zeros = Self::new(by, [])?;
        if left < 0 { zeros.concat(&self.part(0, self.len() - by)) } else { self.part(by, self.len()).concat(&zeros) }
    }

    /// Place of the first occurrence of another string, counted from 0.
    pub fn find(&self, other: &Self) -> Option<usize> {
        let last = self.len().checked_sub(other.len())?;
        let matches = |from: usize| {
            other.bytes().iter().enumerate().all(|(at, byte)| {
                let missing = (at * 8 + 8).saturating_sub(other.len());
                (self.byte_at(from + at * 8) ^ byte) >> missing == 0
            })
        };
        (0..=last).polled().find(|from| matches(*from))
    }
}

fn parse(text: &str) -> SqlResult<BitString> {
    let (hex, digits) = match text.as_bytes().first() {
        Some(b'x' | b'X') => (true, &text[1..]),
        Some(b'b' | b'B') => (false, &text[1..]),
        _ => (false, text),
    };
    let (width, radix, name) = if hex { (4, 16, "hexadecimal") } else { (1, 2, "binary") };
    let mut bytes = vec![0_u8; (digits.len() * width).div_ceil(8)];
    for (at, c) in digits.chars().enumerate() {
        let digit = c.to_digit(radix).ok_or_else(|| {
            let message = format!("\"{c}\" is not a valid {name} digit");
            SqlError::new(SqlState::InvalidTextRepresentation, message)
        })?;
        let bit = at * width;
        bytes[bit / 8] |= (digit as u8) << (8 - width - bit % 8);
    }
    BitString::new(digits.len() * width, bytes)
}

impl ExtendedValue for BitString {
    fn is_type(oid: Oid) -> bool {
        matches!(oid, Oid::BIT | Oid::VARBIT)
    }

    fn oid(&self) -> Oid {
        Oid::VARBIT
    }

    fn read(text: &str, sql_type: SqlType, reading: Reading<'_>) -> SqlResult<Self> {
        parse(text)?.fit(sql_type, reading.context)
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        write!(out, "{self}").expect("a string takes every write");
    }

    /// Explicitly, bits are cut off or zeros are added at the end.
    fn fit(self, to: SqlType, context: CastContext) -> SqlResult<Self> {
        let Some(wanted) = usize::try_from(to.modifier).ok().filter(|wanted| *wanted > 0) else { return Ok(self) };
        if wanted == self.len() || (to.oid == Oid::VARBIT && wanted > self.len()) {
            return Ok(self);
        }
        match (context, to.oid) {
            (CastContext::Explicit, _) => Self::new(wanted, self.bytes().iter().copied()),
            (_, Oid::VARBIT) => {
                let message = format!("bit string too long for type bit varying({wanted})");
                Err(SqlError::new(SqlState::StringDataRightTruncation, message))
            }
            _ => {
                let message = format!("bit string length {} does not match type bit({wanted})", self.len());
                Err(SqlError::new(SqlState::StringDataLengthMismatch, message))
            }
        }
    }

    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        crate::ordered::write_bytes(self.bytes(), out);
        out.extend_from_slice(&(self.len() as u32).to_be_bytes());
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.len() as u32).to_le_bytes());
        out.extend_from_slice(self.bytes());
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let length = reader.count()?;
        Self::new(length, reader.take(length.div_ceil(8))?.iter().copied())
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_i32(self.len() as i32);
        out.put_slice(self.bytes());
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let length = usize::try_from(reader.int4()?).ok().filter(|length| *length <= BITS_MAX).ok_or_else(|| {
            SqlError::new(SqlState::InvalidBinaryRepresentation, "invalid length in external bit string")
        })?;
        Self::new(length, reader.take(length.div_ceil(8))?.iter().copied())
    }

    fn size(&self) -> usize {
        5 + self.bytes().len()
    }
}

impl std::fmt::Display for BitString {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        (0..self.len()).try_for_each(|at| f.write_char(if self.get(at) { '1' } else { '0' }))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn bits(text: &str) -> BitString {
        parse(text).expect("bits")
    }

    proptest! {
        #[test]
        fn operations_agree_with_the_same_on_text(a in "[01]{0,40}", b in "[01]{0,12}", from in 0..40_usize, by in -45..45_i64) {
            let (x, y) = (bits(&a), bits(&b));
            prop_assert_eq!(x.concat(&y).expect("short").to_string(), format!("{a}{b}"));
            prop_assert_eq!(x.find(&y), a.find(&b));
            let from = from.min(a.len());
            prop_assert_eq!(x.part(from, a.len()).to_string(), &a[from..]);
            let zeros = "0".repeat(a.len());
            let moved = if by < 0 { format!("{zeros}{a}") } else { format!("{a}{zeros}") };
            let at = if by < 0 { a.len() - (by.unsigned_abs() as usize).min(a.len()) } else { (by as usize).min(a.len()) };
            prop_assert_eq!(x.shift(by).expect("short").to_string(), &moved[at..at + a.len()]);
        }

        #[test]
        fn numbers_round_trip(value in any::<i64>()) {
            prop_assert_eq!(BitString::from_int(value, 64).expect("short").to_int(), Some(value as u64));
            prop_assert_eq!(BitString::from_int(value, 80).expect("short").part(16, 80).to_int(), Some(value as u64));
        }
    }
}
