//! Numerics of one scale with digits of 64 bits, which is what a `numeric(p,s)` column and its sums and products nearly always hold.
//!
//! In a plan they stay Binary, since Decimal128 has no NaN and no scale for each value. Written at a fixed width, they take the
//! same 16 bytes and are read without parsing. An array that does not qualify is computed value by value.

use std::sync::Arc;

use arrow::{
    array::{Array, ArrayRef, BinaryArray},
    buffer::{NullBuffer, OffsetBuffer},
};
use types::payload::{decode_small_numeric, small_numeric_header};

/// An encoded value: its header and its digits.
pub(crate) type Cell = [u8; 12];

#[inline]
pub(crate) fn cell(digits: i64, scale: u16) -> Cell {
    let mut cell = Cell::default();
    cell[..4].copy_from_slice(&small_numeric_header(scale, 8));
    cell[4..].copy_from_slice(&digits.to_le_bytes());
    cell
}

/// An array of digits at a scale.
pub(crate) fn array_of_digits(digits: impl Iterator<Item = i64>, scale: u16, nulls: Option<NullBuffer>) -> ArrayRef {
    let cells: Vec<Cell> = digits.map(|digits| cell(digits, scale)).collect();
    let offsets = OffsetBuffer::from_repeated_length(size_of::<Cell>(), cells.len());
    Arc::new(BinaryArray::new(offsets, cells.into_flattened().into(), nulls))
}

/// The values of an array. Those of NULLs are arbitrary.
pub(crate) struct Decimals {
    pub(crate) digits: Vec<i64>,
    pub(crate) scale: u16,
}

impl Decimals {
    pub(crate) fn of(array: &BinaryArray) -> Option<Self> {
        let scale = array.iter().flatten().next().map_or(Some((0, 0)), decode_small_numeric)?.1;
        let parsed = |bytes| decode_small_numeric(bytes).filter(|found| found.1 == scale)?.0.try_into().ok();
        let digits =
            fixed(array, scale).or_else(|| array.iter().map(|bytes| bytes.map_or(Some(0), parsed)).collect())?;
        Some(Self { digits, scale })
    }

    /// The same at a scale that is not smaller.
    pub(crate) fn at_scale(mut self, scale: u16) -> Option<Self> {
        if scale > self.scale {
            let factor = 10_i64.checked_pow((scale - self.scale).into())?;
            for digits in &mut self.digits {
                *digits = digits.checked_mul(factor)?;
            }
        }
        Some(Self { scale, ..self })
    }
}

/// A header says where its value ends. So if every cell begins with one, and there is a cell for each row, the cells are the rows.
fn fixed(array: &BinaryArray, scale: u16) -> Option<Vec<i64>> {
    let offsets = array.value_offsets();
    let bytes = &array.value_data()[offsets[0] as usize..offsets[array.len()] as usize];
    if bytes.len() != array.len() * size_of::<Cell>() {
        return None;
    }
    let (header, mut differences) = (u32::from_le_bytes(small_numeric_header(scale, 8)), 0);
    let digits = bytes.as_chunks().0.iter().map(|&[a, b, c, d, ref digits @ ..]: &Cell| {
        differences |= u32::from_le_bytes([a, b, c, d]) ^ header;
        i64::from_le_bytes(*digits)
    });
    let digits = digits.collect();
    (differences == 0).then_some(digits)
}
