//! Whether a role may begin a session in a database, and when a query may begin.

use std::sync::Arc;

use bytes::Bytes;
use catalog::{
    Catalog, DatabaseDescriptor, RoleDescriptor,
    rights::{Privileges, Rights},
};
use proto::kv::{LockMode, WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{Engine, session::Session};

/// The database of this name, if it takes connections.
pub(crate) async fn open_database(engine: &Engine, name: &str) -> SqlResult<Arc<DatabaseDescriptor>> {
    let missing = || SqlError::new(SqlState::InvalidCatalogName, format!("database \"{name}\" does not exist"));
    let database = engine.catalog().database(name).await?.ok_or_else(missing)?;
    if !database.allows_connections() {
        let message = format!("database \"{name}\" is not currently accepting connections");
        return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
    }
    Ok(database)
}

/// CONNECT is needed.
pub(crate) fn check_may_connect(role: &RoleDescriptor, database: &str, catalog: &Catalog) -> SqlResult<()> {
    if Rights::of_role(catalog, role.oid).on_database(Privileges::CONNECT) {
        return Ok(());
    }
    let message = format!("permission denied for database \"{database}\"");
    let error = SqlError::new(SqlState::InsufficientPrivilege, message);
    Err(error.with_detail("User does not have CONNECT privilege."))
}

/// A place among the sessions that a role may have at once, over all nodes; free again when the answer is dropped. None for a
/// role without a limit.
pub(crate) async fn take_connection_slot(engine: &Engine, role: &RoleDescriptor) -> SqlResult<Option<kv::Txn>> {
    let Some(limit) = role.connection_limit.filter(|_| !role.superuser) else { return Ok(None) };
    let mut txn = engine.client().begin(kv::TxnOptions::default());
    let slot = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Skip, timeout_ms: 0 };
    // Those who come together do not all ask for the same place.
    let first = if limit > 0 { rand::random_range(0..limit) } else { 0 };
    for number in (first..limit).chain(0..first) {
        let key: [Bytes; 1] = [catalog_store::seat_key(role.oid, number)];
        if txn.lock(&key, slot).await?.iter().any(|row| row.locked) {
            return Ok(Some(txn));
        }
    }
    let message = format!("too many connections for role \"{}\"", role.name);
    Err(SqlError::new(SqlState::TooManyConnections, message))
}

impl Session {
    /// Whether a query waits its turn. One that others may be waiting for goes ahead: of a transaction that has locks, or inside of
    /// another statement.
    pub(crate) fn may_queue(&self) -> bool {
        !self.routines.is_inside() && self.state.txn.as_ref().is_none_or(|txn| txn.kv.locked_tables().next().is_none())
    }
}
