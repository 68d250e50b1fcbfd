//! Functions on enum types.
//!
//! `enum_first` and its kin answer for a NULL of a type, too. A value does not tell then, so the binder adds the type as a last
//! argument ([`is_enum_support`]).

use catalog::EnumLabel;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, compare::compare};

use crate::{
    EvalContext, Function,
    array::list,
    table::function,
    value::{mismatch, two},
};

/// Whether a function wants to be told of the enum type that its arguments have.
pub fn is_enum_support(function: &Function) -> bool {
    matches!(function.name, "enum_first" | "enum_last" | "enum_range")
}

/// The value of a label.
///
/// # Errors
/// 55P04 for one that the open transaction has added to a type.
pub(crate) fn value_of(oid: Oid, label: &EnumLabel) -> SqlResult<Datum> {
    if !label.is_new {
        return Ok(Datum::Enum(oid, label.position));
    }
    let message =
        format!("unsafe use of new value \"{}\" of enum type {}", label.name, types::type_names::type_name(oid));
    Err(SqlError::new(SqlState::UnsafeNewEnumValueUsage, message)
        .with_hint("New enum values must be committed before they can be used."))
}

/// Values of a type between two, in order; NULL is no bound.
fn between(env: &EvalContext, oid: Oid, from: &Datum, to: &Datum) -> SqlResult<Vec<SqlResult<Datum>>> {
    let catalog = env
        .host
        .as_deref()
        .ok_or_else(|| sql_error::SqlError::internal("an enum is read outside of a session"))?
        .catalog();
    let labels = catalog.user_type(oid).map_or(&[][..], |found| found.labels());
    let position = |value: &Datum, open: i64| if let Datum::Enum(_, position) = value { *position } else { open };
    let range = position(from, i64::MIN)..=position(to, i64::MAX);
    let inside = labels.iter().filter(|label| range.contains(&label.position));
    Ok(inside.map(|label| value_of(oid, label)).collect())
}

fn all(env: &EvalContext, args: &[Datum]) -> SqlResult<(Oid, Vec<SqlResult<Datum>>)> {
    let Some((Datum::Oid(oid), bounds)) = args.split_last() else { return Err(mismatch(args)) };
    let (from, to) = match bounds {
        [from, to] => (from, to),
        _ => (&Datum::Null, &Datum::Null),
    };
    Ok((Oid(*oid), between(env, Oid(*oid), from, to)?))
}

/// An end of a type, which must have labels.
fn end(found: Option<SqlResult<Datum>>, oid: Oid) -> SqlResult<Datum> {
    found.unwrap_or_else(|| {
        let message = format!("enum {} contains no values", types::type_names::type_name(oid));
        Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message))
    })
}

fn range(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let (oid, values) = all(env, args)?;
    Ok(Datum::Array(list(oid, values.into_iter().collect::<SqlResult<_>>()?).into()))
}

const E: Oid = Oid::ANYENUM;

/// Functions on enum types.
pub(crate) static ENUMS: &[Function] = &[
    function("enum_first", &[E], E, |env, args| {
        let (oid, values) = all(env, args)?;
        end(values.into_iter().next(), oid)
    })
    .lenient()
    .stable(),
    function("enum_last", &[E], E, |env, args| {
        let (oid, values) = all(env, args)?;
        end(values.into_iter().next_back(), oid)
    })
    .lenient()
    .stable(),
    function("enum_range", &[E], Oid::ANYARRAY, range).lenient().stable(),
    function("enum_range", &[E, E], Oid::ANYARRAY, range).lenient().stable(),
    function("enum_cmp", &[E, E], Oid::INT4, |_, args| two(args, |a: &Datum, b: &Datum| compare(a, b) as i32)),
    function("enum_smaller", &[E, E], E, |_, args| {
        two(args, |a: &Datum, b: &Datum| if compare(b, a).is_lt() { b.clone() } else { a.clone() })
    }),
    function("enum_larger", &[E, E], E, |_, args| {
        two(args, |a: &Datum, b: &Datum| if compare(b, a).is_gt() { b.clone() } else { a.clone() })
    }),
];
