//! citext, of the extension of that name: text whose case does not count.

use std::{str, sync::Arc};

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{FormatSettings, Oid, SqlType, case::stored_lower, payload::Reader as PayloadReader, wire::WireReader};

/// A value of citext, as it was written.
#[derive(Clone, Debug)]
pub struct CiText(pub Arc<str>);

impl ExtendedValue for CiText {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::CITEXT
    }

    fn oid(&self) -> Oid {
        Oid::CITEXT
    }

    fn read(text: &str, _: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        Ok(Self(text.into()))
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        out.push_str(&self.0);
    }

    /// The text in lower case. It has no zero byte, which therefore ends it.
    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        out.extend_from_slice(stored_lower(&self.0).as_bytes());
        out.push(0);
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&u32::try_from(self.0.len()).unwrap_or(u32::MAX).to_le_bytes());
        out.extend_from_slice(self.0.as_bytes());
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let length = u32::from_le_bytes(reader.array()?) as usize;
        let text = str::from_utf8(reader.take(length)?);
        let text = text.map_err(|_| SqlError::new(SqlState::DataCorrupted, "encoded citext is not UTF-8"))?;
        Ok(Self(text.into()))
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_slice(self.0.as_bytes());
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        Ok(Self(crate::wire::decode_utf8(reader.take(reader.rest().len())?)?.into()))
    }

    fn size(&self) -> usize {
        self.0.len() + 4
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Datum, Extended, compare::compare};

    #[test]
    fn case_does_not_count() {
        let value = |text: &str| Datum::Extended(Extended::CiText(CiText(text.into())));
        assert!(compare(&value("Straße"), &value("STRAßE")).is_eq());
        assert!(compare(&value("a"), &value("AB")).is_lt());
        assert!(compare(&value("B"), &value("a")).is_gt());
    }
}
