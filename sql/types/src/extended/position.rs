//! Positions of records in PostgreSQL's log (pg_lsn).
//!
//! Nothing here has such positions; applications keep those of other servers.

use std::fmt::Write;

use super::fixed::fixed_value;
use crate::text::invalid_input;

/// A value of pg_lsn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lsn(pub u64);

/// Two groups of up to eight hexadecimal digits.
fn parse_lsn(text: &str) -> Option<Lsn> {
    let half = |digits: &str| {
        let valid = (1..=8).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        if valid { u64::from_str_radix(digits, 16).ok() } else { None }
    };
    let (high, low) = text.split_once('/')?;
    Some(Lsn(half(high)? << 32 | half(low)?))
}

fixed_value! {
    Lsn: PG_LSN, 8 bytes;
    from_bytes = |bytes| Lsn(u64::from_be_bytes(bytes));
    to_bytes = |place| place.0.to_be_bytes();
    read = |text| parse_lsn(text).ok_or_else(|| invalid_input("pg_lsn", text));
    write = |place, out| write!(out, "{:X}/{:X}", place.0 >> 32, place.0 as u32).expect("a string takes every write");
}
