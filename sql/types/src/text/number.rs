//! Numbers and booleans.

use std::fmt::Write;

use sql_error::{SqlError, SqlResult, SqlState};

use super::invalid_input;
use crate::Numeric;

/// Space as C's isspace has it.
fn trim(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_ascii_whitespace() || c == '\u{b}')
}

/// true, false, yes, no, on, off, 1, 0 and their unambiguous beginnings, in any case.
pub fn parse_bool(text: &str) -> SqlResult<bool> {
    let word = trim(text).to_ascii_lowercase();
    let begins = |full: &str, least: usize| word.len() >= least && full.starts_with(&word);
    if begins("true", 1) || begins("yes", 1) || word == "on" || word == "1" {
        Ok(true)
    } else if begins("false", 1) || begins("no", 1) || begins("off", 2) || word == "0" {
        Ok(false)
    } else {
        Err(invalid_input("boolean", text))
    }
}

/// A number that has a prefix such as `0x`, or underscores between its digits, in plain decimal digits. `None` for any other text.
pub fn plain_digits(text: &str) -> Option<String> {
    let body = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (radix, bytes) = match body.as_bytes() {
        bytes @ [b'0', b'x' | b'X', ..] => (16, bytes),
        bytes @ [b'0', b'o' | b'O', ..] => (8, bytes),
        bytes @ [b'0', b'b' | b'B', ..] => (2, bytes),
        bytes => body.contains('_').then_some((10, bytes))?,
    };
    let is_digit = |at: usize| bytes.get(at).is_some_and(|byte| char::from(*byte).is_digit(radix));
    let separates = |at: usize| is_digit(at + 1) && (is_digit(at.wrapping_sub(1)) || (radix != 10 && at == 2));
    if !body.match_indices('_').all(|(at, _)| separates(at)) {
        return None;
    }
    if radix == 10 {
        return Some(text.replace('_', ""));
    }
    let digits = Some(body[2..].replace('_', "")).filter(|digits| !digits.starts_with('+'))?;
    Some(format!("{}{}", &text[..text.len() - body.len()], u128::from_str_radix(&digits, radix).ok()?))
}

/// An integer with optional sign and space around.
pub(crate) fn parse_int<T: TryFrom<i64>>(text: &str, kind: &str) -> SqlResult<T> {
    let trimmed = trim(text);
    let is_plain = |text: &str| {
        let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
        !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
    };
    let value: Option<i64> = match is_plain(trimmed) {
        true => trimmed.parse().ok(),
        false => {
            plain_digits(trimmed).filter(|plain| is_plain(plain)).ok_or_else(|| invalid_input(kind, text))?.parse().ok()
        }
    };
    value.and_then(|value| T::try_from(value).ok()).ok_or_else(|| {
        let message = format!("value \"{text}\" is out of range for type {kind}");
        SqlError::new(SqlState::NumericValueOutOfRange, message)
    })
}

/// An OID: an unsigned integer, or a negative one that wraps as in PostgreSQL.
pub(super) fn parse_oid(text: &str) -> SqlResult<u32> {
    let trimmed = trim(text);
    if let Ok(value) = trimmed.parse::<u32>() {
        return Ok(value);
    }
    let out_of_range = || {
        let message = format!("value \"{text}\" is out of range for type oid");
        SqlError::new(SqlState::NumericValueOutOfRange, message)
    };
    match trimmed.parse::<i64>() {
        Ok(value) => i32::try_from(value).map(i32::cast_unsigned).map_err(|_| out_of_range()),
        // What begins with too many digits is too large, whatever follows.
        Err(_) if begins_too_large(trimmed) => Err(out_of_range()),
        Err(_) => Err(invalid_input("oid", text)),
    }
}

/// Whether a text begins with a number of more than 64 bits.
fn begins_too_large(text: &str) -> bool {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let length = unsigned.bytes().take_while(u8::is_ascii_digit).count();
    length > 0 && unsigned[..length].parse::<u64>().is_err()
}

pub fn parse_float8(text: &str) -> SqlResult<f64> {
    parse_float(text, "double precision", |value| value)
}

pub(crate) fn parse_float4(text: &str) -> SqlResult<f32> {
    // Read as a single at once: rounding twice would give other digits.
    let value = parse_float(text, "real", |value| value)?;
    let single: f32 = trim(text).parse().unwrap_or(value as f32);
    if single.is_infinite() && value.is_finite() || (single == 0.0 && value != 0.0) {
        return Err(float_out_of_range(text, "real"));
    }
    Ok(single)
}

fn parse_float(text: &str, kind: &str, finish: impl Fn(f64) -> f64) -> SqlResult<f64> {
    let trimmed = trim(text);
    let body = trimmed.strip_prefix(['-', '+']).unwrap_or(trimmed);
    let special = matches!(body.to_ascii_lowercase().as_str(), "nan" | "infinity" | "inf");
    let plain = body.starts_with(|c: char| c.is_ascii_digit() || c == '.');
    if !special && !plain {
        return Err(invalid_input(kind, text));
    }
    let value: f64 = trimmed.parse().map_err(|_| invalid_input(kind, text))?;
    let lost = !special && (value.is_infinite() || (value == 0.0 && has_nonzero_digit(body)));
    if lost {
        return Err(float_out_of_range(text, kind));
    }
    Ok(finish(value))
}

/// Whether the mantissa is not zero, so that a result of zero is an underflow.
fn has_nonzero_digit(body: &str) -> bool {
    let mantissa = body.split(['e', 'E']).next().unwrap_or_default();
    mantissa.bytes().any(|byte| (b'1'..=b'9').contains(&byte))
}

fn float_out_of_range(text: &str, kind: &str) -> SqlError {
    let message = format!("\"{}\" is out of range for type {kind}", trim(text));
    SqlError::new(SqlState::NumericValueOutOfRange, message)
}

/// Applies numeric(p, s).
pub fn fit_numeric(value: Numeric, modifier: i32) -> SqlResult<Numeric> {
    if modifier < 4 {
        return Ok(value);
    }
    let packed = modifier - 4;
    // The scale is a signed number of 11 bits.
    let scale = ((packed & 0x7ff) ^ 1024) - 1024;
    value.apply_typmod((packed >> 16) & 0xffff, scale)
}

/// The shortest decimal that reads back as the same double, in PostgreSQL's layout.
pub fn write_float8(value: f64, out: &mut String) {
    if !write_special(value, out) {
        layout(&shortest(value, f64::MANTISSA_DIGITS), 15, out);
    }
}

/// The shortest decimal that reads back as the same single, in PostgreSQL's layout.
pub fn write_float4(value: f32, out: &mut String) {
    if !write_special(value.into(), out) {
        layout(&shortest(value, f32::MANTISSA_DIGITS), 6, out);
    }
}

/// The fewest digits that are strictly nearer to a float than to its neighbours. Rust also takes those that lie halfway, which read
/// back only by rounding to even.
fn shortest<F: Copy + Into<f64> + PartialEq + std::fmt::LowerExp + std::str::FromStr>(value: F, bits: u32) -> String {
    let text = format!("{value:e}");
    // Below that, a halfway point has more digits than the float itself.
    if Into::<f64>::into(value).abs() < (1_u64 << bits) as f64 || significant_bits(&text) != Some(bits + 1) {
        return text;
    }
    let fits =
        |text: &String| significant_bits(text) != Some(bits + 1) && text.parse::<F>().is_ok_and(|read| read == value);
    (0..17).map(|precision| format!("{value:.precision$e}")).find(fits).unwrap_or(text)
}

/// From the first set bit to the last, of a whole number in scientific notation that has few of them.
fn significant_bits(text: &str) -> Option<u32> {
    let (mantissa, exponent) = text.split_once('e')?;
    let digits = mantissa.replace(['-', '.'], "");
    let zeros = (exponent.parse::<u32>().ok()? + 1).checked_sub(digits.len() as u32)?;
    let number = digits.parse::<u128>().ok()?.checked_mul(5_u128.checked_pow(zeros)?)?;
    Some(number.checked_ilog2()? + 1 - number.trailing_zeros())
}

/// A double as `extra_float_digits` asks: exactly when it is above 0, else with 15 digits and that many more (or less).
pub(crate) fn write_double(value: f64, extra: i32, out: &mut String) {
    if extra > 0 {
        write_float8(value, out);
    } else {
        write_rounded(value, 15 + extra, out);
    }
}

/// A single likewise, with 6 digits.
pub(super) fn write_single(value: f32, extra: i32, out: &mut String) {
    if extra > 0 {
        write_float4(value, out);
    } else {
        write_rounded(value.into(), 6 + extra, out);
    }
}

/// As C's %.*g.
fn write_rounded(value: f64, digits: i32, out: &mut String) {
    if write_special(value, out) {
        return;
    }
    let digits = digits.max(1);
    let rounded = format!("{value:.*e}", digits as usize - 1);
    let (mantissa, exponent) = rounded.split_once('e').expect("scientific form has an exponent");
    let mantissa = match mantissa.contains('.') {
        true => mantissa.trim_end_matches('0').trim_end_matches('.'),
        false => mantissa,
    };
    layout(&format!("{mantissa}e{exponent}"), digits, out);
}

fn write_special(value: f64, out: &mut String) -> bool {
    let text = match value {
        value if value.is_nan() => "NaN",
        f64::INFINITY => "Infinity",
        f64::NEG_INFINITY => "-Infinity",
        _ => return false,
    };
    out.push_str(text);
    true
}

/// Lays out `d.ddde±x` as C's %g would: plain for exponents from -4 to below `precision`, scientific otherwise.
fn layout(shortest: &str, precision: i32, out: &mut String) {
    let (mantissa, exponent) = shortest.split_once('e').expect("scientific form has an exponent");
    let exponent: i32 = exponent.parse().expect("an exponent is a number");
    let (sign, mantissa) = mantissa.strip_prefix('-').map_or(("", mantissa), |rest| ("-", rest));
    let digits = mantissa.replace('.', "");
    out.push_str(sign);
    if !(-4..precision).contains(&exponent) {
        let (first, rest) = digits.split_at(1);
        out.push_str(first);
        if !rest.is_empty() {
            out.push('.');
            out.push_str(rest);
        }
        let sign = if exponent < 0 { '-' } else { '+' };
        write!(out, "e{sign}{:02}", exponent.abs()).expect("a string takes every write");
    } else if exponent < 0 {
        out.push_str("0.");
        out.push_str(&"0".repeat((-exponent - 1) as usize));
        out.push_str(&digits);
    } else {
        let integer = exponent as usize + 1;
        if digits.len() <= integer {
            out.push_str(&digits);
            out.push_str(&"0".repeat(integer - digits.len()));
        } else {
            out.push_str(&digits[..integer]);
            out.push('.');
            out.push_str(&digits[integer..]);
        }
    }
}
