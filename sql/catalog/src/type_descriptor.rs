//! What the catalog keeps of user-defined types: enums, domains and composite types.

use serde::{Deserialize, Serialize};
use types::{Oid, SqlType};

use crate::{ColumnId, rights::Acl};

/// A user-defined type. Types of the rows of tables and views have no descriptor of their own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TypeDescriptor {
    /// OID of the type; of a composite type, that of its relation in `pg_class`, from which the type's follows
    /// ([`Oid::row_type`]).
    pub oid: Oid,
    /// OID of its schema.
    pub schema: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// What it is.
    pub kind: TypeKind,
    /// Who may do what; `None` is its kind's default.
    #[serde(default)]
    pub acl: Option<Acl>,
}

/// What a user-defined type is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TypeKind {
    /// Labels in their order.
    Enum(Vec<EnumLabel>),
    /// A base type with constraints.
    Domain(Domain),
    /// Ranges of another type, which its OID tells.
    Range(RangeDefinition),
    /// A type of an extension, which its OID tells.
    Base,
    /// A row.
    Composite {
        /// Its attributes in order.
        attributes: Vec<Attribute>,
        /// The number of the next attribute; those of dropped ones are not used again.
        next: u16,
    },
}

/// What the catalog keeps of a range type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RangeDefinition {
    /// The name of its multirange type.
    pub multirange: String,
    /// SUBTYPE_DIFF: OID of the function, which tells indexes how far apart bounds are.
    pub subtype_diff: Option<Oid>,
    /// COLLATION.
    pub collation: Option<String>,
    /// SUBTYPE_OPCLASS, where it is not the subtype's default one.
    pub operator_class: Option<String>,
}

/// A label of an enum type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EnumLabel {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// What values of this label are stored as: greater than those of the labels before it, and never changed.
    pub position: i64,
    /// `enumsortorder`, which says nothing but the order.
    pub order: f32,
    /// It was added to the type by the open transaction, which so cannot use it yet. Nobody else ever sees that.
    #[serde(skip)]
    pub is_new: bool,
}

/// A domain.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Domain {
    /// The type of its values; if that was declared as a domain again, its constraints hold too.
    pub base: SqlType,
    /// NULL is refused.
    pub not_null: bool,
    /// The DEFAULT of columns that have none, as SQL text.
    pub default: Option<String>,
    /// COLLATE.
    #[serde(default)]
    pub collation: Option<String>,
    /// Its CHECK constraints.
    pub checks: Vec<DomainCheck>,
}

/// A CHECK constraint of a domain.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DomainCheck {
    /// Its OID.
    pub oid: Oid,
    /// Its name, unique within the domain.
    pub name: String,
    /// The condition as SQL text, in which VALUE is the value.
    pub expression: String,
    /// False after ADD CONSTRAINT … NOT VALID.
    pub validated: bool,
}

/// An attribute of a composite type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Attribute {
    /// `attnum`.
    pub id: ColumnId,
    /// Its name.
    pub name: String,
    /// Its type.
    pub sql_type: SqlType,
}

impl TypeDescriptor {
    /// OID of the type itself.
    pub fn type_oid(&self) -> Oid {
        match &self.kind {
            TypeKind::Composite { .. } => self.oid.row_type().unwrap_or_default(),
            TypeKind::Enum(_) | TypeKind::Domain(_) | TypeKind::Range(_) | TypeKind::Base => self.oid,
        }
    }

    /// How many attributes a composite type has ever had.
    pub fn attributes_ever(&self) -> usize {
        match &self.kind {
            TypeKind::Composite { next, .. } => usize::from(*next).saturating_sub(1),
            TypeKind::Enum(_) | TypeKind::Domain(_) | TypeKind::Range(_) | TypeKind::Base => 0,
        }
    }

    /// Labels of an enum; none for other types.
    pub fn labels(&self) -> &[EnumLabel] {
        match &self.kind {
            TypeKind::Enum(labels) => labels,
            TypeKind::Domain(_) | TypeKind::Range(_) | TypeKind::Base | TypeKind::Composite { .. } => &[],
        }
    }

    /// The domain, if it is one.
    pub fn domain(&self) -> Option<&Domain> {
        match &self.kind {
            TypeKind::Domain(domain) => Some(domain),
            TypeKind::Enum(_) | TypeKind::Range(_) | TypeKind::Base | TypeKind::Composite { .. } => None,
        }
    }

    /// What is known of a range type, if it is one.
    pub fn range(&self) -> Option<&RangeDefinition> {
        match &self.kind {
            TypeKind::Range(range) => Some(range),
            _ => None,
        }
    }

    /// Attributes of a composite type; none for other types.
    pub fn attributes(&self) -> &[Attribute] {
        match &self.kind {
            TypeKind::Composite { attributes, .. } => attributes,
            TypeKind::Enum(_) | TypeKind::Domain(_) | TypeKind::Range(_) | TypeKind::Base => &[],
        }
    }
}
