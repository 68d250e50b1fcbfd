//! Functions and operators on points, lines and areas.

mod assign;
mod build;
mod distance;
mod meet;
mod part;
mod place;
mod transform;

pub use assign::shape_assign;
pub(crate) use build::{BUILD, INSPECT};
pub(crate) use distance::{DISTANCES, NEAREST};
pub(crate) use meet::{CONTAIN, DIRECTIONS, MEET};
pub use part::{subscript_type, subscripted};
pub(crate) use place::{PLACES, SIZES};
use sql_error::SqlResult;
pub(crate) use transform::TRANSFORM;
use types::{
    Datum, Extended, Oid,
    extended::{Circle, Geometry, Line, Path, Point, Polygon, Rectangle, Segment},
};

use crate::{
    number::overflow,
    value::{Arg, Value},
};

const POINT: Oid = Oid::POINT;
const LSEG: Oid = Oid::LSEG;
const LINE: Oid = Oid::LINE;
const BOX: Oid = Oid::BOX;
const CIRCLE: Oid = Oid::CIRCLE;
const PATH: Oid = Oid::PATH;
const POLYGON: Oid = Oid::POLYGON;
const B: Oid = Oid::BOOL;
const F: Oid = Oid::FLOAT8;

impl Arg<'_> for Point {
    fn get(datum: &Datum) -> Option<Self> {
        match datum {
            Datum::Extended(Extended::Geometry(Geometry::Point(point))) => Some(**point),
            _ => None,
        }
    }
}

impl Value for Point {
    fn into_datum(self) -> Datum {
        Datum::Extended(Geometry::from(self).into())
    }
}

macro_rules! shapes {
    ($($shape:ident)*) => {$(
        impl<'a> Arg<'a> for &'a $shape {
            fn get(datum: &'a Datum) -> Option<Self> {
                match datum {
                    Datum::Extended(Extended::Geometry(Geometry::$shape(shape))) => Some(shape),
                    _ => None,
                }
            }
        }

        impl Value for $shape {
            fn into_datum(self) -> Datum {
                Datum::Extended(Geometry::from(self).into())
            }
        }
    )*};
}

shapes! { Segment Rectangle Line Circle Path Polygon }

/// What is infinite, though nothing that was given is, is 22003.
fn finite(args: &[Datum], result: SqlResult<Datum>) -> SqlResult<Datum> {
    let infinite = |value: &Datum| match value {
        Datum::Float8(number) => number.is_infinite(),
        Datum::Extended(Extended::Geometry(shape)) => shape.numbers().iter().any(|number| number.is_infinite()),
        _ => false,
    };
    match result {
        Ok(value) if infinite(&value) && !args.iter().any(infinite) => Err(overflow()),
        result => result,
    }
}
