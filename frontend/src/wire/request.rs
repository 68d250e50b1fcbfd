//! Frontend messages after the startup packet: validation, then pgwire's decoder.

use bytes::{Bytes, BytesMut};
use pgwire::messages::{
    DecodeContext, Message, PgWireFrontendMessage,
    data::FORMAT_CODE_TEXT,
    extendedquery::{Bind, TARGET_TYPE_BYTE_PORTAL, TARGET_TYPE_BYTE_STATEMENT},
    startup::{SASLInitialResponse, SASLResponse},
};

use super::{DecodeError, Frame, Reader};

/// Bytes of a Query or Parse up to which pgwire copies the statement text: negligible beside parsing it.
pub(super) const COPIED_BYTES_MAX: usize = 16 << 10;

/// A decoded frontend message.
#[derive(Debug)]
pub enum Request<'a> {
    /// A message that pgwire has a type for.
    Message {
        /// As pgwire decoded it. Bind parameters share the input buffer.
        message: PgWireFrontendMessage,
        /// The statement text of a long Query or Parse, whose `query` field is then empty.
        long_text: Option<&'a str>,
    },
    /// A call of a function by its OID.
    FunctionCall(FunctionCall),
}

/// A FunctionCall message.
#[derive(Debug)]
pub struct FunctionCall {
    /// OID of the function.
    pub function: u32,
    /// The arguments and their format codes, which are laid out as Bind's parameters are.
    pub arguments: Bind,
    /// Format code of the result.
    pub result: i16,
}

impl<'a> Request<'a> {
    /// Validates and decodes a frame, whose body it may consume.
    #[inline]
    pub fn decode(frame: &'a mut Frame) -> Result<Self, DecodeError> {
        let tag = frame.tag;
        if tag == b'F' {
            return FunctionCall::decode(&frame.body.split().freeze()).map(Self::FunctionCall);
        }
        if frame.body.len() > COPIED_BYTES_MAX && matches!(tag, b'Q' | b'P') {
            return Self::decode_long(tag, &frame.body);
        }
        validate(tag, &frame.body)?;
        Ok(Self::Message { message: decode_message(tag, &mut frame.body)?, long_text: None })
    }

    /// Has pgwire decode a Query or Parse without its statement text.
    fn decode_long(tag: u8, body: &'a [u8]) -> Result<Self, DecodeError> {
        let text = validate(tag, body)?;
        let start = if tag == b'P' { Reader::new(body).terminated()?.len() + 1 } else { 0 };
        let mut others = BytesMut::from(&body[..start]);
        others.extend_from_slice(&body[start + text.len()..]);
        Ok(Self::Message { message: decode_message(tag, &mut others)?, long_text: Some(text) })
    }
}

impl FunctionCall {
    fn decode(body: &Bytes) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(body);
        let function = reader.u32()?;
        let formats = reader.format_codes()?;
        let mut values = Vec::new();
        for _ in 0..reader.u16()? {
            values.push(reader.value()?.map(|value| body.slice_ref(value)));
        }
        let result = reader.i16()?;
        reader.finish()?;
        Ok(Self { function, arguments: Bind::new(None, None, formats, values, Vec::new()), result })
    }
}

/// Decodes the body of the first SASL message: the mechanism and its data.
pub fn sasl_initial_response(mut body: BytesMut) -> Result<SASLInitialResponse, DecodeError> {
    let mut reader = Reader::new(&body);
    reader.text()?;
    reader.value()?;
    reader.finish()?;
    decode_body(&mut body)
}

/// Decodes the body of a later SASL message, which has no structure to validate.
pub fn sasl_response(mut body: BytesMut) -> Result<SASLResponse, DecodeError> {
    decode_body(&mut body)
}

/// The format code of the value at a position. A message has no code for text, one for all values, or one for each.
#[inline]
pub fn format_code(codes: &[i16], position: usize) -> i16 {
    match codes {
        [all] => *all,
        each => each.get(position).copied().unwrap_or(FORMAT_CODE_TEXT),
    }
}

/// Checks that the fields fill the body exactly and that its strings are UTF-8, without allocating. Returns the
/// statement text of a Query or Parse, and the empty string for other messages.
fn validate(tag: u8, body: &[u8]) -> Result<&str, DecodeError> {
    let mut reader = Reader::new(body);
    let mut statement = "";
    match tag {
        b'Q' => statement = reader.text()?,
        b'P' => {
            reader.text()?;
            statement = reader.text()?;
            reader.counted(size_of::<u32>())?;
        }
        b'B' => {
            reader.text()?;
            reader.text()?;
            reader.counted(size_of::<i16>())?;
            for _ in 0..reader.u16()? {
                reader.value()?;
            }
            reader.counted(size_of::<i16>())?;
        }
        b'D' | b'C' => {
            if !matches!(reader.byte()?, TARGET_TYPE_BYTE_STATEMENT | TARGET_TYPE_BYTE_PORTAL) {
                return Err(DecodeError::Malformed("invalid message subtype"));
            }
            reader.text()?;
        }
        b'E' => {
            reader.text()?;
            reader.i32()?;
        }
        b'f' => {
            reader.text()?;
        }
        b'H' | b'S' | b'X' | b'c' => {}
        // Opaque bytes.
        b'd' | b'p' => return Ok(statement),
        _ => return Err(DecodeError::INVALID_FORMAT),
    }
    reader.finish()?;
    Ok(statement)
}

/// Decodes a validated body by its message type.
fn decode_message(tag: u8, body: &mut BytesMut) -> Result<PgWireFrontendMessage, DecodeError> {
    match tag {
        b'Q' => decode_body(body).map(PgWireFrontendMessage::Query),
        b'P' => decode_body(body).map(PgWireFrontendMessage::Parse),
        b'B' => decode_body(body).map(PgWireFrontendMessage::Bind),
        b'D' => decode_body(body).map(PgWireFrontendMessage::Describe),
        b'E' => decode_body(body).map(PgWireFrontendMessage::Execute),
        b'C' => decode_body(body).map(PgWireFrontendMessage::Close),
        b'H' => decode_body(body).map(PgWireFrontendMessage::Flush),
        b'S' => decode_body(body).map(PgWireFrontendMessage::Sync),
        b'X' => decode_body(body).map(PgWireFrontendMessage::Terminate),
        b'd' => decode_body(body).map(PgWireFrontendMessage::CopyData),
        b'c' => decode_body(body).map(PgWireFrontendMessage::CopyDone),
        b'f' => decode_body(body).map(PgWireFrontendMessage::CopyFail),
        b'p' => decode_body(body).map(PgWireFrontendMessage::PasswordMessageFamily),
        _ => Err(DecodeError::INVALID_FORMAT),
    }
}

/// Runs pgwire's decoder on what follows a length field. pgwire trusts the length it is given, so that is derived from
/// the body, which transcoding may have resized.
#[inline]
pub(super) fn decode_body<M: Message>(body: &mut BytesMut) -> Result<M, DecodeError> {
    let length = body.len() + size_of::<i32>();
    M::decode_body(body, length, &DecodeContext::default()).map_err(|_| DecodeError::INVALID_FORMAT)
}
