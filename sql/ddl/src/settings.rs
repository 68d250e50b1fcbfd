//! ALTER ROLE … SET and ALTER DATABASE … SET: parameters that sessions begin with.

use std::sync::Arc;

use catalog::Descriptor;
use plan::{RoleName, SettingChange};
use settings::{check_stored, known_name, unrecognized};
use sql_error::{SqlError, SqlResult};
use types::Oid;

use super::Draft;
use crate::{Changes, who::refused};

impl Changes<'_> {
    pub(crate) fn alter_role_setting(
        &mut self,
        role: Option<&RoleName>,
        database: Option<&str>,
        change: &SettingChange,
    ) -> SqlResult<()> {
        let database = match database {
            Some(name) => Some(self.draft.database_named(name)?),
            None => None,
        };
        let Some(name) = role else {
            // For all roles of a database, or for everybody.
            let Some(database) = database else {
                if !self.draft.actor.superuser {
                    return Err(refused("must be superuser to alter settings globally"));
                }
                return Err(SqlError::unsupported("ALTER ROLE ALL SET for all databases")
                    .with_hint("Use ALTER SYSTEM SET, or name a database."));
            };
            return self.alter_database_setting(&database.name, change);
        };
        let role = self.draft.role_named(name)?;
        crate::roles::check_not_reserved(&role.name, "Cannot alter reserved roles.")?;
        if role.superuser && !self.draft.actor.superuser {
            return Err(refused("must be superuser to alter superusers"));
        }
        if !self.draft.manages(role.oid) && role.oid != self.draft.actor.role {
            return Err(refused("permission denied"));
        }
        let place = database.map_or(Oid::INVALID, |database| database.oid);
        let mut role = role;
        let settings = &mut Arc::make_mut(&mut role).settings;
        let (name, value) = self.draft.checked_setting(change)?;
        match (name, value) {
            (Some(name), Some(value)) => {
                match settings.iter_mut().find(|(known, parameter, _)| *known == place && *parameter == name) {
                    Some(known) => known.2 = value,
                    None => settings.push((place, name, value)),
                }
            }
            (name, _) => {
                settings.retain(|(known, parameter, _)| *known != place || self.draft.stays(parameter, name.as_deref()))
            }
        }
        self.put(Descriptor::Role(role))
    }

    pub(crate) fn alter_database_setting(&mut self, name: &str, change: &SettingChange) -> SqlResult<()> {
        let mut database = self.draft.database_named(name)?;
        self.draft.rights().check_owns(&Descriptor::Database(Arc::clone(&database)))?;
        let (name, value) = self.draft.checked_setting(change)?;
        let settings = &mut Arc::make_mut(&mut database).settings;
        match (name, value) {
            (Some(name), Some(value)) => match settings.iter_mut().find(|(known, _)| *known == name) {
                Some(known) => known.1 = value,
                None => settings.push((name, value)),
            },
            (name, _) => settings.retain(|(known, _)| self.draft.stays(known, name.as_deref())),
        }
        self.put(Descriptor::Database(database))
    }
}

impl Draft {
    /// The parameter that changes (`None`: all), and its value (`None`: none any more), which it must be able to take.
    fn checked_setting(&self, change: &SettingChange) -> SqlResult<(Option<String>, Option<String>)> {
        let (name, value) = match change {
            SettingChange::Reset(None) => return Ok((None, None)),
            SettingChange::Reset(Some(name)) => (name, None),
            SettingChange::Set { name, value } => (name, Some(value.clone())),
            SettingChange::SetFromCurrent(name) => {
                self.rights().check_reads_setting(name)?;
                let value = self.eval.host.as_ref().and_then(|host| host.setting(name));
                (name, Some(value.ok_or_else(|| unrecognized(name))?))
            }
        };
        self.check_stored_setting(name, value.as_deref())?;
        Ok((Some(known_name(name)?), value))
    }

    /// Whether the present user may store a value for a parameter, or remove one (`None`).
    pub(crate) fn check_stored_setting(&self, name: &str, value: Option<&str>) -> SqlResult<()> {
        // Whether the configuration exists shows when the value is used.
        let value = value.filter(|_| !name.eq_ignore_ascii_case("default_text_search_config"));
        check_stored(name, value, self.actor.superuser)
    }

    /// Whether a stored setting outlives RESET of a parameter, or RESET ALL: that leaves what the user could not have set.
    pub(crate) fn stays(&self, stored: &str, reset: Option<&str>) -> bool {
        match reset {
            Some(name) => stored != name,
            None => self.check_stored_setting(stored, None).is_err(),
        }
    }
}
