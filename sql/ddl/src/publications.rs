//! CREATE, ALTER and DROP PUBLICATION.

use std::sync::Arc;

use catalog::{
    Descriptor, PublicationDescriptor, PublishedActions, is_publishable,
    publication::{needs_journals, newly_published},
    rights::{Privileges, denied, must_own},
    temporary::TEMP_SCHEMA_PREFIX,
};
use plan::{ListChange, PublicationChange, PublicationMember, RoleName};
use proto::ClusterVersion;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{
    Actor, Changes, Draft,
    journaling::{Requester, journal_ahead},
    object_locks::outdated,
    published_parts,
    who::refused,
};

/// `pg_publication`, as comments name it.
const CLASS: Oid = Oid(6104);

fn missing(name: &str) -> SqlError {
    SqlError::new(SqlState::UndefinedObject, format!("publication \"{name}\" does not exist"))
}

impl Changes<'_> {
    pub(crate) async fn change_publication(&mut self, name: &str, change: &PublicationChange) -> SqlResult<()> {
        let holds_nothing = !self.txn.kv.has_writes() && self.txn.kv.locked_tables().next().is_none();
        let mut publication = match change {
            PublicationChange::Create { members, .. } => {
                self.store.client().require_version(ClusterVersion::EXPORTS, "CREATE PUBLICATION")?;
                self.draft.check_new_publication(name, members.is_none())?;
                let (oid, owner, (tables, schemas, via_root)) =
                    (self.new_oid().await?, self.draft.actor.role, Default::default());
                let (name, all_tables, actions) = (name.to_owned(), members.is_none(), PublishedActions::ALL);
                PublicationDescriptor { oid, name, owner, all_tables, tables, schemas, actions, via_root }
            }
            _ => self.draft.own_publication(name)?.ok_or_else(|| missing(name))?,
        };
        if let PublicationChange::Create { options, .. } | PublicationChange::Options(options) = change {
            publication.actions = options.actions.unwrap_or(publication.actions);
            publication.via_root = options.via_root.unwrap_or(publication.via_root);
        }
        match change {
            PublicationChange::Create { members: None, .. } | PublicationChange::Options(_) => {}
            PublicationChange::Create { members: Some(members), .. } => {
                self.change_members(&mut publication, ListChange::Add, members).await?;
            }
            PublicationChange::Members(how, members) => self.change_members(&mut publication, *how, members).await?,
            PublicationChange::Rename(new_name) => {
                self.draft.check_new_publication(new_name, false)?;
                publication.name.clone_from(new_name);
            }
            PublicationChange::Owner(owner) => publication.owner = self.draft.publication_owner(&publication, owner)?,
            PublicationChange::Comment(text) => self.put_comment(CLASS, publication.oid, 0, text.as_deref()).await?,
        }
        published_parts::check(&publication, &self.draft.catalog, self.store.client())?;
        self.replace_publication(publication.oid, Some(publication))?;
        self.journal_published(holds_nothing).await
    }

    /// Has the tables that a statement publishes journaled beforehand if it can, and the statement run again then. Otherwise its
    /// own transaction locks them.
    async fn journal_published(&mut self, holds_nothing: bool) -> SqlResult<()> {
        if self.store.client().cluster_version() < ClusterVersion::JOURNALS || !needs_journals(&self.draft.catalog) {
            return Ok(());
        }
        // It may have made a table, which nobody can journal before it commits.
        if let Some((gid, _)) = self.prepared.first() {
            return Err(catalog_store::prepared_transactions::not_available("pg_publication", gid));
        }
        let lacking = newly_published(&self.base.catalog, &self.draft.catalog);
        let tables: Vec<Oid> = lacking.into_iter().map(|table| table.oid).collect();
        if !holds_nothing || tables.len() < 2 {
            return Ok(());
        }
        let Actor { database, lock_timeout_ms, .. } = self.draft.actor;
        match journal_ahead(self.env, Requester { database, lock_timeout_ms, txn: self.txn.kv.id() }, tables).await {
            Ok(()) => Err(outdated()),
            // This transaction has locked one of them as a relation.
            Err(error) if error.state() == SqlState::DeadlockDetected => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn change_members(
        &mut self,
        publication: &mut PublicationDescriptor,
        how: ListChange,
        members: &[PublicationMember],
    ) -> SqlResult<()> {
        let name = &publication.name;
        if publication.all_tables {
            let message = format!("publication \"{name}\" is defined as FOR ALL TABLES");
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        }
        for list in [&mut publication.tables, &mut publication.schemas] {
            list.retain(|(_, member)| how != ListChange::Set && self.draft.catalog.get(*member).is_some());
        }
        for (object, member) in self.draft.publication_members(members, how != ListChange::Drop)? {
            let is_schema = matches!(object, Descriptor::Schema(_));
            let (word, list) =
                if is_schema { ("schema", &mut publication.schemas) } else { ("relation", &mut publication.tables) };
            match (list.iter().position(|(_, member)| *member == object.oid()), how) {
                (Some(at), ListChange::Drop) => drop(list.remove(at)),
                (Some(_), _) => {
                    let message = format!("{word} \"{}\" is already member of publication \"{name}\"", object.name());
                    return Err(SqlError::new(SqlState::DuplicateObject, message));
                }
                (None, ListChange::Drop) => {
                    let message = format!("{word} \"{}\" is not part of the publication", object.name());
                    return Err(SqlError::new(SqlState::UndefinedObject, message));
                }
                (None, _) => {
                    let membership = self.new_oid().await?;
                    list.push((membership, object.oid()));
                    if let Some(table) = published_parts::added(&self.draft, &object, member, membership)? {
                        self.put(Descriptor::Table(Arc::new(table)))?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Takes a table out of a publication, as a column that this names goes.
    pub(crate) fn unpublish(&mut self, table: Oid, oid: Oid) -> SqlResult<()> {
        let mut publication = self.draft.catalog.publications().iter().find(|known| known.oid == oid).cloned();
        publication.iter_mut().for_each(|publication| publication.tables.retain(|(_, member)| *member != table));
        self.replace_publication(oid, publication)
    }

    pub(crate) fn drop_publications(&mut self, names: &[String], if_exists: bool) -> SqlResult<()> {
        for name in names {
            match self.draft.own_publication(name)? {
                Some(publication) => self.replace_publication(publication.oid, None)?,
                None if if_exists => self.notice(format!("{}, skipping", missing(name).message())),
                None => return Err(missing(name)),
            }
        }
        Ok(())
    }

    /// REASSIGN OWNED.
    pub(crate) fn give_publications(&mut self, old: Oid, new: &RoleName) -> SqlResult<()> {
        for publication in self.draft.catalog.publications().to_vec().into_iter().filter(|one| one.owner == old) {
            let owner = self.draft.publication_owner(&publication, new)?;
            self.replace_publication(publication.oid, Some(PublicationDescriptor { owner, ..publication }))?;
        }
        Ok(())
    }

    pub(crate) fn replace_publication(&mut self, oid: Oid, new: Option<PublicationDescriptor>) -> SqlResult<()> {
        let Some(mut database) = self.draft.catalog.database().cloned() else { return Ok(()) };
        if new.is_none() {
            self.remove_comments(oid);
        }
        let publications = &mut Arc::make_mut(&mut database).publications;
        publications.retain(|publication| publication.oid != oid);
        publications.extend(new);
        publications.sort_by_key(|publication| publication.oid);
        self.put(Descriptor::Database(database))
    }
}

impl Draft {
    fn check_new_publication(&self, name: &str, all_tables: bool) -> SqlResult<()> {
        if !self.rights().on_database(Privileges::CREATE) {
            return Err(denied("database", &self.eval.database));
        }
        if all_tables && !self.actor.superuser {
            return Err(refused("must be superuser to create FOR ALL TABLES publication"));
        }
        if self.catalog.publications().iter().any(|publication| publication.name == name) {
            return Err(SqlError::new(SqlState::DuplicateObject, format!("publication \"{name}\" already exists")));
        }
        Ok(())
    }

    /// The publication of this name, if the present user may change it.
    fn own_publication(&self, name: &str) -> SqlResult<Option<PublicationDescriptor>> {
        match self.catalog.publications().iter().find(|publication| publication.name == name) {
            Some(publication) if !self.rights().has_role(publication.owner) => Err(must_own("publication", name)),
            found => Ok(found.cloned()),
        }
    }

    fn publication_owner(&self, publication: &PublicationDescriptor, owner: &RoleName) -> SqlResult<Oid> {
        let owner = self.role_named(owner)?;
        if !self.rights().may_become(owner.oid) {
            return Err(refused(format!("must be member of role \"{}\"", owner.name)));
        }
        if !self.actor.superuser && !owner.superuser && (publication.all_tables || !publication.schemas.is_empty()) {
            return Err(refused(format!("permission denied to change owner of publication \"{}\"", publication.name)));
        }
        Ok(owner.oid)
    }

    /// The tables and schemas that a list stands for, each once. If they are to be published, that must be allowed.
    fn publication_members<'m>(
        &self,
        members: &'m [PublicationMember],
        are_added: bool,
    ) -> SqlResult<Vec<(Descriptor, &'m PublicationMember)>> {
        let mut found = std::collections::BTreeMap::new();
        for member in members {
            let mut left = vec![self.publication_member(member)?];
            while let Some(object) = left.pop() {
                if let (Descriptor::Table(table), PublicationMember::Table { only: false, .. }) = (&object, member) {
                    let children = table.family.children.iter().filter(|_| !table.family.is_partitioned());
                    left.extend(children.filter_map(|child| self.catalog.get(*child)).cloned());
                }
                if are_added {
                    self.check_publishable(&object)?;
                }
                let earlier = found.get(&object.oid()).map(|(_, earlier)| *earlier);
                published_parts::check_mention(&object, member, earlier, are_added)?;
                found.insert(object.oid(), (object, member));
            }
        }
        Ok(found.into_values().collect())
    }

    fn publication_member(&self, member: &PublicationMember) -> SqlResult<Descriptor> {
        let path = &self.actor.search_path;
        let (schemas, name, whole) = match member {
            PublicationMember::Schema(name) => {
                return Ok(Descriptor::Schema(self.schema(name.as_ref().or(path.first()).map_or("", String::as_str))?));
            }
            PublicationMember::Table { name: whole, .. } => match &whole[..] {
                [name] => ([std::slice::from_ref(&self.actor.temp_schema), path].concat(), name, whole),
                [schema, name] => (vec![self.schema(schema)?.name.clone()], name, whole),
                _ => return Err(SqlError::unsupported("a table of another database in a publication")),
            },
        };
        let found = schemas.iter().find_map(|schema| self.catalog.relation(schema, name)).cloned();
        found.ok_or_else(|| {
            SqlError::new(SqlState::UndefinedTable, format!("relation \"{}\" does not exist", whole.join(".")))
        })
    }

    fn check_publishable(&self, object: &Descriptor) -> SqlResult<()> {
        let (word, is_possible) = match object {
            Descriptor::Schema(_) if !self.actor.superuser => {
                return Err(refused("must be superuser to add or set schemas"));
            }
            Descriptor::Schema(schema) => {
                ("schema", !catalog_store::is_system_schema(schema.oid) && !schema.name.starts_with(TEMP_SCHEMA_PREFIX))
            }
            Descriptor::Table(table) => ("relation", is_publishable(table, &self.catalog)),
            _ => ("relation", false),
        };
        self.rights().check_owns(object)?;
        let message = || format!("cannot add {word} \"{}\" to publication", object.name());
        if is_possible { Ok(()) } else { Err(SqlError::new(SqlState::InvalidParameterValue, message())) }
    }
}
