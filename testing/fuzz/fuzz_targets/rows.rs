//! Stored row values and values in the protocol's binary format: bytes that no writer made are an error.

#![no_main]

use bytes::BytesMut;
use catalog::{
    ColumnId,
    row::{RowReader, decode_value, full_size, pointers, without_pointers},
};
use libfuzzer_sys::fuzz_target;
use types::{
    FormatSettings, SqlType, all_types,
    payload::decode_payload,
    wire::{decode_binary, encode_binary},
};

fuzz_target!(|data: &[u8]| {
    let Some((choice, data)) = data.split_first() else { return };
    let types: Vec<_> = all_types().collect();
    let sql_type = SqlType::new(types[usize::from(*choice) % types.len()].oid);

    if let Ok(mut reader) = RowReader::new(data) {
        while let Ok(Some(field)) = reader.next_field() {
            let _ = decode_value(sql_type, &field);
        }
    }
    if let Ok(mut reader) = RowReader::new(data) {
        let _ = reader.seek(ColumnId(u16::from(*choice)));
    }
    let _ = full_size(data);
    if let Ok(row) = without_pointers(data) {
        assert_eq!(pointers(&row).count(), 0);
    }
    let _ = decode_payload(data);
    let settings = FormatSettings::default();
    if let Ok(value) = decode_binary(data, sql_type, &settings) {
        let _ = encode_binary(&value, sql_type, &settings, &mut BytesMut::new());
    }
});
