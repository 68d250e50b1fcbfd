//! Text form.

use std::fmt;

use num_bigint::BigInt;
use num_traits::Signed;
use sql_error::{SqlError, SqlResult, SqlState};

use super::{INTEGER_DIGITS_MAX, Numeric, SCALE_MAX};

impl Numeric {
    /// Reads PostgreSQL's input: digits with point and exponent, or NaN, Infinity and their spellings, with space around.
    pub fn parse(text: &str) -> SqlResult<Self> {
        let invalid = || {
            let message = format!("invalid input syntax for type numeric: \"{text}\"");
            SqlError::new(SqlState::InvalidTextRepresentation, message)
        };
        let trimmed = text.trim_matches(|c: char| c.is_ascii_whitespace() || c == '\u{b}');
        let (negative, body) = match trimmed.as_bytes().first() {
            Some(b'-') => (true, &trimmed[1..]),
            Some(b'+') => (false, &trimmed[1..]),
            _ => (false, trimmed),
        };
        if let Some((digits, scale)) = short_decimal(body.as_bytes()) {
            return Ok(Self::Small { digits: if negative { -digits } else { digits }.into(), scale });
        }
        match (body.to_ascii_lowercase().as_str(), body.len() == trimmed.len()) {
            ("nan", true) => return Ok(Self::NaN),
            ("infinity" | "inf", _) => return Ok(if negative { Self::NegInfinity } else { Self::Infinity }),
            _ => {}
        }
        let plain = crate::text::plain_digits(body);
        let body = plain.as_deref().unwrap_or(body);
        let (mantissa, exponent) = match body.find(['e', 'E']) {
            Some(at) => (&body[..at], parse_exponent(&body[at + 1..]).ok_or_else(invalid)?),
            None => (body, 0),
        };
        let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
        if (integer.is_empty() && fraction.is_empty()) || !all_digits(integer) || !all_digits(fraction) {
            return Err(invalid());
        }
        assemble(integer, fraction, exponent, negative)
    }
}

/// The digits and scale of the usual input: a few digits with at most a point among them.
fn short_decimal(text: &[u8]) -> Option<(i64, u16)> {
    let (mut digits, mut scale) = (0_i64, None);
    for (at, byte) in text.iter().enumerate() {
        match byte {
            b'0'..=b'9' if at < 18 => digits = digits * 10 + i64::from(byte - b'0'),
            b'.' if at > 0 && scale.is_none() => scale = Some((text.len() - at - 1) as u16),
            _ => return None,
        }
    }
    (!text.is_empty()).then_some((digits, scale.unwrap_or(0)))
}

fn parse_exponent(text: &str) -> Option<i64> {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let valid = !digits.is_empty() && digits.len() <= 9 && digits.bytes().all(|byte| byte.is_ascii_digit());
    valid.then(|| text.strip_prefix('+').unwrap_or(text).parse().ok()).flatten()
}

fn assemble(integer: &str, fraction: &str, exponent: i64, negative: bool) -> SqlResult<Numeric> {
    let overflow = || SqlError::new(SqlState::NumericValueOutOfRange, "value overflows numeric format");
    let scale = fraction.len() as i64 - exponent;
    let integer_digits = integer.trim_start_matches('0').len() as i64 + exponent;
    if integer_digits > i64::from(INTEGER_DIGITS_MAX) || scale > i64::from(SCALE_MAX) {
        return Err(overflow());
    }
    let mut digits = [integer, fraction].concat();
    if scale < 0 {
        digits.push_str(&"0".repeat(scale.unsigned_abs() as usize));
    }
    let scale = scale.max(0) as u16;
    if digits.len() <= 38 {
        let value: i128 = digits.parse().map_err(|_| overflow())?;
        return Ok(Numeric::Small { digits: if negative { -value } else { value }, scale });
    }
    let value: BigInt = digits.parse().map_err(|_| overflow())?;
    Ok(Numeric::from_big(if negative { -value } else { value }, scale))
}

impl fmt::Display for Numeric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (digits, scale, negative) = match self {
            Self::NaN => return f.write_str("NaN"),
            Self::Infinity => return f.write_str("Infinity"),
            Self::NegInfinity => return f.write_str("-Infinity"),
            Self::Small { digits, scale } => (digits.unsigned_abs().to_string(), *scale, *digits < 0),
            Self::Big { digits, scale } => {
                crate::interrupt::poll();
                (digits.abs().to_string(), *scale, digits.is_negative())
            }
        };
        if negative {
            f.write_str("-")?;
        }
        let scale = usize::from(scale);
        if scale == 0 {
            return f.write_str(&digits);
        }
        if digits.len() > scale {
            let (integer, fraction) = digits.split_at(digits.len() - scale);
            return write!(f, "{integer}.{fraction}");
        }
        write!(f, "0.{digits:0>scale$}")
    }
}
