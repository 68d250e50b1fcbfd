//! xml: text that is well-formed XML.

use std::{str, sync::Arc};

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{
    FormatSettings, Oid, SqlType,
    payload::Reader as PayloadReader,
    wire::WireReader,
    xml::{Declaration, Whole, check},
};

/// A value of xml: the text that it was read from.
#[derive(Clone, Debug)]
pub struct Xml(pub Arc<str>);

impl Xml {
    /// Checks that a text is XML.
    pub fn parse(text: &str, whole: Whole) -> SqlResult<Self> {
        check(text, whole)?;
        Ok(Self(text.into()))
    }

    /// What its declaration says, and what comes behind that.
    pub fn parts(&self) -> (Declaration, &str) {
        let (declaration, length) = Declaration::read(&self.0).unwrap_or_default();
        (declaration, &self.0[length..])
    }

    /// As clients see it: without a declaration that says nothing.
    pub fn shown(&self) -> String {
        let mut out = String::with_capacity(self.0.len());
        let (declaration, content) = self.parts();
        let is_cut = content.len() < self.0.len() && !declaration.write(&mut out);
        out.push_str(content.strip_prefix('\n').filter(|_| is_cut).unwrap_or(content));
        out
    }
}

impl ExtendedValue for Xml {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::XML
    }

    fn oid(&self) -> Oid {
        Oid::XML
    }

    fn read(text: &str, _: SqlType, reading: Reading<'_>) -> SqlResult<Self> {
        Self::parse(text, if reading.settings.xml_document { Whole::Document } else { Whole::Content })
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        out.push_str(&self.shown());
    }

    fn write_key(&self, _: &mut Vec<u8>) -> SqlResult<()> {
        Err(SqlError::unsupported("an order of xml"))
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&u32::try_from(self.0.len()).unwrap_or(u32::MAX).to_le_bytes());
        out.extend_from_slice(self.0.as_bytes());
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let length = u32::from_le_bytes(reader.array()?) as usize;
        let text = str::from_utf8(reader.take(length)?);
        let text = text.map_err(|_| SqlError::new(SqlState::DataCorrupted, "encoded xml is not UTF-8"))?;
        Ok(Self(text.into()))
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_slice(self.shown().as_bytes());
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let text = crate::wire::decode_utf8(reader.take(reader.rest().len())?)?;
        Self::parse(text, Whole::Content)
    }

    fn size(&self) -> usize {
        self.0.len() + 4
    }
}
