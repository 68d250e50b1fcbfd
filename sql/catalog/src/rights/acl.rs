//! Access control lists: who was granted what by whom.

use serde::{Deserialize, Serialize};
use types::Oid;

use super::{ObjectKind, PredefinedRole, Privileges, Rights};

/// Stands for everybody where a list names a role.
pub const PUBLIC: Oid = Oid::INVALID;

/// One entry of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AclItem {
    /// Who has them; [`PUBLIC`] for everybody.
    pub grantee: Oid,
    /// Who gave them.
    pub grantor: Oid,
    /// What may be done.
    pub granted: Privileges,
    /// What may be passed on.
    #[serde(default)]
    pub grantable: Privileges,
}

impl AclItem {
    /// The entry as a version shows it: PostgreSQL 18 lists MAINTAIN for the owner of a table.
    #[must_use]
    pub fn in_version(mut self, version: types::PgVersion) -> Self {
        let is_of_table = self.granted.intersects(Privileges::DELETE | Privileges::TRUNCATE | Privileges::TRIGGER);
        if version == types::PgVersion::V18 && is_of_table && self.grantee == self.grantor {
            self.granted |= Privileges::MAINTAIN;
        }
        self
    }
}

/// An access control list. Grantee and grantor together occur once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acl(pub(super) Vec<AclItem>);

impl FromIterator<AclItem> for Acl {
    fn from_iter<T: IntoIterator<Item = AclItem>>(items: T) -> Self {
        Self(items.into_iter().collect())
    }
}

impl Acl {
    /// Stands for what a row from before there were privileges does not say; [`Acl::known`] takes it away.
    pub(crate) fn unknown() -> Option<Self> {
        let nobody = PredefinedRole::NOBODY;
        let item = AclItem { grantee: nobody, grantor: nobody, granted: Privileges::NONE, grantable: Privileges::NONE };
        Some(Self(vec![item]))
    }

    /// The list of a schema as it was read. The system's schemas and `public` were for everybody before there were privileges.
    pub fn known(read: Option<Self>, schema: &str, owner: Oid) -> Option<Self> {
        if read != Self::unknown() {
            return read;
        }
        let everybody = match schema {
            "public" => Privileges::USAGE | Privileges::CREATE,
            "pg_catalog" | "information_schema" | "sharddb" => Privileges::USAGE,
            _ => return None,
        };
        let mut acl = ObjectKind::Schema.default_acl(owner);
        let none = Privileges::NONE;
        acl.0.push(AclItem { grantee: PUBLIC, grantor: owner, granted: everybody, grantable: none });
        Some(acl)
    }

    /// Its entries in the order in which they were made.
    pub fn items(&self) -> &[AclItem] {
        &self.0
    }

    /// Whether nobody has anything.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Entries of both lists, as they stand.
    pub fn concat(&self, other: &Self) -> Self {
        self.0.iter().chain(&other.0).copied().collect()
    }

    /// Whether a role occurs in it.
    pub fn names(&self, role: Oid) -> bool {
        self.0.iter().any(|item| item.grantee == role || item.grantor == role)
    }

    /// Which of `wanted` a role holds: by itself, as everybody, and through roles whose privileges it has.
    pub fn held(&self, rights: &Rights<'_>, wanted: Privileges) -> Privileges {
        let counts = |item: &&AclItem| item.granted.intersects(wanted) && rights.stands_for(item.grantee);
        let held = self.0.iter().filter(counts).fold(Privileges::NONE, |held, item| held | item.granted);
        held & wanted
    }

    /// Which of `wanted` a role may pass on. An owner may pass on everything, whatever the list says.
    pub fn grantable(&self, rights: &Rights<'_>, owner: Oid, wanted: Privileges) -> Privileges {
        if rights.has_role(owner) {
            return wanted;
        }
        let counts = |item: &&AclItem| item.grantable.intersects(wanted) && rights.stands_for(item.grantee);
        let held = self.0.iter().filter(counts).fold(Privileges::NONE, |held, item| held | item.grantable);
        held & wanted
    }

    /// Which of `wanted` a role may pass on by itself, other roles that it is a member of left out.
    pub(super) fn grantable_directly(&self, role: Oid, owner: Oid, wanted: Privileges) -> Privileges {
        if role == owner {
            return wanted;
        }
        let own = self.0.iter().filter(|item| item.grantee == role);
        own.fold(Privileges::NONE, |held, item| held | item.grantable) & wanted
    }

    /// The list after its object got another owner, who takes the old one's place everywhere.
    #[must_use]
    pub fn with_owner(&self, old: Oid, new: Oid) -> Self {
        let renamed = |role| if role == old { new } else { role };
        let mut items: Vec<AclItem> = Vec::with_capacity(self.0.len());
        for item in &self.0 {
            let item = AclItem { grantee: renamed(item.grantee), grantor: renamed(item.grantor), ..*item };
            match items.iter_mut().find(|known| (known.grantee, known.grantor) == (item.grantee, item.grantor)) {
                Some(known) => {
                    known.granted |= item.granted;
                    known.grantable |= item.grantable;
                }
                None => items.push(item),
            }
        }
        Self(items)
    }
}
