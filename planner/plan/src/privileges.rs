//! Whether a role may run a statement.

use catalog::{
    Catalog, Descriptor,
    rights::{Privileges, Rights, SystemObject, denied, system_word},
};
use functions::builtin;
use sql_error::SqlResult;
use types::Oid;

use crate::{Access, system_catalog};

/// Checks everything that a statement of this user uses.
///
/// # Errors
/// 42501 for the first object that may not be used so.
pub fn check_accesses(accesses: &[Access], user: &str, catalog: &Catalog) -> SqlResult<()> {
    let own = Rights::of(catalog, user);
    accesses.iter().try_for_each(|access| match access.role {
        Some(role) if role != own.role() => check_access(access, &Rights::of_role(catalog, role)),
        _ => check_access(access, &own),
    })
}

fn check_access(access: &Access, rights: &Rights<'_>) -> SqlResult<()> {
    if rights.is_superuser() {
        return Ok(());
    }
    if access.wanted == Privileges::EXECUTE
        && let Some(function) = builtin::function(access.object)
    {
        let held = rights.on_system(SystemObject::Function(function.oid), function.name, Privileges::EXECUTE);
        let word = if function.kind == 'a' { "aggregate" } else { "function" };
        return if held.is_empty() { Err(denied(word, function.name)) } else { Ok(()) };
    }
    match rights.catalog().get(access.object) {
        Some(object) if is_allowed(access, object, rights) => Ok(()),
        Some(object) => Err(denied(object.word(), object.name())),
        None => check_system_relation(access.object, rights),
    }
}

/// On all of it, or on every column concerned.
fn is_allowed(access: &Access, object: &Descriptor, rights: &Rights<'_>) -> bool {
    let missing = access.wanted & !rights.on(object, access.wanted);
    let by_column = [
        (Privileges::SELECT, &access.selected),
        (Privileges::INSERT, &access.inserted),
        (Privileges::UPDATE, &access.updated),
    ];
    missing.each().all(|one| {
        let columns = by_column.iter().find(|(privilege, _)| *privilege == one);
        columns.is_some_and(|(_, columns)| on_columns(object, columns, one, rights))
    })
}

/// Whether a role has a privilege on each of some columns; on any at all where none is concerned.
fn on_columns(object: &Descriptor, columns: &[u16], privilege: Privileges, rights: &Rights<'_>) -> bool {
    let has = |column: &u16| !rights.on_column(object, *column, privilege).is_empty();
    match columns {
        [] => column_numbers(object).iter().any(has),
        columns => columns.iter().all(has),
    }
}

/// `attnum` of each live column.
fn column_numbers(object: &Descriptor) -> Vec<u16> {
    match object {
        Descriptor::Table(table) => table.columns.iter().map(|column| column.id.0).collect(),
        Descriptor::View(view) => (1..).take(view.columns.len()).collect(),
        _ => Vec::new(),
    }
}

/// Tables of the system are for everybody at first, except those that hold secrets.
fn check_system_relation(oid: Oid, rights: &Rights<'_>) -> SqlResult<()> {
    let Some(table) = system_catalog::virtual_table_by_oid(oid) else { return Ok(()) };
    match rights.on_system(SystemObject::Relation(oid), table.name, Privileges::SELECT).is_empty() {
        true => Err(denied(system_word(table.name), table.name)),
        false => Ok(()),
    }
}
