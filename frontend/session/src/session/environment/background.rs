//! What a background task, which has no session, evaluates a table's expressions with.
//!
//! Expressions of indexes may call functions, so the task gets a host of its own, as if the table's owner had connected with the
//! default settings. It is not among the node's sessions: it takes no connection slot, and DROP DATABASE does not wait for it.

use std::sync::Arc;

use access::{CancelHandle, clock::micros_now};
use catalog::{Descriptor, RoleDescriptor, TableDescriptor};
use catalog_store::Snapshot;
use functions::{Acting, EvalContext, RunAs};
use settings::{Settings, identity::Identities};
use sql_error::{SqlError, SqlResult};

use crate::{
    Engine,
    session::{SessionHost, core::apply_settings, environment::advisory::AdvisoryLocks},
};

/// Maintenance of one table as its owner.
pub(crate) struct OwnerContext {
    host: Arc<SessionHost>,
    owner: Acting,
}

impl OwnerContext {
    pub(crate) fn new(engine: &Engine, snapshot: &Arc<Snapshot>, table: &TableDescriptor) -> SqlResult<Self> {
        let Some(Descriptor::Role(role)) = snapshot.catalog.get(table.owner) else {
            return Err(SqlError::internal("a table's owner does not exist"));
        };
        let host = host_of(role, engine, snapshot);
        let owner = RunAs::Maintenance(role.oid).enter(&snapshot.catalog, &context_of(role, &host, snapshot))?;
        Ok(Self { host, owner })
    }

    pub(crate) fn eval(&self) -> &EvalContext {
        &self.owner.eval
    }

    pub(crate) fn cancel(&self) -> &CancelHandle {
        &self.host.cancel
    }

    /// Releases the advisory locks that the owner's code has taken.
    pub(crate) async fn end(self) {
        self.host.advisory.end().await;
    }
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
        Identities::of_job(owner),
        AdvisoryLocks::new(snapshot.database.oid, 0),
        [None, None],
    ))
}

fn context_of(owner: &RoleDescriptor, host: &Arc<SessionHost>, snapshot: &Snapshot) -> EvalContext {
    let now = micros_now();
    let mut eval = EvalContext {
        transaction_time: now,
        statement_time: now,
        client_statement_time: now,
        user: Arc::from(owner.name.as_str()),
        session_user: Arc::from(owner.name.as_str()),
        database: Arc::from(snapshot.database.name.as_str()),
        host: Some(host.weak()),
        ..EvalContext::without_session()
    };
    apply_settings(&mut eval, &host.settings.lock(), &snapshot.catalog);
    host.eval.store(Some(Arc::new(eval.clone())));
    eval
}
