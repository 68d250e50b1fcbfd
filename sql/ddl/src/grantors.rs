//! The grants of one role, and how they depend on each other since PostgreSQL 16: a grant stands on its grantor's ADMIN option.
//!
//! Version 15 records any grantor. A grant whose grantor lacks the option is from those rules. It depends on nothing, and whoever
//! administers the role may change it.

use catalog::{Catalog, Descriptor, rights::Membership};
use catalog_store::BOOTSTRAP_ROLE;
use types::Oid;

/// A member, and the grantor of one of its grants.
pub(crate) type GrantId = (Oid, Oid);

pub(crate) struct RoleGrants(Vec<(Oid, Membership)>);

impl RoleGrants {
    pub(crate) fn of(catalog: &Catalog, role: Oid) -> Self {
        let mut all = Vec::new();
        for object in catalog.objects() {
            let Descriptor::Role(member) = object else { continue };
            all.extend(member.member_of.iter().filter(|it| it.role == role).map(|it| (member.oid, it.clone())));
        }
        Self(all)
    }

    /// Whether a role may be named as a grantor.
    pub(crate) fn may_grant(&self, grantor: Oid) -> bool {
        self.may_grant_without(grantor, &[])
    }

    fn may_grant_without(&self, grantor: Oid, lost: &[GrantId]) -> bool {
        let is_admin = |(member, grant): &(Oid, Membership)| {
            *member == grantor && grant.admin && !lost.contains(&(*member, grant.grantor))
        };
        grantor == BOOTSTRAP_ROLE || self.0.iter().any(is_admin)
    }

    /// The recorded grantor of the grant that a statement in the name of `grantor` changes.
    pub(crate) fn changed_by(&self, member: Oid, grantor: Oid) -> Option<Oid> {
        let recorded = || self.0.iter().filter(|(own, _)| *own == member).map(|(_, grant)| grant.grantor);
        recorded().find(|own| *own == grantor).or_else(|| recorded().find(|own| !self.may_grant(*own)))
    }

    /// The grants that go with the ADMIN options of some others.
    pub(crate) fn dependents(&self, revoked: &[GrantId]) -> Vec<GrantId> {
        let mut lost = revoked.to_vec();
        while let Some(next) = self.ids().find(|id @ (_, grantor)| {
            !lost.contains(id) && self.may_grant(*grantor) && !self.may_grant_without(*grantor, &lost)
        }) {
            lost.push(next);
        }
        lost.split_off(revoked.len())
    }

    /// Whether a grantor has its ADMIN option only through a member.
    pub(crate) fn owes_admin_to(&self, grantor: Oid, member: Oid) -> bool {
        let own = Vec::from_iter(self.ids().filter(|(own, _)| *own == member));
        !self.may_grant_without(grantor, &[self.dependents(&own), own].concat())
    }

    /// The members that have the role on the strength of a grantor's ADMIN option.
    pub(crate) fn granted_by(&self, grantor: Oid) -> Vec<Oid> {
        let stands = |(_, by): &GrantId| *by == grantor && self.may_grant(grantor);
        self.ids().filter(stands).map(|(member, _)| member).collect()
    }

    fn ids(&self) -> impl Iterator<Item = GrantId> {
        self.0.iter().map(|(member, grant)| (*member, grant.grantor))
    }
}
