//! Reading numbers of articles, with hyphens or without.

use sql_error::{SqlError, SqlResult, SqlState};

use super::Standard;

/// What a text says: the number with its right check digit, and whether the text has marked it as one that is wrong.
pub(super) fn read(text: &str, wanted: Standard) -> SqlResult<(u64, bool)> {
    let (signs, marked) = text.strip_suffix('!').map_or((text, false), |signs| (signs, true));
    let signs: Vec<u8> = signs.bytes().filter(|sign| !matches!(sign, b'-' | b' ')).collect();
    let Some((given, digits)) = signs.split_last() else { return Err(invalid(text, wanted)) };
    let given = given.to_ascii_uppercase();
    let (is_music, digits) = match digits {
        [b'M' | b'm', digits @ ..] => (true, digits),
        _ => (false, digits),
    };
    let is_check = given.is_ascii_digit() || given == b'?' || given == b'X' && digits.len() < 11;
    if !is_check || !digits.iter().all(u8::is_ascii_digit) {
        return Err(invalid(text, wanted));
    }
    if digits.len() > 12 {
        let message = format!("value \"{text}\" is out of range for {} type", wanted.name());
        return Err(SqlError::new(SqlState::NumericValueOutOfRange, message));
    }
    let value = digits.iter().fold(0, |value, digit| value * 10 + u64::from(digit - b'0'));
    let (standard, beginning) = match (is_music, digits.len()) {
        (true, 8) => (Standard::Ismn, 979_000_000_000 + value),
        (false, 7) => (Standard::Issn, 977_000_000_000 + value * 100),
        (false, 9) => (Standard::Isbn, 978_000_000_000 + value),
        (false, 11) => (Standard::Upc, value),
        (false, 12) => (Standard::of(value), value),
        _ => return Err(invalid(text, wanted)),
    };
    if wanted != standard && (wanted != Standard::Ean13 || digits.len() < 12) {
        return Err(other_standard(standard.name(), wanted, text));
    }
    let check = check_digit(beginning);
    let right =
        if matches!((is_music, digits.len()), (false, 7 | 9)) { check_sign(digits) } else { b'0' + check as u8 };
    if given != b'?' && given != right && !marked {
        let (name, right) = (wanted.name(), char::from(right));
        let message = format!("invalid check digit for {name} number: \"{text}\", should be {right}");
        return Err(refused(message));
    }
    Ok((beginning * 10 + check, marked && given != b'?'))
}

fn refused(message: String) -> SqlError {
    SqlError::new(SqlState::InvalidTextRepresentation, message)
}

fn invalid(text: &str, wanted: Standard) -> SqlError {
    refused(format!("invalid input syntax for {} number: \"{text}\"", wanted.name()))
}

/// 22P02 for a number of another standard.
pub(super) fn other_standard(found: &str, wanted: Standard, text: &str) -> SqlError {
    refused(format!("cannot cast {found} to {} for number: \"{text}\"", wanted.name()))
}

/// The last digit of a number of 13, from those before it.
fn check_digit(beginning: u64) -> u64 {
    let (mut rest, mut sum, mut weight) = (beginning, 0, 3);
    while rest > 0 {
        sum += rest % 10 * weight;
        rest /= 10;
        weight = 4 - weight;
    }
    (10 - sum % 10) % 10
}

/// The last sign of an ISBN of ten, or of an ISSN: a digit or X.
pub(super) fn check_sign(digits: &[u8]) -> u8 {
    let weighted = digits.iter().rev().zip(2..).map(|(digit, weight)| u32::from(digit - b'0') * weight);
    match (11 - weighted.sum::<u32>() % 11) % 11 {
        10 => b'X',
        digit => b'0' + digit as u8,
    }
}
