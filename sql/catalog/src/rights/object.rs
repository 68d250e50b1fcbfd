//! Privileges on the objects of the catalog, and what is answered to those who lack them.

use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::{Acl, ObjectKind, PredefinedRole, Privileges, Rights};
use crate::{Descriptor, RelationAccess, RoutineKind, TableDescriptor, temporary::TEMP_SCHEMA_PREFIX};

impl Descriptor {
    /// OID of its owner; a role has none.
    pub fn owner(&self) -> Option<Oid> {
        match self {
            Self::Database(d) => Some(d.owner),
            Self::Schema(d) => Some(d.owner),
            Self::Table(d) => Some(d.owner),
            Self::View(d) => Some(d.owner),
            Self::Sequence(d) => Some(d.owner),
            Self::Routine(d) => Some(d.owner),
            Self::Type(d) => Some(d.owner),
            Self::Statistics(d) => Some(d.owner),
            Self::Role(_) | Self::Comment(_) => None,
        }
    }

    /// OID of the schema that it is in, if it is in one.
    pub fn schema(&self) -> Option<Oid> {
        match self {
            Self::Table(d) => Some(d.schema),
            Self::View(d) => Some(d.schema),
            Self::Sequence(d) => Some(d.schema),
            Self::Routine(d) => Some(d.schema),
            Self::Type(d) => Some(d.schema),
            Self::Statistics(d) => Some(d.schema),
            Self::Database(_) | Self::Schema(_) | Self::Role(_) | Self::Comment(_) => None,
        }
    }

    /// What kind of privileges there are on it; none on a role.
    pub fn privilege_kind(&self) -> Option<ObjectKind> {
        match self {
            Self::Database(_) => Some(ObjectKind::Database),
            Self::Schema(_) => Some(ObjectKind::Schema),
            Self::Table(_) | Self::View(_) => Some(ObjectKind::Table),
            Self::Sequence(_) => Some(ObjectKind::Sequence),
            Self::Routine(_) => Some(ObjectKind::Function),
            Self::Type(_) => Some(ObjectKind::Type),
            Self::Role(_) | Self::Comment(_) | Self::Statistics(_) => None,
        }
    }

    /// Its own access control list; `None` where it has the defaults of its kind.
    pub fn acl(&self) -> Option<&Acl> {
        match self {
            Self::Database(d) => d.acl.as_ref(),
            Self::Schema(d) => d.acl.as_ref(),
            Self::Table(d) => d.access.acl.as_ref(),
            Self::View(d) => d.access.acl.as_ref(),
            Self::Sequence(d) => d.acl.as_ref(),
            Self::Routine(d) => d.acl.as_ref(),
            Self::Type(d) => d.acl.as_ref(),
            Self::Role(_) | Self::Comment(_) | Self::Statistics(_) => None,
        }
    }

    /// Its access control list, or that of its kind.
    pub fn effective_acl(&self) -> Acl {
        match (self.acl(), self.privilege_kind(), self.owner()) {
            (Some(acl), ..) => acl.clone(),
            (None, Some(kind), Some(owner)) => kind.default_acl(owner),
            _ => Acl::default(),
        }
    }

    /// Privileges on its columns, of a relation that has any.
    pub fn relation_access(&self) -> Option<&RelationAccess> {
        match self {
            Self::Table(d) => Some(&d.access),
            Self::View(d) => Some(&d.access),
            _ => None,
        }
    }

    /// As messages name the kind of object.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Database(_) => "database",
            Self::Schema(_) => "schema",
            Self::Role(_) => "role",
            Self::Table(_) => "table",
            Self::View(_) => "view",
            Self::Sequence(_) => "sequence",
            Self::Routine(d) if d.kind == RoutineKind::Procedure => "procedure",
            Self::Routine(_) => "function",
            Self::Type(_) => "type",
            Self::Comment(_) => "comment",
            Self::Statistics(_) => "statistics object",
        }
    }

    /// Its name, without a schema.
    pub fn name(&self) -> &str {
        match self {
            Self::Database(d) => &d.name,
            Self::Schema(d) => &d.name,
            Self::Role(d) => &d.name,
            Self::Table(d) => &d.name,
            Self::View(d) => &d.name,
            Self::Sequence(d) => &d.name,
            Self::Routine(d) => &d.name,
            Self::Type(d) => &d.name,
            Self::Comment(_) => "",
            Self::Statistics(d) => &d.name,
        }
    }
}

impl Rights<'_> {
    /// Whether the role may act as an object's owner.
    pub fn owns(&self, object: &Descriptor) -> bool {
        self.is_superuser() || object.owner().is_some_and(|owner| self.has_role(owner))
    }

    /// Which of `wanted` the role has on an object as a whole.
    pub fn on(&self, object: &Descriptor, wanted: Privileges) -> Privileges {
        // The way of most statements: an owner that has lost nothing.
        let untouched = object.acl().is_none() && object.owner() == Some(self.role());
        if self.is_superuser() || untouched {
            return wanted;
        }
        if let Descriptor::Schema(schema) = object
            && schema.name.starts_with(TEMP_SCHEMA_PREFIX)
        {
            let temporary = self.on_database(Privileges::TEMPORARY);
            return if temporary { wanted } else { wanted & Privileges::USAGE };
        }
        let held = match (object.acl(), object.privilege_kind(), object.owner()) {
            (Some(acl), ..) => acl.held(self, wanted),
            (None, Some(kind), Some(owner)) => kind.default_acl(owner).held(self, wanted),
            _ => Privileges::NONE,
        };
        if held == wanted { held } else { held | (self.predefined(object) & wanted) }
    }

    /// Which of `wanted` the role may pass on.
    pub fn grantable_on(&self, object: &Descriptor, wanted: Privileges) -> Privileges {
        match object.owner() {
            _ if self.is_superuser() => wanted,
            Some(owner) => object.effective_acl().grantable(self, owner, wanted),
            None => Privileges::NONE,
        }
    }

    /// Whether policies stand between the role and a table's rows.
    pub fn is_filtered(&self, table: &TableDescriptor) -> bool {
        let rows = &table.access.rows;
        rows.enabled
            && !self.is_superuser()
            && self.descriptor().is_none_or(|role| !role.bypass_rls)
            && (rows.forced || !self.has_role(table.owner))
    }

    /// What owners and predefined roles may do whatever the list says.
    fn predefined(&self, object: &Descriptor) -> Privileges {
        let (reads, writes) =
            (self.has_role(PredefinedRole::READ_ALL_DATA), self.has_role(PredefinedRole::WRITE_ALL_DATA));
        let none = Privileges::NONE;
        match object.privilege_kind() {
            Some(ObjectKind::Schema) if reads || writes => Privileges::USAGE,
            Some(ObjectKind::Table | ObjectKind::Sequence) => {
                let written = Privileges::INSERT | Privileges::UPDATE | Privileges::DELETE;
                let maintains = self.owns(object) || self.has_role(PredefinedRole::MAINTAIN);
                (if maintains { Privileges::MAINTAIN } else { none })
                    | (if reads { Privileges::SELECT } else { none })
                    | (if writes { written } else { none })
            }
            _ => none,
        }
    }

    /// Which of `wanted` the role has on a single column, whatever it has on the relation.
    pub fn on_column(&self, relation: &Descriptor, column: u16, wanted: Privileges) -> Privileges {
        let columns = relation.relation_access().map_or(&[][..], |access| &access.columns);
        let acl = columns.iter().find(|(number, _)| *number == column);
        acl.map_or(Privileges::NONE, |(_, acl)| acl.held(self, wanted))
    }

    /// Which of `wanted` the role may pass on for a single column.
    pub fn grantable_on_column(&self, relation: &Descriptor, column: u16, wanted: Privileges) -> Privileges {
        let columns = relation.relation_access().map_or(&[][..], |access| &access.columns);
        let acl = columns.iter().find(|(number, _)| *number == column);
        match (acl, relation.owner()) {
            (Some((_, acl)), Some(owner)) => acl.grantable(self, owner, wanted),
            _ => Privileges::NONE,
        }
    }

    /// Whether the role has a privilege on the present database.
    pub fn on_database(&self, wanted: Privileges) -> bool {
        let database = self.catalog().database().cloned().map(Descriptor::Database);
        self.is_superuser() || database.is_none_or(|database| self.on(&database, wanted) == wanted)
    }

    /// Whether the role has one of these privileges on an object; on what is not there, which is another error.
    pub fn may_use(&self, object: Oid, any: Privileges) -> bool {
        self.catalog().get(object).is_none_or(|object| !self.on(object, any).is_empty())
    }

    /// 42501 unless the role has a privilege on a schema, which exists.
    pub fn check_schema(&self, name: &str, wanted: Privileges) -> SqlResult<()> {
        let Some(schema) = self.catalog().schema(name).cloned().map(Descriptor::Schema) else { return Ok(()) };
        if self.on(&schema, wanted) == wanted { Ok(()) } else { Err(denied("schema", name)) }
    }

    /// 42501 unless the role may act as an object's owner.
    pub fn check_owns(&self, object: &Descriptor) -> SqlResult<()> {
        if self.owns(object) { Ok(()) } else { Err(must_own(object.word(), object.name())) }
    }

    /// 42501 unless the role has a privilege on an object as a whole.
    pub fn check(&self, object: &Descriptor, wanted: Privileges) -> SqlResult<()> {
        if self.on(object, wanted) == wanted { Ok(()) } else { Err(denied(object.word(), object.name())) }
    }
}

/// 42501 for somebody without a privilege.
pub fn denied(kind: &str, name: &str) -> SqlError {
    SqlError::new(SqlState::InsufficientPrivilege, format!("permission denied for {kind} {name}"))
}

/// 42501 for somebody who does not own an object.
pub fn must_own(kind: &str, name: &str) -> SqlError {
    SqlError::new(SqlState::InsufficientPrivilege, format!("must be owner of {kind} {name}"))
}
