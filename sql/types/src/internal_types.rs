//! Types of what PostgreSQL keeps in its catalogs and nobody can write: expression trees and extended statistics.
//!
//! Here such things stand in the catalogs as text, so there are no values of these types. Clients that list types and casts find
//! them all the same.

use crate::Oid;

/// One of these types. All are of variable length, internal, and have no array type.
#[derive(Clone, Copy, Debug)]
pub struct KeptType {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: &'static str,
    /// `typinput`, `typoutput`, `typreceive` and `typsend`.
    pub conversions: [Oid; 4],
}

const fn kept(oid: u32, name: &'static str, [input, output, receive, send]: [u32; 4]) -> KeptType {
    KeptType { oid: Oid(oid), name, conversions: [Oid(input), Oid(output), Oid(receive), Oid(send)] }
}

/// All of them.
pub static KEPT_TYPES: [KeptType; 4] = [
    kept(194, "pg_node_tree", [195, 196, 197, 198]),
    kept(3361, "pg_ndistinct", [3355, 3356, 3357, 3358]),
    kept(3402, "pg_dependencies", [3404, 3405, 3406, 3407]),
    kept(5017, "pg_mcv_list", [5018, 5019, 5020, 5021]),
];

/// The name of such a type.
pub fn kept_type_name(oid: Oid) -> Option<&'static str> {
    KEPT_TYPES.iter().find(|known| known.oid == oid).map(|known| known.name)
}
