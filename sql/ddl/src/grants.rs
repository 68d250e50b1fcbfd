//! GRANT and REVOKE of privileges on objects.
//!
//! Whoever grants does so in the name of the role whose right to pass on it uses. What it may not pass on is left out, with a
//! warning; somebody without any privilege on the object is refused.

use std::sync::Arc;

use catalog::{
    Descriptor, SystemColumn,
    rights::{Acl, GrantChange, Grantor, ObjectKind, Privileges, Rights, denied},
};
use plan::{Grant, GrantTargets, NamedPrivilege};
use sql_error::{Notice, SqlError, SqlResult, SqlState};

use crate::{Changes, grant_targets::Granted};

/// Privileges of a statement: on whole objects and on columns.
pub(crate) struct Wanted {
    /// ALL was said, so nothing is missed that there is not.
    pub all: bool,
    /// On whole objects.
    pub whole: Privileges,
    /// On columns, with their names; without privileges: all that there are on a column.
    pub columns: Vec<(Option<Privileges>, Vec<String>)>,
}

impl Changes<'_> {
    pub(crate) fn grant(&mut self, grant: &Grant) -> SqlResult<()> {
        if let Some(grantor) = &grant.granted_by
            && self.draft.role_named(grantor)?.oid != self.draft.actor.role
        {
            return Err(SqlError::new(SqlState::FeatureNotSupported, "grantor must be current user"));
        }
        let (kind, objects) = self.targets(&grant.targets)?;
        let grantees = self.draft.grantees(&grant.grantees)?;
        let change = GrantChange {
            grant: grant.grant,
            grant_option: grant.grant_option,
            cascade: grant.cascade,
            grantees: &grantees,
        };
        let any_relation = matches!(grant.targets, GrantTargets::Relations(_));
        let kind_word = if any_relation { "relation" } else { kind.word() };
        let wanted = read_privileges(grant.privileges.as_deref(), kind, any_relation, kind_word)?;
        for object in objects {
            types::interrupt::check_now()?;
            match object {
                Granted::System(object) => self.grant_on_system(object, &wanted, &change)?,
                Granted::Own(oid) => {
                    let object = self.draft.catalog.get(oid).cloned();
                    let object = object.ok_or_else(|| SqlError::internal("a target is gone"))?;
                    self.grant_on(&object, &wanted, &change)?;
                }
            }
        }
        Ok(())
    }

    /// What a GRANT or REVOKE names on whole objects of a kind.
    pub(crate) fn named_privileges(&self, wanted: &Wanted, kind: ObjectKind, grants: bool) -> SqlResult<Privileges> {
        let named = if wanted.all { kind.all_for(grants, self.draft.eval.format.version) } else { wanted.whole };
        if grants && named.contains(Privileges::MAINTAIN) {
            self.store.client().require_version(proto::ClusterVersion::NEWER_PRIVILEGES, "MAINTAIN")?;
        }
        Ok(named)
    }

    /// Changes the lists of one object.
    pub(crate) fn grant_on(&mut self, object: &Descriptor, wanted: &Wanted, change: &GrantChange<'_>) -> SqlResult<()> {
        let Some(kind) = object.privilege_kind() else { return Ok(()) };
        let mut whole = self.named_privileges(wanted, kind, change.grant)?;
        if kind == ObjectKind::Sequence && !kind.all().contains(whole) {
            let message = format!("sequence \"{}\" only supports USAGE, SELECT, and UPDATE privileges", object.name());
            self.notices.push(Notice::warning(SqlState::InvalidGrantOperation, message));
            whole = whole & kind.all();
        }
        if !kind.known().contains(whole) {
            return Err(invalid_privilege(whole & !kind.known(), "table"));
        }
        let columns = self.column_changes(object, whole, wanted, change)?;
        let mut changed = object.clone();
        if !whole.is_empty() {
            let acl = self.changed_acl(object, whole, wanted.all, change)?;
            set_acl(&mut changed, Some(acl));
        }
        for (column, acl) in columns {
            set_column_acl(&mut changed, column, acl);
        }
        self.put(changed)
    }

    fn changed_acl(
        &mut self,
        object: &Descriptor,
        whole: Privileges,
        all: bool,
        change: &GrantChange<'_>,
    ) -> SqlResult<Acl> {
        let (acl, owner) = (object.effective_acl(), object.owner().unwrap_or_default());
        let rights = Rights::of_role(&self.draft.catalog, self.draft.actor.role);
        let grantor = acl.best_grantor(&rights, owner, whole);
        let kind = object.privilege_kind().unwrap_or(ObjectKind::Table);
        if grantor.grantable.is_empty() && rights.on(object, kind.all()).is_empty() {
            let word = if kind == ObjectKind::Table { "table" } else { object.word() };
            return Err(denied(word, object.name()));
        }
        let possible = whole & grantor.grantable;
        self.warn_of_missing(change.grant, (possible, whole, all), &format!("\"{}\"", object.name()));
        acl.changed(change, possible, (grantor.role, owner), &self.draft.catalog)
    }

    /// Says what was left out because the present user may not pass it on.
    pub(crate) fn warn_of_missing(
        &mut self,
        grant: bool,
        (possible, asked, all): (Privileges, Privileges, bool),
        what: &str,
    ) {
        let amount = match () {
            () if possible.is_empty() => "no",
            () if !all && possible != asked => "not all",
            () => return,
        };
        let (state, verb) = match grant {
            true => (SqlState::PrivilegeNotGranted, "were granted"),
            false => (SqlState::PrivilegeNotRevoked, "could be revoked"),
        };
        self.notices.push(Notice::warning(state, format!("{amount} privileges {verb} for {what}")));
    }

    /// New lists of columns. What is revoked from the whole is revoked from each of them.
    fn column_changes(
        &mut self,
        object: &Descriptor,
        whole: Privileges,
        wanted: &Wanted,
        change: &GrantChange<'_>,
    ) -> SqlResult<Vec<(u16, Acl)>> {
        let mut asked: Vec<(u16, Privileges)> = Vec::new();
        let mut ask = |column: u16, privileges: Privileges| match asked.iter_mut().find(|(known, _)| *known == column) {
            Some((_, known)) => *known |= privileges,
            None => asked.push((column, privileges)),
        };
        let everywhere = whole & ObjectKind::Column.all();
        if let Some(access) = object.relation_access().filter(|_| !change.grant && !everywhere.is_empty()) {
            access.columns.iter().for_each(|(column, _)| ask(*column, everywhere));
        }
        for (privileges, names) in &wanted.columns {
            let privileges = privileges.unwrap_or(ObjectKind::Column.all());
            for name in names {
                ask(column_number(object, name)?, privileges);
            }
        }
        asked.sort_unstable_by_key(|(column, _)| *column);
        asked.into_iter().map(|(column, asked)| Ok((column, self.column_acl(object, column, asked, change)?))).collect()
    }

    fn column_acl(
        &mut self,
        object: &Descriptor,
        column: u16,
        asked: Privileges,
        change: &GrantChange<'_>,
    ) -> SqlResult<Acl> {
        let known =
            object.relation_access().and_then(|access| access.columns.iter().find(|(known, _)| *known == column));
        let acl = known.map(|(_, acl)| acl.clone()).unwrap_or_default();
        let owner = object.owner().unwrap_or_default();
        let rights = Rights::of_role(&self.draft.catalog, self.draft.actor.role);
        let Grantor { role, grantable } = object.effective_acl().concat(&acl).best_grantor(&rights, owner, asked);
        let name = column_name(object, column).unwrap_or_default();
        let has_any = || {
            let all = ObjectKind::Column.all();
            !rights.on(object, all).is_empty() || !rights.on_column(object, column, all).is_empty()
        };
        if grantable.is_empty() && !has_any() {
            let message = format!("permission denied for column \"{name}\" of relation \"{}\"", object.name());
            return Err(SqlError::new(SqlState::InsufficientPrivilege, message));
        }
        let possible = asked & grantable;
        let what = format!("column \"{name}\" of relation \"{}\"", object.name());
        self.warn_of_missing(change.grant, (possible, asked, false), &what);
        acl.changed(change, possible, (role, owner), &self.draft.catalog)
    }
}

/// The privileges that a statement names, as there are on objects of a kind, which errors call `kind_word`.
pub(crate) fn read_privileges(
    named: Option<&[NamedPrivilege]>,
    kind: ObjectKind,
    any_relation: bool,
    kind_word: &str,
) -> SqlResult<Wanted> {
    let Some(named) = named else {
        return Ok(Wanted { all: true, whole: Privileges::NONE, columns: Vec::new() });
    };
    // A sequence may stand where a table does.
    let known = if any_relation { kind.known() | ObjectKind::Sequence.all() } else { kind.known() };
    let mut wanted = Wanted { all: false, whole: Privileges::NONE, columns: Vec::new() };
    for NamedPrivilege { word, columns } in named {
        let privilege = match word {
            None => None,
            Some(word) => Some(Privileges::of_word(word).filter(|one| !one.is_empty()).ok_or_else(|| {
                SqlError::new(SqlState::SyntaxError, format!("unrecognized privilege type \"{word}\""))
            })?),
        };
        if columns.is_empty() {
            let privilege = privilege.unwrap_or_default();
            if !known.contains(privilege) {
                return Err(invalid_privilege(privilege, kind_word));
            }
            wanted.whole |= privilege;
            continue;
        }
        if !any_relation {
            let message = "column privileges are only valid for relations";
            return Err(SqlError::new(SqlState::InvalidGrantOperation, message));
        }
        if privilege.is_some_and(|privilege| !ObjectKind::Column.all().contains(privilege)) {
            return Err(invalid_privilege(privilege.unwrap_or_default(), "column"));
        }
        wanted.columns.push((privilege, columns.clone()));
    }
    Ok(wanted)
}

/// 0LP01 for a privilege that there is not on a kind of object.
pub(crate) fn invalid_privilege(privileges: Privileges, kind: &str) -> SqlError {
    let word = privileges.each().next().map_or("", Privileges::word);
    SqlError::new(SqlState::InvalidGrantOperation, format!("invalid privilege type {word} for {kind}"))
}

/// `attnum` of a column, or 42703.
fn column_number(object: &Descriptor, name: &str) -> SqlResult<u16> {
    let found = match object {
        Descriptor::Table(table) => match SystemColumn::named(name) {
            Some(column) => Some(column.number().0),
            None => table.position_by_name(name).map(|at| table.columns[at].id.0),
        },
        Descriptor::View(view) => (1..).zip(&view.columns).find(|(_, (known, _))| known == name).map(|(at, _)| at),
        _ => None,
    };
    found.ok_or_else(|| crate::errors::undefined_column(name, object.name()))
}

/// Name of the column with this `attnum`.
pub(crate) fn column_name(object: &Descriptor, column: u16) -> Option<&str> {
    match object {
        Descriptor::Table(table) => match SystemColumn::ALL.iter().find(|known| known.number().0 == column) {
            Some(known) => Some(known.name()),
            None => table.column(catalog::ColumnId(column)).map(|column| column.name.as_str()),
        },
        Descriptor::View(view) => view.columns.get(usize::from(column).checked_sub(1)?).map(|(name, _)| name.as_str()),
        _ => None,
    }
}

/// Gives an object another list. Its version stays: rows lie as before.
pub(crate) fn set_acl(object: &mut Descriptor, acl: Option<Acl>) {
    match object {
        Descriptor::Database(database) => Arc::make_mut(database).acl = acl,
        Descriptor::Schema(schema) => Arc::make_mut(schema).acl = acl,
        Descriptor::Table(table) => Arc::make_mut(table).access.acl = acl,
        Descriptor::View(view) => Arc::make_mut(view).access.acl = acl,
        Descriptor::Sequence(sequence) => Arc::make_mut(sequence).acl = acl,
        Descriptor::Routine(routine) => Arc::make_mut(routine).acl = acl,
        Descriptor::Type(found) => Arc::make_mut(found).acl = acl,
        Descriptor::Role(_) | Descriptor::Comment(_) | Descriptor::Statistics(_) => {}
    }
}

/// Gives a column another list; an empty one is none.
pub(crate) fn set_column_acl(object: &mut Descriptor, column: u16, acl: Acl) {
    let columns = match object {
        Descriptor::Table(table) => &mut Arc::make_mut(table).access.columns,
        Descriptor::View(view) => &mut Arc::make_mut(view).access.columns,
        _ => return,
    };
    columns.retain(|(known, _)| *known != column);
    if !acl.is_empty() {
        columns.push((column, acl));
        columns.sort_unstable_by_key(|(column, _)| *column);
    }
}
