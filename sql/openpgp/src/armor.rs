//! ASCII armor (RFC 4880, section 6).

use std::io::{Read, Write};

pub use pgp::armor::Headers;
use pgp::{
    armor::{self, BlockType, Dearmor},
    ser::Serialize,
};
use sql_error::{SqlError, SqlResult};

use super::failed;

/// Bytes that need not be packets.
struct Raw<'b>(&'b [u8]);

impl Serialize for Raw<'_> {
    fn to_writer<W: Write>(&self, out: &mut W) -> pgp::errors::Result<()> {
        Ok(out.write_all(self.0)?)
    }

    fn write_len(&self) -> usize {
        self.0.len()
    }
}

fn damaged<E>(_: E) -> SqlError {
    failed("Corrupt ascii-armor")
}

pub fn write(data: &[u8], headers: &Headers) -> SqlResult<String> {
    let mut text = Vec::new();
    armor::write(&Raw(data), BlockType::Message, &mut text, Some(headers), true).map_err(damaged)?;
    String::from_utf8(text).map_err(damaged)
}

pub fn read(text: &str) -> SqlResult<Vec<u8>> {
    let options = armor::DearmorOptions::new().enable_crc24_check();
    let mut data = Vec::new();
    Dearmor::with_options(text.as_bytes(), options).read_to_end(&mut data).map_err(damaged)?;
    Ok(data)
}

pub fn read_headers(text: &str) -> SqlResult<Headers> {
    let (_, headers, ..) = Dearmor::new(text.as_bytes()).read_only_header().map_err(damaged)?;
    Ok(headers)
}
