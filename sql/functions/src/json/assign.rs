//! jsonb with a part replaced: what `UPDATE … SET j['a'][1] = …` makes of a column.
//!
//! Unlike `jsonb_set` it makes everything that is missing on the way, and fills arrays with nulls up to the element.

use serde_json::{Map, Value};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::{invalid, parse, show};
use crate::{
    Function,
    table::function,
    value::{Value as _, mismatch},
};

/// Elements that an array may grow to by an assignment far beyond its end.
const ELEMENTS_MAX: usize = 1 << 24;

/// The name is one that no call can have. Arguments: the column, the new part, whether the first subscript is a number, and
/// the subscripts as texts.
static ASSIGN: Function = function("jsonb.assign", &[Oid::JSONB, Oid::JSONB, Oid::BOOL], Oid::JSONB, |_, args| {
    let [before, part, Datum::Bool(is_array), path @ ..] = args else { return Err(mismatch(args)) };
    let path = path.iter().map(step).collect::<SqlResult<Vec<&str>>>()?;
    let mut target = match before {
        Datum::Jsonb(json) => parse(json)?,
        _ if *is_array => Value::Array(Vec::new()),
        _ => Value::Object(Map::new()),
    };
    let part = match part {
        Datum::Jsonb(json) => parse(json)?,
        _ => Value::Null,
    };
    *place(&mut target, &path)? = part;
    show(&target).map(|json| json.into_datum())
})
.lenient();

/// The function behind assignments to parts of jsonb.
pub fn json_assign() -> &'static Function {
    &ASSIGN
}

fn step(subscript: &Datum) -> SqlResult<&str> {
    match subscript {
        Datum::Text(step) => Ok(step),
        _ => {
            let message = "jsonb subscript in assignment must not be null";
            Err(SqlError::new(SqlState::NullValueNotAllowed, message))
        }
    }
}

/// The place that a path leads to, made if there is none.
fn place<'v>(mut target: &'v mut Value, path: &[&str]) -> SqlResult<&'v mut Value> {
    let mut made = false;
    for (at, step) in path.iter().enumerate() {
        if made {
            // What is made takes its kind from the subscript within it.
            let is_array = step.trim().parse::<i32>().is_ok();
            *target = if is_array { Value::Array(Vec::new()) } else { Value::Object(Map::new()) };
        }
        target = match target {
            Value::Object(members) => {
                made = !members.contains_key(*step);
                members.entry(*step).or_insert(Value::Null)
            }
            Value::Array(elements) => {
                let index = index(elements.len(), step, at, made)?;
                made = index >= elements.len();
                if made {
                    elements.resize(index + 1, Value::Null);
                }
                &mut elements[index]
            }
            _ => {
                let detail = "The path assumes key is a composite object, but it is a scalar value.";
                return Err(invalid("cannot replace existing key").with_detail(detail));
            }
        };
    }
    Ok(target)
}

/// The element that a subscript means; a negative one counts from the end, and is the first of an array just made.
fn index(length: usize, step: &str, at: usize, made: bool) -> SqlResult<usize> {
    let position = at + 1;
    let number: i32 = step.trim().parse().map_err(|_| {
        let message = format!("path element at position {position} is not an integer: \"{step}\"");
        SqlError::new(SqlState::InvalidTextRepresentation, message)
    })?;
    let index = match number {
        0.. => Some(number as usize),
        _ if made => Some(0),
        _ => length.checked_sub(number.unsigned_abs() as usize),
    };
    let out_of_range = || invalid(format!("path element at position {position} is out of range: {number}"));
    let index = index.ok_or_else(out_of_range)?;
    if index >= ELEMENTS_MAX {
        return Err(SqlError::new(SqlState::ProgramLimitExceeded, "jsonb array is too large"));
    }
    Ok(index)
}
