//! Row values: the columns of a row in a compact, self-describing form.
//!
//! Value = format (2) · fields in ascending order of their column's number · the number of the transaction that wrote it (u32,
//! little endian), which is the row's `xmin`. Format 1 lacks that number. A field is a tag byte, its
//! upper five bits the distance to the previous column's number (31: a varint follows), its lower three bits the
//! [`Kind`]; then the payload, little endian. NULLs are left out. Since a field says its own length and column,
//! readers skip columns that were dropped, and a column added later reads as its `missing` value: ADD and DROP
//! COLUMN rewrite nothing. Format 3 is format 2 with [pointers](Pointer) to values that are stored out of line.
//!
//! # Invariants
//! * Tags and payloads are part of the disk format.
//! * Reading never panics: bytes that no writer made answer XX001.
//!
//! Example: (7::int4, NULL, 'ab') of transaction 9 is `02 0c 07000000 10 02 6162 09000000`.

mod fit;
mod missing;
mod out_of_line;
mod read;
mod write;

pub use fit::{Misfit, misfit};
pub use missing::missing_text;
pub use out_of_line::{
    OUT_OF_LINE_MIN, Pointer, full_size, is_unexpanded, is_unread, large_fields, pointer_placeholder, pointers,
    unexpanded, unread, with_fields, with_pointers, without_pointers,
};
pub use read::{RawField, RowDecoder, RowReader, decode_row, decode_value, missing_value, writer_of};
pub use write::{encode_row, encode_stored_row};

use crate::{ColumnId, SystemColumn};

/// First byte of a row value.
const FORMAT: u8 = 2;
/// That of one without the number of its transaction.
const ANONYMOUS_FORMAT: u8 = 1;
/// That of one with pointers.
pub const POINTING_FORMAT: u8 = 3;

/// The column that holds the number of the transaction which wrote a row. Behind all of the table's own.
const WRITER: ColumnId = SystemColumn::Xmin.number();

/// Distance that announces a varint.
const LONG_DISTANCE: u16 = 31;

/// Form of a field's payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Kind {
    /// A varint length and as many bytes.
    Variable = 0,
    /// NULL, without payload. Written only where a field left out would read as the column's `missing` value.
    Null = 1,
    /// 1 byte
    Fixed1 = 2,
    /// 2 bytes
    Fixed2 = 3,
    /// 4 bytes
    Fixed4 = 4,
    /// 8 bytes
    Fixed8 = 5,
    /// 16 bytes
    Fixed16 = 6,
    /// A [`Pointer`] in place of a variable payload.
    OutOfLine = 7,
}

#[cfg(test)]
mod tests;
