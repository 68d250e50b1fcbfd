//! The one place where a parameter gets a value that a user has chosen.
//!
//! SET, RESET, `set_config`, options of the startup message, and the settings of roles, databases and routines all pass here.
//! Privileges are looked up in the catalog each time; `is_superuser` is only shown to clients and decides nothing.

use catalog::{Catalog, rights::Rights};
use sql_error::{SqlError, SqlResult, SqlState};
use types::PgVersion;

use crate::{
    Context, ENFORCED_VERSION, PRESENTED_VERSION, Parameter, Settings, identity::Identities, parameter,
    text::own_search_configuration,
};

const ROLE: &str = "role";
const SESSION_AUTHORIZATION: &str = "session_authorization";

/// Decides whether a session may set a parameter, and sets it.
#[derive(Clone, Copy)]
pub struct Gate<'a> {
    pub catalog: &'a Catalog,
    pub identities: &'a Identities,
}

/// A parameter's value before a routine's definition has set another one.
#[derive(Debug)]
pub struct Saved {
    name: String,
    value: String,
}

impl Gate<'_> {
    /// SET, or RESET with `None`, by the session's current user.
    pub fn set(self, settings: &mut Settings, name: &str, value: Option<&str>, local: bool) -> SqlResult<()> {
        if let Some(parameter) = parameter(name).filter(|parameter| parameter.context != Context::User) {
            let (_, user) = self.identities.names(settings, self.catalog);
            check_privilege(parameter, Rights::of(self.catalog, &user).is_superuser())?;
            check_not_of_pool(name)?;
        }
        self.assign(settings, name, value, local)?;
        if name.eq_ignore_ascii_case(PRESENTED_VERSION)
            && Rights::of(self.catalog, &self.identities.names(settings, self.catalog).1).is_superuser()
        {
            let presented = settings.shown_value(PRESENTED_VERSION).to_owned();
            settings.put(ENFORCED_VERSION, &presented, local);
        }
        Ok(())
    }

    /// An option of the startup message. RESET goes back to it.
    pub fn start_with(self, settings: &mut Settings, name: &str, value: &str) -> SqlResult<()> {
        self.set(settings, name, Some(value), false)?;
        settings.keep_for_reset(name);
        Ok(())
    }

    /// A setting of the role or the database. Whoever stored it had the privilege ([`check_stored`]); but whom a session may act
    /// as depends on who has logged in, and is checked now.
    pub fn start_with_stored(self, settings: &mut Settings, name: &str, value: &str) -> SqlResult<()> {
        self.assign(settings, name, Some(value), false)?;
        settings.keep_for_reset(name);
        // Only upwards: a role may store the presented version for itself.
        if name.eq_ignore_ascii_case(PRESENTED_VERSION) && settings.effective().format.version == PgVersion::V18 {
            settings.force(ENFORCED_VERSION, "18");
        }
        Ok(())
    }

    /// The SET clauses of a routine that is called; answers what [`Saved::restore`] puts back, in reverse order, when it ends.
    pub fn enter_routine(self, settings: &mut Settings, clauses: &[(String, String)]) -> SqlResult<Vec<Saved>> {
        let mut saved = Vec::with_capacity(clauses.len());
        for (name, value) in clauses {
            let changed: &[&str] = match parameter(name).map(|parameter| parameter.name) {
                Some(ROLE) => &[ROLE, "is_superuser"],
                Some(SESSION_AUTHORIZATION) => &[SESSION_AUTHORIZATION, ROLE, "is_superuser"],
                Some(PRESENTED_VERSION) => &[PRESENTED_VERSION, ENFORCED_VERSION],
                _ => &[name.as_str()],
            };
            saved.extend(changed.iter().map(|name| Saved::of(settings, name)));
            self.set(settings, name, Some(value), true)?;
        }
        Ok(saved)
    }

    fn assign(self, settings: &mut Settings, name: &str, value: Option<&str>, local: bool) -> SqlResult<()> {
        // Names are matched in any case, so the special ones are told by the registry's spelling.
        match parameter(name).map(|parameter| parameter.name) {
            Some(ROLE) => self.identities.act_as(settings, self.catalog, value, local),
            Some(SESSION_AUTHORIZATION) => self.identities.authorize(settings, self.catalog, value, local),
            Some("default_text_search_config") => {
                let path = &settings.effective().search_path;
                let Some(own) = value.and_then(|value| own_search_configuration(value, path, self.catalog)) else {
                    return settings.set(name, value, local);
                };
                settings.put(name, &own, local);
                Ok(())
            }
            _ => settings.set(name, value, local),
        }
    }
}

impl Saved {
    pub fn of(settings: &Settings, name: &str) -> Self {
        Self { name: name.to_owned(), value: settings.shown_value(name).to_owned() }
    }

    /// Puts the value back, unless the routine has said SET without LOCAL: that outlives it.
    pub fn restore(&self, settings: &mut Settings) {
        if settings.is_local(&self.name) {
            settings.put(&self.name, &self.value, true);
        }
    }
}

/// Whether a role may store a value for a parameter with a role, database or routine, or remove one (`None`).
///
/// # Errors
/// What SET would answer; and 42501 for a custom parameter unless the role is a superuser, as in PostgreSQL.
pub fn check_stored(name: &str, value: Option<&str>, superuser: bool) -> SqlResult<()> {
    match parameter(name) {
        Some(parameter) => check_privilege(parameter, superuser)?,
        None if name.contains('.') && !superuser => return Err(permission_denied(name)),
        None => {}
    }
    value.map_or(Ok(()), |value| check_value(name, value))
}

/// Whether a parameter could take a value, whoever asks.
pub fn check_value(name: &str, value: &str) -> SqlResult<()> {
    Settings::default().set(name, Some(value), false)
}

/// 55P02 for a limit of a role or a database.
pub fn check_not_of_pool(name: &str) -> SqlResult<()> {
    let Some(parameter) = parameter(name).filter(|parameter| parameter.pool) else { return Ok(()) };
    let message = format!("parameter \"{}\" can be set only for a role or a database", parameter.name);
    Err(SqlError::new(SqlState::CantChangeRuntimeParam, message).with_hint("Use ALTER ROLE or ALTER DATABASE."))
}

fn check_privilege(parameter: &Parameter, superuser: bool) -> SqlResult<()> {
    if parameter.context == Context::Superuser && !superuser { Err(permission_denied(parameter.name)) } else { Ok(()) }
}

fn permission_denied(name: &str) -> SqlError {
    SqlError::new(SqlState::InsufficientPrivilege, format!("permission denied to set parameter \"{name}\""))
}
