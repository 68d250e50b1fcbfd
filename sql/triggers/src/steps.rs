//! What a session has this crate do. The futures are boxed, so that they are compiled here and not in the caller.

use std::sync::Arc;

use catalog::{TableDescriptor, TriggerTiming};
use dml::Written;
use futures::future::BoxFuture;
use plan::Statement;
use sql_error::SqlResult;
use types::Datum;

use crate::{At, Executor, Host, Inserting, Triggered};

/// Carries out a change with everything that belongs to it.
pub fn run<'s>(
    host: &'s mut dyn Host,
    triggered: &'s Triggered,
    statement: &'s Statement,
    at: At<'s>,
) -> BoxFuture<'s, SqlResult<Written>> {
    Box::pin(async move { Executor { host }.run(triggered, statement, at).await })
}

/// Begins to collect what waits for the end of a statement of several parts; answers whether [`end_events`] is the caller's duty.
pub fn begin_events(host: &mut dyn Host) -> bool {
    Executor { host }.begin_events()
}

/// Does what has waited for the end of a statement, if that went `ok`.
pub fn end_events<'s>(host: &'s mut dyn Host, ok: bool, at: At<'s>) -> BoxFuture<'s, SqlResult<()>> {
    Box::pin(async move { Executor { host }.end_events(ok, at).await })
}

/// Fires the triggers before an INSERT whose rows the caller brings.
pub fn begin_insert<'s>(
    host: &'s mut dyn Host,
    triggered: &'s Triggered,
    at: At<'s>,
) -> BoxFuture<'s, SqlResult<Inserting>> {
    Box::pin(async move { Executor { host }.begin_insert(triggered, at).await })
}

/// Adds a row to it: values of the columns that it names.
pub fn take_row<'s>(
    host: &'s mut dyn Host,
    inserting: &'s mut Inserting,
    values: Vec<Datum>,
    at: At<'s>,
) -> BoxFuture<'s, SqlResult<()>> {
    Box::pin(async move { Executor { host }.take_row(inserting, values, at).await })
}

/// Writes what is left of it.
pub fn end_insert<'s>(host: &'s mut dyn Host, inserting: Inserting, at: At<'s>) -> BoxFuture<'s, SqlResult<Written>> {
    Box::pin(async move { Executor { host }.end_insert(inserting, at).await })
}

/// Fires the triggers before or after a TRUNCATE.
pub fn fire_truncate<'s>(
    host: &'s mut dyn Host,
    tables: &'s [Arc<TableDescriptor>],
    timing: TriggerTiming,
    at: At<'s>,
) -> BoxFuture<'s, SqlResult<()>> {
    Box::pin(async move { Executor { host }.fire_truncate(tables, timing, at).await })
}

/// Fires the deferred triggers: all, or those that may wait no longer.
pub fn fire_waiting(host: &mut dyn Host, all: bool) -> BoxFuture<'_, SqlResult<()>> {
    Box::pin(async move { Executor { host }.fire_waiting(all).await })
}
