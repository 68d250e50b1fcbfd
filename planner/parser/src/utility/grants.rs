//! GRANT and REVOKE, of privileges and of membership in roles, and ALTER DEFAULT PRIVILEGES.

use catalog::rights::DefaultScope;
use plan::{
    Ddl, DefaultPrivileges, Grant, GrantRole, GrantTargets, MembershipOptions, NamedPrivilege, RoleName, RoutineWord,
};
use sql_error::{SqlError, SqlResult};
use sqlparser::tokenizer::Token;

use super::{Command, routines};
use crate::cursor::Cursor;

/// Reads the name of an option of memberships.
fn membership_option<'o>(
    cursor: &mut Cursor<'_>,
    options: &'o mut MembershipOptions,
) -> SqlResult<&'o mut Option<bool>> {
    match () {
        () if cursor.take("admin") => Ok(&mut options.admin),
        () if cursor.take("inherit") => Ok(&mut options.inherit),
        () if cursor.take("set") => Ok(&mut options.set),
        () => cursor.error(),
    }
}

/// Reads what follows GRANT or REVOKE.
pub(super) fn read(grant: bool, cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    let grant_option = !grant && cursor.take_all(&["grant", "option", "for"]);
    let mut options = MembershipOptions::default();
    let revokes_option = !grant && !grant_option && cursor.is_word(1, "option") && cursor.is_word(2, "for");
    if revokes_option {
        *membership_option(cursor, &mut options)? = Some(false);
        cursor.take_all(&["option", "for"]);
    }
    let privileges = privileges(cursor)?;
    if !revokes_option && cursor.take("on") {
        for (name, word) in routines::WORDS.into_iter().filter(|(_, word)| *word != RoutineWord::Aggregate) {
            if cursor.take(name) {
                let routines = cursor.list(routines::signature)?;
                let none = GrantTargets::Routines(Vec::new());
                let grant = Box::new(objects(grant, (privileges, grant_option), none, cursor)?);
                return Ok(Command::GrantOnRoutines { grant, word, routines });
            }
        }
        let targets = targets(cursor)?;
        let grant = objects(grant, (privileges, grant_option), targets, cursor)?;
        return Ok(super::ddl(Ddl::Grant(Box::new(grant))));
    }
    cursor.expect(if grant { "to" } else { "from" })?;
    let members = cursor.list(role)?;
    if grant && cursor.take("with") {
        cursor.list(|cursor| {
            let option = membership_option(cursor, &mut options)?;
            if *option.insert(cursor.take_any(&["option", "true"])) { Ok(()) } else { cursor.expect("false") }
        })?;
    }
    let granted_by = granted_by(cursor)?;
    let cascade = !grant && !cursor.take("restrict") && cursor.take("cascade");
    let roles = privileges.ok_or_else(|| SqlError::unsupported("GRANT ALL of roles"))?;
    let name = |role: NamedPrivilege| match (role.word, role.columns.as_slice()) {
        (Some(name), []) => Ok(name),
        _ => {
            let message = "column names cannot be included in GRANT/REVOKE ROLE";
            Err(SqlError::new(sql_error::SqlState::SyntaxError, message))
        }
    };
    let roles = roles.into_iter().map(name).collect::<SqlResult<_>>()?;
    let grant = GrantRole { grant, roles, members, options, granted_by, cascade };
    Ok(super::ddl(Ddl::GrantRole(Box::new(grant))))
}

fn objects(
    grant: bool,
    (privileges, option_for): (Option<Vec<NamedPrivilege>>, bool),
    targets: GrantTargets,
    cursor: &mut Cursor<'_>,
) -> SqlResult<Grant> {
    let (grantees, grant_option) = grantees(grant, cursor)?;
    let granted_by = granted_by(cursor)?;
    let cascade = !grant && cascade(cursor);
    let grant_option = grant_option || option_for;
    Ok(Grant { grant, privileges, targets, grantees, grant_option, granted_by, cascade })
}

/// TO or FROM, and WITH GRANT OPTION.
fn grantees(grant: bool, cursor: &mut Cursor<'_>) -> SqlResult<(Vec<RoleName>, bool)> {
    cursor.expect(if grant { "to" } else { "from" })?;
    let grantees = cursor.list(|cursor| {
        cursor.take("group");
        role(cursor)
    })?;
    Ok((grantees, grant && cursor.take_all(&["with", "grant", "option"])))
}

/// CASCADE, or RESTRICT and nothing, which are the same.
pub(super) fn cascade(cursor: &mut Cursor<'_>) -> bool {
    let cascade = cursor.take("cascade");
    if !cascade {
        cursor.take("restrict");
    }
    cascade
}

fn granted_by(cursor: &mut Cursor<'_>) -> SqlResult<Option<RoleName>> {
    if cursor.take_all(&["granted", "by"]) { role(cursor).map(Some) } else { Ok(None) }
}

/// A role, or what stands for one.
pub(super) fn role(cursor: &mut Cursor<'_>) -> SqlResult<RoleName> {
    if cursor.take_any(&["current_user", "current_role"]) {
        return Ok(RoleName::CurrentUser);
    }
    if cursor.take("session_user") {
        return Ok(RoleName::SessionUser);
    }
    Ok(match cursor.name()? {
        name if name == "public" => RoleName::Public,
        name if name == "none" => {
            let message = "role name \"none\" is reserved";
            return Err(cursor.blame(SqlError::new(sql_error::SqlState::ReservedName, message)));
        }
        name => RoleName::Named(name),
    })
}

/// ALL, or a list; each perhaps with columns.
fn privileges(cursor: &mut Cursor<'_>) -> SqlResult<Option<Vec<NamedPrivilege>>> {
    if cursor.take("all") {
        cursor.take("privileges");
        let columns = columns(cursor)?;
        return Ok((!columns.is_empty()).then(|| vec![NamedPrivilege { word: None, columns }]));
    }
    let privilege = |cursor: &mut Cursor<'_>| {
        let word = match cursor.take_all(&["alter", "system"]) {
            true => "alter system".to_owned(),
            false => cursor.name()?,
        };
        Ok(NamedPrivilege { word: Some(word), columns: columns(cursor)? })
    };
    cursor.list(privilege).map(Some)
}

fn columns(cursor: &mut Cursor<'_>) -> SqlResult<Vec<String>> {
    if !cursor.take_token(&Token::LParen) {
        return Ok(Vec::new());
    }
    let columns = cursor.names()?;
    cursor.expect_token(&Token::RParen)?;
    Ok(columns)
}

fn targets(cursor: &mut Cursor<'_>) -> SqlResult<GrantTargets> {
    if cursor.take("all") {
        return all_in_schema(cursor);
    }
    for words in [&["foreign", "data", "wrapper"][..], &["foreign", "server"]] {
        if cursor.looking_at(words) {
            return Err(SqlError::unsupported(format!("GRANT ON {}", words.join(" ").to_uppercase())));
        }
    }
    for word in ["tablespace", "parameter"] {
        if cursor.looking_at(&[word]) && !cursor.looking_at(&[word, "to"]) {
            return Err(SqlError::unsupported(format!("GRANT ON {}", word.to_uppercase())));
        }
    }
    Ok(match () {
        () if cursor.take("sequence") => GrantTargets::Sequences(cursor.list(Cursor::qualified_name)?),
        () if cursor.looking_at(&["language"]) && !cursor.looking_at(&["language", "to"]) => {
            cursor.next();
            GrantTargets::Languages(cursor.names()?)
        }
        () if cursor.take("database") => GrantTargets::Databases(cursor.names()?),
        () if cursor.take("schema") => GrantTargets::Schemas(cursor.names()?),
        () if cursor.take_all(&["large", "object"]) => {
            GrantTargets::LargeObjects(cursor.list(super::owners::large_object)?)
        }
        () if cursor.take("type") => types(false, cursor)?,
        () if cursor.take("domain") => types(true, cursor)?,
        () => {
            cursor.take("table");
            GrantTargets::Relations(cursor.list(Cursor::qualified_name)?)
        }
    })
}

fn types(domain: bool, cursor: &mut Cursor<'_>) -> SqlResult<GrantTargets> {
    Ok(GrantTargets::Types { domain, names: cursor.list(Cursor::qualified_name)? })
}

fn all_in_schema(cursor: &mut Cursor<'_>) -> SqlResult<GrantTargets> {
    let kind = cursor.name()?;
    cursor.expect("in")?;
    cursor.expect("schema")?;
    let schemas = cursor.names()?;
    Ok(match kind.as_str() {
        "tables" => GrantTargets::TablesIn(schemas),
        "sequences" => GrantTargets::SequencesIn(schemas),
        "functions" => GrantTargets::RoutinesIn(RoutineWord::Function, schemas),
        "procedures" => GrantTargets::RoutinesIn(RoutineWord::Procedure, schemas),
        "routines" => GrantTargets::RoutinesIn(RoutineWord::Routine, schemas),
        _ => return cursor.error(),
    })
}

/// Reads ALTER DEFAULT PRIVILEGES, if it is one.
pub(super) fn defaults(cursor: &mut Cursor<'_>) -> SqlResult<Option<Ddl>> {
    if !cursor.take_all(&["alter", "default", "privileges"]) {
        return Ok(None);
    }
    let (mut roles, mut schemas) = (Vec::new(), Vec::new());
    loop {
        if cursor.take_all(&["in", "schema"]) {
            schemas = cursor.names()?;
        } else if cursor.take_all(&["for", "role"]) || cursor.take_all(&["for", "user"]) {
            roles = cursor.list(role)?;
        } else {
            break;
        }
    }
    let grant = cursor.take("grant");
    if !grant {
        cursor.expect("revoke")?;
    }
    let option_for = !grant && cursor.take_all(&["grant", "option", "for"]);
    let privileges = privileges(cursor)?;
    cursor.expect("on")?;
    let scope = match cursor.name()?.as_str() {
        "tables" => DefaultScope::Tables,
        "sequences" => DefaultScope::Sequences,
        "functions" | "routines" => DefaultScope::Functions,
        "types" => DefaultScope::Types,
        "schemas" => DefaultScope::Schemas,
        "large" if cursor.take("objects") => DefaultScope::LargeObjects,
        _ => return cursor.error(),
    };
    let (grantees, with_option) = grantees(grant, cursor)?;
    let cascade = !grant && cascade(cursor);
    let grant_option = with_option || option_for;
    let change = DefaultPrivileges { roles, schemas, scope, grant, privileges, grantees, grant_option, cascade };
    Ok(Some(Ddl::DefaultPrivileges(Box::new(change))))
}
