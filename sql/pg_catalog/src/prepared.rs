//! `pg_prepared_xacts`: transactions that wait for COMMIT PREPARED or ROLLBACK PREPARED, wherever they were prepared.

use catalog::{Catalog, Descriptor};
use catalog_store::prepared_transactions;
use types::{Datum, Oid};

/// Its rows, in the order of its columns.
pub fn prepared_transactions(entries: Vec<prepared_transactions::Entry>, catalog: &Catalog) -> Vec<Vec<Datum>> {
    let name = |oid: Oid| catalog.get(oid).map_or(Datum::Null, |object: &Descriptor| Datum::text(object.name()));
    let row = |entry: prepared_transactions::Entry| {
        vec![
            Datum::Oid(entry.number as u32),
            Datum::text(entry.gid),
            Datum::TimestampTz(entry.prepared),
            name(entry.owner),
            name(entry.database),
        ]
    };
    entries.into_iter().map(row).collect()
}
