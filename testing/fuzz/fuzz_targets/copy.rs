//! The data of COPY in every format, with options and encodings chosen by the first bytes.
//!
//! Any split into chunks gives the same rows and the same error, and rows that were read are read back once written.

#![no_main]

use bytes::BytesMut;
use copy::{Column, CopyFormat, CopyOptions, Reader, Writer};
use libfuzzer_sys::fuzz_target;
use types::{Datum, Encoding, FormatSettings, Oid, SqlType, datetime::Now, text::write_text};

const ENCODINGS: [&str; 8] = ["UTF8", "UTF8", "SQL_ASCII", "LATIN1", "WIN1252", "SJIS", "EUC_JP", "GB18030"];
const TYPES: [Oid; 4] = [Oid::TEXT, Oid::INT4, Oid::FLOAT8, Oid::BYTEA];
const BINARY_HEADER: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";

/// What a reader has made of some data. Hints are left out: they may use whatever has arrived after the error.
#[derive(Debug, PartialEq)]
struct Outcome {
    rows: Vec<Vec<Option<String>>>,
    lines: Vec<u64>,
    messages: Vec<(String, Option<String>)>,
    has_failed: bool,
}

fn pick<T: Copy>(choices: &[T], bits: u8) -> T {
    choices[usize::from(bits) % choices.len()]
}

fn options([format, characters, switches, encoding]: [u8; 4]) -> CopyOptions {
    let defaults = CopyOptions::new(pick(&[CopyFormat::Text, CopyFormat::Csv, CopyFormat::Binary], format));
    let is_on = |bit: u8| switches & (1 << bit) != 0;
    let header_lines = u64::from(switches >> 6);
    CopyOptions {
        delimiter: pick(&[defaults.delimiter, b';', b'|', b' '], characters),
        quote: pick(b"\"'", characters >> 2),
        escape: pick(b"\"'\\\n", characters >> 3),
        null: pick(&[defaults.null.as_str(), "", "NULL", "\\N"], characters >> 5).to_owned(),
        header_lines,
        header_matches: is_on(0) && header_lines == 1,
        force_quote: if is_on(1) { vec![0] } else { Vec::new() },
        force_not_null: if is_on(2) { vec![0] } else { Vec::new() },
        force_null: if is_on(3) { vec![0, 1] } else { Vec::new() },
        decimal_comma: is_on(4),
        skip_blank_lines: is_on(5),
        encoding: Encoding::named(pick(&ENCODINGS, encoding)),
        ..defaults
    }
}

/// Up to three columns, two bits for their number and two for the type of each.
fn columns(bits: u8) -> Vec<Column> {
    let column = |at: u8| Column { name: format!("c{at}"), sql_type: SqlType::new(pick(&TYPES, bits >> (2 + 2 * at))) };
    (0..bits % 4).map(column).collect()
}

fn shown(row: &[Datum], columns: &[Column], format: &FormatSettings) -> Vec<Option<String>> {
    let text = |(value, column): (&Datum, &Column)| {
        let mut text = (!value.is_null()).then(String::new)?;
        write_text(value, column.sql_type, format, &mut text);
        Some(text)
    };
    row.iter().zip(columns).map(text).collect()
}

fn read(options: &CopyOptions, columns: &[Column], data: &[u8], chunk_bytes: usize) -> (Outcome, Vec<Vec<Datum>>) {
    let format = FormatSettings::default();
    let mut reader = Reader::new(options.clone(), columns.to_vec(), Encoding::UTF8);
    let (mut rows, mut lines) = (Vec::new(), Vec::new());
    let ended = data.chunks(chunk_bytes).map(Some).chain([None]).try_for_each(|chunk| {
        match chunk {
            Some(chunk) => reader.feed(chunk)?,
            None => reader.finish(),
        }
        while let Some(row) = reader.next_row(&format, Now(0))? {
            rows.push(row);
            lines.push(reader.line());
        }
        Ok(())
    });
    let has_failed = ended.is_err();
    let messages = ended.map_or_else(|error| vec![error], |()| reader.remarks());
    let messages = messages.iter().map(|error| (error.message().to_owned(), error.fields().context.clone())).collect();
    let shown = rows.iter().map(|row| shown(row, columns, &format)).collect();
    (Outcome { rows: shown, lines, messages, has_failed }, rows)
}

/// `None` if the encoding lacks a character.
fn write(options: &CopyOptions, columns: &[Column], rows: &[Vec<Datum>]) -> Option<BytesMut> {
    let (mut writer, mut out) =
        (Writer::new(options.clone(), columns.to_vec(), FormatSettings::default()), BytesMut::new());
    writer.header(&mut out).ok()?;
    for row in rows {
        writer.begin_row(&mut out);
        row.iter().enumerate().try_for_each(|(at, value)| writer.value(at, value, &mut out)).ok()?;
        writer.end_row(&mut out).ok()?;
    }
    writer.trailer(&mut out);
    Some(out)
}

/// The options without those that only reading has, or that make different values look the same.
fn lossless(options: CopyOptions) -> CopyOptions {
    // The conversions of the other encodings give some characters the same code.
    let is_exact = |encoding: &Encoding| matches!(encoding.name(), "LATIN1" | "WIN1252");
    CopyOptions {
        null: if options.format == CopyFormat::Text { "\\N".to_owned() } else { options.null.clone() },
        header_lines: options.header_lines.min(1),
        force_not_null: Vec::new(),
        force_null: Vec::new(),
        decimal_comma: false,
        skip_blank_lines: false,
        encoding: options.encoding.filter(is_exact),
        ..options
    }
}

fuzz_target!(|data: &[u8]| {
    let Some((&[format, characters, switches, encoding, types, chunk], data)) = data.split_first_chunk() else {
        return;
    };
    let (options, columns) = (options([format, characters, switches, encoding]), columns(types));
    if options.check().is_err() {
        return;
    }
    let has_header = options.format == CopyFormat::Binary && format >= 16;
    let data = [if has_header { BINARY_HEADER } else { &[] }, data].concat();

    let (whole, rows) = read(&options, &columns, &data, usize::MAX);
    assert_eq!(whole, read(&options, &columns, &data, usize::from(chunk) + 1).0);
    assert!(whole.lines.is_sorted_by(|earlier, later| earlier < later));

    let options = CopyOptions { header_matches: options.header_matches && !columns.is_empty(), ..lossless(options) };
    let Some(written) = write(&options, &columns, &rows) else { return };
    let (again, _) = read(&options, &columns, &written, usize::MAX);
    assert_eq!((again.rows, again.messages), (whole.rows, Vec::new()));
});
