//! jsonpath: SQL/JSON path expressions.

use std::{str, sync::Arc};

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{
    FormatSettings, Oid, SqlType, jsonpath::tree::JsonPath, payload::Reader as PayloadReader, wire::WireReader,
};

/// A value of jsonpath.
#[derive(Clone, Debug)]
pub struct PathValue(pub Arc<JsonPath>);

/// The version of the binary format.
const VERSION: u8 = 1;

impl PathValue {
    fn parse(text: &str) -> SqlResult<Self> {
        JsonPath::parse(text).map(|path| Self(Arc::new(path)))
    }
}

impl ExtendedValue for PathValue {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::JSONPATH
    }

    fn oid(&self) -> Oid {
        Oid::JSONPATH
    }

    fn read(text: &str, _: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        Self::parse(text)
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        out.push_str(&self.0.to_string());
    }

    fn write_key(&self, _: &mut Vec<u8>) -> SqlResult<()> {
        Err(SqlError::unsupported("an order of jsonpath"))
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let text = self.0.to_string();
        out.extend_from_slice(&u32::try_from(text.len()).unwrap_or(u32::MAX).to_le_bytes());
        out.extend_from_slice(text.as_bytes());
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let length = u32::from_le_bytes(reader.array()?) as usize;
        let text = str::from_utf8(reader.take(length)?);
        let text = text.map_err(|_| SqlError::new(SqlState::DataCorrupted, "encoded jsonpath is not UTF-8"))?;
        Self::parse(text)
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_u8(VERSION);
        out.put_slice(self.0.to_string().as_bytes());
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let [version] = reader.array()?;
        if version != VERSION {
            let message = format!("unsupported jsonpath version number: {version}");
            return Err(SqlError::internal(message));
        }
        Self::parse(crate::wire::decode_utf8(reader.take(reader.rest().len())?)?)
    }

    fn size(&self) -> usize {
        self.0.to_string().len() + 8
    }
}
