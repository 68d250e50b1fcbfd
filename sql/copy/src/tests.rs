//! Files as people save them, each read whole and byte by byte.

use bytes::BytesMut;
use sql_error::{SqlError, SqlResult};
use types::{Datum, Encoding, FormatSettings, Oid, SqlType, datetime::Now, text::write_text};

use crate::{Column, CopyFormat, CopyOptions, Reader, Tolerance, Verbosity, Writer, in_table};

const GOODS: &[(&str, Oid)] = &[("id", Oid::INT4), ("name", Oid::TEXT), ("price", Oid::NUMERIC)];
const WORDS: &[(&str, Oid)] = &[("word", Oid::TEXT)];

fn columns(table: &[(&str, Oid)]) -> Vec<Column> {
    table.iter().map(|(name, oid)| Column { name: (*name).to_owned(), sql_type: SqlType::new(*oid) }).collect()
}

fn csv(header_lines: u64) -> CopyOptions {
    CopyOptions { header_lines, ..CopyOptions::new(CopyFormat::Csv) }
}

fn text() -> CopyOptions {
    CopyOptions::new(CopyFormat::Text)
}

/// Rows with `|` between their values, and then the reader's remarks.
fn read_chunks(options: &CopyOptions, table: &[(&str, Oid)], data: &[u8], size: usize) -> SqlResult<Vec<String>> {
    let serial = read_in_parts(options, table, data, (size, 0));
    for part in [8, 1 << 20] {
        assert_eq!(serial, read_in_parts(options, table, data, (size, part)));
    }
    serial
}

/// With parts of so many bytes split off wherever that is possible.
fn read_in_parts(
    options: &CopyOptions,
    table: &[(&str, Oid)],
    data: &[u8],
    (size, part): (usize, usize),
) -> SqlResult<Vec<String>> {
    let format = FormatSettings::default();
    let shown = |(value, (_, oid)): (&Datum, &(&str, Oid))| {
        let mut text = String::new();
        match value {
            Datum::Null => text.push_str("NULL"),
            value => write_text(value, SqlType::new(*oid), &format, &mut text),
        }
        text
    };
    let mut reader = Reader::new(options.clone(), columns(table), Encoding::UTF8);
    let mut rows = Vec::new();
    for chunk in data.chunks(size).map(Some).chain([None]) {
        match chunk {
            Some(chunk) => reader.feed(chunk)?,
            None => reader.finish(),
        }
        let mut take_row = |reader: &mut Reader| {
            let row = reader.next_row(&format, Now(0)).map_err(|error| in_table(error, "t"))?;
            rows.extend(row.iter().map(|row| row.iter().zip(table).map(shown).collect::<Vec<_>>().join("|")));
            SqlResult::Ok(row.is_some())
        };
        loop {
            match reader.split_off(part) {
                Some(mut part) => while take_row(&mut part)? {},
                None if take_row(&mut reader)? => {}
                None => break,
            }
        }
    }
    rows.extend(reader.remarks().iter().map(|remark| format!("{}: {}", remark.code(), remark.message())));
    Ok(rows)
}

fn read(options: &CopyOptions, table: &[(&str, Oid)], data: &[u8]) -> Vec<String> {
    let whole = read_chunks(options, table, data, usize::MAX);
    assert_eq!(whole, read_chunks(options, table, data, 1));
    whole.expect("the data is read")
}

fn refused(options: &CopyOptions, table: &[(&str, Oid)], data: &[u8]) -> SqlError {
    let [whole, split] = [usize::MAX, 1].map(|size| read_chunks(options, table, data, size).expect_err("refused"));
    assert_eq!((whole.message(), &whole.fields().context), (split.message(), &split.fields().context));
    whole
}

fn said(error: &SqlError) -> String {
    format!("{} ({})", error.message(), error.fields().context.as_deref().unwrap_or_default())
}

#[test]
fn lines_end_in_any_of_the_three_ways() {
    for end in ["\n", "\r\n", "\r"] {
        let data = format!("id,name,price{end}1,\"a{end}b\",2{end}2,c,");
        let expected = [format!("1|a{end}b|2"), "2|c|NULL".to_owned()];
        assert_eq!(read(&csv(1), GOODS, data.as_bytes()), expected);
        assert_eq!(read(&csv(1), GOODS, format!("{data}{end}").as_bytes()), expected);
        assert_eq!(read(&text(), WORDS, format!("a{end}b{end}\\.{end}").as_bytes()), ["a", "b"]);
    }
    assert_eq!(read(&csv(0), WORDS, b"a\r\nb\nc\r\n"), ["a", "b", "c"]);
    assert_eq!(read(&text(), WORDS, b"a\\\r\nb\\\nc\n"), ["a\r", "b\nc"]);
}

#[test]
fn a_stray_line_break_is_refused() {
    let error = refused(&csv(0), WORDS, b"a\nb\rc\n");
    assert_eq!(said(&error), "unquoted carriage return found in data (COPY t, line 2)");
    assert_eq!(said(&refused(&text(), WORDS, b"a\rb\nc\r")), "literal newline found in data (COPY t, line 2)");
}

#[test]
fn a_byte_order_mark_is_skipped_once_and_means_utf8() {
    let data = "\u{feff}\"é\"\n\u{feff}b\n".as_bytes();
    assert_eq!(read(&csv(0), WORDS, data), ["é", "\u{feff}b"]);
    assert_eq!(read(&CopyOptions { encoding: Encoding::named("win1252"), ..csv(0) }, WORDS, data), ["é", "\u{feff}b"]);
    assert_eq!(read(&CopyOptions { header_matches: true, ..csv(1) }, WORDS, "\u{feff}word\na".as_bytes()), ["a"]);
    assert!(read(&text(), WORDS, "\u{feff}".as_bytes()).is_empty());
}

#[test]
fn a_value_that_looks_like_a_byte_order_mark_is_read_back() {
    for (encoding, word) in [("utf8", "\u{feff}a"), ("latin1", "ï»¿a")] {
        for format in [CopyFormat::Text, CopyFormat::Csv] {
            let options = CopyOptions { encoding: Encoding::named(encoding), ..CopyOptions::new(format) };
            let mut writer = Writer::new(options.clone(), columns(WORDS), FormatSettings::default());
            let mut data = BytesMut::new();
            writer.begin_row(&mut data);
            writer.text(0, word, &mut data);
            writer.end_row(&mut data).expect("the encoding has these characters");
            assert_eq!(read(&options, WORDS, &data), [word]);
        }
    }
}

#[test]
fn no_line_is_lost_in_silence() {
    assert_eq!(read(&csv(0), WORDS, b"a\n\\.\nb\n\\.\n"), ["a", "\\.", "b"]);
    assert_eq!(read(&csv(0), WORDS, b"a\n\\."), ["a", "\\."]);
    let ignored = "01000: data after the end-of-copy marker in line 2 was ignored";
    assert_eq!(read(&text(), WORDS, b"a\n\\.\nb\n"), ["a", ignored]);
    let error = refused(&text(), WORDS, b"a\\.\nb\n");
    assert_eq!(said(&error), "end-of-copy marker is not alone on its line (COPY t, line 1)");
    let merged = "01000: a quote in the middle of a field in line 2 has merged several lines into one row";
    assert_eq!(read(&csv(0), WORDS, b"nut\n5\" nail\n3\" screw\n"), ["nut", "5 nail\n3 screw", merged]);
    assert_eq!(refused(&csv(1), WORDS, b"\xff\xfewordab\n").code(), "22021");
}

#[test]
fn errors_name_their_line() {
    let line = |options: &CopyOptions, data: &[u8]| refused(options, GOODS, data).fields().context.clone();
    assert_eq!(line(&csv(0), b"1,a,2\n2,Ren\xe9e,3\n3,b,4\n").as_deref(), Some("COPY t, line 2"));
    assert_eq!(line(&csv(1), b"h\n1,\"a\n\xe9\nb\",2\n").as_deref(), Some("COPY t, line 3"));
    assert_eq!(line(&csv(1), b"h\n1,\"a\nb\",2\nx,c,3\n").as_deref(), Some("COPY t, line 4, column id: \"x\""));
    let windows = CopyOptions { encoding: Encoding::named("win1252"), ..csv(0) };
    assert_eq!(line(&windows, b"1,a,2\r\x81,b,3\r").as_deref(), Some("COPY t, line 2"));
    let matching = CopyOptions { header_matches: true, ..csv(1) };
    assert_eq!(line(&matching, b"id,nam,price\n").as_deref(), Some("COPY t, line 1: \"id,nam,price\""));
}

#[test]
fn hints_name_the_cause_and_the_option() {
    let semicolons = CopyOptions { delimiter: b';', ..csv(0) };
    let cases: [(CopyOptions, &[u8], &str); 18] = [
        (csv(1), b"id;name;price\n1;a;2\n", "semicolons. Use the option DELIMITER ';'"),
        (csv(0), b"1;a;2,5\n", "DELIMITER ';'"),
        (csv(0), b"1\ta\t2\n", "DELIMITER E'\\t'"),
        (text(), b"1,a,2\n", "FORMAT csv"),
        (semicolons.clone(), b"1;a;2,5\n", "decimal comma. Use the option DECIMAL_SEPARATOR ','"),
        (semicolons, b"1;a;1.234,5\n", "thousands separators"),
        (csv(0), b"1,a,2,5\n", "decimal comma"),
        (csv(0), b"id,name,price\n1,a,2\n", "header, skip it with the option HEADER."),
        (csv(1), b"Prices\nid,name,price\n1,a,2\n", "title and a header, skip them with the option HEADER 2"),
        (csv(1), b"Prices 2024,,\n\nNo.,Article,EUR\n1,a,2\n", "HEADER 3"),
        (csv(1), b"Prices,,\n,,\nid,name,price\n1,a,2\n", "HEADER 3"),
        (csv(0), b"Prices\n1,a,2\n", "title, skip it"),
        (csv(0), b"1,a,2\n\n", "blank. Remove it, or use the option SKIP_BLANK_LINES"),
        (csv(0), b"1,a,2,\n", "more delimiters"),
        (csv(0), b"1,\xe9,2\n", "ENCODING 'WIN1252'"),
        (csv(1), b"\xff\xfei\0d\0\n\0", "UTF-16"),
        (csv(1), b"PK\x03\x04\x14\0", "workbook"),
        (csv(0), b"1,a,2\n2,\"b,3\n3,c,4\n", "quote in line 2 is not closed"),
    ];
    for (options, data, expected) in cases {
        let hint = refused(&options, GOODS, data).fields().hint.clone().unwrap_or_default();
        assert!(hint.contains(expected), "{}: {hint}", data.escape_ascii());
    }
    // Advice to skip a wrong row would lose it.
    for data in [&b"x,a,2\n2,b,3\n"[..], b"1,a\n2,b,3\n", b"1,a,2\nTotal\n"] {
        assert_eq!(refused(&csv(0), GOODS, data).fields().hint, None, "{}", data.escape_ascii());
    }
}

#[test]
fn decimal_commas_count_in_numbers_only() {
    let options = CopyOptions { delimiter: b';', decimal_comma: true, ..csv(0) };
    assert_eq!(read(&options, GOODS, b"1;2,5;-2,50\n"), ["1|2,5|-2.50"]);
    assert_eq!(refused(&options, GOODS, b"1;a;1.234\n").code(), "22P02");
}

#[test]
fn binary_data_ends_with_its_trailer_or_between_rows() {
    let options = CopyOptions::new(CopyFormat::Binary);
    let data = |rest: &[u8]| [b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0\0\x01\0\0\0\x01a", rest].concat();
    assert_eq!(read(&options, WORDS, &data(b"\xff\xff")), ["a"]);
    assert_eq!(read(&options, WORDS, &data(b"")), ["a"]);
    assert_eq!(said(&refused(&options, WORDS, &data(b"\0"))), "unexpected EOF in COPY data (COPY t, line 2)");
    let error = refused(&options, WORDS, &data(b"\xff\xffPGCOPY"));
    assert_eq!(said(&error), "received copy data after EOF marker (COPY t, line 2)");
}

#[test]
fn a_table_without_columns_takes_empty_lines() {
    assert_eq!(read(&text(), &[], b"\n\n"), ["", ""]);
}

#[test]
fn rows_with_bad_values_are_skipped_up_to_the_limit() {
    let options = |limit, verbosity| CopyOptions { tolerance: Some(Tolerance { limit, verbosity }), ..csv(0) };
    let data = b"1,a,2\nx,b,3\n3,c,y\n4,d,5\n";
    assert_eq!(read(&options(None, Verbosity::Silent), GOODS, data), ["1|a|2", "4|d|5"]);
    assert_eq!(
        read(&options(Some(2), Verbosity::Verbose), GOODS, data)[2..],
        [
            "00000: skipping row due to data type incompatibility at line 2, column id: \"x\"",
            "00000: skipping row due to data type incompatibility at line 3, column price: \"y\"",
            "00000: 2 rows were skipped due to data type incompatibility",
        ]
    );
    assert_eq!(
        said(&refused(&options(Some(1), Verbosity::Default), GOODS, data)),
        "skipped more than REJECT_LIMIT (1) rows due to data type incompatibility (COPY t, line 3)"
    );
    assert_eq!(refused(&options(None, Verbosity::Default), GOODS, b"1,a\n").code(), "22P04");
}
