//! sparsevec, of the extension vector: a vector of many dimensions, of which only those that are not zero are stored.
//!
//! # Invariant
//! Its elements ascend by position and lie within its dimensions. Their numbers are finite and not zero.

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

#[derive(Clone, Debug)]
pub struct SparseVector(Arc<Parts>);

#[derive(Debug)]
struct Parts {
    dimensions: u32,
    /// Positions from 0, with their numbers.
    elements: Box<[(u32, f32)]>,
}

fn invalid_data(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::DataException, message.into())
}

fn too_many(limit: usize, of: &str) -> SqlError {
    SqlError::new(SqlState::ProgramLimitExceeded, format!("sparsevec cannot have more than {limit} {of}"))
}

impl SparseVector {
    pub const DIMENSIONS_MAX: usize = 1_000_000_000;
    const ELEMENTS_MAX: usize = 16_000;

    /// Of elements in any order, whose positions count from 0. Zeros are left out.
    ///
    /// # Errors
    /// 22000 or 54000 for what breaks the invariant.
    pub fn new(dimensions: i64, elements: impl IntoIterator<Item = (i64, f32)>) -> SqlResult<Self> {
        let kept = elements.into_iter().filter(|(_, number)| *number != 0.0);
        let mut elements: Vec<_> = kept.take(Self::ELEMENTS_MAX + 1).collect();
        elements.sort_unstable_by_key(|(at, _)| *at);
        if elements.len() > Self::ELEMENTS_MAX {
            return Err(too_many(Self::ELEMENTS_MAX, "non-zero elements"));
        }
        if dimensions > Self::DIMENSIONS_MAX as i64 {
            return Err(too_many(Self::DIMENSIONS_MAX, "dimensions"));
        }
        let faults = [
            (elements.iter().any(|(_, number)| number.is_nan()), "NaN not allowed in sparsevec"),
            (elements.iter().any(|(_, number)| number.is_infinite()), "infinite value not allowed in sparsevec"),
            (dimensions < 1, "sparsevec must have at least 1 dimension"),
            (elements.iter().any(|(at, _)| !(0..dimensions).contains(at)), "sparsevec index out of bounds"),
            (!elements.is_sorted_by(|a, b| a.0 < b.0), "sparsevec indices must not contain duplicates"),
        ];
        if let Some((_, message)) = faults.into_iter().find(|(is_there, _)| *is_there) {
            return Err(invalid_data(message));
        }
        let elements = elements.into_iter().map(|(at, number)| (at as u32, number)).collect();
        Ok(Self(Arc::new(Parts { dimensions: dimensions as u32, elements })))
    }

    pub fn of_dense(numbers: impl IntoIterator<Item = f32>) -> SqlResult<Self> {
        let numbers: Vec<f32> = numbers.into_iter().collect();
        Self::new(numbers.len() as i64, (0..).zip(numbers))
    }

    pub fn dimensions(&self) -> usize {
        self.0.dimensions as usize
    }

    pub fn elements(&self) -> &[(u32, f32)] {
        &self.0.elements
    }

    /// The number of each dimension in turn.
    pub fn numbers(&self) -> impl Iterator<Item = f32> {
        let mut elements = self.0.elements.iter().peekable();
        (0..self.0.dimensions).map(move |at| elements.next_if(|(own, _)| *own == at).map_or(0.0, |(_, number)| *number))
    }
}

impl ExtendedValue for SparseVector {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::SPARSEVEC
    }

    fn oid(&self) -> Oid {
        Oid::SPARSEVEC
    }

    /// `{1:0.5,4:2}/9`, with positions from 1.
    fn read(text: &str, sql_type: SqlType, reading: Reading<'_>) -> SqlResult<Self> {
        let invalid = || {
            let message = format!("invalid input syntax for type sparsevec: \"{text}\"");
            SqlError::new(SqlState::InvalidTextRepresentation, message)
        };
        let whole = |part: &str| match part.trim_ascii().parse::<i64>() {
            Ok(number) => Ok(number),
            Err(error) if *error.kind() == std::num::IntErrorKind::PosOverflow => Ok(i64::MAX),
            Err(error) if *error.kind() == std::num::IntErrorKind::NegOverflow => Ok(i64::MIN),
            Err(_) => Err(invalid()),
        };
        let element = |part: &str| {
            let (at, number) = part.split_once(':').ok_or_else(invalid)?;
            let number = parse_float4(number).map_err(|error| match error.state() {
                SqlState::NumericValueOutOfRange => {
                    error.with_message(format!("\"{}\" is out of range for type sparsevec", number.trim_ascii()))
                }
                _ => invalid(),
            });
            Ok((whole(at)?.saturating_sub(1), number?))
        };
        let (inside, rest) =
            text.trim_ascii().strip_prefix('{').and_then(|rest| rest.split_once('}')).ok_or_else(invalid)?;
        if inside.split(',').nth(Self::ELEMENTS_MAX).is_some() {
            return Err(too_many(Self::ELEMENTS_MAX, "non-zero elements"));
        }
        let parts = inside.split(',').filter(|_| !inside.trim_ascii().is_empty());
        let elements = parts.map(element).collect::<SqlResult<Vec<_>>>()?;
        let dimensions = whole(rest.trim_ascii().strip_prefix('/').ok_or_else(invalid)?)?;
        Self::new(dimensions, elements)?.fit(sql_type, reading.context)
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        out.push('{');
        for (count, (at, number)) in self.0.elements.iter().enumerate() {
            out.push_str(&format!("{}{}:", if count == 0 { "" } else { "," }, at + 1));
            write_float4(*number, out);
        }
        out.push_str(&format!("}}/{}", self.0.dimensions));
    }

    fn fit(self, to: SqlType, _: CastContext) -> SqlResult<Self> {
        match u32::try_from(to.modifier) {
            Ok(wanted) if wanted != self.0.dimensions => {
                Err(invalid_data(format!("expected {wanted} dimensions, not {}", self.0.dimensions)))
            }
            _ => Ok(self),
        }
    }

    /// In the order of the dense vectors. Where two first differ, the other may have a zero. So a negative number, or the end,
    /// makes a vector the smaller the earlier it comes, and a positive number makes it the greater.
    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        let step = |at: u32, is_positive: bool| (if is_positive { !(2 * at) } else { 2 * at + 1 }).to_be_bytes();
        for (at, number) in self.elements() {
            out.extend([step(*at, *number > 0.0), float4_bits(*number).to_be_bytes()].as_flattened());
        }
        out.extend((2 * self.0.dimensions).to_be_bytes());
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend(self.0.dimensions.to_le_bytes());
        out.extend((self.0.elements.len() as u16).to_le_bytes());
        out.extend(self.0.elements.iter().flat_map(|(at, number)| [at.to_le_bytes(), number.to_le_bytes()]).flatten());
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let (dimensions, count) = (u32::from_le_bytes(reader.array()?), u16::from_le_bytes(reader.array()?));
        let element = |_| Ok((u32::from_le_bytes(reader.array()?), f32::from_le_bytes(reader.array()?)));
        Ok(Self(Arc::new(Parts { dimensions, elements: (0..count).map(element).collect::<SqlResult<_>>()? })))
    }

    /// The dimensions, the count of elements, a zero, all positions, and all numbers.
    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        let head = [self.0.dimensions, self.0.elements.len() as u32, 0];
        head.into_iter().chain(self.0.elements.iter().map(|(at, _)| *at)).for_each(|number| out.put_u32(number));
        self.0.elements.iter().for_each(|(_, number)| out.put_f32(*number));
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let mut next = || reader.array().map(i32::from_be_bytes);
        let (dimensions, count, unused) = (next()?, next()?, next()?);
        if unused != 0 {
            return Err(invalid_data(format!("expected unused to be 0, not {unused}")));
        }
        let count =
            usize::try_from(count).map_err(|_| invalid_data("sparsevec cannot have negative number of elements"))?;
        let (positions, numbers) = reader.take(8 * count)?.as_chunks().0.split_at(count);
        let positions = positions.iter().map(|at| i64::from(i32::from_be_bytes(*at)));
        if !positions.clone().is_sorted() {
            return Err(invalid_data("sparsevec indices must be in ascending order"));
        }
        let vector = Self::new(dimensions.into(), positions.zip(numbers.iter().copied().map(f32::from_be_bytes)))?;
        if vector.0.elements.len() < count {
            return Err(invalid_data("binary representation of sparsevec cannot contain zero values"));
        }
        Ok(vector)
    }

    fn size(&self) -> usize {
        16 + 8 * self.0.elements.len()
    }
}
