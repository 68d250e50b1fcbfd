//! Operators, their classes and families, casts and extensions that the catalog defines. All are parts of a schema.

use serde::{Deserialize, Serialize};
use types::Oid;

use crate::IndexMethod;

/// CREATE OPERATOR.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OperatorDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its symbol.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// Type of the left operand; invalid for a prefix operator.
    pub left: Oid,
    /// Type of the right operand.
    pub right: Oid,
    /// Type of the result.
    pub result: Oid,
    /// OID of the function behind it.
    pub function: Oid,
    /// COMMUTATOR: OID of the operator with the operands exchanged.
    pub commutator: Option<Oid>,
    /// NEGATOR.
    pub negator: Option<Oid>,
    /// MERGES.
    pub can_merge: bool,
    /// HASHES.
    pub can_hash: bool,
}

/// CREATE OPERATOR CLASS.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OperatorClassDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// The access method that it is for.
    pub method: IndexMethod,
    /// OID of its family.
    pub family: Oid,
    /// FOR TYPE.
    pub input: Oid,
    /// DEFAULT.
    pub default: bool,
    /// OPERATOR: number and OID of each.
    pub operators: Vec<(i16, Oid)>,
    /// FUNCTION: number and OID of each.
    pub functions: Vec<(i16, Oid)>,
}

/// An operator family: that of a class which names none.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OperatorFamilyDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// The access method that it is for.
    pub method: IndexMethod,
    /// ADD OPERATOR: number and OID of each that belongs to no class.
    #[serde(default)]
    pub operators: Vec<(i16, Oid)>,
    /// ADD FUNCTION: number and OID of each that belongs to no class.
    #[serde(default)]
    pub functions: Vec<(i16, Oid)>,
}

/// CREATE EXTENSION: what belongs to it is known by its name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExtensionDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
}

/// How a cast converts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CastMethod {
    /// WITH FUNCTION.
    Function(Oid),
    /// WITH INOUT: by way of text.
    Inout,
}

/// CREATE CAST.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CastDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// From which type.
    pub source: Oid,
    /// To which type.
    pub target: Oid,
    /// How it converts.
    pub method: CastMethod,
    /// `castcontext`: i, a or e.
    pub context: char,
}
