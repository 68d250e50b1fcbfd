//! What a client says, in UTF-8.

use std::borrow::Cow;

use bytes::{BufMut, BytesMut};
use pgwire::messages::data::FORMAT_CODE_TEXT;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Encoding;

use crate::wire::{DecodeError, Frame, MESSAGE_BYTES_MAX, Reader, Request, format_code};

/// Bytes of a text that can be converted, as in PostgreSQL: it may become four times as long.
const TEXT_BYTES_MAX: usize = MESSAGE_BYTES_MAX / 4;

/// Transcodes the text of a message to UTF-8 and decodes the message. Binary values stay as they are.
#[inline]
pub(crate) fn decode_request(frame: &mut Frame, encoding: Encoding) -> Result<Request<'_>, DecodeError> {
    if !encoding.is_text() && !frame.body.is_ascii() {
        frame.body = decoded_body(frame, encoding)?;
    }
    Request::decode(frame)
}

fn decoded_body(frame: &Frame, encoding: Encoding) -> Result<BytesMut, DecodeError> {
    let mut body = BytesMut::with_capacity(frame.body.len());
    let mut message = Decoding { reader: Reader::new(&frame.body), body: &mut body, encoding };
    match frame.tag {
        b'Q' | b'E' | b'f' => message.texts(1)?,
        b'P' => message.texts(2)?,
        b'D' | b'C' => {
            message.copy(1)?;
            message.texts(1)?;
        }
        b'B' => {
            message.texts(2)?;
            message.values()?;
        }
        b'F' => {
            message.copy(4)?;
            message.values()?;
        }
        _ => {}
    }
    message.body.put_slice(message.reader.rest());
    Ok(body)
}

struct Decoding<'m> {
    reader: Reader<'m>,
    body: &'m mut BytesMut,
    encoding: Encoding,
}

impl Decoding<'_> {
    fn copy(&mut self, count: usize) -> Result<(), DecodeError> {
        self.body.put_slice(self.reader.take(count)?);
        Ok(())
    }

    /// Zero-terminated texts.
    fn texts(&mut self, count: usize) -> Result<(), DecodeError> {
        for _ in 0..count {
            let text = decoded(self.reader.terminated()?, self.encoding).map_err(DecodeError::Encoding)?;
            self.body.put_slice(text.as_bytes());
            self.body.put_u8(0);
        }
        Ok(())
    }

    /// Format codes and values.
    fn values(&mut self) -> Result<(), DecodeError> {
        let formats = self.reader.format_codes()?;
        self.body.put_u16(formats.len() as u16);
        formats.iter().for_each(|code| self.body.put_i16(*code));
        let count = self.reader.u16()?;
        self.body.put_u16(count);
        for position in 0..usize::from(count) {
            match self.reader.value()? {
                None => self.body.put_i32(-1),
                Some(text) if format_code(&formats, position) == FORMAT_CODE_TEXT => {
                    self.value(decoded(text, self.encoding).map_err(DecodeError::Encoding)?.as_bytes());
                }
                Some(binary) => self.value(binary),
            }
        }
        Ok(())
    }

    fn value(&mut self, value: &[u8]) {
        self.body.put_i32(value.len() as i32);
        self.body.put_slice(value);
    }
}

fn decoded(text: &[u8], encoding: Encoding) -> SqlResult<Cow<'_, str>> {
    if text.len() > TEXT_BYTES_MAX {
        let detail = format!("String of {} bytes is too long for encoding conversion.", text.len());
        return Err(SqlError::new(SqlState::ProgramLimitExceeded, "out of memory").with_detail(detail));
    }
    encoding.decode(text)
}
