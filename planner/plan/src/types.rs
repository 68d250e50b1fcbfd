//! Bound definitions and changes of user-defined types.

use catalog::RangeDefinition;
use types::SqlType;

/// CREATE TYPE and CREATE DOMAIN.
#[derive(Clone, Debug)]
pub enum TypeDefinition {
    /// Labels in order.
    Enum(Vec<String>),
    /// Names and types of attributes.
    Composite(Vec<(String, SqlType)>),
    /// A domain.
    Domain(DomainDefinition),
    /// Ranges of a type.
    Range {
        /// The type of the bounds.
        subtype: SqlType,
        /// The rest; the name of the multirange type is empty if none is given.
        definition: RangeDefinition,
    },
}

/// CREATE DOMAIN.
#[derive(Clone, Debug)]
pub struct DomainDefinition {
    /// The type of its values.
    pub base: SqlType,
    /// NOT NULL.
    pub not_null: bool,
    /// DEFAULT as SQL text, already checked to bind and convert to the type.
    pub default: Option<String>,
    /// COLLATE.
    pub collation: Option<String>,
    /// CHECK constraints: name, made up as PostgreSQL does when absent, and condition.
    pub checks: Vec<(Option<String>, String)>,
}

/// Where ADD VALUE puts a label; without one it goes to the end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Neighbour {
    /// BEFORE
    Before(String),
    /// AFTER
    After(String),
}

/// What becomes of a type.
#[derive(Clone, Debug)]
pub enum TypeChange {
    /// RENAME TO.
    Rename(String),
    /// SET SCHEMA.
    SetSchema(String),
    /// OWNER TO.
    OwnerTo(String),
    /// ADD VALUE.
    AddValue { label: String, place: Option<Neighbour>, if_not_exists: bool },
    /// RENAME VALUE.
    RenameValue { label: String, new_label: String },
    /// RENAME ATTRIBUTE; with CASCADE, of the type's tables too.
    RenameAttribute { name: String, new_name: String, cascade: bool },
    /// ADD, DROP and ALTER ATTRIBUTE, in order; with CASCADE, of the type's tables too.
    Attributes { changes: Vec<AttributeChange>, cascade: bool },
    /// SET DEFAULT (None: DROP DEFAULT).
    SetDefault(Option<String>),
    /// SET / DROP NOT NULL.
    SetNotNull(bool),
    /// ADD CHECK.
    AddCheck { name: Option<String>, expression: String, not_valid: bool },
    /// DROP CONSTRAINT.
    DropConstraint { name: String, if_exists: bool },
    /// RENAME CONSTRAINT.
    RenameConstraint { name: String, new_name: String },
    /// VALIDATE CONSTRAINT.
    ValidateConstraint(String),
}

/// One action of ALTER TYPE on a composite type.
#[derive(Clone, Debug)]
pub enum AttributeChange {
    /// ADD ATTRIBUTE.
    Add { name: String, sql_type: SqlType },
    /// DROP ATTRIBUTE.
    Drop { name: String, if_exists: bool },
    /// ALTER ATTRIBUTE … TYPE.
    SetType { name: String, sql_type: SqlType },
}
