//! Who waits for whose locks.

use sql_error::SqlResult;
use types::{ArrayValue, Datum, Oid};

use super::host;
use crate::{
    EvalContext, Function,
    array::list,
    table::function,
    value::{one, two},
};

const INT4_ARRAY: Oid = Oid(1007);

fn blocking_pids(env: &EvalContext, pid: i32) -> SqlResult<ArrayValue> {
    Ok(list(Oid::INT4, host(env)?.blockers(pid).into_iter().map(Datum::Int4).collect()))
}

fn is_blocked_by(env: &EvalContext, pid: i32, others: &ArrayValue) -> SqlResult<bool> {
    let blockers = host(env)?.blockers(pid);
    Ok(others.values.iter().any(|other| matches!(other, Datum::Int4(other) if blockers.contains(other))))
}

pub(crate) static LOCK_WAITS: &[Function] = &[
    function("pg_blocking_pids", &[Oid::INT4], INT4_ARRAY, |env, args| one(args, |pid: i32| blocking_pids(env, pid)))
        .volatile(),
    function("pg_isolation_test_session_is_blocked", &[Oid::INT4, INT4_ARRAY], Oid::BOOL, |env, args| {
        two(args, |pid: i32, others: &ArrayValue| is_blocked_by(env, pid, others))
    })
    .volatile(),
];
