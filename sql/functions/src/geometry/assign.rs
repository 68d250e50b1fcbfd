//! Shapes with a part replaced: what `UPDATE … SET p[0] = …` makes of a column.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Extended, Oid,
    extended::{Geometry, Line, Point, Rectangle, Segment},
};

use super::subscripted;
use crate::{
    Function,
    table::function,
    value::{Arg, Value, mismatch},
};

/// The name is one that no call can have. Arguments: the shape, its new part, and the part's subscript.
static ASSIGN: Function = function("shape.assign", &[Oid::ANY, Oid::ANY, Oid::INT4], Oid::ANY, |_, args| {
    match args {
        // What is not there has no parts, and a part cannot be missing.
        [Datum::Null, ..] => Ok(Datum::Null),
        [shape, Datum::Null, _] => Ok(shape.clone()),
        [shape, part, Datum::Int4(at)] => replace(shape, part, *at),
        [_, _, Datum::Null] => {
            let message = "array subscript in assignment must not be null";
            Err(SqlError::new(SqlState::NullValueNotAllowed, message))
        }
        _ => Err(mismatch(args)),
    }
})
.lenient();

/// The function behind assignments to parts of shapes.
pub fn shape_assign() -> &'static Function {
    &ASSIGN
}

fn replace(shape: &Datum, part: &Datum, at: i32) -> SqlResult<Datum> {
    let (Datum::Extended(Extended::Geometry(kind)), Some(parts)) = (shape, subscripted(shape)) else {
        return Err(SqlError::unsupported("assignment to a part of this type"));
    };
    let mut values = parts.values.clone();
    let place = usize::try_from(at).ok().and_then(|at| values.get_mut(at));
    *place.ok_or_else(|| SqlError::new(SqlState::ArraySubscriptError, "array subscript out of range"))? = part.clone();
    let number = |at: usize| f64::get(&values[at]).ok_or_else(|| mismatch(&values));
    let point = |at: usize| Point::get(&values[at]).ok_or_else(|| mismatch(&values));
    Ok(match kind {
        Geometry::Point(_) => Point { x: number(0)?, y: number(1)? }.into_datum(),
        Geometry::Line(_) => Line { a: number(0)?, b: number(1)?, c: number(2)? }.into_datum(),
        Geometry::Segment(_) => Segment([point(0)?, point(1)?]).into_datum(),
        Geometry::Rectangle(_) => Rectangle { high: point(0)?, low: point(1)? }.into_datum(),
        _ => return Err(mismatch(std::slice::from_ref(shape))),
    })
}
