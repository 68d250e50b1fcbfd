//! Kinds of objects that privileges are granted on.

use types::Oid;

use super::{Acl, AclItem, PUBLIC, Privileges};

/// What a privilege can be on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ObjectKind {
    /// A column of a table or view.
    Column,
    /// A table, or anything that reads like one.
    Table,
    /// A sequence.
    Sequence,
    /// A database.
    Database,
    /// A function or procedure.
    Function,
    /// A language that functions are written in.
    Language,
    /// A large object.
    LargeObject,
    /// A schema.
    Schema,
    /// A configuration parameter.
    Parameter,
    /// A tablespace.
    Tablespace,
    /// A foreign-data wrapper.
    ForeignDataWrapper,
    /// A foreign server.
    ForeignServer,
    /// A type.
    Type,
}

impl ObjectKind {
    /// Every privilege that there is on such an object.
    pub fn known(self) -> Privileges {
        if self == Self::Table { self.all() | Privileges::MAINTAIN } else { self.all() }
    }

    /// What ALL stands for. A GRANT that was written for PostgreSQL 15 must not give more than it did there.
    pub fn all_for(self, grants: bool, version: types::PgVersion) -> Privileges {
        if grants && version == types::PgVersion::V15 { self.all() } else { self.known() }
    }

    /// The privileges that an owner's entry lists. MAINTAIN is not among them: an owner always has it.
    pub const fn all(self) -> Privileges {
        use Privileges as P;
        match self {
            Self::Column => P::INSERT.with(P::SELECT).with(P::UPDATE).with(P::REFERENCES),
            Self::Table => {
                let written = P::INSERT.with(P::UPDATE).with(P::DELETE).with(P::TRUNCATE);
                written.with(P::SELECT).with(P::REFERENCES).with(P::TRIGGER)
            }
            Self::Sequence => P::USAGE.with(P::SELECT).with(P::UPDATE),
            Self::Database => P::CREATE.with(P::TEMPORARY).with(P::CONNECT),
            Self::Function => P::EXECUTE,
            Self::Language | Self::ForeignDataWrapper | Self::ForeignServer | Self::Type => P::USAGE,
            Self::LargeObject => P::SELECT.with(P::UPDATE),
            Self::Schema => P::USAGE.with(P::CREATE),
            Self::Parameter => P::SET.with(P::ALTER_SYSTEM),
            Self::Tablespace => P::CREATE,
        }
    }

    /// What everybody may do unless it was revoked.
    const fn public(self) -> Privileges {
        match self {
            Self::Database => Privileges::TEMPORARY.with(Privileges::CONNECT),
            Self::Function => Privileges::EXECUTE,
            Self::Language | Self::Type => Privileges::USAGE,
            _ => Privileges::NONE,
        }
    }

    /// The list that an object without one has: everything for its owner, and what everybody may do.
    pub fn default_acl(self, owner: Oid) -> Acl {
        let of_owner = if self == Self::Column { Privileges::NONE } else { self.all() };
        let item = |grantee, granted| AclItem { grantee, grantor: owner, granted, grantable: Privileges::NONE };
        let items = [item(PUBLIC, self.public()), item(owner, of_owner)];
        Acl::from_iter(items.into_iter().filter(|item| !item.granted.is_empty()))
    }

    /// The kind with this letter, as `acldefault` takes it.
    pub fn of_letter(letter: u8) -> Option<Self> {
        Some(match letter {
            b'c' => Self::Column,
            b'r' => Self::Table,
            b's' => Self::Sequence,
            b'd' => Self::Database,
            b'f' => Self::Function,
            b'l' => Self::Language,
            b'L' => Self::LargeObject,
            b'n' => Self::Schema,
            b'p' => Self::Parameter,
            b't' => Self::Tablespace,
            b'F' => Self::ForeignDataWrapper,
            b'S' => Self::ForeignServer,
            b'T' => Self::Type,
            _ => return None,
        })
    }

    /// As messages name it.
    pub fn word(self) -> &'static str {
        match self {
            Self::Column => "column",
            Self::Table => "table",
            Self::Sequence => "sequence",
            Self::Database => "database",
            Self::Function => "function",
            Self::Language => "language",
            Self::LargeObject => "large object",
            Self::Schema => "schema",
            Self::Parameter => "parameter",
            Self::Tablespace => "tablespace",
            Self::ForeignDataWrapper => "foreign-data wrapper",
            Self::ForeignServer => "foreign server",
            Self::Type => "type",
        }
    }
}
