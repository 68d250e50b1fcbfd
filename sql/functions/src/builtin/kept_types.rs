//! Casts from the types that only PostgreSQL's own catalogs hold.

use types::Oid;

use super::Cast;

/// Casts from them: OID, source, target and `castmethod`. All are implicit and have no function.
const CASTS: [(u32, u32, Oid, char); 7] = [
    (10_145, 194, Oid::TEXT, 'b'),
    (10_146, 3361, Oid::BYTEA, 'b'),
    (10_147, 3361, Oid::TEXT, 'i'),
    (10_148, 3402, Oid::BYTEA, 'b'),
    (10_149, 3402, Oid::TEXT, 'i'),
    (10_150, 5017, Oid::BYTEA, 'b'),
    (10_151, 5017, Oid::TEXT, 'i'),
];

/// Their casts as `pg_cast` lists them.
pub fn kept_casts() -> impl Iterator<Item = Cast> {
    CASTS.iter().map(|(oid, source, target, method)| Cast {
        oid: Oid(*oid),
        source: Oid(*source),
        target: *target,
        function: Oid::INVALID,
        context: 'i',
        method: *method,
    })
}
