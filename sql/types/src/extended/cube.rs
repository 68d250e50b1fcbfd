//! cube, of the extension of that name: a box of several dimensions, by two opposite corners.

use std::sync::Arc;

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{
    FormatSettings, Oid, SqlType,
    ordered::float8_bits,
    payload::Reader as PayloadReader,
    text::{parse_float8, write_float8},
    wire::WireReader,
};

/// In the binary format, beside the number of dimensions: there is only one corner.
const POINT: u32 = 1 << 31;

/// The coordinates of both corners in each dimension, in the order in which they were given.
#[derive(Clone, Debug)]
pub struct Cube(Arc<[[f64; 2]]>);

impl Cube {
    pub const DIMENSIONS_MAX: usize = 100;

    pub fn new(sides: impl IntoIterator<Item = [f64; 2]>) -> SqlResult<Self> {
        let sides: Arc<[_]> = sides.into_iter().take(Self::DIMENSIONS_MAX + 1).collect();
        if sides.len() > Self::DIMENSIONS_MAX {
            let message = format!("a cube cannot have more than {} dimensions", Self::DIMENSIONS_MAX);
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        Ok(Self(sides))
    }

    pub fn sides(&self) -> &[[f64; 2]] {
        &self.0
    }

    /// The lower and the upper coordinate. Both are zero in a dimension that the cube lacks.
    pub fn extent(&self, dimension: usize) -> [f64; 2] {
        self.0.get(dimension).map_or([0.0; 2], |[a, b]| if b < a { [*b, *a] } else { [*a, *b] })
    }

    pub fn is_point(&self) -> bool {
        self.0.iter().all(|[a, b]| float8_bits(*a) == float8_bits(*b))
    }

    fn corners(&self) -> usize {
        if self.is_point() { 1 } else { 2 }
    }
}

/// The lists of both corners in `a,b`, `(a,b)`, `(a,b),(c,d)` or `[(a,b),(c,d)]`.
fn corner_texts(text: &str) -> Option<[&str; 2]> {
    let bracketed = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let Some(rest) = bracketed.unwrap_or(text).trim_ascii().strip_prefix('(') else {
        return (!text.is_empty()).then_some([text; 2]);
    };
    let (first, rest) = rest.split_once(')')?;
    if rest.is_empty() {
        return bracketed.is_none().then_some([first; 2]);
    }
    Some([first, rest.trim_ascii().strip_prefix(',')?.trim_ascii().strip_prefix('(')?.strip_suffix(')')?])
}

impl ExtendedValue for Cube {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::CUBE
    }

    fn oid(&self) -> Oid {
        Oid::CUBE
    }

    fn read(text: &str, _: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        let invalid =
            || SqlError::new(SqlState::InvalidTextRepresentation, format!("invalid input syntax for cube: \"{text}\""));
        let numbers = |list: &str| {
            list.split(',').filter(|_| !list.trim_ascii().is_empty()).map(parse_float8).collect::<SqlResult<Vec<_>>>()
        };
        let [first, second] = corner_texts(text.trim_ascii()).ok_or_else(invalid)?;
        let (first, second) = (numbers(first)?, numbers(second)?);
        if first.len() != second.len() || first.len() > Self::DIMENSIONS_MAX {
            return Err(invalid());
        }
        Self::new(first.into_iter().zip(second).map(Into::into))
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        for corner in 0..self.corners() {
            out.push_str(if corner == 0 { "(" } else { ",(" });
            for (at, side) in self.0.iter().enumerate() {
                if at > 0 {
                    out.push_str(", ");
                }
                write_float8(side[corner], out);
            }
            out.push(')');
        }
    }

    /// By the lower corner, then by the upper one.
    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        for corner in 0..2 {
            for dimension in 0..self.0.len() {
                out.push(1);
                out.extend_from_slice(&float8_bits(self.extent(dimension)[corner]).to_be_bytes());
            }
            out.push(0);
        }
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.push(self.0.len() as u8);
        out.extend(self.0.as_flattened().iter().flat_map(|number| number.to_le_bytes()));
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let [count] = reader.array()?;
        let side = |_| Ok([reader.array()?, reader.array()?].map(f64::from_le_bytes));
        (0..count).map(side).collect::<SqlResult<_>>().map(Self)
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_u32(self.0.len() as u32 | if self.is_point() { POINT } else { 0 });
        (0..self.corners()).for_each(|corner| self.0.iter().for_each(|side| out.put_f64(side[corner])));
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let header = u32::from_be_bytes(reader.array()?);
        let (count, corners) = ((header & !POINT) as usize, if header & POINT == 0 { 2 } else { 1 });
        let numbers = reader.take(8 * count * corners)?.as_chunks().0;
        Self::new((0..count).map(|at| [numbers[at], numbers[(corners - 1) * count + at]].map(f64::from_be_bytes)))
    }

    fn size(&self) -> usize {
        8 + 8 * self.corners() * self.0.len()
    }
}
