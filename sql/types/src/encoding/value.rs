//! Text within values in the binary format: where it stands depends on the type.
//!
//! Values are written and read in UTF-8 (`wire`); for a client in another encoding what has been written, or is to be read, is
//! gone through once more here. So clients in UTF8 pay nothing for the others.
//!
//! # Invariants
//! * What is not formed as its type says stays as it is from there on: whoever reads it says what is wrong.
//! * Every step takes bytes off the input, so counts in it bound nothing.

use std::borrow::Cow;

use sql_error::SqlResult;

use crate::{FormatSettings, Oid, SqlType, UserType, wire::decode_utf8};

/// Arrays and records inside each other, as many as are read.
const DEPTH_MAX: usize = 32;

/// Appends a text in the other encoding.
type TextChange<'c> = dyn FnMut(&[u8], &mut Vec<u8>) -> SqlResult<()> + 'c;

/// A binary value of a client with its text in UTF-8.
pub fn decode_value<'v>(value: &'v [u8], sql_type: SqlType, settings: &FormatSettings) -> SqlResult<Cow<'v, [u8]>> {
    if settings.encoding.is_text() {
        return Ok(Cow::Borrowed(value));
    }
    let mut change = |text: &[u8], out: &mut Vec<u8>| {
        out.extend_from_slice(settings.encoding.decode(text)?.as_bytes());
        Ok(())
    };
    change_text_within(value, sql_type, settings, &mut change).map(Cow::Owned)
}

/// A binary value, as it was written, with its text in the client's encoding.
pub fn encode_value<'v>(value: &'v [u8], sql_type: SqlType, settings: &FormatSettings) -> SqlResult<Cow<'v, [u8]>> {
    if settings.encoding.is_text() {
        return Ok(Cow::Borrowed(value));
    }
    let mut change = |text: &[u8], out: &mut Vec<u8>| {
        out.extend_from_slice(&settings.encoding.encode(decode_utf8(text)?)?);
        Ok(())
    };
    change_text_within(value, sql_type, settings, &mut change).map(Cow::Owned)
}

/// A value in the binary format with all text in it changed.
pub(super) fn change_text_within(
    value: &[u8],
    sql_type: SqlType,
    settings: &FormatSettings,
    change: &mut TextChange<'_>,
) -> SqlResult<Vec<u8>> {
    let mut out = Vec::with_capacity(value.len());
    Walk { rest: value, out: &mut out, change, settings, depth: 0 }.value(sql_type)?;
    Ok(out)
}

struct Walk<'w, 'c> {
    rest: &'w [u8],
    out: &'w mut Vec<u8>,
    change: &'w mut TextChange<'c>,
    settings: &'w FormatSettings,
    depth: usize,
}

impl Walk<'_, '_> {
    /// Passes on a number of bytes, or what there is.
    fn copy(&mut self, count: usize) {
        let (front, rest) = self.rest.split_at(count.min(self.rest.len()));
        self.out.extend_from_slice(front);
        self.rest = rest;
    }

    fn copy_rest(&mut self) {
        self.copy(usize::MAX);
    }

    /// Passes on an integer and answers it; 0 if it is cut off.
    fn int4(&mut self) -> u32 {
        let number = self.rest.first_chunk().map_or(0, |bytes| u32::from_be_bytes(*bytes));
        self.copy(4);
        number
    }

    fn value(&mut self, sql_type: SqlType) -> SqlResult<()> {
        if let Some(element) = sql_type.element() {
            let dimensions = self.int4() as usize;
            self.copy(dimensions.saturating_mul(8).saturating_add(8));
            return self.fields(element);
        }
        match sql_type.oid.user_type() {
            Some(UserType::Enum) => return self.text(self.rest.len()),
            Some(UserType::Domain) => {
                let names = self.settings.names.as_ref();
                let base = names.map_or(sql_type, |names| names.declared_type(sql_type.oid));
                if base.oid != sql_type.oid {
                    return self.value(base);
                }
                self.copy_rest();
                return Ok(());
            }
            Some(UserType::Row) => return self.record(),
            Some(UserType::Range | UserType::Base) | None => {}
        }
        if let Some(range) = sql_type.oid.range_of_multirange() {
            self.copy(4);
            return self.fields(SqlType::new(range));
        }
        if let Some(subtype) = sql_type.oid.range_subtype() {
            self.copy(1);
            return self.fields(SqlType::new(subtype));
        }
        self.built_in(sql_type.oid)
    }

    fn built_in(&mut self, oid: Oid) -> SqlResult<()> {
        match oid {
            Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR | Oid::NAME | Oid::UNKNOWN | Oid::CSTRING => {}
            Oid::JSON | Oid::XML | Oid::CITEXT => {}
            // Their text stands behind a version.
            Oid::JSONB | Oid::JSONPATH | Oid::LTREE | Oid::LQUERY | Oid::LTXTQUERY => self.copy(1),
            Oid::HSTORE => {
                self.copy(4);
                return self.fields(SqlType::new(Oid::TEXT));
            }
            Oid::RECORD => return self.record(),
            Oid::TSVECTOR => return self.lexemes(),
            Oid::TSQUERY => return self.search(),
            _ => {
                self.copy_rest();
                return Ok(());
            }
        }
        self.text(self.rest.len())
    }

    /// Changes a text of so many bytes.
    fn text(&mut self, length: usize) -> SqlResult<()> {
        let (text, rest) = self.rest.split_at(length.min(self.rest.len()));
        self.rest = rest;
        (self.change)(text, self.out)
    }

    /// Values of one type with their lengths, up to the end.
    fn fields(&mut self, sql_type: SqlType) -> SqlResult<()> {
        while !self.rest.is_empty() {
            self.field(sql_type)?;
        }
        Ok(())
    }

    fn field(&mut self, sql_type: SqlType) -> SqlResult<()> {
        if self.rest.len() < 4 {
            self.copy_rest();
            return Ok(());
        }
        let at = self.out.len();
        let length = self.int4();
        if length == u32::MAX {
            return Ok(());
        }
        let Some((field, rest)) = self.rest.split_at_checked(length as usize).filter(|_| self.depth < DEPTH_MAX) else {
            self.copy_rest();
            return Ok(());
        };
        let (change, settings) = (&mut *self.change, self.settings);
        Walk { rest: field, out: self.out, change, settings, depth: self.depth + 1 }.value(sql_type)?;
        self.rest = rest;
        let length = (self.out.len() - at - 4) as u32;
        self.out[at..at + 4].copy_from_slice(&length.to_be_bytes());
        Ok(())
    }

    /// Each field of a row has its type in front.
    fn record(&mut self) -> SqlResult<()> {
        self.copy(4);
        while !self.rest.is_empty() {
            let oid = Oid(self.int4());
            self.field(SqlType::new(oid))?;
        }
        Ok(())
    }

    /// A text that ends with a zero byte.
    fn terminated(&mut self) -> SqlResult<()> {
        let length = self.rest.iter().position(|byte| *byte == 0).unwrap_or(self.rest.len());
        self.text(length)?;
        self.copy(1);
        Ok(())
    }

    /// Words with their positions.
    fn lexemes(&mut self) -> SqlResult<()> {
        self.copy(4);
        while !self.rest.is_empty() {
            self.terminated()?;
            let positions = self.rest.first_chunk().map_or(0, |bytes| u16::from_be_bytes(*bytes));
            self.copy(2 + 2 * usize::from(positions));
        }
        Ok(())
    }

    /// Words and operators of a tsquery.
    fn search(&mut self) -> SqlResult<()> {
        const WORD: u8 = 1;
        const PHRASE: u8 = 4;
        self.copy(4);
        while let [kind, operator, ..] = *self.rest {
            if kind == WORD {
                self.copy(3);
                self.terminated()?;
            } else {
                self.copy(if operator == PHRASE { 4 } else { 2 });
            }
        }
        self.copy_rest();
        Ok(())
    }
}
