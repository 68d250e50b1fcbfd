//! Who a session acts as: SET SESSION AUTHORIZATION and SET ROLE.
//!
//! Both are parameters, so they last and are undone as parameters are. A name is looked up when it is taken on and stands
//! for that role from then on, even if it is renamed.

use std::{collections::HashMap, sync::Arc};

use catalog::{Catalog, Descriptor, RoleDescriptor, rights::Rights};
use functions::Restriction;
use parking_lot::Mutex;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::Settings;

/// What `role` is as long as a session acts as itself.
const NONE: &str = "none";

/// 42501 for code that would take on another role while a [`RoleSwitch`](crate::RoleSwitch) is in force.
fn check_own(settings: &Settings, parameter: &str) -> SqlResult<()> {
    if settings.switched_role().is_none() {
        return Ok(());
    }
    let is_restricted = settings.restriction() != Restriction::None;
    let place = if is_restricted { "security-restricted operation" } else { "security-definer function" };
    let message = format!("cannot set parameter \"{parameter}\" within {place}");
    Err(SqlError::new(SqlState::InsufficientPrivilege, message))
}

/// Roles that a session has taken on.
#[derive(Debug)]
pub struct Identities {
    /// The role that has logged in.
    authenticated: Oid,
    /// OIDs behind the names in the parameters.
    known: Mutex<HashMap<String, Oid>>,
    is_of_job: bool,
}

impl Identities {
    pub fn new(role: &RoleDescriptor) -> Self {
        let known = Mutex::new(HashMap::from([(role.name.clone(), role.oid)]));
        Self { authenticated: role.oid, known, is_of_job: false }
    }

    /// Those of a session without a client.
    pub fn of_job(owner: &RoleDescriptor) -> Self {
        Self { is_of_job: true, ..Self::new(owner) }
    }

    /// Whether the session has no client.
    pub fn is_of_job(&self) -> bool {
        self.is_of_job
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
        let first = catalog.role(settings.reset_value("role")).filter(|role| rights.may_become(role.oid));
        let name = name.or(first.map(|role| role.name.as_str()));
        let Some(name) = name.filter(|name| *name != NONE) else {
            settings.put("role", NONE, local);
            settings.put("is_superuser", on_off(rights.is_superuser()), local);
            return Ok(());
        };
        let role = named(catalog, name)?;
        if !rights.may_become(role.oid) {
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
        let current = match (settings.switched_role(), settings.shown_value("role")) {
            (None, NONE) => Arc::clone(&session),
            (None, name) => shown(name),
            (Some(oid), _) => match role_with(catalog, oid) {
                Some(role) => Arc::from(role.name.as_str()),
                None => Arc::from(format!("pg_dropped_{oid}")),
            },
        };
        (session, current)
    }

    /// The role whose privileges count now.
    pub fn current_role(&self, settings: &Settings, catalog: &Catalog) -> Oid {
        settings.switched_role().unwrap_or_else(|| match settings.shown_value("role") {
            NONE => self.oid_of(catalog, settings.shown_value("session_authorization")),
            name => self.oid_of(catalog, name),
        })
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
