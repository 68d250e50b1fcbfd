//! Estimates the sizes of indexes from what ANALYZE has found of their table's rows and columns.

use catalog::{Catalog, ColumnId, IndexDescriptor, TableDescriptor};
use types::Oid;

/// Of each entry besides its values: the numbers of table and index, and the version's timestamp.
const ENTRY_BYTES: u64 = 16;
/// Of a hidden row id, and of a value whose width ANALYZE has not noted.
const VALUE_BYTES: u64 = 8;

/// Bytes of all indexes of a relation; 0 for one that has none.
pub(super) fn indexes_size(catalog: &Catalog, relation: Oid) -> i64 {
    catalog.table(relation).map_or(0, |table| table.indexes.iter().map(|index| size(table, index)).sum())
}

/// Bytes of a relation that is an index; 0 for any other.
pub(super) fn index_size(catalog: &Catalog, relation: Oid) -> i64 {
    catalog.index(relation).map_or(0, |(table, index)| size(table, index))
}

/// The primary index takes no room of its own: the rows are stored under its keys.
fn size(table: &TableDescriptor, index: &IndexDescriptor) -> i64 {
    let (Some(statistics), Some(primary)) = (&table.statistics, table.indexes.first()) else { return 0 };
    if index.id == primary.id || !index.is_stored() || table.file().is_none() {
        return 0;
    }
    let width = |column: ColumnId| {
        let found = statistics.columns.iter().find(|found| found.column == column && found.width > 0);
        found.map_or(VALUE_BYTES, |found| found.width.into())
    };
    let keys = index.columns.iter().chain(&primary.columns).map(|key| key.column);
    let values: u64 = keys.chain(index.include.iter().copied()).map(width).sum();
    let row_id = if table.has_hidden_row_id() { VALUE_BYTES } else { 0 };
    let rows =
        statistics.indexes.iter().find(|found| found.index == index.oid).map_or(statistics.rows, |found| found.rows);
    i64::try_from(rows.saturating_mul(ENTRY_BYTES + values + row_id)).unwrap_or(i64::MAX)
}
