//! Ranges: everything between two bounds, or nothing.

use std::sync::Arc;

use bytes::BytesMut;
use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    ExtendedValue, Reading,
    span::{Span, parse_span, read_bounds, receive_span, send_span, write_span},
};
use crate::{FormatSettings, Oid, SqlType, payload::Reader as PayloadReader, wire::WireReader};

/// A value of a range type.
#[derive(Clone, Debug)]
pub struct Range(Arc<(Oid, Option<Span>)>);

impl Range {
    /// A range of this type; `None` for the empty one.
    pub fn new(oid: Oid, span: Option<Span>) -> Self {
        Self(Arc::new((oid, span)))
    }

    /// What is in it; `None` if it is empty.
    pub fn span(&self) -> Option<&Span> {
        self.0.1.as_ref()
    }

    pub fn subtype(&self) -> Oid {
        self.0.0.range_subtype().unwrap_or(Oid::TEXT)
    }
}

fn malformed(text: &str, detail: &str) -> SqlError {
    let message = format!("malformed range literal: \"{text}\"");
    SqlError::new(SqlState::InvalidTextRepresentation, message).with_detail(detail)
}

fn is_space(c: char) -> bool {
    c.is_ascii_whitespace() || c == '\u{b}'
}

impl ExtendedValue for Range {
    fn is_type(oid: Oid) -> bool {
        oid.range_subtype().is_some()
    }

    fn oid(&self) -> Oid {
        self.0.0
    }

    fn read(text: &str, sql_type: SqlType, reading: Reading<'_>) -> SqlResult<Self> {
        let trimmed = text.trim_matches(is_space);
        if let Some((word, rest)) = trimmed.split_at_checked(5)
            && word.eq_ignore_ascii_case("empty")
        {
            let rest = rest.trim_start_matches(is_space);
            let empty = Self::new(sql_type.oid, None);
            return if rest.is_empty() { Ok(empty) } else { Err(malformed(text, "Junk after \"empty\" key word.")) };
        }
        let (bounds, rest) = parse_span(trimmed).map_err(|detail| malformed(text, detail))?;
        if !rest.is_empty() {
            return Err(malformed(text, "Junk after right parenthesis or bracket."));
        }
        Ok(Self::new(sql_type.oid, read_bounds(sql_type.oid, bounds, reading)?))
    }

    fn write(&self, settings: &FormatSettings, out: &mut String) {
        write_span(self.span(), self.subtype(), settings, out);
    }

    /// The empty range is the first.
    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        out.push(self.span().is_some().into());
        self.span().map_or(Ok(()), |span| span.write_key(self.subtype(), out))
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0.0.0.to_le_bytes());
        out.push(self.span().is_some().into());
        if let Some(span) = self.span() {
            span.encode(out);
        }
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let oid = Oid(u32::from_le_bytes(reader.array()?));
        let span = if reader.array()? == [0] { None } else { Some(Span::decode(reader)?) };
        Ok(Self::new(oid, span))
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        send_span(self.span(), self.subtype(), out)
    }

    fn receive(reader: &mut WireReader<'_>, oid: Oid) -> SqlResult<Self> {
        Ok(Self::new(oid, receive_span(reader, oid)?))
    }

    /// A header, the type and the flags around the bounds.
    fn size(&self) -> usize {
        let mut stored = Vec::new();
        self.encode(&mut stored);
        stored.len()
    }
}
