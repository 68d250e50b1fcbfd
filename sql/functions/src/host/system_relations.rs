//! The part of [`Host`](super::Host) for system relations.

use types::Oid;

/// The virtual tables of the system catalog.
pub trait SystemRelations {
    /// OID of a virtual table of the system.
    fn system_relation(&self, schema: &str, name: &str) -> Option<Oid> {
        let _ = (schema, name);
        None
    }
    /// Schema and name of a virtual table of the system.
    fn system_relation_name(&self, oid: Oid) -> Option<(String, String)> {
        let _ = oid;
        None
    }
    /// Names of a virtual table's columns in order; none if there is no such table.
    fn system_columns(&self, schema: &str, name: &str) -> Vec<&'static str> {
        let _ = (schema, name);
        Vec::new()
    }
}
