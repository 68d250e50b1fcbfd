//! nextval, currval, lastval and setval.

use catalog::{
    Descriptor,
    rights::{Privileges, denied},
};
use sql_error::SqlResult;
use types::{Datum, Oid, quote::quote_identifier};

use super::{host, names::relation_parts};
use crate::{
    EvalContext, Function,
    table::function,
    value::{ObjectId, one, three, two},
};

const C: Oid = Oid::REGCLASS;
const N: Oid = Oid::INT8;

/// The sequence that belongs to a column, by table and column name; NULL if there is none.
fn owned_sequence(env: &EvalContext, table: &str, column: &str) -> SqlResult<Option<String>> {
    let host = host(env)?;
    let oid = Oid(super::resolve_object(env, Oid::REGCLASS, table)?);
    let catalog = host.catalog();
    let Some(table) = catalog.table(oid) else { return Ok(None) };
    let Some(position) = table.position_by_name(column) else {
        let message = format!("column \"{column}\" of relation \"{}\" does not exist", table.name);
        return Err(sql_error::SqlError::new(sql_error::SqlState::UndefinedColumn, message));
    };
    let id = table.columns[position].id;
    let owned = catalog.objects().find_map(|object| match object {
        Descriptor::Sequence(sequence) if sequence.owned_by == Some((oid, id)) => Some(sequence.oid),
        _ => None,
    });
    Ok(owned
        .and_then(|sequence| relation_parts(env, sequence))
        .map(|(schema, name)| format!("{}.{}", quote_identifier(&schema), quote_identifier(&name))))
}

/// 42501 unless the user has one of these privileges.
fn check(env: &EvalContext, sequence: Oid, any: Privileges) -> SqlResult<()> {
    let host = host(env)?;
    if host.may_use(&env.user, sequence, any) {
        return Ok(());
    }
    let catalog = host.catalog();
    Err(denied("sequence", catalog.get(sequence).map_or("", Descriptor::name)))
}

fn set(env: &EvalContext, sequence: Oid, value: i64, called: bool) -> SqlResult<i64> {
    check(env, sequence, Privileges::UPDATE)?;
    host(env)?.set_value(sequence, value, called)
}

/// Takes a value as `nextval` does, for whoever may insert a row.
static IDENTITY: Function =
    function("identity.next", &[C], N, |env, args| one(args, |oid: ObjectId| host(env)?.next_value(Oid(oid.0))))
        .volatile();

/// The function that gives identity columns their values.
pub fn identity_value() -> &'static Function {
    &IDENTITY
}

/// Functions on sequences.
pub(crate) static SEQUENCE: &[Function] = &[
    function("nextval", &[C], N, |env, args| {
        one(args, |oid: ObjectId| {
            check(env, Oid(oid.0), Privileges::USAGE | Privileges::UPDATE)?;
            host(env)?.next_value(Oid(oid.0))
        })
    })
    .volatile(),
    function("currval", &[C], N, |env, args| {
        one(args, |oid: ObjectId| {
            check(env, Oid(oid.0), Privileges::USAGE | Privileges::SELECT)?;
            host(env)?.current_value(Some(Oid(oid.0)))
        })
    })
    .volatile(),
    function("pg_sequence_last_value", &[C], N, |env, args| {
        one(args, |oid: ObjectId| {
            check(env, Oid(oid.0), Privileges::USAGE | Privileges::SELECT)?;
            host(env)?.last_value(Oid(oid.0))
        })
    })
    .volatile(),
    function("lastval", &[], N, |env, _| {
        let host = host(env)?;
        let value = host.current_value(None)?;
        host.last_sequence().map_or(Ok(()), |last| check(env, last, Privileges::USAGE | Privileges::SELECT))?;
        Ok(Datum::Int8(value))
    })
    .volatile(),
    function("setval", &[C, N], N, |env, args| {
        two(args, |oid: ObjectId, value: i64| set(env, Oid(oid.0), value, true))
    })
    .volatile(),
    function("setval", &[C, N, Oid::BOOL], N, |env, args| {
        three(args, |oid: ObjectId, value: i64, called: bool| set(env, Oid(oid.0), value, called))
    })
    .volatile(),
    function("pg_get_serial_sequence", &[Oid::TEXT, Oid::TEXT], Oid::TEXT, |env, args| {
        two(args, |table: &str, column: &str| owned_sequence(env, table, column))
    })
    .stable(),
];
