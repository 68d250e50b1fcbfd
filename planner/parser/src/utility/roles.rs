//! CREATE, ALTER and DROP ROLE, USER and GROUP.

use plan::{Ddl, RoleName, RoleOptions, SettingChange};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{grants, settings};
use crate::cursor::Cursor;

/// The statement if it is about roles.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Ddl>> {
    for (word, login) in [("role", None), ("group", None), ("user", Some(true))] {
        if word == "user" && cursor.looking_at(&["create", "user", "mapping"]) {
            return Ok(None);
        }
        if cursor.take_all(&["create", word]) {
            let name = new_name(cursor)?;
            let mut options = options_of(cursor, true)?;
            options.login = options.login.or(login);
            return Ok(Some(Ddl::CreateRole { name, options }));
        }
        if cursor.take_all(&["alter", word]) {
            return alter(word == "group", cursor).map(Some);
        }
        if cursor.take_all(&["drop", word]) {
            let if_exists = cursor.take_if_exists();
            return Ok(Some(Ddl::DropRole { names: cursor.list(grants::role)?, if_exists }));
        }
    }
    Ok(None)
}

/// The name of a new role, which stands for nobody in particular.
fn new_name(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    let message = match grants::role(cursor)? {
        RoleName::Named(name) => return Ok(name),
        RoleName::Public => "role name \"public\" is reserved",
        RoleName::CurrentUser => "CURRENT_USER cannot be used as a role name here",
        RoleName::SessionUser => "SESSION_USER cannot be used as a role name here",
    };
    Err(cursor.blame(SqlError::new(SqlState::ReservedName, message)))
}

fn alter(group: bool, cursor: &mut Cursor<'_>) -> SqlResult<Ddl> {
    if !group && cursor.take("all") {
        let (database, change) = setting(cursor)?;
        return Ok(Ddl::AlterRoleSetting { role: None, database, change });
    }
    let role = grants::role(cursor)?;
    if cursor.take_all(&["rename", "to"]) {
        let RoleName::Named(name) = role else { return cursor.error() };
        return Ok(Ddl::RenameRole { name, new_name: new_name(cursor)? });
    }
    if group {
        let add = cursor.take("add");
        if !add {
            cursor.expect("drop")?;
        }
        cursor.expect("user")?;
        return Ok(Ddl::AlterGroup { group: role, add, members: cursor.list(grants::role)? });
    }
    if cursor.looking_at(&["set"]) || cursor.looking_at(&["reset"]) || cursor.looking_at(&["in", "database"]) {
        let (database, change) = setting(cursor)?;
        return Ok(Ddl::AlterRoleSetting { role: Some(role), database, change });
    }
    Ok(Ddl::AlterRole { role, options: options_of(cursor, false)? })
}

/// `[IN DATABASE name] SET …` or RESET.
fn setting(cursor: &mut Cursor<'_>) -> SqlResult<(Option<String>, SettingChange)> {
    let database = if cursor.take_all(&["in", "database"]) { Some(cursor.name()?) } else { None };
    setting_change(cursor).map(|change| (database, change))
}

/// `SET …` or RESET.
pub(super) fn setting_change(cursor: &mut Cursor<'_>) -> SqlResult<SettingChange> {
    if cursor.take("reset") {
        let all = cursor.take("all");
        return Ok(SettingChange::Reset(if all { None } else { Some(settings::parameter(cursor)?) }));
    }
    cursor.expect("set")?;
    let (name, value) = settings::assignment(cursor)?;
    Ok(match value {
        settings::Assigned::Value(value) => SettingChange::Set { name, value },
        settings::Assigned::Default => SettingChange::Reset(Some(name)),
        settings::Assigned::FromCurrent => SettingChange::SetFromCurrent(name),
    })
}

/// Options of CREATE (with `new`) and ALTER ROLE.
fn options_of(cursor: &mut Cursor<'_>, new: bool) -> SqlResult<RoleOptions> {
    let mut options = RoleOptions::default();
    cursor.take("with");
    while !cursor.at_end() {
        option(cursor, &mut options, new)?;
    }
    Ok(options)
}

fn option(cursor: &mut Cursor<'_>, options: &mut RoleOptions, new: bool) -> SqlResult<()> {
    let word = cursor.name()?;
    let (bare, on) = match word.strip_prefix("no") {
        Some(bare) => (bare, false),
        None => (word.as_str(), true),
    };
    let flag = match bare {
        "login" => Some(&mut options.login),
        "superuser" => Some(&mut options.superuser),
        "createrole" => Some(&mut options.create_role),
        "createdb" => Some(&mut options.create_db),
        "inherit" => Some(&mut options.inherit),
        "replication" => Some(&mut options.replication),
        "bypassrls" => Some(&mut options.bypass_rls),
        _ => None,
    };
    if let Some(flag) = flag {
        return once(flag, on).map_err(|error| cursor.blame(error));
    }
    match word.as_str() {
        "encrypted" => {
            cursor.expect("password")?;
            once(&mut options.password, Some(cursor.string()?))
        }
        "unencrypted" => {
            Err(SqlError::new(SqlState::FeatureNotSupported, "UNENCRYPTED PASSWORD is no longer supported")
                .with_hint("Remove UNENCRYPTED to store the password in encrypted form instead."))
        }
        "password" => {
            let password = if cursor.take("null") { None } else { Some(cursor.string()?) };
            once(&mut options.password, password)
        }
        "connection" => {
            cursor.expect("limit")?;
            once(&mut options.connection_limit, cursor.integer()?)
        }
        "valid" => {
            cursor.expect("until")?;
            once(&mut options.valid_until, cursor.string()?)
        }
        "in" if new => {
            if !cursor.take_any(&["role", "group"]) {
                return cursor.error();
            }
            once(&mut options.in_roles, cursor.list(grants::role)?)
        }
        // What ALTER GROUP once was.
        "role" | "user" if new => once(&mut options.members, cursor.list(grants::role)?),
        "admin" if new => once(&mut options.admins, cursor.list(grants::role)?),
        "sysid" if new => cursor.integer().map(drop),
        _ => {
            let message = format!("unrecognized role option \"{word}\"");
            Err(cursor.blame(SqlError::new(SqlState::SyntaxError, message)))
        }
    }
}

/// Sets an option that may be given once.
fn once<T>(option: &mut Option<T>, value: T) -> SqlResult<()> {
    if option.is_some() {
        return Err(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options"));
    }
    *option = Some(value);
    Ok(())
}
