//! The condition by which a shuffle gives each node its part of a join's rows.

use std::{fmt, sync::Arc};

use arrow::{
    array::{Array, AsArray, BooleanArray, RecordBatch},
    buffer::BooleanBuffer,
    compute::cast,
    datatypes::{DataType, Schema},
};
use datafusion::{
    common::Result,
    logical_expr::ColumnarValue,
    physical_expr::{PhysicalExpr, PhysicalExprRef},
};

use crate::integers::{Integers, is_integral, stable_hash, with_integers};

/// Whether the hash of a row's keys falls into a bucket. DataFusion's hashes may differ between processors, so it has its own.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct InBucket {
    /// Of types that it [takes](Self::takes).
    pub keys: Vec<PhysicalExprRef>,
    /// Counted from 0.
    pub bucket: u8,
    /// How many there are.
    pub buckets: u8,
}

impl InBucket {
    /// Whether it can hash keys of a type.
    pub fn takes(key: &DataType) -> bool {
        is_integral(key) || matches!(key, DataType::Utf8 | DataType::Binary | DataType::FixedSizeBinary(_))
    }
}

impl fmt::Display for InBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "bucket {} of {}", self.bucket, self.buckets)
    }
}

fn mix(hashes: &mut [u64], keys: &dyn Array, value: impl Fn(usize) -> i64) {
    let nulls = keys.nulls();
    for (row, hash) in hashes.iter_mut().enumerate().filter(|(row, _)| nulls.is_none_or(|nulls| nulls.is_valid(*row))) {
        *hash = stable_hash(*hash as i64 ^ value(row));
    }
}

impl PhysicalExpr for InBucket {
    fn data_type(&self, _: &Schema) -> Result<DataType> {
        Ok(DataType::Boolean)
    }

    fn nullable(&self, _: &Schema) -> Result<bool> {
        Ok(false)
    }

    fn evaluate(&self, batch: &RecordBatch) -> Result<ColumnarValue> {
        // The seed keeps a bucket's keys from crowding in one part of a Bloom filter.
        let mut hashes = vec![stable_hash(0); batch.num_rows()];
        for key in &self.keys {
            let keys = key.evaluate(batch)?.into_array(batch.num_rows())?;
            if let Some(integers) = Integers::of(&keys) {
                with_integers!(integers, at => mix(&mut hashes, &keys, at));
            } else {
                let strings = cast(&keys, &DataType::Binary)?;
                let strings = strings.as_binary::<i32>();
                mix(&mut hashes, &keys, |row| types::hash_bytes(strings.value(row), 0) as i64);
            }
        }
        let is_own = |row: usize| ((hashes[row] >> 32) * u64::from(self.buckets)) >> 32 == u64::from(self.bucket);
        Ok(ColumnarValue::Array(Arc::new(BooleanArray::from(BooleanBuffer::collect_bool(hashes.len(), is_own)))))
    }

    fn children(&self) -> Vec<&PhysicalExprRef> {
        self.keys.iter().collect()
    }

    fn with_new_children(self: Arc<Self>, keys: Vec<PhysicalExprRef>) -> Result<PhysicalExprRef> {
        Ok(Arc::new(Self { keys, ..*self }))
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
