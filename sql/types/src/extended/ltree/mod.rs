//! ltree, lquery and ltxtquery, of the extension ltree: paths of labels, and what looks for them.
//!
//! Values of all three are stored and sent as their text.

mod label;
mod pattern;
mod search;

use std::{fmt::Debug, str, sync::Arc};

use bytes::{BufMut, BytesMut};
pub use pattern::Lquery;
pub use search::Ltxtquery;
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{FormatSettings, Oid, SqlType, interrupt::Polled, payload::Reader as PayloadReader, wire::WireReader};

/// Labels that a path, or a pattern, may have.
const LEVELS_MAX: usize = 65_535;

/// The one version of the binary format.
const VERSION: u8 = 1;

/// A value of ltree: labels from the top down.
#[derive(Clone, Debug)]
pub struct Ltree(Arc<str>);

impl Ltree {
    pub fn parse(text: &str) -> SqlResult<Self> {
        check_levels(text, "ltree labels")?;
        let mut length = 0;
        let mut place = 1;
        for c in text.chars() {
            if label::is_part(c) {
                length += 1;
            } else if c == '.' && length > 0 {
                label::check_length(length, place)?;
                length = 0;
            } else {
                return Err(label::syntax_error("ltree", place));
            }
            place += 1;
        }
        if length == 0 && !text.is_empty() {
            return Err(label::unexpected_end("ltree"));
        }
        label::check_length(length, place)?;
        Ok(Self(text.into()))
    }

    /// The path of some labels.
    pub fn of(labels: &[&str]) -> Self {
        Self(labels.join(".").into())
    }

    pub fn labels(&self) -> impl Iterator<Item = &str> {
        // An empty path has none, and no label is empty.
        self.0.split('.').polled().filter(|label| !label.is_empty())
    }
}

/// 54000 for more levels than there may be.
fn check_levels(text: &str, what: &str) -> SqlResult<()> {
    let levels = text.matches('.').count() + 1;
    if levels <= LEVELS_MAX {
        return Ok(());
    }
    let message = format!("number of {what} ({levels}) exceeds the maximum allowed ({LEVELS_MAX})");
    Err(SqlError::new(SqlState::ProgramLimitExceeded, message))
}

/// A type whose values are stored and sent as their text.
pub(super) trait Textual: Sized + Clone + Debug {
    const OID: Oid;

    fn parse(text: &str) -> SqlResult<Self>;

    fn print(&self, out: &mut String);

    /// See [`ExtendedValue::write_key`].
    fn print_key(&self, _: &mut Vec<u8>) -> SqlResult<()> {
        Err(SqlError::unsupported("an order of patterns"))
    }

    fn text(&self) -> String {
        let mut text = String::new();
        self.print(&mut text);
        text
    }
}

impl Textual for Ltree {
    const OID: Oid = Oid::LTREE;

    fn parse(text: &str) -> SqlResult<Self> {
        Self::parse(text)
    }

    fn print(&self, out: &mut String) {
        out.push_str(&self.0);
    }

    /// Label by label: a path comes before those that go on from it, and these before the next label.
    fn print_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        out.extend(self.0.bytes().map(|byte| if byte == b'.' { 1 } else { byte }));
        out.push(0);
        Ok(())
    }
}

impl<T: Textual> ExtendedValue for T {
    fn is_type(oid: Oid) -> bool {
        oid == T::OID
    }

    fn oid(&self) -> Oid {
        T::OID
    }

    fn read(text: &str, _: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        T::parse(text)
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        self.print(out);
    }

    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        self.print_key(out)
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let text = self.text();
        out.extend_from_slice(&u32::try_from(text.len()).unwrap_or(u32::MAX).to_le_bytes());
        out.extend_from_slice(text.as_bytes());
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let length = u32::from_le_bytes(reader.array()?) as usize;
        let text = str::from_utf8(reader.take(length)?);
        T::parse(text.map_err(|_| SqlError::new(SqlState::DataCorrupted, "encoded path is not UTF-8"))?)
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_u8(VERSION);
        out.put_slice(self.text().as_bytes());
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let version = reader.take(1)?;
        if version != [VERSION] {
            let message = format!("unsupported version {version:?} of a path's binary format");
            return Err(SqlError::new(SqlState::InvalidBinaryRepresentation, message));
        }
        T::parse(crate::wire::decode_utf8(reader.take(reader.rest().len())?)?)
    }

    fn size(&self) -> usize {
        self.text().len() + 4
    }
}
