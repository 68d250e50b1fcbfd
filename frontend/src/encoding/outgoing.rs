//! What a client is told, in its encoding.

use std::borrow::Cow;

use bytes::{BufMut, BytesMut};
use plan::Field;
use sql_error::{SqlError, SqlResult};
use types::{Encoding, FormatSettings};

use crate::{
    rows::Formats,
    wire::{self, Reader},
};

/// Bytes behind the name of a column in a RowDescription.
const COLUMN_BYTES: usize = 18;

/// Text of the messages that begin at a place of the output, other than rows, in the client's encoding. Where it has no such
/// character, nothing is left of the messages.
pub(crate) fn encode_messages(out: &mut BytesMut, start: usize, encoding: Encoding) -> SqlResult<()> {
    encode(out, start, encoding, &mut |text, out| {
        out.put_slice(&encoding.encode(text)?);
        Ok(())
    })
}

/// The same for messages that are to arrive whatever is in them: characters that the client does not have become question marks.
pub(crate) fn encode_or_mark(out: &mut BytesMut, start: usize, encoding: Encoding) {
    let marked = encode(out, start, encoding, &mut |text, out| {
        match encoding.encode(text) {
            Ok(bytes) => out.put_slice(&bytes),
            Err(_) => text.chars().for_each(|c| out.put_u8(if c.is_ascii() { c as u8 } else { b'?' })),
        }
        Ok(())
    });
    debug_assert!(marked.is_ok(), "{marked:?}");
}

type Put<'p> = dyn FnMut(&str, &mut BytesMut) -> SqlResult<()> + 'p;

fn encode(out: &mut BytesMut, start: usize, encoding: Encoding, put: &mut Put<'_>) -> SqlResult<()> {
    if encoding.is_text() || out[start..].is_ascii() {
        return Ok(());
    }
    let written = out.split_off(start);
    let mut rest = Reader::new(&written);
    while !rest.rest().is_empty() {
        if let Err(error) = message(&mut rest, out, put) {
            out.truncate(start);
            return Err(error);
        }
    }
    Ok(())
}

/// One message, as this crate has written it.
fn message(rest: &mut Reader<'_>, out: &mut BytesMut, put: &mut Put<'_>) -> SqlResult<()> {
    let tag = rest.byte()?;
    let length = rest.u32()? as usize;
    let mut body = Reader::new(rest.take(length.saturating_sub(4))?);
    let at = wire::start_message(out, tag);
    match tag {
        b'E' | b'N' => {
            while let code @ 1.. = body.byte()? {
                out.put_u8(code);
                text(&mut body, out, put)?;
            }
            out.put_u8(0);
        }
        b'S' => (0..2).try_for_each(|_| text(&mut body, out, put))?,
        b'A' => {
            out.put_slice(body.take(4)?);
            (0..2).try_for_each(|_| text(&mut body, out, put))?;
        }
        b'T' => {
            out.put_slice(body.take(2)?);
            while !body.rest().is_empty() {
                text(&mut body, out, put)?;
                out.put_slice(body.take(COLUMN_BYTES)?);
            }
        }
        _ => {}
    }
    out.put_slice(body.rest());
    wire::finish_message(out, at);
    Ok(())
}

fn text(body: &mut Reader<'_>, out: &mut BytesMut, put: &mut Put<'_>) -> SqlResult<()> {
    put(body.text()?, out)?;
    out.put_u8(0);
    Ok(())
}

/// Values of the rows that begin at a place of the output in the client's encoding. Rows before one that cannot be are kept.
pub(crate) fn encode_rows(
    out: &mut BytesMut,
    start: usize,
    (fields, formats): (&[Field], &Formats),
    settings: &FormatSettings,
) -> SqlResult<()> {
    if settings.encoding.is_text() || out[start..].is_ascii() {
        return Ok(());
    }
    let written = out.split_off(start);
    let mut rest = Reader::new(&written);
    while !rest.rest().is_empty() {
        let row = out.len();
        if let Err(error) = encode_row(&mut rest, out, (fields, formats), settings) {
            out.truncate(row);
            return Err(error);
        }
    }
    Ok(())
}

fn encode_row(
    rest: &mut Reader<'_>,
    out: &mut BytesMut,
    (fields, formats): (&[Field], &Formats),
    settings: &FormatSettings,
) -> SqlResult<()> {
    let at = wire::start_message(out, rest.byte()?);
    rest.take(4)?;
    let columns = rest.u16()?;
    out.put_u16(columns);
    for position in 0..usize::from(columns) {
        let Some(value) = rest.value()? else {
            out.put_i32(-1);
            continue;
        };
        let sql_type = fields.get(position).map(|field| field.sql_type);
        let value = match sql_type.filter(|_| formats.binary(position)) {
            Some(sql_type) => types::encode_value(value, sql_type, settings)?,
            None => encoded(value, settings.encoding)?,
        };
        out.put_i32(i32::try_from(value.len()).map_err(|_| SqlError::internal("a value is too long"))?);
        out.put_slice(&value);
    }
    wire::finish_message(out, at);
    Ok(())
}

/// Text that was written in UTF-8. What is none, a "char" of a high byte, has no other encoding either.
fn encoded(text: &[u8], encoding: Encoding) -> SqlResult<Cow<'_, [u8]>> {
    str::from_utf8(text).map_or(Ok(Cow::Borrowed(text)), |text| encoding.encode(text))
}
