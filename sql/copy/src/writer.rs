//! Writes rows as COPY data, field by field.
//!
//! *Invariant:* `Reader` reads back what is written here with the same options.

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult};
use types::{Datum, Encoding, FormatSettings, encode_value, text::write_text, wire::encode_binary};

use crate::{
    Column, CopyFormat, CopyOptions,
    binary::{SIGNATURE, TRAILER},
    decoder::BYTE_ORDER_MARK,
};

/// The state of one COPY TO.
pub struct Writer {
    options: CopyOptions,
    columns: Vec<Column>,
    format: FormatSettings,
    encoding: Encoding,
    /// Where in the output the current row begins.
    row_start: usize,
    has_written: bool,
    scratch: String,
}

impl Writer {
    /// Data is in the client's encoding unless the options name another one.
    pub fn new(options: CopyOptions, columns: Vec<Column>, format: FormatSettings) -> Self {
        let encoding = options.encoding.unwrap_or(format.encoding);
        Self { options, columns, format, encoding, row_start: 0, has_written: false, scratch: String::new() }
    }

    /// Whether it writes the binary format.
    pub fn is_binary(&self) -> bool {
        self.options.format == CopyFormat::Binary
    }

    /// Writes what precedes the rows, if anything does. FORCE_QUOTE does not count for the names of columns.
    pub fn header(&mut self, out: &mut BytesMut) -> SqlResult<()> {
        if self.is_binary() {
            out.put_slice(SIGNATURE);
            out.put_u64(0);
        } else if self.options.header_lines > 0 {
            self.begin_row(out);
            for (at, column) in self.columns.iter().enumerate() {
                self.put_field(at, Some(&column.name), false, out);
            }
            self.end_row(out)?;
        }
        Ok(())
    }

    /// Writes what follows the rows, if anything does.
    pub fn trailer(&self, out: &mut BytesMut) {
        if self.is_binary() {
            out.put_i16(TRAILER);
        }
    }

    /// Begins a row. A value for each column follows, in order, and then `end_row`.
    pub fn begin_row(&mut self, out: &mut BytesMut) {
        self.row_start = out.len();
        if self.is_binary() {
            out.put_i16(i16::try_from(self.columns.len()).unwrap_or(i16::MAX));
        }
    }

    /// Writes the value of the column at a position.
    pub fn value(&mut self, at: usize, value: &Datum, out: &mut BytesMut) -> SqlResult<()> {
        if self.is_binary() {
            return self.put_binary(at, value, out);
        }
        if value.is_null() {
            self.put_field(at, None, false, out);
        } else {
            self.scratch.clear();
            write_text(value, self.columns[at].sql_type, &self.format, &mut self.scratch);
            self.text(at, &self.scratch, out);
        }
        Ok(())
    }

    /// Writes a value that is in text form already. Not for the binary format.
    pub fn text(&self, at: usize, text: &str, out: &mut BytesMut) {
        self.put_field(at, Some(text), self.options.force_quote.contains(&at), out);
    }

    /// Ends a row, and converts it to the data's encoding.
    pub fn end_row(&mut self, out: &mut BytesMut) -> SqlResult<()> {
        self.has_written = true;
        if self.is_binary() {
            return Ok(());
        }
        out.put_u8(b'\n');
        if !self.encoding.is_text() && !out[self.row_start..].is_ascii() {
            let written = out.split_off(self.row_start);
            let text = str::from_utf8(&written).map_err(|_| SqlError::internal("COPY has written what is not text"))?;
            out.extend_from_slice(&self.encoding.encode(text)?);
        }
        Ok(())
    }

    fn put_field(&self, at: usize, text: Option<&str>, is_quoted: bool, out: &mut BytesMut) {
        if at > 0 {
            out.put_u8(self.options.delimiter);
        }
        let Some(text) = text else { return out.put_slice(self.options.null.as_bytes()) };
        // A reader would skip a byte order mark at the start of the data, so such a value is quoted or escaped.
        let is_marked = !self.has_written && at == 0 && self.begins_with_mark(text);
        if self.options.format == CopyFormat::Csv {
            return put_csv(&self.options, text, is_quoted || is_marked, self.columns.len() == 1, out);
        }
        if is_marked {
            out.put_u8(b'\\');
        }
        put_text(self.options.delimiter, text.as_bytes(), out);
    }

    fn begins_with_mark(&self, text: &str) -> bool {
        let first: String = text.chars().take(BYTE_ORDER_MARK.len()).collect();
        self.encoding.encode(&first).is_ok_and(|bytes| bytes.starts_with(BYTE_ORDER_MARK))
    }

    fn put_binary(&self, at: usize, value: &Datum, out: &mut BytesMut) -> SqlResult<()> {
        let (start, sql_type) = (out.len(), self.columns[at].sql_type);
        out.put_i32(-1);
        if value.is_null() {
            return Ok(());
        }
        encode_binary(value, sql_type, &self.format, out)?;
        if !self.format.encoding.is_text() {
            let value = out.split_off(start + 4);
            out.put_slice(&encode_value(&value, sql_type, &self.format)?);
        }
        let length = i32::try_from(out.len() - start - 4).unwrap_or(i32::MAX);
        out[start..start + 4].copy_from_slice(&length.to_be_bytes());
        Ok(())
    }
}

/// What follows the backslash in place of a byte that has a meaning of its own.
fn escape(delimiter: u8, byte: u8) -> Option<u8> {
    match byte {
        b'\\' => Some(b'\\'),
        8 => Some(b'b'),
        12 => Some(b'f'),
        b'\n' => Some(b'n'),
        b'\r' => Some(b'r'),
        b'\t' => Some(b't'),
        11 => Some(b'v'),
        byte => (byte == delimiter).then_some(byte),
    }
}

fn put_text(delimiter: u8, mut value: &[u8], out: &mut BytesMut) {
    while let Some((at, escaped)) =
        value.iter().enumerate().find_map(|(at, byte)| Some((at, escape(delimiter, *byte)?)))
    {
        out.put_slice(&value[..at]);
        out.put_slice(&[b'\\', escaped]);
        value = &value[at + 1..];
    }
    out.put_slice(value);
}

fn put_csv(options: &CopyOptions, value: &str, quoted: bool, only: bool, out: &mut BytesMut) {
    let CopyOptions { delimiter, quote, escape, .. } = *options;
    let special = |byte: u8| byte == delimiter || byte == quote || matches!(byte, b'\n' | b'\r');
    let quoted = quoted || value == options.null || (only && value == "\\.") || value.bytes().any(special);
    if !quoted {
        out.put_slice(value.as_bytes());
        return;
    }
    out.put_u8(quote);
    for byte in value.bytes() {
        if byte == quote || byte == escape {
            out.put_u8(escape);
        }
        out.put_u8(byte);
    }
    out.put_u8(quote);
}
