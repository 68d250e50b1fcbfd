//! money: hundredths of a dollar, as the locale C has it.

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{
    FormatSettings, Numeric, Oid, SqlType, payload::Reader as PayloadReader, text::invalid_input, wire::WireReader,
};

/// Digits behind the point.
const DECIMALS: usize = 2;

/// An amount in hundredths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Money(pub i64);

/// A sign or an opening bracket before the amount; the currency symbol may stand on either side of it.
fn sign(text: &str) -> (bool, &str) {
    let rest = without_symbol(text);
    let (negative, rest) = match rest.as_bytes().first() {
        Some(b'-' | b'(') => (true, &rest[1..]),
        Some(b'+') => (false, &rest[1..]),
        _ => (false, rest),
    };
    (negative, without_symbol(rest))
}

fn without_symbol(text: &str) -> &str {
    let bare = text.trim_start();
    bare.strip_prefix('$').unwrap_or(bare).trim_start()
}

/// Reads an amount. The sum is kept negative, since there is one more negative number.
fn parse(text: &str) -> SqlResult<Money> {
    let out_of_range = || {
        let message = format!("value \"{text}\" is out of range for type money");
        SqlError::new(SqlState::NumericValueOutOfRange, message)
    };
    let (negative, rest) = sign(text);
    let end = rest.find(|c: char| !c.is_ascii_digit() && !matches!(c, '.' | ',')).unwrap_or(rest.len());
    let (number, tail) = rest.split_at(end);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let trailing = tail.chars().all(|c| c.is_ascii_whitespace() || matches!(c, '-' | '+' | ')' | '$'));
    if !trailing || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(invalid_input("money", text));
    }
    let (kept, dropped) = fraction.split_at(fraction.len().min(DECIMALS));
    let digits = whole.bytes().filter(u8::is_ascii_digit).chain(kept.bytes());
    let mut digits = digits.chain(std::iter::repeat_n(b'0', DECIMALS - kept.len()));
    let sum = digits.try_fold(0_i64, |sum, digit| sum.checked_mul(10)?.checked_sub(i64::from(digit - b'0')));
    // Of the digits that are dropped the first one rounds.
    let rounding = i64::from(dropped.as_bytes().first().is_some_and(|digit| *digit >= b'5'));
    let sum = sum.and_then(|sum| sum.checked_sub(rounding)).ok_or_else(out_of_range)?;
    if negative || tail.contains('-') { Ok(Money(sum)) } else { sum.checked_neg().map(Money).ok_or_else(out_of_range) }
}

impl Money {
    /// The amount in dollars.
    pub fn to_numeric(self) -> Numeric {
        Numeric::Small { digits: self.0.into(), scale: DECIMALS as u16 }
    }

    /// An amount in dollars, rounded to hundredths.
    pub fn from_numeric(dollars: &Numeric) -> SqlResult<Self> {
        if dollars.is_nan() {
            return Err(SqlError::new(SqlState::FeatureNotSupported, "cannot convert NaN to bigint"));
        }
        dollars.mul(&Numeric::from(100))?.to_i64().map(Self).ok_or_else(|| super::out_of_range("bigint"))
    }
}

impl ExtendedValue for Money {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::MONEY
    }

    fn oid(&self) -> Oid {
        Oid::MONEY
    }

    fn read(text: &str, _: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        parse(text)
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        let amount = self.0.unsigned_abs();
        out.push_str(if self.0 < 0 { "-$" } else { "$" });
        let whole = (amount / 100).to_string();
        for (at, digit) in whole.chars().enumerate() {
            if at > 0 && (whole.len() - at).is_multiple_of(3) {
                out.push(',');
            }
            out.push(digit);
        }
        out.push_str(&format!(".{:02}", amount % 100));
    }

    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        out.extend_from_slice(&crate::ordered::int_bytes(self.0));
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0.to_le_bytes());
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        reader.array().map(i64::from_le_bytes).map(Self)
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_i64(self.0);
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        reader.int8().map(Self)
    }

    fn size(&self) -> usize {
        8
    }
}
