//! Subscripts: `p[0]` is a point's x, `b[0]` a box's upper right corner.

use std::sync::Arc;

use types::{
    ArrayValue, Datum, Extended, Oid,
    extended::{Geometry, Point},
};

use crate::{resolve::element_of, value::Value};

/// The type of what a subscript takes out of a value of this type.
pub fn subscript_type(oid: Oid) -> Option<Oid> {
    match oid {
        Oid::POINT | Oid::LINE => Some(Oid::FLOAT8),
        Oid::LSEG | Oid::BOX => Some(Oid::POINT),
        Oid::NAME => Some(Oid::CHAR),
        other => element_of(other),
    }
}

/// An array, or the parts of a shape as one, counted from 0; `None` for what cannot be subscripted.
pub fn subscripted(value: &Datum) -> Option<Arc<ArrayValue>> {
    let parts = |element: Oid, values: Vec<Datum>| {
        Some(Arc::new(ArrayValue { element, dims: vec![(values.len() as i32, 0)], values }))
    };
    let points = |points: &[Point]| parts(Oid::POINT, points.iter().map(|point| point.into_datum()).collect());
    match value {
        Datum::Array(array) => Some(Arc::clone(array)),
        // A name is an array of its bytes.
        Datum::Text(name) => parts(Oid::CHAR, name.bytes().map(Datum::Char).collect()),
        Datum::Extended(Extended::Geometry(shape)) => match shape {
            Geometry::Point(_) | Geometry::Line(_) => {
                parts(Oid::FLOAT8, shape.numbers().into_iter().map(Datum::Float8).collect())
            }
            Geometry::Segment(segment) => points(&segment.0),
            Geometry::Rectangle(shape) => points(&[shape.high, shape.low]),
            _ => None,
        },
        _ => None,
    }
}
