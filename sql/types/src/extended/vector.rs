//! vector and halfvec, of the extension vector: a list of numbers in single or half precision, such as an embedding.
//!
//! # Invariant
//! It has between one and [`Vector::DIMENSIONS_MAX`] numbers, and all are finite. Those of a halfvec are exact in half precision.

use std::sync::Arc;

use bytes::{BufMut, BytesMut};
use half::f16;
use sql_error::{SqlError, SqlResult, SqlState};

use super::{Extended, ExtendedValue, Reading};
use crate::{
    CastContext, Datum, FormatSettings, Oid, SqlType,
    ordered::float4_bits,
    payload::Reader as PayloadReader,
    text::{parse_float4, write_float4},
    wire::WireReader,
};

/// A value of either type. Both compute in single precision.
#[derive(Clone, Debug)]
pub struct DenseVector<const HALF: bool>(Arc<[f32]>);

pub type Vector = DenseVector<false>;
pub type HalfVector = DenseVector<true>;

impl<const HALF: bool> DenseVector<HALF> {
    pub const NAME: &str = if HALF { "halfvec" } else { "vector" };
    pub const OID: Oid = if HALF { Oid::HALFVEC } else { Oid::VECTOR };
    const NUMBER_BYTES: usize = if HALF { 2 } else { 4 };
    pub const DIMENSIONS_MAX: usize = 16_000;

    /// # Errors
    /// 22000, 22003 or 54000 for numbers that break the invariant.
    pub fn new(numbers: impl IntoIterator<Item = f32>) -> SqlResult<Self> {
        let (numbers, name): (Arc<[f32]>, _) =
            (numbers.into_iter().take(Self::DIMENSIONS_MAX + 1).collect(), Self::NAME);
        if numbers.len() > Self::DIMENSIONS_MAX {
            let message = format!("{name} cannot have more than {} dimensions", Self::DIMENSIONS_MAX);
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        let message = match numbers.iter().find(|number| !Self::rounded(**number).is_finite()) {
            _ if numbers.is_empty() => format!("{name} must have at least 1 dimension"),
            Some(number) if number.is_nan() => format!("NaN not allowed in {name}"),
            Some(number) if number.is_finite() => return Err(Self::out_of_range(&number.to_string())),
            Some(_) => format!("infinite value not allowed in {name}"),
            None if HALF => return Ok(Self(numbers.iter().copied().map(Self::rounded).collect())),
            None => return Ok(Self(numbers)),
        };
        Err(SqlError::new(SqlState::DataException, message))
    }

    /// The nearest number of this precision.
    pub fn rounded(number: f32) -> f32 {
        if HALF { f16::from_f32(number).to_f32() } else { number }
    }

    fn out_of_range(number: &str) -> SqlError {
        SqlError::new(SqlState::NumericValueOutOfRange, format!("\"{number}\" is out of range for type {}", Self::NAME))
    }

    pub fn numbers(&self) -> &[f32] {
        &self.0
    }
}

impl Datum {
    /// The numbers of a vector or a halfvec.
    pub fn as_vector(&self) -> Option<&[f32]> {
        match self {
            Self::Extended(Extended::Vector(vector)) => Some(vector.numbers()),
            Self::Extended(Extended::HalfVector(vector)) => Some(vector.numbers()),
            _ => None,
        }
    }
}

impl<const HALF: bool> ExtendedValue for DenseVector<HALF> {
    fn is_type(oid: Oid) -> bool {
        oid == Self::OID
    }

    fn oid(&self) -> Oid {
        Self::OID
    }

    fn read(text: &str, sql_type: SqlType, reading: Reading<'_>) -> SqlResult<Self> {
        let invalid = || {
            let message = format!("invalid input syntax for type {}: \"{text}\"", Self::NAME);
            SqlError::new(SqlState::InvalidTextRepresentation, message)
        };
        let inside = text.trim_ascii().strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).ok_or_else(invalid)?;
        let number = |part: &str| match parse_float4(part) {
            Ok(number) => Ok(number),
            // Unlike real, it takes a number that is too small for zero.
            Err(_) if part.trim_ascii().parse::<f32>() == Ok(0.0) => Ok(0.0),
            Err(error) if error.state() == SqlState::NumericValueOutOfRange => {
                Err(Self::out_of_range(part.trim_ascii()))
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
        if HALF {
            out.extend(self.0.iter().flat_map(|number| f16::from_f32(*number).to_le_bytes()));
        } else {
            out.extend(self.0.iter().flat_map(|number| number.to_le_bytes()));
        }
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let count = usize::from(u16::from_le_bytes(reader.array()?));
        let bytes = reader.take(Self::NUMBER_BYTES * count)?;
        Ok(Self(if HALF {
            bytes.as_chunks().0.iter().map(|bytes| f16::from_le_bytes(*bytes).to_f32()).collect()
        } else {
            bytes.as_chunks().0.iter().map(|bytes| f32::from_le_bytes(*bytes)).collect()
        }))
    }

    /// The count, two bytes of zero, and the numbers.
    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_u32((self.0.len() as u32) << 16);
        for number in self.numbers() {
            if HALF { out.put_u16(f16::from_f32(*number).to_bits()) } else { out.put_f32(*number) }
        }
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let (count, unused) = (u16::from_be_bytes(reader.array()?), i16::from_be_bytes(reader.array()?));
        if unused != 0 {
            return Err(SqlError::new(SqlState::DataException, format!("expected unused to be 0, not {unused}")));
        }
        let bytes = reader.take(Self::NUMBER_BYTES * usize::from(count))?;
        if HALF {
            Self::new(bytes.as_chunks().0.iter().map(|bytes| f16::from_be_bytes(*bytes).to_f32()))
        } else {
            Self::new(bytes.as_chunks().0.iter().map(|bytes| f32::from_be_bytes(*bytes)))
        }
    }

    fn size(&self) -> usize {
        8 + Self::NUMBER_BYTES * self.0.len()
    }
}
