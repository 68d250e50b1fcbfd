//! vector, of the extension of that name: a list of single-precision numbers, such as an embedding.
//!
//! # Invariant
//! It has between one and [`Vector::DIMENSIONS_MAX`] numbers, and all are finite.

use std::sync::Arc;

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{
    CastContext, FormatSettings, Oid, SqlType,
    ordered::float4_bits,
    payload::Reader as PayloadReader,
    text::{parse_float4, write_float4},
    wire::WireReader,
};

/// A value of vector.
#[derive(Clone, Debug)]
pub struct Vector(Arc<[f32]>);

impl Vector {
    pub const DIMENSIONS_MAX: usize = 16_000;

    /// # Errors
    /// 22000 or 54000 for numbers that break the invariant.
    pub fn new(numbers: impl IntoIterator<Item = f32>) -> SqlResult<Self> {
        let numbers: Arc<[f32]> = numbers.into_iter().collect();
        if numbers.len() > Self::DIMENSIONS_MAX {
            let message = format!("vector cannot have more than {} dimensions", Self::DIMENSIONS_MAX);
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        let message = match numbers.iter().find(|number| !number.is_finite()) {
            _ if numbers.is_empty() => "vector must have at least 1 dimension",
            Some(number) if number.is_nan() => "NaN not allowed in vector",
            Some(_) => "infinite value not allowed in vector",
            None => return Ok(Self(numbers)),
        };
        Err(SqlError::new(SqlState::DataException, message))
    }

    pub fn numbers(&self) -> &[f32] {
        &self.0
    }
}

impl ExtendedValue for Vector {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::VECTOR
    }

    fn oid(&self) -> Oid {
        Oid::VECTOR
    }

    fn read(text: &str, sql_type: SqlType, reading: Reading<'_>) -> SqlResult<Self> {
        let invalid = || {
            let message = format!("invalid input syntax for type vector: \"{text}\"");
            SqlError::new(SqlState::InvalidTextRepresentation, message)
        };
        let inside = text.trim_ascii().strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).ok_or_else(invalid)?;
        let number = |part: &str| match parse_float4(part) {
            Ok(number) => Ok(number),
            // Unlike real, it takes a number that is too small for zero.
            Err(_) if part.trim_ascii().parse::<f32>() == Ok(0.0) => Ok(0.0),
            Err(error) if error.state() == SqlState::NumericValueOutOfRange => {
                let message = format!("\"{}\" is out of range for type vector", part.trim_ascii());
                Err(SqlError::new(error.state(), message))
            }
            Err(_) => Err(invalid()),
        };
        let parts = inside.split(',').filter(|_| !inside.trim_ascii().is_empty()).take(Self::DIMENSIONS_MAX + 1);
        Self::new(parts.map(number).collect::<SqlResult<Vec<_>>>()?)?.fit(sql_type, reading.context)
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        for (at, number) in self.0.iter().enumerate() {
            out.push(if at == 0 { '[' } else { ',' });
            write_float4(*number, out);
        }
        out.push(']');
    }

    fn fit(self, to: SqlType, _: CastContext) -> SqlResult<Self> {
        match usize::try_from(to.modifier) {
            Ok(wanted) if wanted != self.0.len() => Err(SqlError::new(
                SqlState::DataException,
                format!("expected {wanted} dimensions, not {}", self.0.len()),
            )),
            _ => Ok(self),
        }
    }

    /// By its numbers in turn; a prefix comes first.
    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        for number in self.numbers() {
            out.push(1);
            out.extend_from_slice(&float4_bits(*number).to_be_bytes());
        }
        out.push(0);
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.0.len() as u16).to_le_bytes());
        out.extend(self.0.iter().flat_map(|number| number.to_le_bytes()));
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let count = usize::from(u16::from_le_bytes(reader.array()?));
        Ok(Self(reader.take(4 * count)?.as_chunks().0.iter().map(|bytes| f32::from_le_bytes(*bytes)).collect()))
    }

    /// The count, two bytes of zero, and the numbers.
    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_u32((self.0.len() as u32) << 16);
        self.0.iter().for_each(|number| out.put_f32(*number));
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let (count, unused) = (u16::from_be_bytes(reader.array()?), i16::from_be_bytes(reader.array()?));
        if unused != 0 {
            return Err(SqlError::new(SqlState::DataException, format!("expected unused to be 0, not {unused}")));
        }
        Self::new(reader.take(4 * usize::from(count))?.as_chunks().0.iter().map(|bytes| f32::from_be_bytes(*bytes)))
    }

    fn size(&self) -> usize {
        8 + 4 * self.0.len()
    }
}
