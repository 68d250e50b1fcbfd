//! The bound of a top-N sort: rows whose first key comes after that of N others are dropped, by the scan if it can.

use std::sync::Arc;

use arrow::{
    array::{Array, BooleanArray},
    buffer::BooleanBuffer,
    compute::{SortOptions, filter_record_batch},
    record_batch::RecordBatch,
};
use datafusion::{
    common::Result,
    physical_expr::{PhysicalExprRef, expressions::Column},
    physical_expr_common::physical_expr::is_volatile,
    physical_plan::sorts::sort::SortExec,
};
use parking_lot::Mutex;
use types::Oid;

use super::plain_value;
use crate::Ordinals;

#[derive(Debug)]
pub(crate) struct Cutoff {
    value: PhysicalExprRef,
    oid: Oid,
    options: SortOptions,
    wanted: usize,
    seen: Mutex<Seen>,
}

/// Keys are ordinals, inverted for DESC, with an extreme for NULL.
#[derive(Debug)]
struct Seen {
    /// The least keys so far: fewer than twice as many as are wanted.
    keys: Vec<i64>,
    scale: Option<u16>,
    /// No row with a greater key is in the result.
    bound: i64,
}

impl Cutoff {
    pub(super) fn of(sort: &SortExec) -> Option<Arc<Self>> {
        let first = sort.expr().first();
        let (value, oid) = plain_value(&first.expr);
        let wanted = sort.fetch().filter(|wanted| *wanted > 0 && !is_volatile(value))?;
        let seen = Mutex::new(Seen { keys: Vec::new(), scale: None, bound: i64::MAX });
        Some(Arc::new(Self {
            value: Arc::clone(value),
            oid: oid.unwrap_or_default(),
            options: first.options,
            wanted,
            seen,
        }))
    }

    /// The key's position in the sort's input, if it is a column.
    pub(crate) fn column(&self) -> Option<usize> {
        self.value.downcast_ref().map(Column::index)
    }

    /// The range in which the values of all rows lie that are still wanted, none of them NULL.
    pub(crate) fn range(&self, scale: Option<u16>, has_nulls: bool) -> Option<(i64, i64)> {
        let seen = self.seen.lock();
        let applies = seen.bound < i64::MAX && seen.scale == scale && !(has_nulls && self.options.nulls_first);
        applies.then(|| if self.options.descending { (!seen.bound, i64::MAX) } else { (i64::MIN, seen.bound) })
    }

    /// Tightens the bound by a batch, and answers its rows within that.
    pub(super) fn apply(&self, batch: RecordBatch) -> Result<RecordBatch> {
        let array = self.value.evaluate(&batch)?.into_array(batch.num_rows())?;
        let seen = &mut *self.seen.lock();
        let ordinals = Ordinals::of(self.oid, &array).filter(|found| seen.keys.is_empty() || found.scale == seen.scale);
        let Some(Ordinals { values: mut keys, scale }) = ordinals else { return Ok(batch) };
        if self.options.descending {
            keys.iter_mut().for_each(|key| *key = !*key);
        }
        for (key, _) in keys.iter_mut().zip(array.nulls().into_iter().flatten()).filter(|(_, is_valid)| !is_valid) {
            *key = if self.options.nulls_first { i64::MIN } else { i64::MAX };
        }
        seen.scale = scale;
        seen.keys.extend(keys.iter().filter(|key| **key < seen.bound));
        if seen.keys.len() / 2 >= self.wanted {
            seen.bound = *seen.keys.select_nth_unstable(self.wanted - 1).1;
            seen.keys.truncate(self.wanted);
        }
        let kept = BooleanBuffer::collect_bool(keys.len(), |row| keys[row] <= seen.bound);
        Ok(filter_record_batch(&batch, &BooleanArray::new(kept, None))?)
    }
}
