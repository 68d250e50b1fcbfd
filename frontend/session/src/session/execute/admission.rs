//! Whether a role may begin a session in a database, and when a statement may begin.

use std::sync::Arc;

use bytes::Bytes;
use catalog::{
    Catalog, DatabaseDescriptor, RoleDescriptor,
    rights::{Privileges, Rights},
};
use plan::Statement;
use proto::kv::{LockMode, WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{
    Engine,
    session::{Prepared, Session, SessionState},
};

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

/// A place among the sessions that a role may have at once over all nodes, and one among those of the database. They are free again
/// when the answer is dropped. None where neither has a limit.
pub(crate) async fn take_connection_slots(
    engine: &Engine,
    role: &RoleDescriptor,
    database: &DatabaseDescriptor,
) -> SqlResult<Option<kv::Txn>> {
    let limits = [
        ("role", &role.name, role.oid, role.connection_limit),
        ("database", &database.name, database.oid, database.connection_limit),
    ];
    let mut holder = None;
    for (kind, name, oid, limit) in limits {
        let Some(limit) = limit.filter(|_| !role.superuser) else { continue };
        let txn = holder.get_or_insert_with(|| engine.client().begin(kv::TxnOptions::default()));
        if !lock_slot(txn, oid, limit).await? {
            let message = format!("too many connections for {kind} \"{name}\"");
            return Err(SqlError::new(SqlState::TooManyConnections, message));
        }
    }
    Ok(holder)
}

/// Locks one of an object's slots, if one is free.
async fn lock_slot(txn: &mut kv::Txn, object: Oid, limit: u32) -> SqlResult<bool> {
    let slot = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Skip, timeout_ms: 0 };
    // Those who come together do not all ask for the same place.
    let first = if limit > 0 { rand::random_range(0..limit) } else { 0 };
    for number in (first..limit).chain(0..first) {
        let key: [Bytes; 1] = [catalog_store::seat_key(object, number)];
        if txn.lock(&key, slot).await?.iter().any(|row| row.locked) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether a statement only releases what others may be waiting for.
fn releases(prepared: &Prepared) -> bool {
    prepared.shared.tree.as_ref().is_some_and(parser::Parsed::ends_transaction)
        || matches!(prepared.shared.plan.load().statement, Statement::EndPrepared { .. })
}

/// 53200 if the open transaction has taken more memory than it may.
#[inline]
pub(super) fn check_memory(state: &SessionState, prepared: &Prepared) -> SqlResult<()> {
    state.limits.meter.check_transaction().or_else(|error| if releases(prepared) { Ok(()) } else { Err(error) })
}

/// Waits until the limits of the role and the database let a statement run.
pub(super) async fn wait(state: &SessionState, prepared: &Prepared) {
    // Only a session that has locked something before the limit was set has no place.
    let has_locks = state.txn.as_ref().is_some_and(|txn| txn.kv.locked_tables().next().is_some());
    state.limits.meter.admit(has_locks || state.host.advisory.holds_any() || releases(prepared)).await;
}

impl Session {
    /// Whether a query waits its turn. One that others may be waiting for goes ahead: of a transaction that has locks, or inside of
    /// another statement.
    pub(crate) fn may_queue(&self) -> bool {
        !self.routines.is_inside() && self.state.txn.as_ref().is_none_or(|txn| txn.kv.locked_tables().next().is_none())
    }
}
