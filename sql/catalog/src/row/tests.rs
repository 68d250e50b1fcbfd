//! Round trips, evolution of the table, and garbage.

use proptest::prelude::*;
use types::{
    ArrayValue, Datum, Interval, Numeric, Oid, SqlType,
    payload::{decode_payload, encode_payload},
};

use super::*;
use crate::{ColumnId, Sharding, TableDescriptor, key};

fn table(types: &[Oid]) -> TableDescriptor {
    key::tests::table(types, &[], Sharding::Range { shards: 1 })
}

const TYPES: [Oid; 8] =
    [Oid::INT4, Oid::TEXT, Oid::BOOL, Oid::INT8, Oid::FLOAT8, Oid::UUID, Oid::BYTEA, Oid::TIMESTAMP];

fn row() -> impl Strategy<Value = Vec<Datum>> {
    fn null_or(strategy: impl Strategy<Value = Datum>) -> impl Strategy<Value = Datum> {
        prop_oneof![4 => strategy, 1 => Just(Datum::Null)]
    }
    (
        null_or(any::<i32>().prop_map(Datum::Int4)),
        null_or(any::<String>().prop_map(Datum::text)),
        null_or(any::<bool>().prop_map(Datum::Bool)),
        null_or(any::<i64>().prop_map(Datum::Int8)),
        null_or((-1e300..1e300).prop_map(Datum::Float8)),
        null_or(any::<[u8; 16]>().prop_map(Datum::Uuid)),
        null_or(any::<Vec<u8>>().prop_map(|v| Datum::Bytes(v.into()))),
        null_or(any::<i64>().prop_map(Datum::Timestamp)),
    )
        .prop_map(|(a, b, c, d, e, f, g, h)| vec![a, b, c, d, e, f, g, h])
}

fn shown(row: &[Datum]) -> String {
    format!("{row:?}")
}

proptest! {
    #[test]
    fn a_row_reads_as_written(row in row()) {
        let table = table(&TYPES);
        let value = encode_row(&table, &row, 9).unwrap();
        prop_assert_eq!(shown(&decode_row(&table, &value).unwrap()), shown(&row));
        let picked = RowDecoder::new(&table, [7, 0, 3]).unwrap().decode(&value).unwrap();
        prop_assert_eq!(shown(&picked), shown(&[row[7].clone(), row[0].clone(), row[3].clone()]));
    }

    #[test]
    fn garbage_is_an_error_or_a_row_but_never_a_panic(mut bytes in any::<Vec<u8>>(), format in any::<bool>()) {
        if format {
            bytes.insert(0, FORMAT);
        }
        let _ = decode_row(&table(&TYPES), &bytes);
    }

    #[test]
    fn payloads_read_as_written(digits in any::<i128>(), small in any::<i8>(), scale in any::<u16>(), bytes in any::<Vec<u8>>()) {
        let small = Datum::Numeric(Numeric::Small { digits: small.into(), scale });
        let element = Datum::Numeric(Numeric::Small { digits, scale });
        let array = ArrayValue { element: Oid::NUMERIC, dims: vec![(2, 1)], values: vec![element, Datum::Null] };
        let interval = Datum::Interval(Interval { months: scale.into(), days: -1, micros: 7 });
        let record = Datum::Record([(Oid::NUMERIC, small), (Oid::INTERVAL, interval), (Oid(1231), Datum::Array(array.into()))].into());
        let mut encoded = Vec::new();
        encode_payload(&record, &mut encoded);
        prop_assert_eq!(format!("{:?}", decode_payload(&encoded).unwrap()), format!("{record:?}"));
        let _ = decode_payload(&bytes);
    }

    #[test]
    fn damaged_rows_never_panic(row in row(), at in any::<prop::sample::Index>(), byte in any::<u8>()) {
        let table = table(&TYPES);
        let mut value = encode_row(&table, &row, 9).unwrap();
        let at = at.index(value.len());
        value[at] = byte;
        let _ = decode_row(&table, &value);
        value.truncate(at);
        let _ = decode_row(&table, &value);
    }
}

#[test]
fn the_layout_is_fixed() {
    let table = table(&[Oid::INT4, Oid::INT4, Oid::TEXT]);
    let value = encode_row(&table, &[Datum::Int4(7), Datum::Null, Datum::text("ab")], 9).unwrap();
    assert_eq!(value, [0x02, 0x0c, 7, 0, 0, 0, 0x10, 2, b'a', b'b', 9, 0, 0, 0]);
}

#[test]
fn a_row_tells_who_wrote_it() {
    let table = table(&[Oid::INT4]);
    let mut value = encode_row(&table, &[Datum::Int4(7)], 9).unwrap();
    let writer = |value: &[u8]| RowReader::new(value).unwrap().seek(WRITER).unwrap().map(|field| field.bytes.to_vec());
    assert_eq!(writer(&value), Some(vec![9, 0, 0, 0]));
    value.truncate(value.len() - 4);
    value[0] = ANONYMOUS_FORMAT;
    assert_eq!(writer(&value), None);
    assert_eq!(shown(&decode_row(&table, &value).unwrap()), shown(&[Datum::Int4(7)]));
}

#[test]
fn dropped_columns_are_skipped_and_added_ones_read_as_missing() {
    let mut table = table(&[Oid::INT4, Oid::TEXT]);
    let value = encode_row(&table, &[Datum::Int4(7), Datum::text("ab")], 9).unwrap();
    let mut added = table.columns.remove(0);
    added.id = ColumnId(400);
    added.missing = Some("9".into());
    table.columns.push(added);
    assert_eq!(shown(&decode_row(&table, &value).unwrap()), shown(&[Datum::text("ab"), Datum::Int4(9)]));
    let null = encode_row(&table, &[Datum::Null, Datum::Null], 9).unwrap();
    assert_eq!(shown(&decode_row(&table, &null).unwrap()), shown(&[Datum::Null, Datum::Null]));
}

#[test]
fn a_pointer_is_never_read_as_its_value() {
    let table = table(&[Oid::INT4, Oid::TEXT, Oid::TEXT]);
    let body = "x".repeat(OUT_OF_LINE_MIN);
    let inline = encode_row(&table, &[Datum::Int4(7), Datum::text(body.as_str()), Datum::text("ab")], 9).unwrap();
    let large: Vec<ColumnId> = large_fields(&inline).unwrap().iter().map(|field| field.column).collect();
    assert_eq!(large, [ColumnId(2)]);
    let pointer = Pointer { column: ColumnId(2), length: 0x8000, id: 5 };
    let value = with_pointers(&inline, &[pointer]).unwrap();
    let stored_pointer = [0x0f, 0, 0x80, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0];
    let parts: [&[u8]; 3] = [&[0x03, 0x0c, 7, 0, 0, 0], &stored_pointer, &[0x08, 2, b'a', b'b', 9, 0, 0, 0]];
    assert_eq!(value, parts.concat());
    assert_eq!(pointers(&value).collect::<Vec<_>>(), [pointer]);
    assert_eq!(full_size(&value), inline.len() as u64);

    assert!(is_unexpanded(&decode_row(&table, &value).unwrap_err()));
    let beside = RowDecoder::new(&table, [0, 2]).unwrap().decode(&value).unwrap();
    assert_eq!(shown(&beside), shown(&[Datum::Int4(7), Datum::text("ab")]));
    let unread = RowDecoder::all(&table).unwrap().decode_unread(&value).unwrap();
    assert_eq!(unread.iter().map(is_unread).collect::<Vec<_>>(), [false, true, false]);
    assert!(!is_unread(&Datum::text("...")));

    assert!(pointer.field(b"short").is_err());
    assert_eq!(with_fields(&value, &[pointer.field(body.as_bytes()).unwrap()]).unwrap(), inline);
    assert!(decode_row(&table, &without_pointers(&value).unwrap()).unwrap()[1].is_null());
    let unannounced = [&[FORMAT], &value[1..]].concat();
    assert_eq!(without_pointers(&unannounced).unwrap_err().state(), sql_error::SqlState::DataCorrupted);
}

#[test]
fn widened_integers_read_old_rows() {
    let mut table = table(&[Oid::INT4]);
    let value = encode_row(&table, &[Datum::Int4(-7)], 9).unwrap();
    table.columns[0].sql_type = SqlType::new(Oid::INT8);
    assert_eq!(shown(&decode_row(&table, &value).unwrap()), shown(&[Datum::Int8(-7)]));
}

#[test]
fn a_value_that_its_column_cannot_hold_is_not_encoded() {
    let number = |digits, scale| Datum::Numeric(types::Numeric::Small { digits, scale });
    let list = |value| {
        Datum::Array(types::ArrayValue { element: Oid::VARCHAR, dims: vec![(1, 1)], values: vec![value] }.into())
    };
    let (varchar_3, numeric_4_2) =
        (SqlType::with_modifier(Oid::VARCHAR, 3 + 4), SqlType::with_modifier(Oid::NUMERIC, (4 << 16 | 2) + 4));
    let cases = [
        (SqlType::new(Oid::NUMERIC), number(5, 0), Datum::Int4(5)),
        (SqlType::new(Oid::INT4), Datum::Int2(5), Datum::Int8(5)),
        (SqlType::new(Oid::DATE), Datum::Date(5), Datum::Int4(5)),
        (SqlType::new(Oid::JSONB), Datum::Jsonb("1".into()), Datum::text("1")),
        (SqlType::new(Oid::BYTEA), super::pointer_placeholder(), Datum::text(" ")),
        (varchar_3, Datum::text("äöü"), Datum::text("abcd")),
        (varchar_3.array().unwrap(), list(Datum::text("abc")), list(Datum::text("abcd"))),
        (numeric_4_2, number(-9999, 2), number(-10000, 2)),
        (numeric_4_2, number(99, 0), number(1001, 3)),
        (numeric_4_2, Datum::Numeric(types::Numeric::NaN), Datum::Numeric(types::Numeric::Infinity)),
        (SqlType::with_modifier(Oid::TIMESTAMP, 3), Datum::Timestamp(i64::MAX), Datum::Timestamp(1_500)),
    ];
    for (sql_type, fitting, other) in cases {
        let mut table = table(&[sql_type.oid]);
        table.columns[0].sql_type = sql_type;
        assert!(encode_row(&table, std::slice::from_ref(&fitting), 9).is_ok(), "{fitting:?}");
        let refused = encode_row(&table, std::slice::from_ref(&other), 9).map_err(|error| error.state());
        assert_eq!(refused, Err(sql_error::SqlState::InternalError), "{other:?}");
    }
}
