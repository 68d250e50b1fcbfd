//! Bounds the batches of operators that repeat the rows of an input.
//!
//! Arrow copies a value for each row that has it, in one call that nothing can cancel. A wide value beside thousands of rows would
//! make a batch of gigabytes.

use arrow::{
    array::{ArrayRef, AsArray, UInt32Array},
    compute::take,
    datatypes::DataType,
};
use fragment::{BATCH_BYTES, from_arrow};
use sql_error::SqlResult;

/// Where the values of a column begin and end, unless they have a fixed width.
fn offsets(column: &ArrayRef) -> Option<&[i32]> {
    match column.data_type() {
        DataType::Utf8 => Some(column.as_string::<i32>().value_offsets()),
        DataType::Binary => Some(column.as_binary::<i32>().value_offsets()),
        _ => None,
    }
}

fn length(offsets: &[i32], row: usize) -> usize {
    (offsets[row + 1] - offsets[row]) as usize
}

/// Bytes of a row's values of variable width.
pub(super) fn row_bytes<'a>(columns: impl IntoIterator<Item = &'a ArrayRef>, row: usize) -> usize {
    columns.into_iter().filter_map(offsets).map(|offsets| length(offsets, row)).sum()
}

/// How many of `rows` rows make the next batch. Each column comes with the positions of its values for these rows.
pub(super) fn rows_that_fit<'a>(
    rows: usize,
    columns: impl IntoIterator<Item = (&'a ArrayRef, &'a UInt32Array)>,
) -> usize {
    let columns: Vec<_> =
        columns.into_iter().filter_map(|(column, positions)| Some((offsets(column)?, positions.values()))).collect();
    if columns.is_empty() {
        return rows;
    }
    let mut bytes = 0;
    let last = (0..rows).find(|row| {
        bytes += columns.iter().map(|(offsets, positions)| length(offsets, positions[*row] as usize)).sum::<usize>();
        bytes >= BATCH_BYTES
    });
    last.map_or(rows, |row| row + 1)
}

/// The values at these positions.
pub(super) fn gather(column: &ArrayRef, positions: &UInt32Array) -> SqlResult<ArrayRef> {
    take(column.as_ref(), positions, None).map_err(|error| from_arrow(&error))
}
