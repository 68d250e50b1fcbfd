//! ALTER DEFAULT PRIVILEGES: what objects are granted when they are made.

use serde::{Deserialize, Serialize};
use sql_error::SqlResult;
use types::Oid;

use super::{Acl, ObjectKind, Privileges};
use crate::Catalog;

/// Kinds of objects that default privileges are for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DefaultScope {
    /// Tables and views.
    Tables,
    /// Sequences.
    Sequences,
    /// Functions and procedures.
    Functions,
    /// Types.
    Types,
    /// Schemas.
    Schemas,
    /// Large objects.
    LargeObjects,
}

impl DefaultScope {
    /// What the privileges are on.
    pub fn kind(self) -> ObjectKind {
        match self {
            Self::Tables => ObjectKind::Table,
            Self::Sequences => ObjectKind::Sequence,
            Self::Functions => ObjectKind::Function,
            Self::Types => ObjectKind::Type,
            Self::Schemas => ObjectKind::Schema,
            Self::LargeObjects => ObjectKind::LargeObject,
        }
    }

    /// `defaclobjtype`
    pub fn letter(self) -> char {
        match self {
            Self::Tables => 'r',
            Self::Sequences => 'S',
            Self::Functions => 'f',
            Self::Types => 'T',
            Self::Schemas => 'n',
            Self::LargeObjects => 'L',
        }
    }
}

/// The privileges that objects of one role and kind begin with, kept with the schema or database they are made in.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DefaultAcl {
    /// OID of the entry.
    pub oid: Oid,
    /// Whose objects.
    pub role: Oid,
    /// Which kind.
    pub scope: DefaultScope,
    /// In a database: the whole list. In a schema: what is added to it.
    pub acl: Acl,
}

impl DefaultAcl {
    /// The list of a new object; `None` where it is that of its kind.
    pub fn of_new(
        scope: DefaultScope,
        owner: Oid,
        in_database: &[Self],
        in_schema: &[Self],
        catalog: &Catalog,
    ) -> SqlResult<Option<Acl>> {
        let find = |known: &[Self]| {
            let found = known.iter().find(|known| known.role == owner && known.scope == scope);
            found.map(|found| found.acl.clone())
        };
        let (global, added) = (find(in_database), find(in_schema));
        if global.is_none() && added.is_none() {
            return Ok(None);
        }
        let plain = scope.kind().default_acl(owner);
        let mut acl = global.unwrap_or_else(|| plain.clone()).merged(&added.unwrap_or_default(), owner, catalog)?;
        // As in PostgreSQL the list is in order, and one that grants nothing is none.
        acl.0.sort_unstable_by_key(|item| (item.grantee, item.grantor));
        Ok((!acl.is_empty() && !acl.is_same(&plain)).then_some(acl))
    }
}

impl Acl {
    /// Whether two lists grant the same, in whatever order.
    pub fn is_same(&self, other: &Self) -> bool {
        self.0.len() == other.0.len() && self.0.iter().all(|item| other.0.contains(item))
    }

    /// Everything that a role was granted, by whomever.
    pub fn granted_to(&self, role: Oid) -> Privileges {
        let own = self.0.iter().filter(|item| item.grantee == role);
        own.fold(Privileges::NONE, |all, item| all | item.granted)
    }
}
