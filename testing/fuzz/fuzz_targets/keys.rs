//! Keys: borders are right for any bytes, and keys are ordered as their values are.

#![no_main]

use catalog::{
    ColumnDescriptor, ColumnId, IndexColumn, IndexDescriptor, IndexId, TableDescriptor,
    key::{prefix_end, primary_key},
};
use libfuzzer_sys::fuzz_target;
use types::{Datum, FormatSettings, Oid, SqlType, compare::compare, wire::decode_binary};

const TYPES: [Oid; 12] = [
    Oid::BOOL,
    Oid::INT2,
    Oid::INT4,
    Oid::INT8,
    Oid::FLOAT8,
    Oid::NUMERIC,
    Oid::TEXT,
    Oid::BYTEA,
    Oid::DATE,
    Oid::TIMESTAMP,
    Oid::INTERVAL,
    Oid::UUID,
];

fuzz_target!(|data: &[u8]| {
    let end = prefix_end(data);
    assert!(end.is_empty() || data < end.as_slice());

    let Some((choice, data)) = data.split_first() else { return };
    let sql_type = SqlType::new(TYPES[usize::from(*choice) % TYPES.len()]);
    let (first, second) = data.split_at(data.len() / 2);
    let read = |bytes| decode_binary(bytes, sql_type, &FormatSettings::default());
    let (Ok(first), Ok(second)) = (read(first), read(second)) else { return };
    let table = table(sql_type);
    let key = |value: &Datum| primary_key(&table, std::slice::from_ref(value), None);
    if let (Ok(first_key), Ok(second_key)) = (key(&first), key(&second)) {
        assert_eq!(first_key.cmp(&second_key), compare(&first, &second), "{first:?} {second:?}");
    }
});

/// A table whose only column is its primary key.
fn table(sql_type: SqlType) -> TableDescriptor {
    let column = ColumnDescriptor { not_null: true, ..ColumnDescriptor::new(ColumnId(1), "c", sql_type) };
    let keys = vec![IndexColumn::new(ColumnId(1), false, false)];
    let index = IndexDescriptor { unique: true, ..IndexDescriptor::new(IndexId(1), Oid(2), "i".to_owned(), keys) };
    TableDescriptor { indexes: vec![index], ..TableDescriptor::new(Oid(1), Oid(3), "t", Oid(4), vec![column]) }
}
