//! Membership in roles, and what a role may do through it.
//!
//! A member with INHERIT has the privileges of its roles; one without has them only after SET ROLE. The owner of the present
//! database is a member of `pg_database_owner`.

use std::cell::OnceCell;

use serde::{Deserialize, Serialize};
use types::Oid;

use super::{PUBLIC, PredefinedRole};
use crate::{Catalog, Descriptor, RoleDescriptor};

/// A role that another one is a member of, as the member's descriptor keeps it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The role.
    pub role: Oid,
    /// Who made it a member.
    pub grantor: Oid,
    /// WITH ADMIN OPTION.
    pub admin: bool,
    /// WITH INHERIT; `None` follows the member's attribute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inherit: Option<bool>,
    /// WITH SET FALSE.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forbids_set: bool,
}

impl Membership {
    /// One without options.
    pub fn new(role: Oid, grantor: Oid) -> Self {
        Self { role, grantor, admin: false, inherit: None, forbids_set: false }
    }

    pub fn is_inherited_by(&self, member: &RoleDescriptor) -> bool {
        self.inherit.unwrap_or(member.inherit)
    }
}

/// What one role may do, against one catalog.
#[derive(Debug)]
pub struct Rights<'a> {
    catalog: &'a Catalog,
    role: Oid,
    superuser: bool,
    /// Roles whose privileges it has, itself first; looked for when they are asked for.
    roles: OnceCell<Vec<Oid>>,
}

impl<'a> Rights<'a> {
    /// Those of the role of this name; nobody's if there is none.
    pub fn of(catalog: &'a Catalog, name: &str) -> Self {
        Self::of_role(catalog, catalog.role(name).map_or(PredefinedRole::NOBODY, |role| role.oid))
    }

    /// Those of the role with this OID.
    pub fn of_role(catalog: &'a Catalog, role: Oid) -> Self {
        let superuser = role_of(catalog, role).is_some_and(|role| role.superuser);
        Self { catalog, role, superuser, roles: OnceCell::new() }
    }

    /// The catalog that they hold for.
    pub fn catalog(&self) -> &'a Catalog {
        self.catalog
    }

    /// Whose they are.
    pub fn role(&self) -> Oid {
        self.role
    }

    /// Whether nothing is checked.
    pub fn is_superuser(&self) -> bool {
        self.superuser
    }

    /// The role's own attributes.
    pub fn descriptor(&self) -> Option<&'a RoleDescriptor> {
        role_of(self.catalog, self.role)
    }

    /// Roles whose privileges it has, itself first.
    pub fn roles(&self) -> &[Oid] {
        self.roles.get_or_init(|| reached(self.catalog, self.role, Membership::is_inherited_by))
    }

    /// Whether it has the privileges of another role.
    pub fn has_role(&self, role: Oid) -> bool {
        self.superuser || self.role == role || self.roles().contains(&role)
    }

    /// Whether an entry for this grantee is for it.
    pub(super) fn stands_for(&self, grantee: Oid) -> bool {
        grantee == PUBLIC || self.has_role(grantee)
    }

    /// Whether it may take on another role.
    pub fn may_become(&self, role: Oid) -> bool {
        self.superuser
            || self.role == role
            || reached(self.catalog, self.role, |membership, _| !membership.forbids_set).contains(&role)
    }

    /// Whether it is a member of another role, being a superuser left out.
    pub fn is_named_member_of(&self, role: Oid) -> bool {
        reached(self.catalog, self.role, |_, _| true).contains(&role)
    }

    /// Whether it may make others members of a role. Nobody administers itself.
    pub fn administers(&self, role: Oid) -> bool {
        if self.superuser {
            return true;
        }
        let admin = |member: &Oid| {
            let memberships = role_of(self.catalog, *member).map_or(&[][..], |member| &member.member_of);
            memberships.iter().any(|membership| membership.role == role && membership.admin)
        };
        self.role != role && reached(self.catalog, self.role, |_, _| true).iter().any(admin)
    }
}

/// Roles that a role is a member of, at any distance, itself first; only through the memberships that count.
fn reached(catalog: &Catalog, role: Oid, counts: fn(&Membership, &RoleDescriptor) -> bool) -> Vec<Oid> {
    let database_owner = catalog.database_owner();
    let mut found = vec![role];
    let mut at = 0;
    while let Some(member) = found.get(at).copied() {
        at += 1;
        let mut add = |role| {
            if !found.contains(&role) {
                found.push(role);
            }
        };
        if database_owner == Some(member) {
            add(PredefinedRole::DATABASE_OWNER);
        }
        if let Some(member) = role_of(catalog, member) {
            member
                .member_of
                .iter()
                .filter(|membership| counts(membership, member))
                .for_each(|membership| add(membership.role));
        }
    }
    found
}

fn role_of(catalog: &Catalog, oid: Oid) -> Option<&RoleDescriptor> {
    match catalog.get(oid) {
        Some(Descriptor::Role(role)) => Some(role),
        _ => None,
    }
}
