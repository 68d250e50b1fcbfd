//! Rows made of JSON objects: json_to_record, json_populate_record and their kin.
//!
//! The binder knows the fields and hands over their names and types; here every field takes its member's value. Nested
//! composite types, arrays and domains are filled in the same way.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    ArrayValue, CastContext, Datum, Oid, Record, SqlType,
    datetime::Now,
    json_scan::{Kind, elements, members, unquote},
    names::known_names,
    text::{check_domain, parse_datum},
};

use super::invalid;
use crate::{EvalContext, Function, table::function, value::mismatch};

/// Dimensions of an array, as PostgreSQL bounds them.
const DIMENSIONS_MAX: usize = 6;

/// A field of a row.
struct Field<'a> {
    name: &'a str,
    sql_type: SqlType,
}

/// The name is one that no call can have. Arguments: the object, the row that gives what is missing, and for each field its
/// name, type, modifier and domain.
static RECORD: Function = function("json.record", &[Oid::JSON, Oid::RECORD], Oid::RECORD, |env, args| {
    let [json, base, fields @ ..] = args else { return Err(mismatch(args)) };
    let base = match base {
        Datum::Record(base) => Some(base),
        _ => None,
    };
    let fields = fields.as_chunks::<4>().0.iter().map(|field| match field {
        [Datum::Text(name), Datum::Oid(oid), Datum::Int4(modifier), Datum::Oid(domain)] => {
            let sql_type = SqlType { domain: Oid(*domain), ..SqlType::with_modifier(Oid(*oid), *modifier) };
            Ok(Field { name, sql_type })
        }
        _ => Err(mismatch(args)),
    });
    let fields = fields.collect::<SqlResult<Vec<_>>>()?;
    match json {
        Datum::Json(json) | Datum::Jsonb(json) => Ok(Datum::Record(record(env, json, base, &fields)?)),
        // An object that is missing leaves the row as it is.
        _ => Ok(base.map_or(Datum::Null, |base| Datum::Record(base.clone()))),
    }
})
.stable()
.lenient();

/// The function behind json_to_record and its kin.
pub fn json_record() -> &'static Function {
    &RECORD
}

fn record(env: &EvalContext, json: &str, base: Option<&Record>, fields: &[Field<'_>]) -> SqlResult<Record> {
    let what = match Kind::of(json) {
        Kind::Object => None,
        Kind::Array => Some("an array"),
        _ => Some("a scalar"),
    };
    if let Some(what) = what {
        return Err(invalid(format!("cannot call populate_composite on {what}")));
    }
    let members = members(json);
    let field = |(at, field): (usize, &Field<'_>)| {
        let value = match members.iter().rev().find(|(key, _)| key == field.name) {
            Some((key, value)) => populate(env, value, field.sql_type, &mut Path { key, places: Vec::new() })?,
            None => match base.and_then(|base| base.get(at)) {
                Some((_, value)) => value.clone(),
                None => missing(env, field.sql_type)?,
            },
        };
        Ok((field.sql_type.oid, value))
    };
    fields.iter().enumerate().map(field).collect()
}

fn missing(env: &EvalContext, sql_type: SqlType) -> SqlResult<Datum> {
    check_domain(sql_type, &Datum::Null, &env.format)?;
    Ok(Datum::Null)
}

/// Where a value is, for hints.
struct Path<'a> {
    key: &'a str,
    places: Vec<usize>,
}

impl Path<'_> {
    fn expected_array(&self) -> SqlError {
        let places: String = self.places.iter().map(|place| format!("[{place}]")).collect();
        let what = if places.is_empty() { "value".to_owned() } else { format!("array element {places}") };
        SqlError::new(SqlState::InvalidTextRepresentation, "expected JSON array")
            .with_hint(format!("See the {what} of key \"{}\".", self.key))
    }
}

/// The value of a type that JSON stands for.
fn populate(env: &EvalContext, json: &str, sql_type: SqlType, path: &mut Path<'_>) -> SqlResult<Datum> {
    let kind = Kind::of(json);
    if kind == Kind::Null {
        return missing(env, sql_type);
    }
    let value = match sql_type.element() {
        // A string is read as any text is.
        _ if kind == Kind::String && !matches!(sql_type.oid, Oid::JSON | Oid::JSONB) => {
            return parse_as(env, &unquote(json), sql_type);
        }
        Some(element) => array(env, json, element, path)?,
        None if sql_type.oid.is_row() && sql_type.oid != Oid::RECORD => {
            let names = known_names(&env.format)?;
            let types = names.field_types(sql_type.oid)?;
            let names = names.field_names(sql_type.oid).unwrap_or_default();
            let fields = names.iter().zip(types).map(|(name, sql_type)| Field { name, sql_type });
            Datum::Record(record(env, json, None, &fields.collect::<Vec<_>>())?)
        }
        None => return parse_as(env, json, sql_type),
    };
    check_domain(sql_type, &value, &env.format)?;
    Ok(value)
}

/// The same for a whole document.
pub(crate) fn populated(env: &EvalContext, json: &str, sql_type: SqlType) -> SqlResult<Datum> {
    populate(env, json, sql_type, &mut Path { key: "", places: Vec::new() })
}

/// Reads a text as an assignment does.
pub(crate) fn parse_as(env: &EvalContext, text: &str, sql_type: SqlType) -> SqlResult<Datum> {
    parse_datum(sql_type, text, &env.format, Now(env.transaction_time), CastContext::Assignment)
}

fn array(env: &EvalContext, json: &str, element: SqlType, path: &mut Path<'_>) -> SqlResult<Datum> {
    let mut lengths = Vec::new();
    let mut inner = json;
    while Kind::of(inner) == Kind::Array {
        let inside = elements(inner);
        lengths.push(inside.len());
        match inside.first() {
            Some(first) if lengths.len() < DIMENSIONS_MAX => inner = first,
            _ => break,
        }
    }
    if lengths.is_empty() {
        return Err(path.expected_array());
    }
    let mut values = Vec::new();
    fill(env, json, element, &lengths, path, &mut values)?;
    let dims = if values.is_empty() { Vec::new() } else { lengths.iter().map(|length| (*length as i32, 1)).collect() };
    Ok(Datum::Array(ArrayValue { element: element.oid, dims, values }.into()))
}

/// Appends the elements of an array that has these lengths.
fn fill(
    env: &EvalContext,
    json: &str,
    element: SqlType,
    lengths: &[usize],
    path: &mut Path<'_>,
    values: &mut Vec<Datum>,
) -> SqlResult<()> {
    let Some((length, inner)) = lengths.split_first() else {
        values.push(populate(env, json, element, path)?);
        return Ok(());
    };
    if Kind::of(json) != Kind::Array {
        return Err(path.expected_array());
    }
    let inside = elements(json);
    if inside.len() != *length {
        return Err(SqlError::new(SqlState::InvalidTextRepresentation, "malformed JSON array")
            .with_detail("Multidimensional arrays must have sub-arrays with matching dimensions."));
    }
    for (place, piece) in inside.into_iter().enumerate() {
        path.places.push(place);
        fill(env, piece, element, inner, path, values)?;
        path.places.pop();
    }
    Ok(())
}

/// Only FROM says what the fields are, or the first argument's type; then the binder calls [`json_record`].
fn unknown_row(name: &str) -> SqlError {
    let message = format!("could not determine row type for result of {name}");
    SqlError::new(SqlState::FeatureNotSupported, message).with_hint(
        "Provide a non-null record argument, or call the function in the FROM clause using a column definition list.",
    )
}

/// json_to_record and json_populate_record, as far as a call does not say the row's type.
pub(crate) static RECORDS: &[Function] = &[
    function("json_to_record", &[Oid::JSON], Oid::RECORD, |_, _| Err(unknown_row("json_to_record"))).stable(),
    function("jsonb_to_record", &[Oid::JSONB], Oid::RECORD, |_, _| Err(unknown_row("jsonb_to_record"))).stable(),
    function("json_populate_record", &[Oid::ANYELEMENT, Oid::JSON], Oid::ANYELEMENT, |_, _| {
        Err(unknown_row("json_populate_record"))
    })
    .stable()
    .lenient(),
    function("jsonb_populate_record", &[Oid::ANYELEMENT, Oid::JSONB], Oid::ANYELEMENT, |_, _| {
        Err(unknown_row("jsonb_populate_record"))
    })
    .stable()
    .lenient(),
];

/// The objects of an array, for the functions that make a row of each.
pub(crate) fn objects<'j>(json: &'j str, binary: bool, name: &str) -> SqlResult<Vec<&'j str>> {
    match (Kind::of(json), binary) {
        (Kind::Array, _) => {}
        (_, true) => return Err(invalid(format!("cannot call {name} on a non-array"))),
        (Kind::Object, false) => return Err(invalid(format!("cannot call {name} on an object"))),
        (_, false) => return Err(invalid(format!("cannot call {name} on a scalar"))),
    }
    let inside = elements(json);
    if inside.iter().any(|element| Kind::of(element) != Kind::Object) {
        return Err(invalid(format!("argument of {name} must be an array of objects")));
    }
    Ok(inside)
}
