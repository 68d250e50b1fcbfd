//! Which values of a row an error may show: those that the current user could have selected.
//!
//! Asked only when an error is built, never for a row that is written.

use std::sync::Arc;

use catalog::{
    ColumnId, Descriptor, TableDescriptor,
    rights::{Privileges, Rights},
};
use functions::EvalContext;

/// What the current user may read of a table's rows.
#[derive(Debug)]
pub enum Readable {
    /// Whole rows.
    Rows,
    /// These columns only; none where a policy may hide the row.
    Columns(Vec<ColumnId>),
}

impl Readable {
    /// A row is also read through the table's ancestors, so their grants and their policies count, too.
    pub fn of(table: &TableDescriptor, eval: &EvalContext) -> Self {
        // Without a session the system itself acts.
        let Some(host) = &eval.host else { return Self::Rows };
        let catalog = host.catalog();
        let rights = Rights::of(&catalog, &eval.user);
        let mut lineage = vec![Arc::new(table.clone())];
        let mut next = 0;
        while let Some(child) = lineage.get(next).cloned() {
            next += 1;
            for parent in child.family.parents.iter().filter_map(|parent| catalog.table(*parent)) {
                if lineage.iter().all(|known| known.oid != parent.oid) {
                    lineage.push(Arc::clone(parent));
                }
            }
        }
        if lineage.iter().any(|table| rights.is_filtered(table)) {
            return Self::Columns(Vec::new());
        }
        let is_granted = |name: &str| lineage.iter().any(|table| may_select(&rights, table, name));
        let granted = table.columns.iter().filter(|column| is_granted(&column.name));
        let granted: Vec<ColumnId> = granted.map(|column| column.id).collect();
        if granted.len() == table.columns.len() { Self::Rows } else { Self::Columns(granted) }
    }

    /// Whether a column may be shown. The key of an expression names none, and takes whole rows.
    pub fn has(&self, column: ColumnId) -> bool {
        match self {
            Self::Rows => true,
            Self::Columns(columns) => columns.contains(&column),
        }
    }
}

fn may_select(rights: &Rights<'_>, table: &Arc<TableDescriptor>, column: &str) -> bool {
    let Some(at) = table.position_by_name(column) else { return false };
    let object = Descriptor::Table(Arc::clone(table));
    !rights.on(&object, Privileges::SELECT).is_empty()
        || !rights.on_column(&object, table.columns[at].id.0, Privileges::SELECT).is_empty()
}
