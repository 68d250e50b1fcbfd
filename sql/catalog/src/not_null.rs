//! NOT NULL as the named constraint that it is in PostgreSQL 18. Only a flag and a given name are stored; the rest is derived.

use crate::{Catalog, ColumnDescriptor, TableDescriptor, names};

pub struct NotNull<'t> {
    pub column: &'t ColumnDescriptor,
    pub name: String,
    /// Parents whose column is NOT NULL too.
    pub parents: u16,
}

impl<'t> NotNull<'t> {
    pub fn all(catalog: &'t Catalog, table: &'t TableDescriptor) -> impl Iterator<Item = Self> {
        table.columns.iter().filter(|column| column.not_null).map(move |column| {
            let parents = sources(catalog, table, column).count() as u16;
            let (mut holder, mut oldest) = (table, column);
            while oldest.tuning.not_null_name.is_none()
                && let Some(above) = sources(catalog, holder, oldest).next()
            {
                (holder, oldest) = above;
            }
            let is_taken = |name: &str| {
                holder.constraints.iter().any(|known| known.name == name)
                    || holder.columns.iter().any(|other| other.tuning.not_null_name.as_deref() == Some(name))
            };
            let name = oldest
                .tuning
                .not_null_name
                .clone()
                .unwrap_or_else(|| names::choose(&holder.name, Some(&column.name), "not_null", is_taken));
            Self { column, name, parents }
        })
    }

    /// `conislocal`
    pub fn is_local(&self) -> bool {
        self.parents == 0 || self.column.tuning.not_null_name.is_some()
    }
}

/// The parents from which a column inherits NOT NULL, each with its own column.
fn sources<'t>(
    catalog: &'t Catalog,
    table: &'t TableDescriptor,
    column: &'t ColumnDescriptor,
) -> impl Iterator<Item = (&'t TableDescriptor, &'t ColumnDescriptor)> {
    table.family.parents.iter().filter_map(move |parent| {
        let parent = catalog.table(*parent)?;
        let above = &parent.columns[parent.position_by_name(&column.name)?];
        above.not_null.then_some((&**parent, above))
    })
}
