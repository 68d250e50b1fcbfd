//! Notifications: to say something, and to see what the session listens to.

use catalog::Volatility;
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use super::host;
use crate::{EvalContext, Function, SetFunction, SetRows, table::function, value::mismatch};

const T: Oid = Oid::TEXT;

fn text(value: &Datum) -> &str {
    match value {
        Datum::Text(text) => text,
        _ => "",
    }
}

fn notify(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [channel, payload] = args else { return Err(mismatch(args)) };
    host(env)?.notify(text(channel), text(payload))?;
    Ok(Datum::text(""))
}

/// pg_notify, pg_notification_queue_usage
pub(crate) static NOTIFY: &[Function] = &[
    function("pg_notify", &[T, T], Oid::VOID, notify).lenient().volatile(),
    function("pg_notification_queue_usage", &[], Oid::FLOAT8, |env, _| {
        Ok(Datum::Float8(host(env)?.notification_queue_usage()?))
    })
    .volatile(),
];

fn channels(env: &EvalContext, _: &[Datum]) -> SqlResult<SetRows> {
    let channels = host(env)?.listening();
    Ok(Box::new(channels.into_iter().map(|channel| Ok(vec![Datum::text(channel)]))))
}

fn channel_column(_: &[SqlType]) -> Vec<(String, SqlType)> {
    vec![("pg_listening_channels".to_owned(), SqlType::new(T))]
}

/// pg_listening_channels
pub(crate) static CHANNELS: &[SetFunction] = &[SetFunction {
    name: "pg_listening_channels",
    args: &[],
    variadic: None,
    result: T,
    columns: channel_column,
    strict: true,
    volatility: Volatility::Stable,
    eval: channels,
}];
