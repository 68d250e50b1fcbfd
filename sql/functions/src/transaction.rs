//! Functions and operators on numbers of transactions, snapshots, and positions in logs and files.

use catalog::system_column::FROZEN;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Extended, Numeric, Oid,
    extended::{Lsn, TransactionId, TransactionSnapshot},
};

use crate::{
    EvalContext, Function, Host, SetFunction, SetRows,
    set::{column, rows, set},
    table::{function, operator},
    value::{ObjectId, mismatch, one, two},
};

const L: Oid = Oid::PG_LSN;
const N: Oid = Oid::NUMERIC;
const X: Oid = Oid::XID8;
const I: Oid = Oid::INT8;

fn to_numeric(place: &Lsn) -> Numeric {
    Numeric::Small { digits: place.0.into(), scale: 0 }
}

fn from_numeric(place: &Numeric) -> SqlResult<Lsn> {
    let out_of_range = || SqlError::new(SqlState::InvalidParameterValue, "pg_lsn out of range");
    let convert = |what: &str| {
        let message = format!("cannot convert {what} to pg_lsn");
        Err(SqlError::new(SqlState::FeatureNotSupported, message))
    };
    match place {
        Numeric::NaN => convert("NaN"),
        Numeric::Infinity | Numeric::NegInfinity => convert("infinity"),
        finite => match finite.round(0) {
            Numeric::Small { digits, .. } => u64::try_from(digits).map(Lsn).map_err(|_| out_of_range()),
            _ => Err(out_of_range()),
        },
    }
}

fn moved(
    place: &Lsn,
    by: &Numeric,
    action: &str,
    move_by: fn(&Numeric, &Numeric) -> SqlResult<Numeric>,
) -> SqlResult<Lsn> {
    if by.is_nan() {
        let message = format!("cannot {action} pg_lsn");
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    from_numeric(&move_by(&to_numeric(place), by)?)
}

fn add(place: &Lsn, bytes: &Numeric) -> SqlResult<Lsn> {
    moved(place, bytes, "add NaN to", Numeric::add)
}

fn subtract(place: &Lsn, bytes: &Numeric) -> SqlResult<Lsn> {
    moved(place, bytes, "subtract NaN from", Numeric::sub)
}

fn distance(a: &Lsn, b: &Lsn) -> SqlResult<Numeric> {
    to_numeric(a).sub(&to_numeric(b))
}

/// Positions in a log.
pub(crate) static LOG: &[Function] = &[
    operator("pg_lsn_mi", "-", &[L; 2], N, |_, args| two(args, distance)),
    operator("pg_lsn_pli", "+", &[L, N], L, |_, args| two(args, add)),
    operator("numeric_pl_pg_lsn", "+", &[N, L], L, |_, args| {
        two(args, |bytes: &Numeric, place: &Lsn| add(place, bytes))
    }),
    operator("pg_lsn_mii", "-", &[L, N], L, |_, args| two(args, subtract)),
    function("pg_wal_lsn_diff", &[L; 2], N, |_, args| two(args, distance)),
    function("pg_lsn", &[N], L, |_, args| one(args, from_numeric)),
];

/// Transactions and what snapshots see of them.
pub(crate) static TRANSACTIONS: &[Function] = &[
    function("xid", &[X], Oid::XID, |_, args| one(args, |id: &TransactionId| ObjectId(id.0 as u32))),
    function("xid8_larger", &[X; 2], X, |_, args| two(args, |a: &TransactionId, b: &TransactionId| *a.max(b))),
    function("xid8_smaller", &[X; 2], X, |_, args| two(args, |a: &TransactionId, b: &TransactionId| *a.min(b))),
    function("pg_snapshot_xmin", &[Oid::PG_SNAPSHOT], X, |_, args| {
        one(args, |seen: &TransactionSnapshot| TransactionId(seen.lowest()))
    }),
    function("pg_snapshot_xmax", &[Oid::PG_SNAPSHOT], X, |_, args| {
        one(args, |seen: &TransactionSnapshot| TransactionId(seen.end()))
    }),
    function("pg_visible_in_snapshot", &[X, Oid::PG_SNAPSHOT], Oid::BOOL, |_, args| {
        two(args, |id: &TransactionId, seen: &TransactionSnapshot| seen.sees(id.0))
    }),
    function("txid_snapshot_xmin", &[Oid::TXID_SNAPSHOT], I, |_, args| {
        one(args, |seen: &TransactionSnapshot| seen.lowest() as i64)
    }),
    function("txid_snapshot_xmax", &[Oid::TXID_SNAPSHOT], I, |_, args| {
        one(args, |seen: &TransactionSnapshot| seen.end() as i64)
    }),
    function("txid_visible_in_snapshot", &[I, Oid::TXID_SNAPSHOT], Oid::BOOL, |_, args| {
        two(args, |id: i64, seen: &TransactionSnapshot| seen.sees(id as u64))
    }),
];

/// [`FROZEN`] as a whole number of a transaction.
const FROZEN_NUMBER: u64 = FROZEN as u64;

/// The number of the running transaction.
fn current(env: &EvalContext, assign: bool, show: fn(u64) -> Datum) -> SqlResult<Datum> {
    Ok(host(env)?.transaction_number(env.transaction_time, assign)?.map_or(Datum::Null, show))
}

fn as_id(number: u64) -> Datum {
    Datum::Extended(TransactionId(number).into())
}

fn as_integer(number: u64) -> Datum {
    Datum::Int8(number as i64)
}

fn host(env: &EvalContext) -> SqlResult<&dyn Host> {
    env.host.as_deref().ok_or_else(|| SqlError::internal("a transaction is asked for outside of a session"))
}

/// What the running statement sees of other transactions.
fn snapshot(env: &EvalContext, oid: Oid) -> SqlResult<Datum> {
    let seen = host(env)?.running_transactions(env.transaction_time, env.statement_time)?;
    let lowest = seen.running.first().copied().unwrap_or(seen.end);
    Ok(Datum::Extended(TransactionSnapshot::new(oid, lowest, seen.end, seen.running).into()))
}

/// How a transaction stands; NULL for one that is long gone.
fn status(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let number = match args {
        [Datum::Int8(number)] => number.cast_unsigned(),
        [Datum::Extended(Extended::TransactionId(id))] => id.0,
        _ => return Err(mismatch(args)),
    };
    let show = |known: Option<&str>| Ok(known.map_or(Datum::Null, Datum::text));
    match number {
        0 => return show(None),
        1..=FROZEN_NUMBER => return show(Some("committed")),
        _ => {}
    }
    let host = host(env)?;
    if number > host.running_transactions(env.statement_time, env.statement_time)?.end {
        let message = format!("transaction ID {number} is in the future");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    show(host.transaction_status(number)?)
}

/// How far a number lies behind the present one; those without an age are older than all.
fn age(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Oid(number)] = args else { return Err(mismatch(args)) };
    Ok(Datum::Int4(match *number {
        0..=FROZEN => i32::MAX,
        number => host(env)?.transaction_age(number, env.transaction_time, env.statement_time)?,
    }))
}

/// The running transaction among the others.
pub(crate) static CURRENT: &[Function] = &[
    function("age", &[Oid::XID], Oid::INT4, age).stable(),
    function("txid_current", &[], I, |env, _| current(env, true, as_integer)).stable(),
    function("txid_current_if_assigned", &[], I, |env, _| current(env, false, as_integer)).stable(),
    function("pg_current_xact_id", &[], X, |env, _| current(env, true, as_id)).stable(),
    function("pg_current_xact_id_if_assigned", &[], X, |env, _| current(env, false, as_id)).stable(),
    function("txid_current_snapshot", &[], Oid::TXID_SNAPSHOT, |env, _| snapshot(env, Oid::TXID_SNAPSHOT)).stable(),
    function("pg_current_snapshot", &[], Oid::PG_SNAPSHOT, |env, _| snapshot(env, Oid::PG_SNAPSHOT)).stable(),
    function("txid_status", &[I], Oid::TEXT, status).volatile(),
    function("pg_xact_status", &[X], Oid::TEXT, status).volatile(),
];

fn running(args: &[Datum], show: fn(u64) -> Datum) -> SqlResult<SetRows> {
    let [Datum::Extended(Extended::TransactionSnapshot(seen))] = args else { return Err(mismatch(args)) };
    Ok(rows(seen.running().iter().copied().map(show).collect::<Vec<_>>()))
}

/// Transactions that were running when a snapshot was taken.
pub(crate) static RUNNING: &[SetFunction] = &[
    set("pg_snapshot_xip", &[Oid::PG_SNAPSHOT], X, |_| column("pg_snapshot_xip", X), |_, args| running(args, as_id)),
    set(
        "txid_snapshot_xip",
        &[Oid::TXID_SNAPSHOT],
        I,
        |_| column("txid_snapshot_xip", I),
        |_, args| running(args, as_integer),
    ),
];
