//! Fields of row values.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType, names::known_names, type_names::format_type};

use crate::{Function, table::function, value::mismatch};

fn field(args: &[Datum]) -> SqlResult<Datum> {
    match args {
        [Datum::Record(fields), Datum::Int4(at)] => {
            let found = usize::try_from(*at).ok().and_then(|at| fields.get(at));
            found.map(|(_, value)| value.clone()).ok_or_else(|| mismatch(args))
        }
        _ => Err(mismatch(args)),
    }
}

/// The name is one that no call can have; stable, so that no shard is asked for it.
static FIELD: Function =
    function("record.field", &[Oid::RECORD, Oid::INT4], Oid::ANYELEMENT, |_, args| field(args)).stable();

/// A row with one field replaced; NULL counts as a row of NULLs.
static ASSIGN: Function =
    function("record.assign", &[Oid::RECORD, Oid::INT4, Oid::ANYELEMENT, Oid::OID], Oid::RECORD, |env, args| {
        let [row, Datum::Int4(at), value, Datum::Oid(row_type)] = args else { return Err(mismatch(args)) };
        let mut fields: Vec<(Oid, Datum)> = match row {
            Datum::Record(record) => record.to_vec(),
            _ => {
                let types = known_names(&env.format)?.field_types(Oid(*row_type))?;
                types.iter().map(|sql_type| (sql_type.oid, Datum::Null)).collect()
            }
        };
        let field = usize::try_from(*at).ok().and_then(|at| fields.get_mut(at)).ok_or_else(|| mismatch(args))?;
        field.1 = value.clone();
        Ok(Datum::Record(fields.into()))
    })
    .stable()
    .lenient();

/// The function behind assignments to fields: a row, the place of the field counted from 0, its value, and the row's type.
pub fn record_assign() -> &'static Function {
    &ASSIGN
}

/// Some fields of a row, by their places.
static PROJECT: Function = function("record.project", &[Oid::RECORD], Oid::RECORD, |_, args| {
    let [Datum::Record(fields), places @ ..] = args else { return Err(mismatch(args)) };
    let field = |place: &Datum| match place {
        Datum::Int4(at) => fields.get(*at as usize).cloned(),
        _ => None,
    };
    Ok(Datum::Record(places.iter().map(field).collect::<Option<Vec<_>>>().ok_or_else(|| mismatch(args))?.into()))
})
.stable();

/// The function that makes a table's row one of a table from which it inherits.
pub fn record_project() -> &'static Function {
    &PROJECT
}

/// A row that carries the names of its fields.
static NAMED: Function = function("record.named", &[Oid::RECORD, Oid(1009)], Oid::RECORD, |_, args| match args {
    [Datum::Record(record), Datum::Array(names)] => {
        let name = |name: &Datum| match name {
            Datum::Text(name) => Arc::clone(name),
            _ => Arc::from(""),
        };
        Ok(Datum::Record(record.clone().named(names.values.iter().map(name).collect())))
    }
    _ => Err(mismatch(args)),
});

/// The function that gives a row the names of its fields, an array of texts.
pub fn name_fields() -> &'static Function {
    &NAMED
}

/// A row whose fields have the types in an array.
static DEFINED: Function = function("record.defined", &[Oid::RECORD, Oid(1028)], Oid::RECORD, |_, args| match args {
    [Datum::Record(record), Datum::Array(types)] => {
        let wanted: Vec<Oid> = types.values.iter().filter_map(as_oid).collect();
        check_returned_row(record, &wanted)?;
        Ok(args[0].clone())
    }
    _ => Err(mismatch(args)),
})
.stable();

fn as_oid(value: &Datum) -> Option<Oid> {
    if let Datum::Oid(oid) = value { Some(Oid(*oid)) } else { None }
}

/// The function around a row of which a statement says what types its fields have: an array of OIDs.
pub fn defined_record() -> &'static Function {
    &DEFINED
}

/// 42804 if a function has answered a row that is not as the statement takes it.
pub fn check_returned_row(row: &[(Oid, Datum)], wanted: &[Oid]) -> SqlResult<()> {
    let refused = |detail: String| {
        let message = "function return row and query-specified return row do not match";
        Err(SqlError::new(SqlState::DatatypeMismatch, message).with_detail(detail))
    };
    if row.len() != wanted.len() {
        let attributes = if row.len() == 1 { "attribute" } else { "attributes" };
        return refused(format!(
            "Returned row contains {} {attributes}, but query expects {}.",
            row.len(),
            wanted.len()
        ));
    }
    match row.iter().zip(wanted).position(|((given, _), wanted)| given != wanted) {
        None => Ok(()),
        Some(at) => {
            let [given, wanted] = [row[at].0, wanted[at]].map(|oid| format_type(SqlType::new(oid)));
            refused(format!("Returned type {given} at ordinal position {}, but query expects {wanted}.", at + 1))
        }
    }
}

/// A row is null when all of its fields are, and not null when none of them is.
static IS_NULL: Function = function("record.is_null", &[Oid::RECORD, Oid::BOOL], Oid::BOOL, |_, args| match args {
    [Datum::Record(fields), Datum::Bool(negated)] => {
        Ok(Datum::Bool(fields.iter().all(|(_, value)| value.is_null() != *negated)))
    }
    [Datum::Null, Datum::Bool(negated)] => Ok(Datum::Bool(!*negated)),
    _ => Err(mismatch(args)),
})
.stable()
.lenient();

/// Tells the optimizer which condition comes before others.
static BARRIER: Function = function("row.barrier", &[Oid::BOOL], Oid::BOOL, |_, args| match args {
    [condition] => Ok(condition.clone()),
    _ => Err(mismatch(args)),
})
.volatile()
.lenient();

/// The function around a condition that decides whether a row exists for whoever asks: before it has, nothing that could
/// tell of the row is computed.
pub fn row_barrier() -> &'static Function {
    &BARRIER
}

/// More rows than one are too many where a value is wanted.
static ONE_ROW: Function = function("rows.one", &[Oid::INT8], Oid::BOOL, |_, args| match args {
    [Datum::Int8(..=1)] => Ok(Datum::Bool(true)),
    [Datum::Int8(_)] => {
        let message = "more than one row returned by a subquery used as an expression";
        Err(SqlError::new(SqlState::CardinalityViolation, message))
    }
    _ => Err(mismatch(args)),
})
.stable();

/// The function that takes the number of rows that a scalar subquery has found: true, or an error for several. Stable, so
/// that no shard is asked for it.
pub fn is_one_row() -> &'static Function {
    &ONE_ROW
}

/// The function behind IS NULL of a row value; IS NOT NULL when the second argument is true.
pub fn record_is_null() -> &'static Function {
    &IS_NULL
}

/// The function behind `(record).name`: a row value and the place of a field, counted from 0.
pub fn record_field() -> &'static Function {
    &FIELD
}
