//! REASSIGN OWNED and DROP OWNED: everything of some roles in the present database.

use std::sync::Arc;

use catalog::{
    Descriptor,
    rights::{Acl, AclItem, DefaultAcl, GrantChange, SYSTEM_OWNER},
};
use plan::RoleName;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{
    Changes,
    depend::Target,
    grants::{set_acl, set_column_acl},
    role_uses::{RoleUse, role_uses},
    who::refused,
};

impl Changes<'_> {
    pub(crate) async fn reassign_owned(&mut self, roles: &[RoleName], new_owner: &RoleName) -> SqlResult<()> {
        let roles = self.draft.roles_to_empty(roles, "reassign objects", "reassign ownership of objects")?;
        let new_owner = self.draft.role_named(new_owner)?;
        if !self.draft.rights().has_role(new_owner.oid) {
            return Err(refused("permission denied to reassign objects"));
        }
        self.reassign_large_objects(&roles, new_owner.oid).await?;
        for role in roles {
            self.give_parts(role, new_owner.oid)?;
            self.give_event_triggers(role, &new_owner)?;
            self.give_publications(role, &RoleName::Named(new_owner.name.clone()))?;
            for found in role_uses(&self.draft.catalog, role) {
                let RoleUse::Owner(oid) = found else { continue };
                match self.draft.catalog.get(oid).cloned() {
                    // It follows its table.
                    Some(Descriptor::Sequence(sequence)) if sequence.owned_by.is_some() => {}
                    Some(object) => self.set_owner(object, new_owner.oid)?,
                    None => {}
                }
            }
        }
        Ok(())
    }

    pub(crate) async fn drop_owned(&mut self, roles: &[RoleName], cascade: bool) -> SqlResult<()> {
        let roles = self.draft.roles_to_empty(roles, "drop objects", "drop objects")?;
        self.drop_large_objects(&roles).await?;
        let mut doomed = Vec::new();
        for role in &roles {
            for (granted, member) in self.draft.memberships_granted_by(*role) {
                self.revoke(granted, (member, *role), None)?;
            }
            for found in role_uses(&self.draft.catalog, *role) {
                match found {
                    RoleUse::Owner(oid) => doomed.extend(self.draft.target_of(oid)),
                    RoleUse::Part(target) => doomed.push(target),
                    found => self.end_use(*role, &found)?,
                }
            }
        }
        let all = self.closure(&doomed, cascade)?;
        self.drop_all(&all).await
    }

    /// Ends a use of a role that is no ownership.
    fn end_use(&mut self, role: Oid, found: &RoleUse) -> SqlResult<()> {
        match found {
            RoleUse::Owner(_) | RoleUse::Part(_) => Ok(()),
            RoleUse::Granted(oid) => {
                let Some(mut object) = self.draft.catalog.get(*oid).cloned() else { return Ok(()) };
                let acl = self.draft.without_role(&object.effective_acl(), role, object.owner().unwrap_or_default())?;
                set_acl(&mut object, Some(acl));
                self.put(object)
            }
            RoleUse::GrantedColumn(oid, column) => {
                let Some(mut object) = self.draft.catalog.get(*oid).cloned() else { return Ok(()) };
                let acl = object.relation_access().and_then(|access| {
                    access.columns.iter().find(|(known, _)| known == column).map(|(_, acl)| acl.clone())
                });
                let owner = object.owner().unwrap_or_default();
                let acl = self.draft.without_role(&acl.unwrap_or_default(), role, owner)?;
                set_column_acl(&mut object, *column, acl);
                self.put(object)
            }
            RoleUse::System(object) => {
                let acl = self.draft.without_role(&self.draft.acl_of_system(*object), role, SYSTEM_OWNER)?;
                self.put_acl_of_system(*object, acl)
            }
            RoleUse::DefaultsOwner(place, oid) => self.change_defaults(*place, |all| {
                all.retain(|defaults| defaults.oid != *oid);
                Ok(())
            }),
            RoleUse::InDefaults(place, oid) => {
                let catalog = self.draft.catalog.clone();
                self.change_defaults(*place, |all| {
                    for defaults in all.iter_mut().filter(|defaults| defaults.oid == *oid) {
                        defaults.acl = without(&defaults.acl, role, defaults.role, &catalog)?;
                    }
                    Ok(())
                })
            }
            RoleUse::Publication(oid, _) => self.replace_publication(*oid, None),
            RoleUse::Policy(table, name) => self.forget_policy_role(*table, name, role),
        }
    }

    /// Changes the default privileges that are kept with a schema or database.
    pub(crate) fn change_defaults(
        &mut self,
        place: Oid,
        change: impl FnOnce(&mut Vec<DefaultAcl>) -> SqlResult<()>,
    ) -> SqlResult<()> {
        match self.draft.catalog.get(place).cloned() {
            Some(Descriptor::Schema(mut schema)) => {
                change(&mut Arc::make_mut(&mut schema).default_acls)?;
                self.put(Descriptor::Schema(schema))
            }
            Some(Descriptor::Database(mut database)) => {
                change(&mut Arc::make_mut(&mut database).default_acls)?;
                self.put(Descriptor::Database(database))
            }
            _ => Ok(()),
        }
    }
}

impl Draft {
    /// Roles whose objects the present user may deal with.
    fn roles_to_empty(&self, names: &[RoleName], action: &str, pinned: &str) -> SqlResult<Vec<Oid>> {
        let mut roles = Vec::with_capacity(names.len());
        for name in names {
            let role = self.role_named(name)?;
            if !self.rights().has_role(role.oid) {
                return Err(refused(format!("permission denied to {action}")));
            }
            if role.oid == catalog_store::BOOTSTRAP_ROLE {
                let reason = "because they are required by the database system";
                let message = format!("cannot {pinned} owned by role {} {reason}", role.name);
                return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
            }
            roles.push(role.oid);
        }
        Ok(roles)
    }

    /// What DROP OWNED drops of an object; databases stay.
    fn target_of(&self, oid: Oid) -> Option<Target> {
        match self.catalog.get(oid)? {
            Descriptor::Schema(_) => Some(Target::Schema(oid)),
            Descriptor::Table(_) => Some(Target::Table(oid)),
            Descriptor::View(_) => Some(Target::View(oid)),
            Descriptor::Sequence(_) => Some(Target::Sequence(oid)),
            Descriptor::Routine(_) => Some(Target::Routine(oid)),
            Descriptor::Type(_) => Some(Target::Type(oid)),
            Descriptor::Statistics(_) => Some(Target::Statistics(oid)),
            Descriptor::Database(_) | Descriptor::Role(_) | Descriptor::Comment(_) => None,
        }
    }

    fn without_role(&self, acl: &Acl, role: Oid, owner: Oid) -> SqlResult<Acl> {
        without(acl, role, owner, &self.catalog)
    }
}

/// A list without anything that a role was granted, and what depends on that.
pub(crate) fn without(acl: &Acl, role: Oid, owner: Oid, catalog: &catalog::Catalog) -> SqlResult<Acl> {
    let grantees = [role];
    let change = GrantChange { grant: false, grant_option: false, cascade: true, grantees: &grantees };
    let given: Vec<AclItem> = acl.items().iter().filter(|item| item.grantee == role).copied().collect();
    given.iter().try_fold(acl.clone(), |acl, item| {
        acl.changed(&change, item.granted | item.grantable, (item.grantor, owner), catalog)
    })
}
