//! GRANT and REVOKE of roles, and ALTER GROUP.

use std::sync::Arc;

use catalog::{
    Descriptor, RoleDescriptor,
    rights::{Membership, PredefinedRole, Rights},
};
use plan::{GrantRole, MembershipOptions, RoleName};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{Changes, who::refused};

impl Changes<'_> {
    pub(crate) fn grant_role(&mut self, grant: &GrantRole) -> SqlResult<()> {
        let grantor = match &grant.granted_by {
            Some(name) => self.draft.role_named(name)?.oid,
            None => self.draft.actor.role,
        };
        let members = grant.members.iter().map(|name| self.draft.role_named(name).map(|role| role.oid));
        let members: Vec<Oid> = members.collect::<SqlResult<_>>()?;
        for name in &grant.roles {
            let role = self.draft.role_named(&RoleName::Named(name.clone()))?;
            self.draft.check_may_give(&role)?;
            if grantor != self.draft.actor.role && !self.draft.actor.superuser {
                return Err(refused("must be superuser to set grantor"));
            }
            match grant.grant {
                true => self.add_members_by(&role, &members, (grantor, grant.options))?,
                false => self.remove_members(&role, &members, grant.options)?,
            }
        }
        Ok(())
    }

    pub(crate) fn alter_group(&mut self, group: &RoleName, add: bool, members: &[RoleName]) -> SqlResult<()> {
        let role = self.draft.role_named(group)?;
        crate::roles::check_not_reserved(&role.name, "Cannot alter reserved roles.")?;
        let members = members.iter().map(|name| self.draft.role_named(name).map(|role| role.oid));
        let members: Vec<Oid> = members.collect::<SqlResult<_>>()?;
        self.draft.check_may_give(&role)?;
        if add {
            self.add_members(&role, &members, false)
        } else {
            self.remove_members(&role, &members, MembershipOptions::default())
        }
    }

    /// Makes roles members of another one, in the present user's name.
    pub(crate) fn add_members(&mut self, role: &RoleDescriptor, members: &[Oid], admin: bool) -> SqlResult<()> {
        if !members.is_empty() {
            self.draft.check_may_give(role)?;
        }
        let options = MembershipOptions { admin: admin.then_some(true), ..MembershipOptions::default() };
        self.add_members_by(role, members, (self.draft.actor.role, options))
    }

    pub(crate) fn add_members_by(
        &mut self,
        role: &RoleDescriptor,
        members: &[Oid],
        (grantor, options): (Oid, MembershipOptions),
    ) -> SqlResult<()> {
        check_version(self.store.client(), role, options)?;
        if role.oid == PredefinedRole::DATABASE_OWNER {
            let message = format!("role \"{}\" cannot have explicit members", role.name);
            return Err(SqlError::new(SqlState::InternalError, message));
        }
        for member in members {
            let member = self.draft.role_with(*member)?;
            self.draft.check_may_join(role, &member)?;
            let mut changed = RoleDescriptor::clone(&member);
            let known = changed.member_of.iter().position(|known| known.role == role.oid);
            match known {
                Some(at) if changed.member_of[at] == with_options(&changed.member_of[at], options) => {
                    let message = format!("role \"{}\" is already a member of role \"{}\"", member.name, role.name);
                    self.notice(message);
                    continue;
                }
                Some(at) => {
                    changed.member_of[at] = Membership { grantor, ..with_options(&changed.member_of[at], options) }
                }
                None => changed.member_of.push(with_options(&Membership::new(role.oid, grantor), options)),
            }
            self.put(Descriptor::Role(Arc::new(changed)))?;
        }
        Ok(())
    }

    /// Ends memberships, or only one of their options.
    fn remove_members(&mut self, role: &RoleDescriptor, members: &[Oid], options: MembershipOptions) -> SqlResult<()> {
        check_version(self.store.client(), role, options)?;
        for member in members {
            let member = self.draft.role_with(*member)?;
            let mut changed = RoleDescriptor::clone(&member);
            let Some(at) = changed.member_of.iter().position(|known| known.role == role.oid) else {
                let message = format!("role \"{}\" is not a member of role \"{}\"", member.name, role.name);
                self.notices.push(Notice::warning(SqlState::Warning, message));
                continue;
            };
            match options != MembershipOptions::default() {
                true => changed.member_of[at] = with_options(&changed.member_of[at], options),
                false => drop(changed.member_of.remove(at)),
            }
            self.put(Descriptor::Role(Arc::new(changed)))?;
        }
        Ok(())
    }
}

fn with_options(known: &Membership, MembershipOptions { admin, inherit, set }: MembershipOptions) -> Membership {
    Membership {
        admin: admin.unwrap_or(known.admin),
        inherit: inherit.or(known.inherit),
        forbids_set: set.map_or(known.forbids_set, |set| !set),
        ..*known
    }
}

/// An older binary would take a restricted membership for a full one.
fn check_version(client: &kv::Client, role: &RoleDescriptor, options: MembershipOptions) -> SqlResult<()> {
    if options.inherit.is_some() || options.set == Some(false) || role.oid == PredefinedRole::MAINTAIN {
        client.require_version(proto::ClusterVersion::NEWER_PRIVILEGES, "this kind of membership")?;
    }
    Ok(())
}

impl Draft {
    /// Whether the present user may change who is a member of a role.
    fn check_may_give(&self, role: &RoleDescriptor) -> SqlResult<()> {
        if self.actor.superuser {
            return Ok(());
        }
        if role.superuser {
            return Err(refused("must be superuser to alter superusers"));
        }
        if self.manages_roles() || self.rights().administers(role.oid) {
            return Ok(());
        }
        Err(refused(format!("must have admin option on role \"{}\"", role.name)))
    }

    fn check_may_join(&self, role: &RoleDescriptor, member: &RoleDescriptor) -> SqlResult<()> {
        if member.oid == PredefinedRole::DATABASE_OWNER {
            let message = format!("role \"{}\" cannot be a member of any role", member.name);
            return Err(SqlError::new(SqlState::InternalError, message));
        }
        if Rights::of_role(&self.catalog, role.oid).is_named_member_of(member.oid) {
            let message = format!("role \"{}\" is a member of role \"{}\"", role.name, member.name);
            return Err(SqlError::new(SqlState::InvalidGrantOperation, message));
        }
        Ok(())
    }
}
