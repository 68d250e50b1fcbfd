//! The built-in collations.

use crate::Oid;

/// Collations by OID, all in `pg_catalog`.
pub const COLLATIONS: [(u32, &str); 5] =
    [(100, "default"), (950, "C"), (951, "POSIX"), (12340, "ucs_basic"), (12341, "C.utf8")];

/// The OID of a collation that is there.
pub fn collation_named(name: &str) -> Oid {
    COLLATIONS.iter().find(|(_, known)| *known == name).map_or(Oid::INVALID, |(oid, _)| Oid(*oid))
}
