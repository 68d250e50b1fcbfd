//! Who a session acts as: SET SESSION AUTHORIZATION and SET ROLE.
//!
//! Both are parameters, so they last and are undone as parameters are. A name is looked up when it is taken on and stands
//! for that role from then on, even if it is renamed.

use std::{collections::HashMap, sync::Arc};

use catalog::{Catalog, Descriptor, RoleDescriptor, rights::Rights};
use parking_lot::Mutex;
use proto::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::Settings;

/// What `role` is as long as a session acts as itself.
const NONE: &str = "none";

/// The parameter that names whoever a function runs as that is not run as its caller (SECURITY DEFINER); empty outside of one.
pub const DEFINER: &str = "sharddb.definer";

/// 42501 for who would take on another role inside of a function that runs as its owner.
fn check_own(settings: &Settings, parameter: &str) -> SqlResult<()> {
    if settings.shown_value(DEFINER).is_empty() {
        return Ok(());
    }
    let message = format!("cannot set parameter \"{parameter}\" within security-definer function");
    Err(SqlError::new(SqlState::InsufficientPrivilege, message))
}

/// Roles that a session has taken on.
#[derive(Debug)]
pub struct Identities {
    /// The role that has logged in.
    authenticated: Oid,
    /// OIDs behind the names in the parameters.
    known: Mutex<HashMap<String, Oid>>,
}

impl Identities {
    pub fn new(role: &RoleDescriptor) -> Self {
        Self { authenticated: role.oid, known: Mutex::new(HashMap::from([(role.name.clone(), role.oid)])) }
    }

    /// SET SESSION AUTHORIZATION; without a name the role that has logged in. It ends SET ROLE.
    pub fn authorize(
        &self,
        settings: &mut Settings,
        catalog: &Catalog,
        name: Option<&str>,
        local: bool,
    ) -> SqlResult<()> {
        check_own(settings, "session_authorization")?;
        let own = role_with(catalog, self.authenticated);
        let role = match name {
            Some(name) => named(catalog, name)?,
            None => own.cloned().ok_or_else(|| SqlError::internal("the role that has logged in is gone"))?,
        };
        if role.oid != self.authenticated && !own.is_some_and(|own| own.superuser) {
            let message = "permission denied to set session authorization";
            return Err(SqlError::new(SqlState::InsufficientPrivilege, message));
        }
        self.known.lock().insert(role.name.clone(), role.oid);
        settings.put("session_authorization", &role.name, local);
        self.act_as(settings, catalog, name.map(|_| NONE), local)
    }

    /// SET ROLE; with `none` the session's own role. Without a name the role that the session began with, if it still may.
    pub(crate) fn act_as(
        &self,
        settings: &mut Settings,
        catalog: &Catalog,
        name: Option<&str>,
        local: bool,
    ) -> SqlResult<()> {
        check_own(settings, "role")?;
        let session = self.oid_of(catalog, settings.shown_value("session_authorization"));
        let rights = Rights::of_role(catalog, session);
        let first = catalog.role(settings.reset_value("role")).filter(|role| rights.is_member_of(role.oid));
        let name = name.or(first.map(|role| role.name.as_str()));
        let Some(name) = name.filter(|name| *name != NONE) else {
            settings.put("role", NONE, local);
            settings.put("is_superuser", on_off(rights.is_superuser()), local);
            return Ok(());
        };
        let role = named(catalog, name)?;
        if !rights.is_member_of(role.oid) {
            let message = format!("permission denied to set role \"{name}\"");
            return Err(SqlError::new(SqlState::InsufficientPrivilege, message));
        }
        self.known.lock().insert(role.name.clone(), role.oid);
        settings.put("role", &role.name, local);
        settings.put("is_superuser", on_off(role.superuser), local);
        Ok(())
    }

    /// The present names of the session's role and of the one that it acts as.
    pub fn names(&self, settings: &Settings, catalog: &Catalog) -> (Arc<str>, Arc<str>) {
        let shown = |name: &str| match role_with(catalog, self.oid_of(catalog, name)) {
            Some(role) => Arc::from(role.name.as_str()),
            // The role was dropped and its name is another one's. No role can have this name, so it has no privileges.
            None if catalog.role(name).is_some() => Arc::from(format!("pg_dropped_{name}")),
            None => Arc::from(name),
        };
        let session = shown(settings.shown_value("session_authorization"));
        match (settings.shown_value(DEFINER), settings.shown_value("role")) {
            ("", NONE) => (Arc::clone(&session), session),
            ("", name) => (session, shown(name)),
            (definer, _) => (session, Arc::from(definer)),
        }
    }

    fn oid_of(&self, catalog: &Catalog, name: &str) -> Oid {
        let known = self.known.lock().get(name).copied();
        known.or_else(|| catalog.role(name).map(|role| role.oid)).unwrap_or_default()
    }
}

fn named(catalog: &Catalog, name: &str) -> SqlResult<Arc<RoleDescriptor>> {
    let missing = || SqlError::new(SqlState::InvalidParameterValue, format!("role \"{name}\" does not exist"));
    catalog.role(name).cloned().ok_or_else(missing)
}

fn role_with(catalog: &Catalog, oid: Oid) -> Option<&Arc<RoleDescriptor>> {
    match catalog.get(oid) {
        Some(Descriptor::Role(role)) => Some(role),
        _ => None,
    }
}

fn on_off(on: bool) -> &'static str {
    if on { "on" } else { "off" }
}
