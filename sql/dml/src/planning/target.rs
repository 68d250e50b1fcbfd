//! The table that a statement names, with the partitions or children behind it.
//!
//! Expressions of the statement are over the named table's columns. A row is kept as the table that holds it has them, which is
//! known by its [`Holder`].

use std::{
    borrow::Cow,
    sync::{Arc, OnceLock},
};

use access::partitions;
use catalog::{Catalog, TableDescriptor};
use functions::EvalContext;
use plan::{Member, Members};
use sql_error::SqlResult;
use types::{Datum, Oid};

use super::Table;

/// A position among the tables behind the named one; `None` for that one itself.
pub(crate) type Holder = Option<usize>;

#[derive(Debug)]
pub(crate) struct Target {
    pub(crate) named: Arc<Table>,
    pub(crate) members: Option<Arc<Members>>,
    /// Each is bound when its first row comes.
    bound: Vec<OnceLock<Arc<Table>>>,
    /// Of all these tables.
    pub(crate) oids: Arc<[Oid]>,
}

impl Target {
    pub(crate) fn new(
        table: &Arc<TableDescriptor>,
        members: Option<&Arc<Members>>,
        catalog: &Catalog,
        eval: &EvalContext,
    ) -> SqlResult<Self> {
        let behind = || members.into_iter().flat_map(|members| &members.tables);
        Ok(Self {
            named: Arc::new(Table::new(table, false, catalog, eval)?),
            members: members.cloned(),
            bound: behind().map(|_| OnceLock::new()).collect(),
            oids: behind().map(|member| member.table.oid).chain([table.oid]).collect(),
        })
    }

    pub(crate) fn bind(&self, holder: Holder, catalog: &Catalog, eval: &EvalContext) -> SqlResult<&Arc<Table>> {
        let (Some(at), Some(member)) = (holder, self.member(holder)) else { return Ok(&self.named) };
        if let Some(known) = self.bound[at].get() {
            return Ok(known);
        }
        let table = Table::new(&member.table, true, catalog, eval)?;
        Ok(self.bound[at].get_or_init(|| Arc::new(table)))
    }

    /// The table of a row that has entered the pipeline.
    pub(crate) fn table(&self, holder: Holder) -> &Arc<Table> {
        holder.map_or(&self.named, |at| self.bound[at].get().expect("a table is bound before its first row"))
    }

    /// The tables that may have users' code. Without routines in the catalog, none has to be bound to know that.
    pub(crate) fn tables_with_code(&self, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Vec<&Arc<Table>>> {
        let holders = (0..self.bound.len()).map(Some).chain([None]).filter(|_| catalog.has_routines());
        holders.map(|holder| self.bind(holder, catalog, eval)).collect()
    }

    pub(crate) fn member(&self, holder: Holder) -> Option<&Member> {
        Some(&self.members.as_ref()?.tables[holder?])
    }

    /// The members, if new rows are divided among them.
    pub(crate) fn partitions(&self) -> Option<&Members> {
        self.members.as_deref().filter(|members| members.are_partitions())
    }

    /// The table that has the row with this key.
    pub(crate) fn holder_of(&self, key: &[u8]) -> SqlResult<Holder> {
        self.members.as_ref().map(|members| partitions::owner(members, key)).transpose()
    }

    /// Where a column of the named table is in another one.
    pub(crate) fn own_column(&self, holder: Holder, column: usize) -> usize {
        self.member(holder).map_or(column, |member| member.places[column])
    }

    /// The same for several. Positions behind the table's columns are left out.
    pub(crate) fn own_columns(&self, holder: Holder, columns: &[usize]) -> Vec<usize> {
        let stored = columns.iter().filter(|column| **column < self.named.width());
        stored.map(|column| self.own_column(holder, *column)).collect()
    }

    /// A row of the named table as one of another. What the former does not have is NULL.
    pub(crate) fn own_row(&self, holder: Holder, row: Vec<Datum>) -> Vec<Datum> {
        match self.member(holder) {
            Some(member) => partitions::to_member(member, row),
            None => row,
        }
    }

    /// A row of some table as one of the named table.
    pub(crate) fn named_row<'r>(&self, holder: Holder, row: &'r [Datum]) -> Cow<'r, [Datum]> {
        match self.member(holder).filter(|member| !member.is_aligned()) {
            Some(member) => partitions::from_member(member, row).into(),
            None => row.into(),
        }
    }

    /// Whether a change of these columns can take a row to another partition, or out of the named table.
    pub(crate) fn is_partitioned_by(&self, columns: &[usize]) -> bool {
        let Some(members) = &self.members else { return false };
        let guarded = members.guards.iter().flat_map(|guard| &guard.keys);
        let mut keys = members.levels.iter().flat_map(|level| &level.keys).chain(guarded);
        keys.any(|key| plan::visit::columns_of(key).iter().any(|column| columns.contains(column)))
    }

    pub(crate) fn descriptors(&self) -> impl Iterator<Item = &Arc<TableDescriptor>> {
        let members = self.members.iter().flat_map(|members| &members.tables);
        members.map(|member| &member.table).chain([self.named.descriptor()])
    }

    /// Whether a change of these columns can change an entry of the unique indexes for which `counts` is true.
    pub(crate) fn is_indexed_by(&self, columns: &[usize], counts: fn(&catalog::IndexDescriptor) -> bool) -> bool {
        let is_assigned = |name: &str| columns.iter().any(|at| self.named.descriptor().columns[*at].name == name);
        self.descriptors().any(|table| {
            let keys = table.indexes.iter().filter(|index| counts(index)).flat_map(|index| &index.columns);
            keys.filter_map(|key| table.column(key.column))
                .any(|column| column.generated.is_some() || is_assigned(&column.name))
        })
    }
}
