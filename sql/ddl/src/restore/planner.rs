//! What restoring a database and restoring a table have in common: roles, OIDs and storage.
//!
//! Roles are matched by name. One that exists is left as it is, but for its settings in restored databases.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use catalog::{Catalog, CommentDescriptor, Descriptor, IndexState, RoleDescriptor, Sharding, TableDescriptor};
use catalog_store::jobs::RestoreTarget;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, renumbering::Renumbering};

use super::{Plan, Source};
use crate::Changes;

pub(super) struct Planner<'p, 'c> {
    pub(super) changes: &'p mut Changes<'c>,
    pub(super) source: &'p dyn Source,
    /// The source's roles and databases.
    pub(super) shared: Catalog,
    /// Former OIDs of the roles that restored objects name.
    used_roles: BTreeSet<Oid>,
    /// New ids of colocation groups by their former ones.
    pub(super) groups: HashMap<u32, u32>,
    pub(super) plan: Plan,
}

/// Every OID in a descriptor.
pub(super) fn oids_in(object: &Descriptor) -> SqlResult<BTreeSet<Oid>> {
    let (found, encoded) = Renumbering::find(|| catalog_store::encode(object));
    encoded.map(|_| found)
}

impl<'p, 'c> Planner<'p, 'c> {
    pub(super) fn new(changes: &'p mut Changes<'c>, source: &'p dyn Source) -> SqlResult<Self> {
        let (shared, (used_roles, groups, plan)) = (source.image().catalog(Oid::INVALID)?, Default::default());
        Ok(Self { changes, source, shared, used_roles, groups, plan })
    }

    pub(super) async fn plan(mut self, target: &RestoreTarget) -> SqlResult<Plan> {
        match target {
            RestoreTarget::Everything => self.everything().await?,
            RestoreTarget::Database { name, new_name, owner } => self.one_database(name, new_name, *owner).await?,
            RestoreTarget::Table(table) => self.table(table).await?,
        }
        self.add_roles(matches!(target, RestoreTarget::Everything) && self.source.database().is_none()).await?;
        Ok(self.plan)
    }

    pub(super) fn source_roles(&self) -> Vec<Arc<RoleDescriptor>> {
        let role =
            |object: &Descriptor| if let Descriptor::Role(role) = object { Some(Arc::clone(role)) } else { None };
        self.shared.objects().filter_map(role).collect()
    }

    /// Gives each role of the source its OID here. Answers a renumbering that has them.
    pub(super) async fn map_roles(&mut self) -> SqlResult<Renumbering> {
        let mut renumbering = Renumbering::default();
        for role in self.source_roles() {
            let existing = self.changes.draft.catalog.role(&role.name).map(|existing| existing.oid);
            let oid = match self.plan.roles.get(&role.oid).copied().or(existing) {
                Some(oid) => oid,
                None => self.changes.new_oid().await?,
            };
            self.plan.roles.insert(role.oid, oid);
            renumbering.insert(role.oid, oid);
        }
        Ok(renumbering)
    }

    pub(super) fn renumbered(&mut self, object: &Descriptor, renumbering: &mut Renumbering) -> SqlResult<Descriptor> {
        self.used_roles.extend(oids_in(object)?.into_iter().filter(|oid| self.plan.roles.contains_key(oid)));
        catalog_store::decode(&renumbering.apply(|| catalog_store::encode(object))?)
    }

    /// Adds the roles that are missing: all, or those that are named. The latter may have been dropped on purpose.
    async fn add_roles(&mut self, all: bool) -> SqlResult<()> {
        let mut renumbering = self.map_roles().await?;
        if all {
            self.used_roles.extend(self.plan.roles.keys());
        }
        let mut added = BTreeSet::new();
        while let Some(former) = self.used_roles.difference(&added).next().copied() {
            added.insert(former);
            let Some(Descriptor::Role(role)) = self.shared.get(former).cloned() else { continue };
            let oid = renumbering.get(former);
            if self.changes.draft.catalog.get(oid).is_some() {
                self.plan.needed.insert(oid);
                continue;
            }
            let plain =
                RoleDescriptor { settings: Vec::new(), login: role.login && all, ..RoleDescriptor::clone(&role) };
            let Descriptor::Role(mut new) = self.renumbered(&Descriptor::Role(plain.into()), &mut renumbering)? else {
                continue;
            };
            let database_of = |former: Oid| match former.is_invalid() {
                true => Some(former),
                false => self.plan.databases.iter().find(|(old, ..)| *old == former).map(|(_, new, _)| *new),
            };
            let settings = role.settings.iter().cloned();
            Arc::make_mut(&mut new).settings =
                settings.filter_map(|(database, name, value)| Some((database_of(database)?, name, value))).collect();
            if new.login != role.login {
                self.plan.notices.push(format!("role \"{}\" was created without LOGIN", role.name));
            }
            self.add_shared(former, Descriptor::Role(new)).await?;
        }
        let catalog = &self.changes.draft.catalog;
        self.plan.roles.retain(|former, oid| added.contains(former) || catalog.get(*oid).is_some());
        Ok(())
    }

    /// Adds a role or a database, with the comment on it unless it has one here.
    pub(super) async fn add_shared(&mut self, former: Oid, object: Descriptor) -> SqlResult<()> {
        let has_comment = self.changes.draft.catalog.comments_on(object.oid()).next().is_some();
        let comment = self.shared.comments_on(former).next().and_then(|comment| self.shared.get(comment)).cloned();
        if let Some(Descriptor::Comment(comment)) = comment.filter(|_| !has_comment) {
            let (oid, object) = (self.changes.new_oid().await?, object.oid());
            let comment = CommentDescriptor { oid, object, ..CommentDescriptor::clone(&comment) };
            self.plan.objects.push((Oid::INVALID, Descriptor::Comment(comment.into())));
        }
        self.plan.objects.push((Oid::INVALID, object));
        Ok(())
    }

    /// Gives a renumbered table a storage and shards, and adds it.
    pub(super) async fn add_table(
        &mut self,
        database: Oid,
        old: &Arc<TableDescriptor>,
        mut new: TableDescriptor,
    ) -> SqlResult<()> {
        new.indexes.retain(|index| index.state != IndexState::Building);
        crate::verification::distrust_restored(self.changes.store.client(), &mut new);
        new.storage_id = self.changes.own_storage().await?;
        new.truncated_storage = None;
        if let Sharding::Hash { group, .. } = &mut new.sharding {
            let id = match self.groups.get(&group.id) {
                Some(id) => *id,
                None => self.changes.new_storage().await?,
            };
            self.groups.insert(std::mem::replace(&mut group.id, id), id);
        }
        if let Err(error) = self.changes.split(&new).await {
            if !new.is_placed() || error.state().is_transient() {
                return Err(error);
            }
            self.plan.notices.push(format!(
                "table \"{}\" was restored without its placement: {}",
                new.name,
                error.message()
            ));
            (new.replication_factor, new.placement) = Default::default();
            self.changes.split(&new).await?;
        }
        let new = Arc::new(new);
        self.plan.tables.push((Arc::clone(old), Arc::clone(&new)));
        self.plan.objects.push((database, Descriptor::Table(new)));
        Ok(())
    }

    /// The OID of a database that the source has.
    pub(super) fn source_database(&self, name: &str) -> SqlResult<Oid> {
        let is_it = |object: &&Descriptor| matches!(object, Descriptor::Database(database) if database.name == name);
        let found = self.shared.objects().find(is_it).map(Descriptor::oid);
        found.filter(|found| self.source.database().is_none_or(|only| only == *found)).ok_or_else(|| {
            let message = format!("database \"{name}\" did not exist at that time, or was not backed up");
            SqlError::new(SqlState::InvalidCatalogName, message)
        })
    }
}
