//! Values from their canonical bytes, for the types where those lose nothing. A numeric's lose its scale, and a float's the sign
//! of zero.

use crate::{Datum, Oid};

/// Whether [`read_value`] knows a type.
pub fn is_readable(oid: Oid) -> bool {
    matches!(oid, Oid::BOOL | Oid::INT2 | Oid::INT4 | Oid::INT8 | Oid::TEXT | Oid::VARCHAR | Oid::BYTEA | Oid::UUID)
        || matches!(oid, Oid::DATE | Oid::TIME | Oid::TIMESTAMP | Oid::TIMESTAMPTZ)
}

/// Takes one value from the beginning of some bytes. `None` if they hold none of this type.
pub fn read_value(oid: Oid, bytes: &mut impl Iterator<Item = u8>) -> Option<Datum> {
    Some(match oid {
        Oid::BOOL => Datum::Bool(bytes.next()? != 0),
        Oid::INT2 => Datum::Int2(i16::from_be_bytes(array(bytes)?) ^ i16::MIN),
        Oid::INT4 => Datum::Int4(int4(bytes)?),
        Oid::INT8 => Datum::Int8(int8(bytes)?),
        Oid::TEXT | Oid::VARCHAR => Datum::Text(String::from_utf8(unescaped(bytes)?).ok()?.into()),
        Oid::BYTEA => Datum::Bytes(unescaped(bytes)?.into()),
        Oid::UUID => Datum::Uuid(array(bytes)?),
        Oid::DATE => Datum::Date(int4(bytes)?),
        Oid::TIME => Datum::Time(int8(bytes)?),
        Oid::TIMESTAMP => Datum::Timestamp(int8(bytes)?),
        Oid::TIMESTAMPTZ => Datum::TimestampTz(int8(bytes)?),
        _ => return None,
    })
}

fn int4(bytes: &mut impl Iterator<Item = u8>) -> Option<i32> {
    Some(i32::from_be_bytes(array(bytes)?) ^ i32::MIN)
}

fn int8(bytes: &mut impl Iterator<Item = u8>) -> Option<i64> {
    Some(i64::from_be_bytes(array(bytes)?) ^ i64::MIN)
}

fn array<const N: usize>(bytes: &mut impl Iterator<Item = u8>) -> Option<[u8; N]> {
    let mut array = [0; N];
    for byte in &mut array {
        *byte = bytes.next()?;
    }
    Some(array)
}

/// The inverse of [`write_bytes`](super::write_bytes).
fn unescaped(bytes: &mut impl Iterator<Item = u8>) -> Option<Vec<u8>> {
    let mut value = Vec::new();
    loop {
        let byte = bytes.next()?;
        if byte == 0 && bytes.next()? != u8::MAX {
            return Some(value);
        }
        value.push(byte);
    }
}
