//! `= ANY` and `<> ALL` of a constant array, by hash.

use std::sync::Arc;

use ahash::AHashSet;
use arrow::{
    array::{Array, ArrayRef, AsArray, BooleanArray},
    buffer::{BooleanBuffer, NullBuffer},
    datatypes::DataType,
};
use functions::Function;
use types::{Datum, Oid, payload::decode_payload};

use crate::{
    builder::ColumnBuilder,
    integers::{Integers, with_integers},
    key_array,
};

/// Whether `operator` with ANY or ALL tests for membership in a way that keys can answer.
pub fn is_hashed_membership(operator: &Function, all: bool) -> bool {
    matches!((operator.operator, all), (Some("="), false) | (Some("<>"), true))
        && match *operator.args {
            [Oid::INT2 | Oid::INT4 | Oid::INT8, Oid::INT2 | Oid::INT4 | Oid::INT8] => true,
            [left, right] => {
                left == right
                    && matches!(
                        left,
                        Oid::TEXT
                            | Oid::BYTEA
                            | Oid::UUID
                            | Oid::NUMERIC
                            | Oid::DATE
                            | Oid::TIMESTAMP
                            | Oid::TIMESTAMPTZ
                    )
            }
            _ => false,
        }
}

/// The elements of an array that has some.
#[derive(Debug)]
pub(super) struct ValueSet {
    /// The array as it was given.
    pub(super) encoded: Vec<u8>,
    element: Oid,
    integers: AHashSet<i64>,
    keys: AHashSet<Box<[u8]>>,
    has_null: bool,
}

impl ValueSet {
    pub(super) fn of(encoded: &[u8], element: Oid) -> Option<Self> {
        let Datum::Array(array) = decode_payload(encoded).ok()? else { return None };
        let mut builder = ColumnBuilder::new(element, array.values.len());
        array.values.iter().filter(|value| !value.is_null()).try_for_each(|value| builder.append(value)).ok()?;
        let column = key_array(element, &builder.finish()).ok()?;
        let (rows, mut integers, mut keys) = (0..column.len(), AHashSet::new(), AHashSet::new());
        match Integers::of(&column) {
            Some(values) => integers.extend(rows.map(|row| values.at(row))),
            None => keys.extend(rows.map(bytes_of(&column)?).map(Box::from)),
        }
        let has_null = column.len() < array.values.len();
        (!array.values.is_empty()).then(|| Self { encoded: encoded.to_vec(), element, integers, keys, has_null })
    }

    /// `IN` of each value, or `NOT IN`.
    pub(super) fn test(&self, values: &ArrayRef, is_negated: bool) -> Option<ArrayRef> {
        let column = key_array(self.element, values).ok()?;
        let found = match Integers::of(&column) {
            Some(values) => {
                with_integers!(values, at => BooleanBuffer::collect_bool(column.len(), |row| self.integers.contains(&at(row))))
            }
            None => {
                let at = bytes_of(&column)?;
                BooleanBuffer::collect_bool(column.len(), |row| self.keys.contains(at(row)))
            }
        };
        let nulls = NullBuffer::union(column.nulls(), self.has_null.then(|| NullBuffer::new(found.clone())).as_ref());
        Some(Arc::new(BooleanArray::new(if is_negated { !&found } else { found }, nulls)))
    }
}

fn bytes_of<'a>(keys: &'a ArrayRef) -> Option<impl Fn(usize) -> &'a [u8]> {
    let (texts, strings, uuids) =
        (keys.as_string_opt::<i32>(), keys.as_binary_opt::<i32>(), keys.as_fixed_size_binary_opt());
    matches!(keys.data_type(), DataType::Utf8 | DataType::Binary | DataType::FixedSizeBinary(_)).then_some(move |row| {
        match (texts, strings, uuids) {
            (Some(texts), ..) => texts.value(row).as_bytes(),
            (_, Some(strings), _) => strings.value(row),
            (.., uuids) => uuids.map_or(&[][..], |uuids| uuids.value(row)),
        }
    })
}
