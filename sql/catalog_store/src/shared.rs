//! Which objects belong to the whole cluster and which to one database.

use catalog::Descriptor;
use types::Oid;

/// The database whose catalog has an object: the one that is given, or none for what all share.
pub fn home_of(object: &Descriptor, database: Oid) -> Oid {
    match object {
        Descriptor::Database(_) | Descriptor::Role(_) => Oid::INVALID,
        Descriptor::Schema(schema) if is_system_schema(schema.oid) => Oid::INVALID,
        Descriptor::Comment(comment) if is_shared_class(comment.class) => Oid::INVALID,
        _ => database,
    }
}

/// Whether objects of a catalog belong to all databases: databases, roles and tablespaces.
pub fn is_shared_class(class: Oid) -> bool {
    matches!(class.0, 1260 | 1262 | 1213)
}

/// Schemas that nobody may change.
pub fn is_system_schema(oid: Oid) -> bool {
    [crate::PG_CATALOG, crate::INFORMATION_SCHEMA, crate::SHARDDB_SCHEMA].contains(&oid)
}
