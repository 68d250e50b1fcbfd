//! What refers to a role: objects that it owns, privileges that it has or gave, default privileges, policies.
//!
//! A role that anything refers to is not dropped. DROP OWNED removes all of it in the present database.

use catalog::{
    Catalog, Descriptor, RoleDescriptor,
    rights::{Acl, DefaultAcl, DefaultScope, SystemObject},
};
use plan::RoleName;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, quote::quote_identifier};

use super::Draft;
use crate::{Changes, depend::Target, grants::column_name, owned_parts::parts_of, who::refused};

/// One thing that refers to a role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RoleUse {
    /// It owns the object.
    Owner(Oid),
    /// It owns a part of a schema.
    Part(Target),
    /// The object's list names it.
    Granted(Oid),
    /// A column's list names it.
    GrantedColumn(Oid, u16),
    /// The list of something of the system names it.
    System(SystemObject),
    /// Default privileges of its own: where they are kept, and their OID.
    DefaultsOwner(Oid, Oid),
    /// Somebody's default privileges name it.
    InDefaults(Oid, Oid),
    /// A policy of a table is for it.
    Policy(Oid, String),
    /// It owns a publication.
    Publication(Oid, String),
}

/// Everything in a catalog that refers to a role, in the order of OIDs.
pub(crate) fn role_uses(catalog: &Catalog, role: Oid) -> Vec<RoleUse> {
    let mut found: Vec<(Oid, RoleUse)> = Vec::new();
    for object in catalog.objects() {
        let oid = object.oid();
        if object.owner() == Some(role) {
            found.push((oid, RoleUse::Owner(oid)));
        }
        // Its own entries go with an owner.
        let named = |acl: &Acl| acl.names(role) && object.owner() != Some(role);
        if object.acl().is_some_and(named) {
            found.push((oid, RoleUse::Granted(oid)));
        }
        if let Some(access) = object.relation_access() {
            let columns = access.columns.iter().filter(|(column, _)| column_name(object, *column).is_some());
            let columns = columns.filter(|(_, acl)| named(acl));
            found.extend(columns.map(|(column, _)| (oid, RoleUse::GrantedColumn(oid, *column))));
            let policies = access.rows.policies.iter().filter(|policy| policy.roles.contains(&role));
            found.extend(policies.map(|policy| (policy.oid, RoleUse::Policy(oid, policy.name.clone()))));
        }
        if let Descriptor::Database(database) = object
            && catalog.database().is_some_and(|own| own.oid == database.oid)
        {
            let named = database.lists_of_system().filter(|(_, acl)| acl.names(role));
            found.extend(named.map(|(object, _)| (object.oid(), RoleUse::System(object))));
        }
        if let Descriptor::Schema(schema) = object {
            found.extend(parts_of(schema, role).into_iter().map(|part| (oid, RoleUse::Part(part))));
        }
        if let Descriptor::Routine(function) = object {
            let owned = function.event_triggers.iter().filter(|trigger| trigger.owner == role);
            found.extend(owned.map(|trigger| (trigger.oid, RoleUse::Part(Target::EventTrigger(oid, trigger.oid)))));
        }
        for defaults in default_acls(catalog, object) {
            if defaults.role == role {
                found.push((defaults.oid, RoleUse::DefaultsOwner(oid, defaults.oid)));
            } else if defaults.acl.names(role) {
                found.push((defaults.oid, RoleUse::InDefaults(oid, defaults.oid)));
            }
        }
    }
    let publications = catalog.publications().iter().filter(|publication| publication.owner == role);
    found.extend(publications.map(|one| (one.oid, RoleUse::Publication(one.oid, one.name.clone()))));
    found.sort_by_key(|(oid, _)| *oid);
    found.into_iter().map(|(_, found)| found).collect()
}

/// Default privileges that are kept with an object of the present database.
fn default_acls<'a>(catalog: &Catalog, object: &'a Descriptor) -> &'a [DefaultAcl] {
    match object {
        Descriptor::Schema(schema) => &schema.default_acls,
        Descriptor::Database(database) if catalog.database().is_some_and(|own| own.oid == database.oid) => {
            &database.default_acls
        }
        _ => &[],
    }
}

impl Changes<'_> {
    pub(crate) async fn drop_roles(&mut self, names: &[RoleName], if_exists: bool) -> SqlResult<()> {
        if !self.draft.manages_roles() {
            return Err(refused("permission denied to drop role"));
        }
        for name in names {
            if !matches!(name, RoleName::Named(_)) {
                let message = "cannot use special role specifier in DROP ROLE";
                return Err(SqlError::new(SqlState::InvalidParameterValue, message));
            }
            let role = match self.draft.role_named(name) {
                Ok(role) => role,
                Err(error) if if_exists => {
                    self.notice(format!("{}, skipping", error.message()));
                    continue;
                }
                Err(error) => return Err(error),
            };
            self.check_may_drop(&role).await?;
            self.forget_members(role.oid)?;
            self.remove(role.oid);
        }
        Ok(())
    }

    async fn check_may_drop(&mut self, role: &RoleDescriptor) -> SqlResult<()> {
        for (oid, who) in [(self.draft.actor.role, "current"), (self.draft.actor.session_role, "session")] {
            if role.oid == oid {
                return Err(SqlError::new(SqlState::ObjectInUse, format!("{who} user cannot be dropped")));
            }
        }
        if role.superuser && !self.draft.actor.superuser {
            return Err(refused("must be superuser to drop superusers"));
        }
        if !self.draft.manages(role.oid) {
            return Err(refused("permission denied to drop role"));
        }
        if role.oid == catalog_store::BOOTSTRAP_ROLE || role.name.starts_with("pg_") {
            let message = format!("cannot drop role {} because it is required by the database system", role.name);
            return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
        }
        let mut lines: Vec<String> =
            role_uses(&self.draft.catalog, role.oid).iter().map(|found| self.draft.describe_use(found)).collect();
        for (granted, member) in self.draft.memberships_granted_by(role.oid) {
            if member != role.oid {
                let (granted, member) = (self.draft.role_with(granted)?, self.draft.role_with(member)?);
                lines.push(format!("privileges for membership of role {} in role {}", member.name, granted.name));
            }
        }
        let (large_objects, elsewhere) = self.large_objects_of_role(role.oid).await?;
        lines.extend(large_objects);
        let jobs = catalog_store::jobs::Job::all(self.store.client()).await?;
        lines.extend(jobs.iter().filter(|job| job.owner() == Some(role.oid)).map(|job| match job.subscription() {
            Some(subscription) => format!("owner of subscription {}", subscription.name),
            None => format!("owner of {} {}", job.what, job.id),
        }));
        for other in self.store.catalog().others(self.draft.actor.database).await? {
            let own = role_uses(&other.catalog, role.oid).into_iter().filter(|found| !is_shared(&other.catalog, found));
            let large_objects = elsewhere.iter().filter(|database| **database == other.database.oid).count();
            let (count, name) = (own.count() + large_objects, &other.database.name);
            if count > 0 {
                lines.push(format!("{count} object{} in database {name}", if count == 1 { "" } else { "s" }));
            }
        }
        if lines.is_empty() {
            return Ok(());
        }
        let message = format!("role \"{}\" cannot be dropped because some objects depend on it", role.name);
        Err(SqlError::new(SqlState::DependentObjectsStillExist, message).with_detail(lines.join("\n")))
    }

    /// Nobody stays a member of a role that goes.
    fn forget_members(&mut self, role: Oid) -> SqlResult<()> {
        let members = self.draft.catalog.objects().filter_map(|object| match object {
            Descriptor::Role(member) if member.member_of.iter().any(|known| known.role == role) => Some(member.clone()),
            _ => None,
        });
        for mut member in members.collect::<Vec<_>>() {
            std::sync::Arc::make_mut(&mut member).member_of.retain(|known| known.role != role);
            self.put(Descriptor::Role(member))?;
        }
        Ok(())
    }
}

impl Draft {
    fn describe_use(&self, found: &RoleUse) -> String {
        match found {
            RoleUse::Owner(oid) => format!("owner of {}", self.describe_object(*oid)),
            RoleUse::Part(target) => format!("owner of {}", self.describe(*target)),
            RoleUse::Granted(oid) => format!("privileges for {}", self.describe_object(*oid)),
            RoleUse::GrantedColumn(oid, column) => {
                let name = self.catalog.get(*oid).and_then(|object| column_name(object, *column)).unwrap_or_default();
                format!("privileges for column {} of {}", quote_identifier(name), self.describe_object(*oid))
            }
            RoleUse::System(object) => format!("privileges for {}", self.describe_system(*object)),
            RoleUse::DefaultsOwner(place, oid) => format!("owner of {}", self.describe_defaults(*place, *oid)),
            RoleUse::InDefaults(place, oid) => format!("privileges for {}", self.describe_defaults(*place, *oid)),
            RoleUse::Publication(_, name) => format!("owner of publication {name}"),
            RoleUse::Policy(table, name) => format!("target of policy {name} on {}", self.describe_object(*table)),
        }
    }

    /// As messages name an object: with its kind, and its schema where that is needed.
    pub(crate) fn describe_object(&self, oid: Oid) -> String {
        let Some(object) = self.catalog.get(oid) else { return format!("object {oid}") };
        match object.schema() {
            _ if matches!(object, Descriptor::Routine(_)) => self.routine_shown(oid),
            Some(schema) => format!("{} {}", object.word(), self.shown_name(schema, object.name())),
            None => format!("{} {}", object.word(), quote_identifier(object.name())),
        }
    }

    fn describe_defaults(&self, place: Oid, oid: Oid) -> String {
        let Some(object) = self.catalog.get(place) else { return String::new() };
        let Some(found) = default_acls(&self.catalog, object).iter().find(|defaults| defaults.oid == oid) else {
            return String::new();
        };
        let what = match found.scope {
            DefaultScope::Tables => "relations",
            DefaultScope::Sequences => "sequences",
            DefaultScope::Functions => "functions",
            DefaultScope::Types => "types",
            DefaultScope::Schemas => "schemas",
            DefaultScope::LargeObjects => "large objects",
        };
        let role = self.role_with(found.role).map_or_else(|_| found.role.to_string(), |role| role.name.clone());
        let text = format!("default privileges on new {what} belonging to role {role}");
        match object {
            Descriptor::Schema(schema) => format!("{text} in schema {}", schema.name),
            _ => text,
        }
    }
}

/// Whether every database's catalog has what refers to the role.
fn is_shared(catalog: &Catalog, found: &RoleUse) -> bool {
    match found {
        RoleUse::Owner(oid) | RoleUse::Granted(oid) => match catalog.get(*oid) {
            Some(Descriptor::Schema(schema)) => catalog_store::is_system_schema(schema.oid),
            object => matches!(object, Some(Descriptor::Database(_))),
        },
        _ => false,
    }
}

/// Whether an object of a database alone depends on a role.
pub(crate) fn has_own_use(catalog: &Catalog, role: Oid) -> bool {
    role_uses(catalog, role).iter().any(|found| !is_shared(catalog, found))
}
