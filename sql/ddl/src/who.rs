//! Roles as statements name them, and what the one that runs the statement may do.

use std::sync::Arc;

use catalog::{
    RoleDescriptor, TableDescriptor,
    rights::{PUBLIC, Rights},
};
use functions::{Acting, RunAs};
use plan::RoleName;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;

impl Draft {
    /// What the present user may do.
    pub fn rights(&self) -> Rights<'_> {
        Rights::of_role(&self.catalog, self.actor.role)
    }

    /// Switches to a table's owner, to bind and evaluate the expressions of its indexes.
    pub(crate) fn as_owner(&self, table: &TableDescriptor) -> SqlResult<Acting> {
        RunAs::Maintenance(table.owner).enter(&self.catalog, &self.eval)
    }

    /// The role of a name, or 42704.
    pub(crate) fn role_named(&self, name: &RoleName) -> SqlResult<Arc<RoleDescriptor>> {
        let name = match name {
            RoleName::Named(name) => name.as_str(),
            RoleName::Public => "public",
            RoleName::CurrentUser => return self.role_with(self.actor.role),
            RoleName::SessionUser => return self.role_with(self.actor.session_role),
        };
        let missing = || match name {
            "pg_create_subscription" | "pg_signal_autovacuum_worker" | "pg_use_reserved_connections" => {
                SqlError::unsupported(format!("the role {name}"))
            }
            _ => SqlError::new(SqlState::UndefinedObject, format!("role \"{name}\" does not exist")),
        };
        self.catalog.role(name).cloned().ok_or_else(missing)
    }

    /// OID of the role of a name, or 42704.
    pub(crate) fn role_oid(&self, name: &str) -> SqlResult<Oid> {
        self.role_named(&RoleName::Named(name.to_owned())).map(|role| role.oid)
    }

    /// The role with this OID.
    pub(crate) fn role_with(&self, oid: Oid) -> SqlResult<Arc<RoleDescriptor>> {
        match self.catalog.get(oid) {
            Some(catalog::Descriptor::Role(role)) => Ok(Arc::clone(role)),
            _ => Err(SqlError::new(SqlState::UndefinedObject, format!("role with OID {oid} does not exist"))),
        }
    }

    /// OIDs of grantees, among which PUBLIC may be.
    pub(crate) fn grantees(&self, names: &[RoleName]) -> SqlResult<Vec<Oid>> {
        let oid = |name: &RoleName| match name {
            RoleName::Public => Ok(PUBLIC),
            name => self.role_named(name).map(|role| role.oid),
        };
        names.iter().map(oid).collect()
    }

    /// Whether the present user may manage roles.
    pub(crate) fn manages_roles(&self) -> bool {
        self.actor.superuser || self.role_with(self.actor.role).is_ok_and(|role| role.create_role)
    }

    /// Whether it may manage this one. From version 16 on, that also takes the ADMIN option.
    pub(crate) fn manages(&self, role: Oid) -> bool {
        self.manages_roles() && (!self.eval.enforces_18() || self.rights().administers(role))
    }
}

/// 42501
pub(crate) fn refused(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InsufficientPrivilege, message)
}
