//! A value together with its sort key, for operators that both compare values and answer them, such as GROUP BY and `max`.
//!
//! The type exists only inside plans: no statement can name it, and no table stores it.

use std::sync::Arc;

use bytes::BytesMut;
use sql_error::{SqlError, SqlResult};

use super::{ExtendedValue, Reading};
use crate::{
    Datum, FormatSettings, Oid, SqlType, ordered,
    payload::{Reader as PayloadReader, encode_payload},
    wire::WireReader,
};

/// It is ordered, compared and hashed by the key alone.
#[derive(Clone, Debug)]
pub struct Collated(Arc<(Arc<[u8]>, Datum)>);

impl Collated {
    pub fn new(key: Arc<[u8]>, value: Datum) -> Self {
        Self(Arc::new((key, value)))
    }

    pub fn value(&self) -> &Datum {
        &self.0.1
    }
}

fn is_internal() -> SqlError {
    SqlError::unsupported("input and output of values with sort keys")
}

impl ExtendedValue for Collated {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::COLLATED
    }

    fn oid(&self) -> Oid {
        Oid::COLLATED
    }

    fn read(_: &str, _: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        Err(is_internal())
    }

    /// Only EXPLAIN shows one.
    fn write(&self, _: &FormatSettings, out: &mut String) {
        out.push_str(if let Datum::Text(text) = self.value() { text } else { "…" });
    }

    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        ordered::write_bytes(&self.0.0, out);
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        encode_payload(&Datum::Bytes(Arc::clone(&self.0.0)), out);
        encode_payload(self.value(), out);
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let Datum::Bytes(key) = reader.value()? else { return Err(SqlError::internal("a value without its sort key")) };
        Ok(Self::new(key, reader.value()?))
    }

    fn send(&self, _: &mut BytesMut) -> SqlResult<()> {
        Err(is_internal())
    }

    fn receive(_: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        Err(is_internal())
    }

    fn size(&self) -> usize {
        self.0.0.len() + self.value().heap_bytes()
    }
}
