//! Multiranges: spans in ascending order, with something between each two.

use std::sync::Arc;

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    ExtendedValue, Reading,
    span::{Span, parse_span, read_bounds, receive_span, send_span, write_span},
};
use crate::{FormatSettings, Oid, SqlType, payload::Reader as PayloadReader, wire::WireReader};

/// A value of a multirange type.
#[derive(Clone, Debug)]
pub struct Multirange(Arc<(Oid, Vec<Span>)>);

impl Multirange {
    /// A multirange of any spans: they are put in order, and those without a gap between them become one.
    pub fn new(oid: Oid, mut spans: Vec<Span>) -> Self {
        spans.sort_by(Span::order);
        let mut joined: Vec<Span> = Vec::with_capacity(spans.len());
        for span in spans {
            match joined.last_mut() {
                Some(last) if last.joins(&span) => *last = last.hull(&span),
                _ => joined.push(span),
            }
        }
        Self(Arc::new((oid, joined)))
    }

    /// What is in it.
    pub fn spans(&self) -> &[Span] {
        &self.0.1
    }

    /// The type of its ranges.
    pub fn range(&self) -> Oid {
        self.0.0.range_of_multirange().unwrap_or_default()
    }

    fn subtype(&self) -> Oid {
        self.range().range_subtype().unwrap_or(Oid::TEXT)
    }
}

fn malformed(text: &str, detail: &str) -> SqlError {
    let message = format!("malformed multirange literal: \"{text}\"");
    SqlError::new(SqlState::InvalidTextRepresentation, message).with_detail(detail)
}

fn trim(text: &str) -> &str {
    text.trim_start_matches(|c: char| c.is_ascii_whitespace() || c == '\u{b}')
}

impl ExtendedValue for Multirange {
    fn is_type(oid: Oid) -> bool {
        oid.range_of_multirange().is_some()
    }

    fn oid(&self) -> Oid {
        self.0.0
    }

    fn read(text: &str, sql_type: SqlType, reading: Reading<'_>) -> SqlResult<Self> {
        let range = sql_type.oid.range_of_multirange().unwrap_or_default();
        let mut spans = Vec::new();
        let mut rest = trim(trim(text).strip_prefix('{').ok_or_else(|| malformed(text, "Missing left brace."))?);
        if let Some(after) = rest.strip_prefix('}') {
            rest = after;
        } else {
            loop {
                if rest.get(..5).is_some_and(|word| word.eq_ignore_ascii_case("empty")) {
                    rest = trim(&rest[5..]);
                } else if rest.starts_with(['[', '(']) {
                    let (bounds, after) = parse_span(rest).map_err(|detail| malformed(text, detail))?;
                    spans.extend(read_bounds(range, bounds, reading)?);
                    rest = trim(after);
                } else {
                    let detail = if rest.is_empty() { "Unexpected end of input." } else { "Expected range start." };
                    return Err(malformed(text, detail));
                }
                match rest.as_bytes().first() {
                    Some(b',') => rest = trim(&rest[1..]),
                    Some(b'}') => break,
                    Some(_) => return Err(malformed(text, "Expected comma or end of multirange.")),
                    None => return Err(malformed(text, "Unexpected end of input.")),
                }
            }
            rest = &rest[1..];
        }
        if !trim(rest).is_empty() {
            return Err(malformed(text, "Junk after closing right brace."));
        }
        Ok(Self::new(sql_type.oid, spans))
    }

    fn write(&self, settings: &FormatSettings, out: &mut String) {
        out.push('{');
        for (at, span) in self.spans().iter().enumerate() {
            out.push_str(if at > 0 { "," } else { "" });
            write_span(Some(span), self.subtype(), settings, out);
        }
        out.push('}');
    }

    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        for span in self.spans() {
            out.push(1);
            span.write_key(self.subtype(), out)?;
        }
        out.push(0);
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0.0.0.to_le_bytes());
        out.extend_from_slice(&(self.spans().len() as u32).to_le_bytes());
        self.spans().iter().for_each(|span| span.encode(out));
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let oid = Oid(u32::from_le_bytes(reader.array()?));
        let count = reader.count()?;
        let spans = (0..count).map(|_| Span::decode(reader)).collect::<SqlResult<_>>()?;
        Ok(Self(Arc::new((oid, spans))))
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_u32(self.spans().len() as u32);
        for span in self.spans() {
            let at = out.len();
            out.put_i32(0);
            send_span(Some(span), self.subtype(), out)?;
            let length = (out.len() - at - 4) as i32;
            out[at..at + 4].copy_from_slice(&length.to_be_bytes());
        }
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, oid: Oid) -> SqlResult<Self> {
        let range = oid.range_of_multirange().unwrap_or_default();
        let mut spans = Vec::new();
        for _ in 0..reader.int4()? as u32 {
            // The length says nothing that the flags do not.
            reader.int4()?;
            spans.extend(receive_span(reader, range)?);
        }
        Ok(Self::new(oid, spans))
    }

    fn size(&self) -> usize {
        let mut stored = Vec::new();
        self.encode(&mut stored);
        stored.len()
    }
}
