//! GRANT and REVOKE of roles, and ALTER GROUP.

use std::{collections::BTreeSet, sync::Arc};

use catalog::{
    Descriptor, RoleDescriptor,
    rights::{Membership, PredefinedRole, Rights},
};
use catalog_store::BOOTSTRAP_ROLE;
use plan::{GrantRole, MembershipOptions, RoleName};
use proto::ClusterVersion;
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{
    Changes,
    grantors::{GrantId, RoleGrants},
    who::refused,
};

impl Changes<'_> {
    pub(crate) fn grant_role(&mut self, grant: &GrantRole) -> SqlResult<()> {
        // In version 15, who is named behind REVOKE makes no difference.
        let named = grant.granted_by.as_ref().filter(|_| grant.grant || self.draft.eval.enforces_18());
        let named = named.map(|name| self.draft.role_named(name).map(|role| role.oid)).transpose()?;
        let members = grant.members.iter().map(|name| self.draft.role_named(name).map(|role| role.oid));
        let members: Vec<Oid> = members.collect::<SqlResult<_>>()?;
        for name in &grant.roles {
            let role = self.draft.role_named(&RoleName::Named(name.clone()))?;
            let grantor = self.draft.grantor(&role, named, grant.grant)?;
            match grant.grant {
                true => self.add_members_by(&role, &members, (grantor, grant.options))?,
                false => self.remove_members(&role, &members, (grantor, grant.options), grant.cascade)?,
            }
        }
        Ok(())
    }

    pub(crate) fn alter_group(&mut self, group: &RoleName, add: bool, members: &[RoleName]) -> SqlResult<()> {
        let role = self.draft.role_named(group)?;
        crate::roles::check_not_reserved(&role.name, "Cannot alter reserved roles.")?;
        let members = members.iter().map(|name| self.draft.role_named(name).map(|role| role.oid));
        let members: Vec<Oid> = members.collect::<SqlResult<_>>()?;
        let by = (self.draft.grantor(&role, None, add)?, MembershipOptions::default());
        if add { self.add_members_by(&role, &members, by) } else { self.remove_members(&role, &members, by, false) }
    }

    /// Makes roles members of another one, in the present user's name.
    pub(crate) fn add_members(&mut self, role: &RoleDescriptor, members: &[Oid], admin: bool) -> SqlResult<()> {
        if members.is_empty() {
            return Ok(());
        }
        let options = MembershipOptions { admin: admin.then_some(true), ..MembershipOptions::default() };
        self.add_members_by(role, members, (self.draft.grantor(role, None, true)?, options))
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
            let (is_18, grants) = (self.draft.eval.enforces_18(), RoleGrants::of(&self.draft.catalog, role.oid));
            if is_18 && options.admin == Some(true) && grants.owes_admin_to(grantor, member.oid) {
                let message = "ADMIN option cannot be granted back to your own grantor";
                return Err(SqlError::new(SqlState::InvalidGrantOperation, message));
            }
            let recorded = grants.changed_by(member.oid, grantor);
            let is_meant = |known: &Membership| known.role == role.oid && Some(known.grantor) == recorded;
            let any = changed.member_of.iter().position(|known| known.role == role.oid);
            let known = changed.member_of.iter().position(is_meant).or(any.filter(|_| !is_18));
            if known.is_none() && any.is_some() {
                self.store.client().require_version(ClusterVersion::SEVERAL_GRANTORS, "a second grant of a role")?;
            }
            // From version 16 on, the member's attribute is only the default of its new grants.
            let inherit = (is_18 && self.store.client().cluster_version() >= ClusterVersion::NEWER_PRIVILEGES)
                .then_some(member.inherit);
            match known {
                Some(at) if changed.member_of[at] == with_options(&changed.member_of[at], options) => {
                    let message = format!("role \"{}\" is already a member of role \"{}\"", member.name, role.name);
                    self.notice(message);
                    continue;
                }
                Some(at) => {
                    changed.member_of[at] = Membership { grantor, ..with_options(&changed.member_of[at], options) }
                }
                None => {
                    let plain = Membership { inherit, ..Membership::new(role.oid, grantor) };
                    changed.member_of.push(with_options(&plain, options));
                }
            }
            self.put(Descriptor::Role(Arc::new(changed)))?;
        }
        Ok(())
    }

    /// Ends memberships, or only one of their options. From version 16 on, only those of one grantor.
    fn remove_members(
        &mut self,
        role: &RoleDescriptor,
        members: &[Oid],
        (grantor, options): (Oid, MembershipOptions),
        cascade: bool,
    ) -> SqlResult<()> {
        check_version(self.store.client(), role, options)?;
        let (is_18, grants) = (self.draft.eval.enforces_18(), RoleGrants::of(&self.draft.catalog, role.oid));
        let mut revoked: Vec<GrantId> = Vec::new();
        for member in members {
            let (member, before) = (self.draft.role_with(*member)?, revoked.len());
            let recorded = grants.changed_by(member.oid, grantor);
            let is_meant = |known: &&Membership| known.role == role.oid && (!is_18 || Some(known.grantor) == recorded);
            revoked.extend(member.member_of.iter().filter(is_meant).map(|known| (member.oid, known.grantor)));
            if revoked.len() == before {
                let by = if is_18 {
                    format!(" by a grant of \"{}\"", self.draft.role_with(grantor)?.name)
                } else {
                    String::new()
                };
                let message = format!("role \"{}\" is not a member of role \"{}\"{by}", member.name, role.name);
                self.notices.push(Notice::warning(SqlState::Warning, message));
            }
        }
        let is_whole = options == MembershipOptions::default();
        let dependents =
            if is_18 && (is_whole || options.admin.is_some()) { grants.dependents(&revoked) } else { Vec::new() };
        if !dependents.is_empty() && !cascade {
            return Err(SqlError::new(SqlState::DependentObjectsStillExist, "dependent privileges exist")
                .with_hint("Use CASCADE to revoke them too."));
        }
        revoked.into_iter().try_for_each(|grant| self.revoke(role.oid, grant, (!is_whole).then_some(options)))?;
        dependents.into_iter().try_for_each(|grant| self.revoke(role.oid, grant, None))
    }

    /// Removes one grant, or some of its options.
    pub(crate) fn revoke(
        &mut self,
        role: Oid,
        (member, grantor): GrantId,
        options: Option<MembershipOptions>,
    ) -> SqlResult<()> {
        let mut changed = RoleDescriptor::clone(&*self.draft.role_with(member)?);
        let is_meant = |known: &Membership| known.role == role && known.grantor == grantor;
        match options {
            Some(options) => changed
                .member_of
                .iter_mut()
                .filter(|known| is_meant(known))
                .for_each(|known| *known = with_options(known, options)),
            None => changed.member_of.retain(|known| !is_meant(known)),
        }
        self.put(Descriptor::Role(Arc::new(changed)))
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
        client.require_version(ClusterVersion::NEWER_PRIVILEGES, "this kind of membership")?;
    }
    Ok(())
}

impl Draft {
    /// In whose name the present user grants or revokes a role, if it may.
    fn grantor(&self, role: &RoleDescriptor, named: Option<Oid>, is_grant: bool) -> SqlResult<Oid> {
        self.check_may_give(role)?;
        if !self.eval.enforces_18() {
            let is_allowed = |named: &Oid| *named == self.actor.role || self.actor.superuser;
            let grantor = Some(named.unwrap_or(self.actor.role)).filter(is_allowed);
            return grantor.ok_or_else(|| refused("must be superuser to set grantor"));
        }
        let (rights, grants) = (self.rights(), RoleGrants::of(&self.catalog, role.oid));
        let grantor = match named {
            Some(named) => (rights.has_role(named) && (!is_grant || grants.may_grant(named))).then_some(named),
            None if self.actor.superuser => Some(BOOTSTRAP_ROLE),
            None => rights.roles().iter().copied().find(|own| *own != BOOTSTRAP_ROLE && grants.may_grant(*own)),
        };
        grantor.ok_or_else(|| {
            refused(format!("permission denied to change the members of role \"{}\"", role.name))
                .with_detail("The grantor needs the ADMIN option, and the current user needs the grantor's privileges.")
        })
    }

    /// Each role with a member that has it by a grantor's ADMIN option; none in version 15.
    pub(crate) fn memberships_granted_by(&self, grantor: Oid) -> Vec<(Oid, Oid)> {
        let own = self.role_with(grantor).ok().filter(|_| self.eval.enforces_18());
        let roles = BTreeSet::from_iter(own.iter().flat_map(|own| &own.member_of).map(|known| known.role));
        let members =
            |role| RoleGrants::of(&self.catalog, role).granted_by(grantor).into_iter().map(move |it| (role, it));
        roles.into_iter().flat_map(members).collect()
    }

    /// Whether the present user may change who is a member of a role.
    fn check_may_give(&self, role: &RoleDescriptor) -> SqlResult<()> {
        if self.actor.superuser {
            return Ok(());
        }
        if role.superuser {
            return Err(refused("must be superuser to alter superusers"));
        }
        if !self.eval.enforces_18() && self.manages_roles() || self.rights().administers(role.oid) {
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
