//! ANALYZE's scan for a background task, which has no session.
//!
//! Expressions of indexes may call functions, so the scan gets a host of its own, as if the table's owner had connected with the
//! default settings. It is not among the node's sessions: it takes no connection slot, and DROP DATABASE does not wait for it.

use std::{sync::Arc, time::Instant};

use access::{CancelHandle, bind, clock::micros_now, statistics};
use catalog::{Descriptor, RoleDescriptor, TableDescriptor, TableStatistics};
use catalog_store::Snapshot;
use functions::EvalContext;
use proto::{SqlError, SqlResult};
use settings::{Settings, identity::Identities};

use super::{SessionHost, advisory::AdvisoryLocks, core::apply_settings};
use crate::Engine;

/// Reads the committed rows of a table for its statistics, with no more privileges than its owner has.
pub(crate) async fn collect_as_owner(
    engine: &Engine,
    snapshot: &Arc<Snapshot>,
    table: &TableDescriptor,
    deadline: Instant,
) -> SqlResult<TableStatistics> {
    let Some(Descriptor::Role(owner)) = snapshot.catalog.get(table.owner) else {
        return Err(SqlError::internal("a table's owner does not exist"));
    };
    let host = host_of(owner, engine, snapshot);
    let eval = context_of(owner, &host, snapshot);
    let mut txn = engine.client().begin(kv::TxnOptions { read_only: true, ..kv::TxnOptions::default() });
    let bind = |text: &str| bind::row_expression(&snapshot.catalog, &eval, table, text);
    let collecting = statistics::collect(&mut txn, table, bind, &eval, &host.cancel);
    let collected = host.cancel.watch(Some(deadline), collecting).await;
    host.advisory.end().await;
    collected
}

fn host_of(owner: &RoleDescriptor, engine: &Engine, snapshot: &Arc<Snapshot>) -> Arc<SessionHost> {
    let mut settings = Settings::default();
    settings.force("session_authorization", &owner.name);
    settings.force("is_superuser", if owner.superuser { "on" } else { "off" });
    Arc::new(SessionHost::new(
        engine.clone(),
        settings,
        Arc::clone(snapshot),
        CancelHandle::default(),
        Identities::new(owner),
        AdvisoryLocks::new(snapshot.database.oid, 0),
        [None, None],
    ))
}

fn context_of(owner: &RoleDescriptor, host: &Arc<SessionHost>, snapshot: &Snapshot) -> EvalContext {
    let now = micros_now();
    let mut eval = EvalContext {
        transaction_time: now,
        statement_time: now,
        user: Arc::from(owner.name.as_str()),
        session_user: Arc::from(owner.name.as_str()),
        database: Arc::from(snapshot.database.name.as_str()),
        host: Some(host.weak()),
        ..EvalContext::without_session()
    };
    apply_settings(&mut eval, &host.settings.lock(), snapshot);
    host.eval.store(Some(Arc::new(eval.clone())));
    eval
}
