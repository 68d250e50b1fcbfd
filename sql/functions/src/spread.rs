//! `f(…, VARIADIC array)` for an array that is only known when the statement runs.

use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid};

use crate::{EvalContext, Function, function_by_key, table::function, value::mismatch};

/// The name is one that no call can have. Arguments: the function's key, its first arguments, the array with the others.
static SPREAD: Function = function("variadic.spread", &[Oid::TEXT], Oid::ANYELEMENT, spread).stable().lenient();

fn spread(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Text(key), fixed @ .., array] = args else { return Err(mismatch(args)) };
    let function = function_by_key(key).ok_or_else(|| SqlError::internal(format!("no function {key}")))?;
    let further = match array {
        Datum::Array(array) => array.values.as_slice(),
        // format alone takes it for no values.
        _ if function.name == "format" => &[],
        _ => return Ok(Datum::Null),
    };
    let all = [fixed, further].concat();
    if function.strict && all.iter().any(Datum::is_null) { Ok(Datum::Null) } else { (function.eval)(env, &all) }
}

/// The function that calls another one with the elements of an array.
pub fn variadic_spread() -> &'static Function {
    &SPREAD
}
