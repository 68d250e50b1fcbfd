//! The place of a row in its table (tid), as the column `ctid` has it.
//!
//! PostgreSQL's rows lie in numbered blocks, and tools copy a table by ranges of blocks up to its size. Here a row is known by its
//! key, so its place is made of that: every row is in block 0, which all tables have, at an offset that may be far *wider* than
//! PostgreSQL's 16 bits. Small integer keys are their own offset. So two rows of a table never share a place, and a row keeps its
//! place as long as it keeps its key.
//!
//! # Invariants
//! * Tools take the offsets 0 and 65535 for the ends of a block. No row has them, and wide offsets sort before 65535.
//! * The 16 bytes of a value, and the keys of values without a wide offset, are part of the disk format.

use std::{
    fmt::Write,
    ops::Range,
    sync::{LazyLock, Mutex, MutexGuard, PoisonError},
};

use bytes::BytesMut;
use md5::{Digest, Md5};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    ExtendedValue, Reading,
    place_handles::{HANDLE_BITS, Handles},
};
use crate::{FormatSettings, Oid, SqlType, payload::Reader as PayloadReader, text::invalid_input, wire::WireReader};

/// A value of tid: a number in big-endian bytes, of which the lower 16 bits are a row's within its block; or a wide
/// offset in block 0, marked by [`WIDE`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tid([u8; 16]);

/// The block numbers of PostgreSQL end here.
const BLOCKS: u128 = 1 << 32;
/// Blocks in which the first release had rows. Such values may have been stored.
const LEGACY_BLOCKS: Range<u128> = 1 << 40..1 << 112;
/// The upper two bits of a value with a wide offset.
const WIDE: u128 = 1 << 126;
/// Wide offsets begin here.
const OFFSETS: u128 = 1 << 16;
/// The offset that wide ones sort behind. Its key is a prefix of theirs, so no row has it.
const BEFORE_WIDE: u128 = OFFSETS - 2;
/// Set in offsets that were hashed, above their 95 bits: a billion rows collide once in 10¹¹ tables.
const HASHED: u128 = 1 << 95;
/// The binary format has 48 bits. These blocks, beyond 30 TiB of a table in PostgreSQL, stand for the wide offsets up to 2⁴⁴.
const ALIAS_BLOCKS: Range<u128> = 0xf000_0001..0xffff_0000;
const ALIAS_BASE: u128 = (ALIAS_BLOCKS.start - 1) << 16;

/// These among them, which would stand for offsets above 10¹³, are [`Handles`] of the other wide offsets.
const HANDLE_BLOCKS: Range<u128> = 0xfb00_0000..0xfb00_0000 + (1 << HANDLE_BITS) / SIGNED_OFFSETS;
/// Some clients take block and offset for signed, and add a negative offset to the block. Offsets below this come back unchanged.
const SIGNED_OFFSETS: u128 = 1 << 15;

fn handles() -> MutexGuard<'static, Handles> {
    static SENT: LazyLock<Mutex<Handles>> = LazyLock::new(Mutex::default);
    SENT.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Tid {
    /// The place of a row of which the key's own part is known: without what names table and index.
    pub fn of_key(columns: &[u8]) -> Self {
        let number = match columns {
            // Row ids of tables without a primary key, which begin with no marker: timestamps.
            [0x80..=0xff, rest @ ..] if rest.len() == 7 => unsigned(columns) & u128::from(i64::MAX as u64),
            [1, 0x80..=0xff, rest @ ..] if rest.len() == 3 => unsigned(&columns[1..]) - (1 << 31),
            [1, 0x80, 0, rest @ ..] if rest.len() == 6 => unsigned(rest),
            _ => (u128::from_be_bytes(Md5::digest(columns).into()) % HASHED) | HASHED,
        };
        Self::of_number(if (1..BEFORE_WIDE).contains(&number) { number } else { WIDE | (OFFSETS + number) })
    }

    fn of_number(number: u128) -> Self {
        Self(number.to_be_bytes())
    }

    fn wide_offset(self) -> Option<u128> {
        let number = u128::from_be_bytes(self.0);
        (WIDE..2 * WIDE).contains(&number).then(|| number - WIDE)
    }

    /// The block, and the row within it.
    fn parts(self) -> (u128, u128) {
        let number = u128::from_be_bytes(self.0);
        self.wide_offset().map_or((number >> 16, number % OFFSETS), |offset| (0, offset))
    }

    fn new(block: u128, offset: u128) -> Option<Self> {
        if offset >= OFFSETS {
            return (block == 0 && offset < WIDE).then(|| Self::of_number(WIDE | offset));
        }
        (block < BLOCKS || LEGACY_BLOCKS.contains(&block)).then(|| Self::of_parts(block, offset))
    }

    /// The place itself, if this is its handle.
    fn resolved(self) -> SqlResult<Self> {
        let (block, offset) = self.parts();
        if !HANDLE_BLOCKS.contains(&block) {
            return Ok(self);
        }
        let handle = (offset < SIGNED_OFFSETS).then(|| (block - HANDLE_BLOCKS.start) * SIGNED_OFFSETS + offset);
        handle.and_then(|handle| handles().place_of(handle as u64)).map(Self).ok_or_else(|| {
            SqlError::new(
                SqlState::ObjectNotInPrerequisiteState,
                "this node has not sent that ctid in binary format, or has forgotten it",
            )
            .with_hint("Read ctid as text, or use the primary key.")
        })
    }

    fn of_parts(block: u128, offset: u128) -> Self {
        let number = block << 16 | offset;
        Self::of_number(if is_alias(block) { WIDE | (number - ALIAS_BASE) } else { number })
    }
}

fn is_alias(block: u128) -> bool {
    ALIAS_BLOCKS.contains(&block) && !HANDLE_BLOCKS.contains(&block)
}

fn unsigned(bytes: &[u8]) -> u128 {
    bytes.iter().fold(0, |value, byte| value << 8 | u128::from(*byte))
}

/// `(block,number)`. As in PostgreSQL, what stands around the brackets is skipped.
fn parse(text: &str) -> Option<Tid> {
    let (block, number) = text.split_once('(')?.1.split_once(')')?.0.split_once(',')?;
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let offset = digits(number).then(|| number.parse().ok())??;
    match block.strip_prefix('-') {
        None if digits(block) => Tid::new(block.parse().ok()?, offset),
        // With a higher offset the block may be off by one, and name another row.
        Some(_) if offset < SIGNED_OFFSETS => Tid::new(block.parse::<i32>().ok()?.cast_unsigned().into(), offset),
        _ => None,
    }
}

impl ExtendedValue for Tid {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::TID
    }

    fn oid(&self) -> Oid {
        Oid::TID
    }

    fn read(text: &str, _: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        parse(text).ok_or_else(|| invalid_input("tid", text))?.resolved()
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        let (block, number) = self.parts();
        write!(out, "({block},{number})").expect("a string takes every write");
    }

    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        if self.wide_offset().is_some() {
            // Above whatever follows the key of that offset: another column's marker, a version's timestamp.
            out.extend_from_slice(&BEFORE_WIDE.to_be_bytes());
            out.push(u8::MAX);
        }
        out.extend_from_slice(&self.0);
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        reader.array().map(Self)
    }

    /// Clients know blocks of 32 bits.
    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        let number = match self.wide_offset() {
            Some(offset) => Some(ALIAS_BASE + offset).filter(|alias| is_alias(alias >> 16)),
            None => Some(u128::from_be_bytes(self.0)).filter(|number| number >> 16 < BLOCKS),
        };
        let number = number.unwrap_or_else(|| {
            let handle = u128::from(handles().handle_of(self.0));
            ((HANDLE_BLOCKS.start + handle / SIGNED_OFFSETS) << 16) + handle % SIGNED_OFFSETS
        });
        out.extend_from_slice(&number.to_be_bytes()[10..]);
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let (block, number) = (u32::from_be_bytes(reader.array()?), u16::from_be_bytes(reader.array()?));
        Self::of_parts(block.into(), number.into()).resolved()
    }

    fn size(&self) -> usize {
        6
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(columns: &[u8]) -> String {
        let mut text = String::new();
        Tid::of_key(columns).write(&FormatSettings::default(), &mut text);
        text
    }

    const KEYS: [&[u8]; 8] = [
        &[1, 0x80, 0, 0, 7],
        &[1, 0x80, 0, 0, 0],
        &[1, 0x80, 0, 0xff, 0xff],
        &[1, 0x80, 1, 0, 0],
        &[1, 0xff, 0xff, 0xff, 0xff],
        &[1, 0x7f, 0xff, 0xff, 0xff],
        &[0x86, 1, 2, 3, 4, 5, 6, 7],
        &[1, b'a', 0, 1],
    ];

    fn key(text: &str) -> Vec<u8> {
        let mut key = Vec::new();
        parse(text).expect("a tid").write_key(&mut key).expect("a key");
        key
    }

    #[test]
    fn small_integer_keys_are_their_own_offset() {
        assert_eq!(shown(&[1, 0x80, 0, 0, 7]), "(0,7)");
        assert_eq!(shown(&[1, 0x80, 0, 0, 0, 0, 0, 0, 7]), "(0,7)");
    }

    #[test]
    fn every_row_is_inside_the_first_block_and_can_be_read_again() {
        for columns in KEYS {
            let text = shown(columns);
            assert_eq!(parse(&text), Some(Tid::of_key(columns)));
            assert!(key("(0,0)") < key(&text) && key(&text) < key("(0,65535)"), "{text}");
        }
        assert!(key("(0,65535)") < key("(1,0)"));
    }

    #[test]
    fn every_place_has_a_binary_form() {
        assert!(Tid::of_parts(HANDLE_BLOCKS.start, 0).resolved().is_err());
        assert!(Tid::of_parts(ALIAS_BLOCKS.start - 1, 0).resolved().is_ok());
        assert!(is_alias((ALIAS_BASE + OFFSETS + 10_u128.pow(13)) >> 16));
        assert_eq!([parse("(-1,32767)"), parse("(-1,32768)")], [parse("(4294967295,32767)"), None]);
        for place in KEYS.iter().map(|columns| Tid::of_key(columns)) {
            let mut sent = BytesMut::new();
            place.send(&mut sent).expect("a binary form");
            assert_eq!(
                Tid::of_parts(unsigned(&sent[..4]), unsigned(&sent[4..])).resolved().expect("a known handle"),
                place
            );
        }
    }
}
