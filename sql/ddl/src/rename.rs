//! ALTER … RENAME TO.

use std::sync::Arc;

use catalog::{Descriptor, SequenceDescriptor, TableDescriptor, ViewDescriptor};
use plan::{QualifiedName, RelationKind};
use sql_error::{SqlResult, SqlState};

use crate::{Changes, lookup::Found};

impl Changes<'_> {
    pub(crate) fn rename(
        &mut self,
        kind: RelationKind,
        name: &QualifiedName,
        new_name: &str,
        if_exists: bool,
    ) -> SqlResult<()> {
        // ALTER TABLE and ALTER INDEX rename every kind of relation.
        let kind = match (kind, self.draft.find_relation(name)) {
            (RelationKind::Table | RelationKind::Index, Some(found)) => found.kind(),
            (kind, _) => kind,
        };
        let Some(found) = self.find(kind, name, if_exists)? else { return Ok(()) };
        let schema = self.draft.schema(&name.schema)?.oid;
        if self.draft.relation_exists(schema, new_name) {
            return self.exists_already("relation", new_name, SqlState::DuplicateTable, false);
        }
        if matches!(found, Found::Table(_) | Found::View(_)) {
            self.draft.check_type_name(schema, new_name)?;
        }
        match found {
            Found::Table(table) => self.rename_table(&table, new_name),
            Found::View(view) => {
                self.draft.check_names_noted(view.oid)?;
                let renamed = ViewDescriptor { name: new_name.to_owned(), ..ViewDescriptor::clone(&view) };
                self.put(Descriptor::View(Arc::new(renamed)))
            }
            Found::Sequence(sequence) => {
                let renamed = SequenceDescriptor { name: new_name.to_owned(), ..SequenceDescriptor::clone(&sequence) };
                self.put(Descriptor::Sequence(Arc::new(renamed)))
            }
            Found::Index(table, id) => {
                let mut table = TableDescriptor::clone(&table);
                let constraint = table.index(id).and_then(|index| index.constraint);
                for index in table.indexes.iter_mut().filter(|index| index.id == id) {
                    new_name.clone_into(&mut index.name);
                }
                // A key constraint and its index have one name.
                for found in table.constraints.iter_mut().filter(|found| Some(found.oid) == constraint) {
                    new_name.clone_into(&mut found.name);
                }
                self.put_table(table)
            }
        }
    }

    fn rename_table(&mut self, table: &TableDescriptor, new_name: &str) -> SqlResult<()> {
        self.draft.check_names_noted(table.oid)?;
        let mut table = table.clone();
        self.keep_not_null_names(&mut table);
        self.put_table(TableDescriptor { name: new_name.to_owned(), ..table })
    }

    /// Stores the names of NOT NULL constraints, where a session sees them, before the names that they are derived from change.
    pub(crate) fn keep_not_null_names(&self, table: &mut TableDescriptor) {
        if !self.draft.eval.presents_18()
            || self.store.client().cluster_version() < proto::ClusterVersion::CONSTRAINT_OPTIONS
        {
            return;
        }
        let own = catalog::not_null::NotNull::all(&self.draft.catalog, table).filter(|found| found.parents == 0);
        for (id, name) in Vec::from_iter(own.map(|found| (found.column.id, found.name))) {
            table
                .columns
                .iter_mut()
                .filter(|it| it.id == id)
                .for_each(|it| it.tuning.not_null_name = Some(name.clone()));
        }
    }
}
