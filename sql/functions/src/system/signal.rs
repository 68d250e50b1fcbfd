//! Cancelling statements of other sessions, and ending them; reading configuration files again; counting anew.

use catalog::rights::{PredefinedRole, Privileges, Rights, SystemObject};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::host;
use crate::{
    EvalContext, Function,
    table::function,
    value::{one, two},
};

/// `pg_reload_conf()`
const RELOAD: Oid = Oid(2621);
/// `pg_stat_reset()`
const RESET: Oid = Oid(2274);

/// What is done to a session, and how a refusal puts it.
#[derive(Clone, Copy)]
enum Signal {
    Cancel,
    Terminate,
}

fn denied(message: &str) -> SqlError {
    SqlError::new(SqlState::InsufficientPrivilege, message)
}

/// Only superusers reach superusers, and others those whose role they have.
fn check(env: &EvalContext, owner: Oid, signal: Signal) -> SqlResult<()> {
    let catalog = host(env)?.catalog();
    let rights = Rights::of(&catalog, &env.user);
    let is_above = Rights::of_role(&catalog, owner).is_superuser() && !rights.is_superuser();
    let may = rights.has_role(owner) || rights.has_role(PredefinedRole::SIGNAL_BACKEND);
    match (signal, is_above, may) {
        (Signal::Cancel, true, _) => Err(denied("must be a superuser to cancel superuser query")),
        (Signal::Terminate, true, _) => Err(denied("must be a superuser to terminate superuser process")),
        (_, false, true) => Ok(()),
        (Signal::Cancel, false, false) => {
            Err(denied("must be a member of the role whose query is being canceled or member of pg_signal_backend"))
        }
        (Signal::Terminate, false, false) => {
            Err(denied("must be a member of the role whose process is being terminated or member of pg_signal_backend"))
        }
    }
}

fn send(env: &EvalContext, pid: i32, signal: Signal) -> SqlResult<bool> {
    let host = host(env)?;
    let Some(owner) = host.session_role(pid) else {
        let message = format!("PID {pid} is not a PostgreSQL backend process");
        host.warn(SqlError::new(SqlState::Warning, message));
        return Ok(false);
    };
    check(env, owner, signal)?;
    Ok(host.signal(pid, matches!(signal, Signal::Terminate)))
}

/// With a timeout, the answer is whether the session has ended by then.
fn terminate_within(env: &EvalContext, pid: i32, timeout_ms: i64) -> SqlResult<bool> {
    /// Between two looks, each of which may ask every node.
    const POLL_MS: i64 = 50;
    if timeout_ms < 0 {
        return Err(SqlError::new(SqlState::NumericValueOutOfRange, "\"timeout\" must not be negative"));
    }
    let is_sent = send(env, pid, Signal::Terminate)?;
    if !is_sent || timeout_ms == 0 {
        return Ok(is_sent);
    }
    let (host, mut left) = (host(env)?, timeout_ms);
    while host.session_role(pid).is_some() {
        if left <= 0 {
            let message = format!("backend with PID {pid} did not terminate within {timeout_ms} milliseconds");
            host.warn(SqlError::new(SqlState::Warning, message));
            return Ok(false);
        }
        host.sleep(left.min(POLL_MS) * 1000)?;
        left -= POLL_MS;
    }
    Ok(true)
}

fn check_execute(env: &EvalContext, function: Oid, name: &str) -> SqlResult<()> {
    let catalog = host(env)?.catalog();
    let granted = Rights::of(&catalog, &env.user).on_system(SystemObject::Function(function), "", Privileges::EXECUTE);
    if granted.is_empty() { Err(denied(&format!("permission denied for function {name}"))) } else { Ok(()) }
}

fn reload(env: &EvalContext) -> SqlResult<bool> {
    check_execute(env, RELOAD, "pg_reload_conf")?;
    host(env)?.reload();
    Ok(true)
}

fn reset(env: &EvalContext) -> SqlResult<Datum> {
    check_execute(env, RESET, "pg_stat_reset")?;
    host(env)?.forget_uses();
    Ok(Datum::text(""))
}

/// pg_cancel_backend, pg_terminate_backend, pg_reload_conf, pg_stat_reset
pub(crate) static SIGNALS: &[Function] = &[
    function("pg_stat_reset", &[], Oid::VOID, |env, _| reset(env)).volatile().lenient(),
    function("pg_reload_conf", &[], Oid::BOOL, |env, _| reload(env).map(Datum::Bool)).volatile(),
    function("pg_cancel_backend", &[Oid::INT4], Oid::BOOL, |env, args| {
        one(args, |pid: i32| send(env, pid, Signal::Cancel))
    })
    .volatile(),
    function("pg_terminate_backend", &[Oid::INT4], Oid::BOOL, |env, args| {
        one(args, |pid: i32| send(env, pid, Signal::Terminate))
    })
    .volatile(),
    function("pg_terminate_backend", &[Oid::INT4, Oid::INT8], Oid::BOOL, |env, args| {
        two(args, |pid: i32, timeout_ms: i64| terminate_within(env, pid, timeout_ms))
    })
    .volatile(),
];
