//! ALTER … OWNER TO.
//!
//! Whoever gives an object away must own it, be a member of the new owner's role, and the new owner must be allowed to have
//! such an object where it is. What was granted stays granted, in the new owner's name.

use std::sync::Arc;

use catalog::{
    Descriptor, RoleDescriptor,
    rights::{Acl, Privileges, Rights, denied, must_own},
};
use plan::{OwnedObject, RelationKind, RoleName};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{Changes, errors, lookup::Found, who::refused};

impl Changes<'_> {
    pub(crate) fn owner_to(&mut self, object: &OwnedObject, owner: &RoleName) -> SqlResult<()> {
        let oid = match object {
            OwnedObject::Relation { kind, name, if_exists } => {
                let name = self.draft.resolved(name)?;
                match self.relation_to_give(*kind, &name, *if_exists, owner)? {
                    Some(oid) => oid,
                    None => return Ok(()),
                }
            }
            OwnedObject::LargeObject(_) => return Err(SqlError::internal("a large object is none of the catalog")),
            OwnedObject::Schema(name) => self.draft.schema(name)?.oid,
            OwnedObject::Database(name) => self.draft.database_named(name)?.oid,
            OwnedObject::Statistics(name) => {
                let name = self.draft.resolved(name)?;
                self.draft.find_statistics(&name)?.oid
            }
        };
        let owner = self.draft.role_named(owner)?;
        self.give(oid, &owner)
    }

    fn relation_to_give(
        &mut self,
        kind: RelationKind,
        name: &plan::QualifiedName,
        if_exists: bool,
        owner: &RoleName,
    ) -> SqlResult<Option<Oid>> {
        let Some(found) = self.draft.find_relation(name) else {
            if !if_exists {
                return Err(self.draft.undefined_relation(name));
            }
            self.notice(format!("relation \"{}\" does not exist, skipping", name.name));
            return Ok(None);
        };
        // ALTER TABLE takes every kind of relation.
        if kind != RelationKind::Table && kind != found.kind() {
            return Err(errors::wrong_kind(kind, &name.name));
        }
        let oid = match &found {
            Found::Table(table) => table.oid,
            Found::View(view) => view.oid,
            Found::Sequence(sequence) => sequence.oid,
            Found::Index(table, index) => {
                let index = table.index(*index).map_or("", |index| index.name.as_str());
                if !self.draft.rights().owns(&Descriptor::Table(Arc::clone(table))) {
                    return Err(must_own("index", index));
                }
                self.draft.role_named(owner)?;
                let message = format!("cannot change owner of index \"{index}\"");
                let mut notice = Notice::warning(SqlState::WrongObjectType, message);
                notice.message = notice.message.with_hint("Change the ownership of the index's table, instead.");
                self.notices.push(notice);
                return Ok(None);
            }
        };

        Ok(Some(oid))
    }

    /// Gives an object to a role, if the present user may.
    pub fn give(&mut self, oid: Oid, owner: &RoleDescriptor) -> SqlResult<()> {
        let gone = || SqlError::internal("an object that changes its owner is gone");
        let object = self.draft.catalog.get(oid).cloned().ok_or_else(gone)?;
        if object.owner() == Some(owner.oid) {
            return Ok(());
        }
        if let Descriptor::Sequence(sequence) = &object
            && let Some((table, _)) = sequence.owned_by
        {
            let message = format!("cannot change owner of sequence \"{}\"", sequence.name);
            let table = self.draft.catalog.table(table).map_or("", |table| table.name.as_str());
            return Err(SqlError::new(SqlState::FeatureNotSupported, message)
                .with_detail(format!("Sequence \"{}\" is linked to table \"{table}\".", sequence.name)));
        }
        self.draft.check_may_give_away(&object, owner)?;
        self.set_owner(object, owner.oid)
    }

    /// Changes the owner of an object and of the sequences that belong to it.
    pub(crate) fn set_owner(&mut self, object: Descriptor, new: Oid) -> SqlResult<()> {
        let table = object.oid();
        let owned =
            self.draft.sequences().filter(|sequence| sequence.owned_by.is_some_and(|(owner, _)| owner == table));
        for sequence in owned.cloned().collect::<Vec<_>>() {
            self.put(with_owner(Descriptor::Sequence(sequence), new))?;
        }
        self.put(with_owner(object, new))
    }
}

impl Draft {
    fn check_may_give_away(&self, object: &Descriptor, owner: &RoleDescriptor) -> SqlResult<()> {
        if self.actor.superuser {
            return Ok(());
        }
        let rights = self.rights();
        rights.check_owns(object)?;
        if !rights.may_become(owner.oid) {
            return Err(refused(format!("must be member of role \"{}\"", owner.name)));
        }
        match object {
            Descriptor::Schema(_) if !rights.on_database(Privileges::CREATE) => {
                Err(denied("database", &self.eval.database))
            }
            Descriptor::Database(_) if !self.role_with(self.actor.role)?.create_db => {
                Err(refused("permission denied to change owner of database"))
            }
            object => match object.schema().and_then(|schema| self.catalog.schema_name(schema)) {
                Some(schema) => Rights::of_role(&self.catalog, owner.oid).check_schema(schema, Privileges::CREATE),
                None => Ok(()),
            },
        }
    }
}

/// An object with another owner, who takes the old one's place in its lists.
pub(crate) fn with_owner(mut object: Descriptor, new: Oid) -> Descriptor {
    let old = object.owner().unwrap_or_default();
    let list = |acl: &mut Option<Acl>| *acl = acl.take().map(|acl| acl.with_owner(old, new));
    let columns = |columns: &mut Vec<(u16, Acl)>| {
        columns.iter_mut().for_each(|(_, acl)| *acl = acl.with_owner(old, new));
    };
    match &mut object {
        Descriptor::Database(database) => {
            let database = Arc::make_mut(database);
            database.owner = new;
            list(&mut database.acl);
        }
        Descriptor::Schema(schema) => {
            let schema = Arc::make_mut(schema);
            schema.owner = new;
            list(&mut schema.acl);
        }
        Descriptor::Table(table) => {
            let table = Arc::make_mut(table);
            table.owner = new;
            list(&mut table.access.acl);
            columns(&mut table.access.columns);
        }
        Descriptor::View(view) => {
            let view = Arc::make_mut(view);
            view.owner = new;
            list(&mut view.access.acl);
            columns(&mut view.access.columns);
        }
        Descriptor::Sequence(sequence) => {
            let sequence = Arc::make_mut(sequence);
            sequence.owner = new;
            list(&mut sequence.acl);
        }
        Descriptor::Routine(routine) => {
            let routine = Arc::make_mut(routine);
            routine.owner = new;
            list(&mut routine.acl);
        }
        Descriptor::Type(found) => {
            let found = Arc::make_mut(found);
            found.owner = new;
            list(&mut found.acl);
        }
        Descriptor::Statistics(statistics) => Arc::make_mut(statistics).owner = new,
        Descriptor::Role(_) | Descriptor::Comment(_) => {}
    }
    object
}
