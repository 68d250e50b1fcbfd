//! Hardware addresses: macaddr with six bytes, macaddr8 with eight.

use sql_error::{SqlError, SqlResult, SqlState};

use super::fixed::fixed_value;
use crate::{interrupt::Polled, text::invalid_input};

/// A value of macaddr.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mac(pub [u8; 6]);

/// A value of macaddr8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mac8(pub [u8; 8]);

impl From<Mac> for Mac8 {
    fn from(Mac([a, b, c, d, e, f]): Mac) -> Self {
        Self([a, b, c, 0xff, 0xfe, d, e, f])
    }
}

impl TryFrom<Mac8> for Mac {
    type Error = SqlError;

    fn try_from(Mac8(bytes): Mac8) -> SqlResult<Self> {
        if let [a, b, c, 0xff, 0xfe, d, e, f] = bytes {
            return Ok(Self([a, b, c, d, e, f]));
        }
        let message = "macaddr8 data out of range to convert to macaddr";
        Err(SqlError::new(SqlState::NumericValueOutOfRange, message).with_hint(
            "Only addresses that have FF and FE as values in the 4th and 5th bytes from the left, for example \
             xx:xx:xx:ff:fe:xx:xx:xx, are eligible to be converted from macaddr8 to macaddr.",
        ))
    }
}

fn write_bytes(bytes: &[u8], out: &mut String) {
    let parts: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    out.push_str(&parts.join(":"));
}

/// Six numbers between colons or hyphens, or the digits in two or three groups or in one.
fn parse(text: &str) -> SqlResult<[u8; 6]> {
    let invalid = || invalid_input("macaddr", text);
    let trimmed = text.trim();
    let separator = trimmed.chars().polled().find(|c| !c.is_ascii_hexdigit());
    // A seventh group is one too many, whatever follows it.
    let groups: Vec<&str> = separator.map_or_else(|| vec![trimmed], |separator| trimmed.splitn(7, separator).collect());
    let digits = |group: &&str| !group.is_empty() && group.bytes().polled().all(|byte| byte.is_ascii_hexdigit());
    if !groups.iter().all(digits) {
        return Err(invalid());
    }
    let octets: Vec<&str> = match (groups.len(), separator) {
        (6, Some(':' | '-')) => groups,
        (3, Some('.' | '-')) | (2, Some(':' | '-')) | (1, None) => {
            let each = 6 / groups.len();
            let pairs = groups
                .iter()
                .flat_map(|group| (0..group.len().div_ceil(2)).map(|at| &group[at * 2..(at * 2 + 2).min(group.len())]));
            if groups.iter().any(|group| group.len().div_ceil(2) != each) {
                return Err(invalid());
            }
            pairs.collect()
        }
        _ => return Err(invalid()),
    };
    let mut bytes = [0; 6];
    for (byte, octet) in bytes.iter_mut().zip(octets) {
        *byte = u8::from_str_radix(octet, 16).map_err(|_| {
            let message = format!("invalid octet value in \"macaddr\" value: \"{text}\"");
            SqlError::new(SqlState::NumericValueOutOfRange, message)
        })?;
    }
    Ok(bytes)
}

/// Six or eight pairs of digits with one kind of separator anywhere between them.
fn parse8(text: &str) -> Option<Mac8> {
    let mut bytes = Vec::with_capacity(8);
    let mut separator = None;
    let mut rest = text.trim().as_bytes();
    while let [high, low, tail @ ..] = rest {
        if bytes.len() == 8 {
            return None;
        }
        let digit = |byte: &u8| char::from(*byte).to_digit(16);
        bytes.push((digit(high)? << 4 | digit(low)?) as u8);
        rest = tail;
        if let [found @ (b':' | b'-' | b'.'), tail @ ..] = rest {
            if *separator.get_or_insert(*found) != *found {
                return None;
            }
            rest = tail;
        }
    }
    match bytes[..] {
        [a, b, c, d, e, f] => Some(Mac([a, b, c, d, e, f]).into()),
        _ => bytes.try_into().ok().map(Mac8),
    }
}

fixed_value! {
    Mac: MACADDR, 6 bytes;
    from_bytes = |bytes| Mac(bytes);
    to_bytes = |address| address.0;
    read = |text| parse(text).map(Mac);
    write = |address, out| write_bytes(&address.0, out);
}

fixed_value! {
    Mac8: MACADDR8, 8 bytes;
    from_bytes = |bytes| Mac8(bytes);
    to_bytes = |address| address.0;
    read = |text| parse8(text).ok_or_else(|| invalid_input("macaddr8", text));
    write = |address, out| write_bytes(&address.0, out);
}
