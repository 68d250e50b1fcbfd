//! Backend messages: builds pgwire's from ours and encodes them into the output buffer.

use std::fmt::{Display, Write};

use bytes::{BufMut, Bytes, BytesMut};
use pgwire::messages::{
    Message,
    copy::{CopyInResponse, CopyOutResponse},
    data::{FieldDescription, ParameterDescription, RowDescription},
    response::{CommandComplete, ErrorResponse, NoticeResponse, NotificationResponse},
    startup::{BackendKeyData, NegotiateProtocolVersion, ParameterStatus, SecretKey},
};
use plan::Field;
use sql_error::SqlError;
use types::{Oid, SqlType};

/// Writes a message's type and room for its length; answers the position for [`finish_message`].
#[inline]
pub(crate) fn start_message(out: &mut BytesMut, tag: u8) -> usize {
    out.put_slice(&[tag, 0, 0, 0, 0]);
    out.len() - 4
}

/// Fills in the length of the message started at this position. The caller has made sure that it is in bounds.
#[inline]
pub(crate) fn finish_message(out: &mut BytesMut, at: usize) {
    let length = u32::try_from(out.len() - at).unwrap_or(u32::MAX);
    out[at..at + 4].copy_from_slice(&length.to_be_bytes());
}

/// Encodes a message.
#[inline]
pub(crate) fn put<M: Message>(out: &mut BytesMut, message: &M) {
    let encoded = match M::message_type() {
        // pgwire caps most message types at libpq's 30,000 bytes. The protocol does not, and a parameter's value can be
        // longer.
        Some(tag) if message.message_length() > M::max_message_length() => {
            let at = start_message(out, tag);
            let encoded = message.encode_body(out);
            finish_message(out, at);
            encoded
        }
        _ => message.encode(out),
    };
    // The only other failure is a cancel key of an invalid length.
    debug_assert!(encoded.is_ok(), "{encoded:?}");
}

/// A string without its zero bytes: pgwire would write them, and the client would lose the field boundaries.
fn without_zeros(text: &str) -> String {
    text.replace('\0', "")
}

/// FunctionCallResponse: the value with its length in front. A function that answers no row answers NULL.
pub(crate) fn function_call_response(out: &mut BytesMut, value: Option<&[u8]>) {
    let at = start_message(out, b'V');
    match value {
        Some(value) => out.put_slice(value),
        None => out.put_i32(-1),
    }
    finish_message(out, at);
}

/// CommandComplete. The tag is formatted in `scratch`, which saves an allocation per statement.
#[inline]
pub(crate) fn command_complete(out: &mut BytesMut, scratch: &mut String, tag: &impl Display) {
    scratch.clear();
    // Writing to a string cannot fail.
    let _ = write!(scratch, "{tag}");
    let message = CommandComplete::new(std::mem::take(scratch));
    put(out, &message);
    *scratch = message.tag;
}

/// BackendKeyData. A secret that fits into four bytes is sent as these.
pub(crate) fn backend_key(out: &mut BytesMut, pid: i32, secret: i64) {
    let key = match i32::try_from(secret) {
        Ok(short) => SecretKey::I32(short),
        Err(_) => SecretKey::Bytes(Bytes::copy_from_slice(&secret.to_be_bytes())),
    };
    put(out, &BackendKeyData::new(pid, key));
}

/// NegotiateProtocolVersion: this minor version is spoken, and these options are not known.
pub(crate) fn negotiate_version(out: &mut BytesMut, minor: u16, unknown_options: &[String]) {
    // PostgreSQL sends the major version too, and libpq expects it.
    put(out, &NegotiateProtocolVersion::new((3 << 16) | i32::from(minor), unknown_options.to_vec()));
}

/// ParameterStatus.
pub(crate) fn parameter_status(out: &mut BytesMut, name: &str, value: &str) {
    put(out, &ParameterStatus::new(without_zeros(name), without_zeros(value)));
}

/// ErrorResponse; the severity is ERROR or FATAL.
pub(crate) fn error_response(out: &mut BytesMut, severity: &str, error: &SqlError) {
    put(out, &ErrorResponse::new(error_fields(severity, error)));
}

/// NoticeResponse.
pub(crate) fn notice_response(out: &mut BytesMut, severity: &str, notice: &SqlError) {
    put(out, &NoticeResponse::new(error_fields(severity, notice)));
}

/// NotificationResponse.
pub(crate) fn notification_response(out: &mut BytesMut, pid: i32, channel: &str, payload: &str) {
    put(out, &NotificationResponse::new(pid, without_zeros(channel), without_zeros(payload)));
}

/// The fields of an error or notice, in PostgreSQL's order.
fn error_fields(severity: &str, error: &SqlError) -> Vec<(u8, String)> {
    let fields = error.fields();
    let position = fields.position.map(|position| position.to_string());
    let inside = error.inside();
    let inner_position = inside.and_then(|(_, position)| position).map(|position| position.to_string());
    let source = error.routine().zip(error.place());
    let line = source.map(|(_, (_, line))| line.to_string());
    let all = [
        (b'S', Some(severity)),
        (b'V', Some(severity)),
        (b'C', Some(error.code())),
        (b'M', Some(error.message())),
        (b'D', fields.detail.as_deref()),
        (b'H', fields.hint.as_deref()),
        (b'P', position.as_deref()),
        (b'p', inner_position.as_deref()),
        (b'q', inside.map(|(query, _)| query)),
        (b'W', fields.context.as_deref()),
        (b's', fields.schema.as_deref()),
        (b't', fields.table.as_deref()),
        (b'c', fields.column.as_deref()),
        (b'd', fields.data_type.as_deref()),
        (b'n', fields.constraint.as_deref()),
        (b'F', source.map(|(_, (file, _))| file)),
        (b'L', line.as_deref()),
        (b'R', source.map(|(routine, _)| routine)),
    ];
    all.into_iter().filter_map(|(code, text)| text.map(|text| (code, without_zeros(text)))).collect()
}

/// ParameterDescription.
pub(crate) fn parameter_description(out: &mut BytesMut, types: &[Oid]) {
    put(out, &ParameterDescription::new(types.iter().map(|oid| oid.0).collect()));
}

/// RowDescription; `is_binary` tells the format of the column at a position. `message` is overwritten: libpq asks for a
/// description with every execution, and reusing one saves an allocation per column.
pub(crate) fn row_description(
    out: &mut BytesMut,
    message: &mut RowDescription,
    fields: &[Field],
    is_binary: impl Fn(usize) -> bool,
) {
    message.fields.resize_with(fields.len(), FieldDescription::default);
    for (position, (column, field)) in message.fields.iter_mut().zip(fields).enumerate() {
        let (oid, modifier) = shown_type(field.sql_type);
        column.name.clear();
        column.name.extend(field.name.split('\0'));
        column.table_id = field.origin.0.cast_signed();
        column.column_id = field.origin.1.cast_signed();
        column.type_id = oid.0;
        column.type_size = oid.type_length();
        column.type_modifier = modifier;
        column.format_code = i16::from(is_binary(position));
    }
    put(out, &*message);
}

/// The type as clients are told: unknown is text, a domain its base type, but arrays of a domain are arrays of that.
fn shown_type(sql_type: SqlType) -> (Oid, i32) {
    match sql_type.oid {
        Oid::UNKNOWN => (Oid::TEXT, -1),
        _ if sql_type.domain.element_type().is_some() || sql_type.domain == Oid::REFCURSOR => (sql_type.domain, -1),
        oid => (oid, sql_type.modifier),
    }
}

/// CopyInResponse.
pub(crate) fn copy_in_response(out: &mut BytesMut, columns: usize, binary: bool) {
    put(out, &CopyInResponse::new(i8::from(binary), column_count(columns), vec![i16::from(binary); columns]));
}

/// CopyOutResponse.
pub(crate) fn copy_out_response(out: &mut BytesMut, columns: usize, binary: bool) {
    put(out, &CopyOutResponse::new(i8::from(binary), column_count(columns), vec![i16::from(binary); columns]));
}

/// A row has at most 1,664 columns.
fn column_count(columns: usize) -> i16 {
    i16::try_from(columns).unwrap_or(i16::MAX)
}
