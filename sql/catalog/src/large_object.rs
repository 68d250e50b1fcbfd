//! Large objects: where their pages and owners are stored.
//!
//! Two tables of the system hold those of all databases. Each row begins with its database, so that the catalog shows
//! `pg_largeobject` and `pg_largeobject_metadata` as a part of them. The functions on them are carried out by the session.

use std::sync::{Arc, LazyLock};

use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid, SqlType};

use crate::{
    ColumnId, IndexColumn, TableDescriptor, ViewDescriptor,
    rights::{Acl, show_item},
};

/// Bytes of a page, as in PostgreSQL. Pages may be shorter or missing; what they lack reads as zeros.
pub const PAGE_BYTES: usize = 2048;

/// No large object is longer.
pub const BYTES_MAX: i64 = i32::MAX as i64 * PAGE_BYTES as i64;

/// `pg_largeobject`: database, object, page and its data.
pub static PAGES: LazyLock<Arc<TableDescriptor>> = LazyLock::new(|| {
    let columns = [("database", Oid::OID), ("loid", Oid::OID), ("pageno", Oid::INT4), ("data", Oid::BYTEA)];
    table((Oid(2613), 11), "pg_largeobject", &columns, 3)
});

/// `pg_largeobject_metadata`: database, object, owner and privileges.
pub static OBJECTS: LazyLock<Arc<TableDescriptor>> = LazyLock::new(|| {
    let columns = [("database", Oid::OID), ("oid", Oid::OID), ("lomowner", Oid::OID), ("lomacl", Oid::BYTEA)];
    table((Oid(2995), 12), "pg_largeobject_metadata", &columns, 2)
});

/// A table whose first columns are its key. Storage ids below 100 are the system's, and a part of the disk format.
fn table((oid, storage_id): (Oid, u32), name: &str, columns: &[(&str, Oid)], key: u16) -> Arc<TableDescriptor> {
    let columns = columns.iter().map(|(name, oid)| ((*name).to_owned(), SqlType::new(*oid)));
    let view = ViewDescriptor::of_text(oid, Oid(10), String::new(), crate::QueryNames::default());
    let view = ViewDescriptor { name: name.to_owned(), schema: Oid(11), columns: columns.collect(), ..view };
    let mut table = TableDescriptor { storage_id, ..view.as_table() };
    table.indexes[0].columns = (1..=key).map(|column| IndexColumn::new(ColumnId(column), false, false)).collect();
    Arc::new(table)
}

/// A list of privileges as it is stored.
pub fn store_acl(acl: Option<&Acl>) -> SqlResult<Datum> {
    let Some(acl) = acl else { return Ok(Datum::Null) };
    let text = serde_json::to_vec(acl).map_err(|error| SqlError::internal(error.to_string()))?;
    Ok(Datum::Bytes(text.into()))
}

/// The same read again.
pub fn read_acl(stored: &Datum) -> SqlResult<Option<Acl>> {
    let Datum::Bytes(text) = stored else { return Ok(None) };
    let damaged = |_| SqlError::new(SqlState::DataCorrupted, "the privileges of a large object are damaged");
    serde_json::from_slice(text).map(Some).map_err(damaged)
}

/// A stored list as a value of type aclitem[].
pub fn shown_acl(stored: &Datum, catalog: &crate::Catalog) -> SqlResult<Datum> {
    let Some(acl) = read_acl(stored)? else { return Ok(Datum::Null) };
    let values: Vec<Datum> = acl.items().iter().map(|item| Datum::text(show_item(item, catalog))).collect();
    let dims = if values.is_empty() { Vec::new() } else { vec![(values.len() as i32, 1)] };
    Ok(Datum::Array(Arc::new(ArrayValue { element: Oid::ACLITEM, dims, values })))
}

/// Name, OID, arguments and result of each function on large objects.
pub(crate) const FUNCTIONS: [(&str, u32, &[Oid], Oid); 23] = [
    ("has_largeobject_privilege", 6348, &[Oid::NAME, Oid::OID, Oid::TEXT], Oid::BOOL),
    ("has_largeobject_privilege", 6349, &[Oid::OID, Oid::TEXT], Oid::BOOL),
    ("has_largeobject_privilege", 6350, &[Oid::OID, Oid::OID, Oid::TEXT], Oid::BOOL),
    ("lo_close", 953, &[Oid::INT4], Oid::INT4),
    ("lo_creat", 957, &[Oid::INT4], Oid::OID),
    ("lo_create", 715, &[Oid::OID], Oid::OID),
    ("lo_from_bytea", 3457, &[Oid::OID, Oid::BYTEA], Oid::OID),
    ("lo_get", 3458, &[Oid::OID], Oid::BYTEA),
    ("lo_get", 3459, &[Oid::OID, Oid::INT8, Oid::INT4], Oid::BYTEA),
    ("lo_lseek", 956, &[Oid::INT4, Oid::INT4, Oid::INT4], Oid::INT4),
    ("lo_lseek64", 3170, &[Oid::INT4, Oid::INT8, Oid::INT4], Oid::INT8),
    ("lo_open", 952, &[Oid::OID, Oid::INT4], Oid::INT4),
    ("lo_put", 3460, &[Oid::OID, Oid::INT8, Oid::BYTEA], Oid::VOID),
    ("lo_tell", 958, &[Oid::INT4], Oid::INT4),
    ("lo_tell64", 3171, &[Oid::INT4], Oid::INT8),
    ("lo_truncate", 1004, &[Oid::INT4, Oid::INT4], Oid::INT4),
    ("lo_truncate64", 3172, &[Oid::INT4, Oid::INT8], Oid::INT4),
    ("lo_unlink", 964, &[Oid::OID], Oid::INT4),
    ("loread", 954, &[Oid::INT4, Oid::INT4], Oid::BYTEA),
    ("lowrite", 955, &[Oid::INT4, Oid::BYTEA], Oid::INT4),
    ("lo_import", 764, &[Oid::TEXT], Oid::OID),
    ("lo_import", 767, &[Oid::TEXT, Oid::OID], Oid::OID),
    ("lo_export", 765, &[Oid::OID, Oid::TEXT], Oid::INT4),
];
