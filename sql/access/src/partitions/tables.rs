//! Tables with all that are below them.

use std::sync::Arc;

use catalog::{Catalog, TableDescriptor};

/// The highest table above a partition; any other table itself.
pub fn root_of(table: &Arc<TableDescriptor>, catalog: &Catalog) -> Arc<TableDescriptor> {
    let mut root = table;
    while let Some(parent) = root.family.parents.first().filter(|_| root.family.is_partition())
        && let Some(parent) = catalog.table(*parent)
    {
        root = parent;
    }
    Arc::clone(root)
}

/// Some tables and, behind them, their children and what inherits from these.
pub fn with_children(tables: &[Arc<TableDescriptor>], catalog: &Catalog) -> Vec<Arc<TableDescriptor>> {
    let mut all = tables.to_vec();
    let mut next = 0;
    while let Some(table) = all.get(next).cloned() {
        next += 1;
        for child in table.family.children.iter().filter_map(|child| catalog.table(*child)) {
            if all.iter().all(|known| known.oid != child.oid) {
                all.push(Arc::clone(child));
            }
        }
    }
    all
}
