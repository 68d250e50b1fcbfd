//! Sorting many rows in memory: each key becomes a small integer, and those of a row are packed into one word with its number.

use ahash::AHashMap;
use arrow::{
    array::{Array, ArrayRef, AsArray},
    compute::SortOptions,
    datatypes::DataType,
    record_batch::RecordBatch,
    row::{RowConverter, SortField},
};
use datafusion::{common::Result, physical_expr::LexOrdering};

use super::plain_value;
use crate::{Ordinals, key_array};

/// Bytes that a row needs here: for its word and number, and for ranking one key.
pub(super) const ROW_BYTES: usize = 64;

/// One key, counted from its first value.
struct Field {
    values: Vec<u64>,
    bits: u32,
}

/// The numbers of a batch's rows in order. Equal rows keep theirs.
pub(super) fn order(batch: &RecordBatch, keys: &LexOrdering) -> Result<Vec<u32>> {
    let (mut fields, rows) = (Vec::new(), batch.num_rows());
    for key in keys.iter() {
        let (value, oid) = plain_value(&key.expr);
        let array = value.evaluate(batch)?.into_array(rows)?;
        if let Some(uuids) = array.as_fixed_size_binary_opt().filter(|uuids| uuids.value_length() == 16) {
            for half in 0..2 {
                let ordinal = |row| i64::from_be_bytes(uuids.value(row).as_chunks().0[half]) ^ i64::MIN;
                add_fields((0..rows).map(ordinal).collect(), &array, key.options, &mut fields);
            }
            continue;
        }
        let ordinals = match Ordinals::of(oid.unwrap_or_default(), &array) {
            Some(ordinals) => ordinals.values,
            None => ranks(&oid.map_or_else(|| Ok(array.clone()), |oid| key_array(oid, &array))?)?,
        };
        add_fields(ordinals, &array, key.options, &mut fields);
    }
    let row_bits = usize::BITS - rows.leading_zeros();
    let mut bits = row_bits;
    let fitting = fields
        .iter()
        .take_while(|field| {
            bits += field.bits;
            bits <= u128::BITS
        })
        .count();
    let (packed, others) = fields.split_at(fitting);
    let word = |row: usize| {
        packed.iter().fold(0, |word, field| word << field.bits | u128::from(field.values[row])) << row_bits
            | row as u128
    };
    let row_of = |word: u128| (word & ((1 << row_bits) - 1)) as u32;
    if bits <= u64::BITS {
        let mut words = Vec::from_iter((0..rows).map(|row| word(row) as u64));
        words.sort_unstable();
        return Ok(words.into_iter().map(|word| row_of(word.into())).collect());
    }
    let mut words = Vec::from_iter((0..rows).map(word));
    words.sort_unstable();
    if !others.is_empty() {
        let rest = |word: u128| others.iter().map(move |field| field.values[row_of(word) as usize]);
        for ties in words.chunk_by_mut(|a, b| a >> row_bits == b >> row_bits) {
            ties.sort_by(|a, b| rest(*a).cmp(rest(*b)));
        }
    }
    Ok(words.into_iter().map(row_of).collect())
}

/// A key with NULLs has a field of one bit before its own.
fn add_fields(mut ordinals: Vec<i64>, array: &ArrayRef, options: SortOptions, fields: &mut Vec<Field>) {
    if let Some(nulls) = array.logical_nulls().filter(|nulls| nulls.null_count() > 0) {
        fields.push(Field {
            values: nulls.iter().map(|is_valid| u64::from(is_valid == options.nulls_first)).collect(),
            bits: 1,
        });
        let any = nulls.valid_indices().next().map_or(0, |row| ordinals[row]);
        ordinals.iter_mut().zip(&nulls).filter(|(_, is_valid)| !is_valid).for_each(|(value, _)| *value = any);
    }
    let (min, max) = ordinals.iter().fold((i64::MAX, i64::MIN), |(min, max), value| (min.min(*value), max.max(*value)));
    let first = if options.descending { max } else { min };
    fields.push(Field {
        values: ordinals.into_iter().map(|value| value.abs_diff(first)).collect(),
        bits: u64::BITS - max.abs_diff(min).leading_zeros(),
    });
}

/// The position of each key among the distinct ones.
fn ranks(keys: &ArrayRef) -> Result<Vec<i64>> {
    Ok(match keys.data_type() {
        DataType::Utf8 => byte_ranks(keys.as_string::<i32>().iter().map(|text| text.unwrap_or_default().as_bytes())),
        DataType::Binary => byte_ranks(keys.as_binary::<i32>().iter().map(Option::unwrap_or_default)),
        other => {
            let rows =
                RowConverter::new(vec![SortField::new(other.clone())])?.convert_columns(std::slice::from_ref(keys))?;
            byte_ranks(rows.iter().map(|row| row.data()))
        }
    })
}

fn byte_ranks<'k>(keys: impl Iterator<Item = &'k [u8]>) -> Vec<i64> {
    let mut known = AHashMap::new();
    let codes = Vec::from_iter(keys.map(|key| {
        let next = known.len();
        *known.entry(key).or_insert(next)
    }));
    // Most comparisons end within the first bytes, which then need no pointer to be followed.
    let prefix = |key: &[u8]| u64::from_be_bytes(std::array::from_fn(|at| key.get(at).copied().unwrap_or(0)));
    let mut distinct = Vec::from_iter(known.into_iter().map(|(key, code)| (prefix(key), key, code)));
    distinct.sort_unstable();
    let mut ranks = vec![0; distinct.len()];
    distinct.into_iter().zip(0..).for_each(|((.., code), rank)| ranks[code] = rank);
    codes.into_iter().map(|code| ranks[code]).collect()
}
