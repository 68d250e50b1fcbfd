//! Tables with all that are below them.

use std::{collections::HashSet, sync::Arc};

use catalog::{Catalog, TableDescriptor};
use types::Oid;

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

/// The tables that a statement names, each followed by those below it unless it says ONLY.
pub fn with_descendants(named: &[(Oid, bool)], catalog: &Catalog) -> Vec<Arc<TableDescriptor>> {
    let (mut known, mut all) = (HashSet::new(), Vec::new());
    for (table, only) in named.iter().filter_map(|(table, only)| Some((catalog.table(*table)?, *only))) {
        let own = std::slice::from_ref(table);
        let tables = if only { own.to_vec() } else { with_children(own, catalog) };
        all.extend(tables.into_iter().filter(|table| known.insert(table.oid)));
    }
    all
}

/// The tables that TRUNCATE of some tables cascades to, in PostgreSQL's order. Each comes with the table that its foreign key refers to.
pub fn referring_to(tables: &[Arc<TableDescriptor>], catalog: &Catalog) -> Vec<[Arc<TableDescriptor>; 2]> {
    let (mut known, mut found): (HashSet<Oid>, Vec<[Arc<TableDescriptor>; 2]>) =
        (tables.iter().map(|table| table.oid).collect(), Vec::new());
    let mut last = tables.to_vec();
    while !last.is_empty() {
        let start = found.len();
        for referred in &last {
            let above = |table: &&Arc<TableDescriptor>| {
                catalog.table(*table.family.parents.first().filter(|_| table.family.is_partition())?)
            };
            let children = std::iter::successors(Some(referred), above).flat_map(|table| &table.referenced_by);
            for child in children.filter_map(|child| catalog.table(*child)) {
                // Children by inheritance do not inherit the foreign key, so their rows stay.
                let own = std::slice::from_ref(child);
                let all = if child.family.is_partitioned() { with_children(own, catalog) } else { own.to_vec() };
                found.extend(
                    all.into_iter().filter(|table| known.insert(table.oid)).map(|table| [table, Arc::clone(referred)]),
                );
            }
        }
        found[start..].sort_by_key(|[table, _]| table.oid);
        last = found[start..].iter().map(|[table, _]| Arc::clone(table)).collect();
    }
    found
}
