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
            Found::Sequence(sequence) => self.rename_sequence(&sequence, new_name),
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
        self.put_table(TableDescriptor { name: new_name.to_owned(), ..table.clone() })
    }

    /// Defaults name the sequence they take values from.
    fn rename_sequence(&mut self, sequence: &SequenceDescriptor, new_name: &str) -> SqlResult<()> {
        let renamed = SequenceDescriptor { name: new_name.to_owned(), ..sequence.clone() };
        let (before, after) = (self.draft.nextval_text(sequence), self.draft.nextval_text(&renamed));
        self.replace_defaults(&before, &after)?;
        self.put(Descriptor::Sequence(Arc::new(renamed)))
    }

    /// Gives columns with this default another one.
    pub(crate) fn replace_defaults(&mut self, before: &str, after: &str) -> SqlResult<()> {
        let users: Vec<Arc<TableDescriptor>> = self
            .draft
            .tables()
            .filter(|table| table.columns.iter().any(|column| column.default.as_deref() == Some(before)))
            .cloned()
            .collect();
        for table in users {
            let mut table = TableDescriptor::clone(&table);
            for column in table.columns.iter_mut().filter(|column| column.default.as_deref() == Some(before)) {
                column.default = Some(after.to_owned());
            }
            self.put_table(table)?;
        }
        Ok(())
    }
}
