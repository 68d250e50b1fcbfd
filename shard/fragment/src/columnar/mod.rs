//! Columns as a shard caches them, and scans that filter them before they decode the rest (late materialization).
//!
//! Does not: know which rows a snapshot sees, or what is cached (the shard does).

mod condition;
mod encoded;
mod ipc;
mod selection;

use arrow::{
    array::{MutableArrayData, RecordBatch, RecordBatchOptions, make_array},
    error::ArrowError,
};

pub use self::{
    encoded::Encoded,
    selection::{Selection, fuse},
};

/// The rows of `base`, with each row of `added` behind as many of them as its entry in `positions` says. These ascend.
pub fn merge_rows(base: RecordBatch, added: &RecordBatch, positions: &[usize]) -> Result<RecordBatch, ArrowError> {
    if positions.is_empty() {
        return Ok(base);
    }
    let rows = base.num_rows() + added.num_rows();
    let columns = base.columns().iter().zip(added.columns()).map(|(base, added)| {
        let (base, added) = (base.to_data(), added.to_data());
        let (mut merged, mut copied) = (MutableArrayData::new(vec![&base, &added], false, rows), 0);
        for (row, position) in positions.iter().enumerate() {
            merged.try_extend(0, std::mem::replace(&mut copied, *position), *position)?;
            merged.try_extend(1, row, row + 1)?;
        }
        merged.try_extend(0, copied, base.len())?;
        Ok(make_array(merged.freeze()))
    });
    let columns = columns.collect::<Result<_, ArrowError>>()?;
    RecordBatch::try_new_with_options(base.schema(), columns, &RecordBatchOptions::new().with_row_count(Some(rows)))
}

/// Keeps the rows that pass a test, without a branch that depends on it.
#[inline]
fn keep(rows: &mut Vec<u32>, passes: impl Fn(usize) -> bool) {
    let (all, mut kept) = (rows.as_mut_slice(), 0);
    for at in 0..all.len() {
        let row = all[at];
        all[kept] = row;
        kept += usize::from(passes(row as usize));
    }
    rows.truncate(kept);
}
