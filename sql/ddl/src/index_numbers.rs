//! The numbers under which indexes store their entries.
//!
//! # Invariant
//! No number is given out twice for a table. A transaction that is rolled back may leave loaded entries behind, and a note that
//! has them deleted later: another index with the same number would hold the first and lose its own to the second. So the number
//! is an OID, from the cluster's counter, which no rollback takes back.

use catalog::{IndexId, TableDescriptor};
use catalog_store::Store;
use proto::ClusterVersion;
use sql_error::SqlResult;
use types::Oid;

/// A new OID for an index of a table, or for its rebuilt entries, and the same as their number.
pub(crate) async fn allocate(store: &Store, table: &mut TableDescriptor) -> SqlResult<(Oid, IndexId)> {
    let lowest = table.indexes.iter().map(|index| index.id.0 + 1).fold(table.next_index, u32::max);
    let mut number = store.new_object_id().await?;
    // Another node has a later block of ids, or the table was restored from a cluster with a higher counter.
    if number < lowest {
        number = store.new_object_id_from(lowest).await?;
    }
    // An older binary counts on from this field, and must stay below the OIDs.
    if store.client().cluster_version() >= ClusterVersion::INDEX_CHECKS {
        table.next_index = number + 1;
    }
    Ok((Oid(number), IndexId(number)))
}
