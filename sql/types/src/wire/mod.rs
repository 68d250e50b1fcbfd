//! Values on the wire: PostgreSQL's text and binary formats of every type.
//!
//! What a client sends is checked in full: lengths, UTF-8, ranges. Nothing here panics on any input. NULL has no bytes
//! in either format; the message around a value tells it.

mod decode;
mod encode;
#[cfg(test)]
mod tests;

pub(crate) use decode::Reader as WireReader;
pub use decode::decode_binary;
pub use encode::{encode_binary, encode_text};
use sql_error::{SqlError, SqlResult, SqlState};

/// Bytes as a string that PostgreSQL could hold.
pub fn decode_utf8(bytes: &[u8]) -> SqlResult<&str> {
    let text = std::str::from_utf8(bytes).map_err(|error| {
        let at = error.valid_up_to();
        invalid_sequence(&bytes[at..(at + sequence_length(bytes[at])).min(bytes.len())])
    })?;
    if text.as_bytes().contains(&0) { Err(invalid_sequence(&[0]).with_cause(ZeroByte)) } else { Ok(text) }
}

/// Bytes that a character with this first byte should have.
fn sequence_length(first: u8) -> usize {
    match first {
        0xc0..=0xdf => 2,
        0xe0..=0xef => 3,
        0xf0..=0xf7 => 4,
        _ => 1,
    }
}

/// The cause of 22021 for text that is well encoded but holds a zero byte.
pub struct ZeroByte;

fn invalid_sequence(bytes: &[u8]) -> SqlError {
    let shown: Vec<String> = bytes.iter().map(|byte| format!("0x{byte:02x}")).collect();
    let message = format!("invalid byte sequence for encoding \"UTF8\": {}", shown.join(" "));
    SqlError::new(SqlState::CharacterNotInRepertoire, message)
}
