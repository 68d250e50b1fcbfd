//! Operators, casts and collations of the catalog.

use catalog::{CastDescriptor, CollationDescriptor, IndexMethod, OperatorClassDescriptor, OperatorDescriptor};

use crate::{QualifiedName, RoleName};

/// What becomes of operators, casts and collations.
#[derive(Clone, Debug)]
pub enum OperatorChange {
    /// CREATE OPERATOR.
    Create {
        /// Its schema and symbol.
        name: QualifiedName,
        /// The operator, without OID and owner.
        operator: OperatorDescriptor,
        /// The types of its operands as the statement names them, domains too.
        types: Vec<types::Oid>,
    },
    /// CREATE CAST, with the schema that it goes with.
    CreateCast(String, CastDescriptor),
    /// CREATE COLLATION.
    CreateCollation {
        /// Its schema and name.
        name: QualifiedName,
        /// The collation, without OID and owner.
        collation: CollationDescriptor,
        /// IF NOT EXISTS.
        if_not_exists: bool,
    },
    /// DROP COLLATION.
    DropCollations {
        /// What is there: the schema and OID of each.
        found: Vec<(types::Oid, types::Oid)>,
        /// What is not.
        missing: Vec<(sql_error::SqlState, String)>,
        /// IF EXISTS.
        if_exists: bool,
        /// CASCADE.
        cascade: bool,
    },
    /// DROP OPERATOR and DROP CAST.
    Drop {
        /// What is there: the schema and OID of each.
        found: Vec<(types::Oid, types::Oid)>,
        /// What is not.
        missing: Vec<(sql_error::SqlState, String)>,
        /// IF EXISTS.
        if_exists: bool,
        /// CASCADE.
        cascade: bool,
        /// They are casts.
        casts: bool,
    },
    /// CREATE OPERATOR CLASS.
    CreateClass {
        /// Its schema and name.
        name: QualifiedName,
        /// The class, without OID and owner; without a family it has one of its name.
        class: OperatorClassDescriptor,
    },
    /// CREATE OPERATOR FAMILY.
    CreateFamily {
        /// Its schema and name.
        name: QualifiedName,
        /// The access method that it is for.
        method: IndexMethod,
    },
    /// ALTER OPERATOR FAMILY … ADD.
    AddToFamily {
        /// Schema and OID of the family.
        family: (types::Oid, types::Oid),
        /// Numbers and OIDs of operators.
        operators: Vec<(i16, types::Oid)>,
        /// Numbers and OIDs of functions.
        functions: Vec<(i16, types::Oid)>,
    },
    /// DROP OPERATOR CLASS and DROP OPERATOR FAMILY.
    DropClasses {
        /// What is there: the schema and OID of each.
        found: Vec<(types::Oid, types::Oid)>,
        /// What is not.
        missing: Vec<(sql_error::SqlState, String)>,
        /// IF EXISTS.
        if_exists: bool,
        /// CASCADE.
        cascade: bool,
        /// They are families.
        families: bool,
    },
    /// ALTER OPERATOR, ALTER OPERATOR CLASS and ALTER OPERATOR FAMILY.
    Place {
        /// What it is.
        kind: OperatorKind,
        /// Its schema.
        schema: types::Oid,
        /// Its OID.
        oid: types::Oid,
        /// What changes.
        place: OperatorPlace,
    },
}

/// What an ALTER is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperatorKind {
    /// An operator.
    Operator,
    /// An operator class.
    Class,
    /// An operator family.
    Family,
    /// A collation.
    Collation,
    /// A cast, which has neither a name nor an owner.
    Cast,
}

/// What operators, their classes and families can be given.
#[derive(Clone, Debug)]
pub enum OperatorPlace {
    /// `SET (…)` of an operator. It adds to what is set.
    Options { commutator: Option<types::Oid>, negator: Option<types::Oid>, can_merge: bool, can_hash: bool },
    /// SET SCHEMA.
    Schema(String),
    /// RENAME TO.
    Rename(String),
    /// OWNER TO.
    Owner(RoleName),
}
