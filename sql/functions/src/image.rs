//! Rows compared byte by byte: `*=`, `*<` and their kin.
//!
//! These tell apart what `=` takes for the same, such as 1.0 and 1.00. Their order is that of bytes in memory, for most
//! types as PostgreSQL has them: the same everywhere, and of no other use.

use std::cmp::Ordering;

use sql_error::SqlResult;
use types::{Datum, Extended, Oid, payload::encode_payload};

use crate::{
    EvalContext, Function,
    compare::{answer, dissimilar, other_columns},
    table::operator,
    value::mismatch,
};

/// What PostgreSQL has in memory for a value.
enum Image {
    /// Values that fit a register, as a number without sign.
    Register(u64),
    Bytes(Vec<u8>),
}

fn image(value: &Datum) -> Image {
    let signed = |value: i64| Image::Register(value as u64);
    match value {
        Datum::Bool(value) => signed((*value).into()),
        Datum::Char(value) => signed((*value).into()),
        Datum::Int2(value) => signed((*value).into()),
        Datum::Int4(value) | Datum::Date(value) => signed((*value).into()),
        Datum::Int8(value) | Datum::Time(value) | Datum::Timestamp(value) | Datum::TimestampTz(value) => signed(*value),
        Datum::Oid(value) => signed((*value).into()),
        Datum::Float4(value) => signed((value.to_bits() as i32).into()),
        Datum::Float8(value) => Image::Register(value.to_bits()),
        Datum::Text(text) | Datum::Json(text) => Image::Bytes(text.as_bytes().to_vec()),
        Datum::Bytes(bytes) => Image::Bytes(bytes.to_vec()),
        Datum::Uuid(bytes) => Image::Bytes(bytes.to_vec()),
        Datum::Extended(Extended::Geometry(shape)) => {
            Image::Bytes(shape.numbers().into_iter().flat_map(f64::to_le_bytes).collect())
        }
        other => {
            let mut bytes = Vec::new();
            encode_payload(other, &mut bytes);
            Image::Bytes(bytes)
        }
    }
}

fn order(a: &Datum, b: &Datum) -> Ordering {
    match (a.is_null(), b.is_null()) {
        (true, true) => return Ordering::Equal,
        (true, false) => return Ordering::Greater,
        (false, true) => return Ordering::Less,
        (false, false) => {}
    }
    match (image(a), image(b)) {
        (Image::Register(a), Image::Register(b)) => a.cmp(&b),
        (Image::Bytes(a), Image::Bytes(b)) => a.cmp(&b),
        (Image::Register(_), Image::Bytes(_)) => Ordering::Less,
        (Image::Bytes(_), Image::Register(_)) => Ordering::Greater,
    }
}

fn records(_: &EvalContext, args: &[Datum]) -> SqlResult<Ordering> {
    let [Datum::Record(a), Datum::Record(b)] = args else { return Err(mismatch(args)) };
    for (at, ((left, x), (right, y))) in a.iter().zip(b.iter()).enumerate() {
        if left != right {
            return Err(dissimilar(*left, *right, at));
        }
        let order = order(x, y);
        if order.is_ne() {
            return Ok(order);
        }
    }
    if a.len() != b.len() {
        return Err(other_columns());
    }
    Ok(Ordering::Equal)
}

macro_rules! images {
    ($($name:literal $symbol:literal $holds:ident;)*) => { &[$(
        operator($name, $symbol, &[Oid::RECORD; 2], Oid::BOOL, |env, args| {
            answer(records(env, args), Ordering::$holds)
        }),
    )*] };
}

/// Operators on images of rows.
pub(crate) static IMAGES: &[Function] = images! {
    "record_image_eq" "*=" is_eq;
    "record_image_ne" "*<>" is_ne;
    "record_image_lt" "*<" is_lt;
    "record_image_le" "*<=" is_le;
    "record_image_gt" "*>" is_gt;
    "record_image_ge" "*>=" is_ge;
};
