//! ALTER … SET SCHEMA: moves relations of every kind.

use std::sync::Arc;

use catalog::{Descriptor, SequenceDescriptor, TableDescriptor, ViewDescriptor, temporary::TEMP_SCHEMA_PREFIX};
use plan::{QualifiedName, RelationKind};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{Changes, errors, lookup::Found};

impl Changes<'_> {
    pub(crate) async fn set_schema(
        &mut self,
        kind: RelationKind,
        name: &QualifiedName,
        if_exists: bool,
        target: &str,
    ) -> SqlResult<()> {
        let Some(found) = self.draft.find_relation(name) else {
            if !if_exists {
                return Err(self.draft.undefined_relation(name));
            }
            self.notice(format!("relation \"{}\" does not exist, skipping", name.name));
            return Ok(());
        };
        if let Found::Index(..) = found {
            let message = format!("cannot change schema of index \"{}\"", name.name);
            return Err(
                SqlError::new(SqlState::WrongObjectType, message).with_hint("Change the schema of the table instead.")
            );
        }
        // ALTER TABLE moves every kind of relation.
        if kind != RelationKind::Table && kind != found.kind() {
            return Err(errors::wrong_kind(kind, &name.name));
        }
        if let Found::Sequence(sequence) = &found
            && let Some((table, _)) = sequence.owned_by
        {
            let table = self.draft.table(table)?;
            let detail = format!("Sequence \"{}\" is linked to table \"{}\".", sequence.name, table.name);
            let message = "cannot move an owned sequence into another schema";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message).with_detail(detail));
        }
        let Some(target) = self.draft.new_home(name, target)? else { return Ok(()) };
        match found {
            Found::Table(table) => {
                self.lock_table(&table).await?;
                self.move_table(&table, target)
            }
            Found::View(view) => {
                self.draft.check_names_noted(view.oid)?;
                let moved = ViewDescriptor { schema: target, ..ViewDescriptor::clone(&view) };
                self.put(Descriptor::View(Arc::new(moved)))
            }
            Found::Sequence(sequence) => {
                let moved = SequenceDescriptor { schema: target, ..SequenceDescriptor::clone(&sequence) };
                self.put(Descriptor::Sequence(Arc::new(moved)))
            }
            Found::Index(..) => Ok(()),
        }
    }

    /// Its sequences go with it.
    fn move_table(&mut self, table: &Arc<TableDescriptor>, target: Oid) -> SqlResult<()> {
        self.draft.check_names_noted(table.oid)?;
        let mut table = TableDescriptor::clone(table);
        let owned: Vec<Arc<SequenceDescriptor>> = self
            .draft
            .sequences()
            .filter(|sequence| sequence.owned_by.is_some_and(|(owner, _)| owner == table.oid))
            .cloned()
            .collect();
        for sequence in owned {
            let moved = SequenceDescriptor { schema: target, ..SequenceDescriptor::clone(&sequence) };
            self.put(Descriptor::Sequence(Arc::new(moved)))?;
        }
        table.schema = target;
        self.put_table(table)
    }
}

impl Draft {
    /// The schema that a relation can move to; `None` if it is there already.
    fn new_home(&self, name: &QualifiedName, target: &str) -> SqlResult<Option<Oid>> {
        let temporary = |schema: &str| schema.starts_with(TEMP_SCHEMA_PREFIX) || schema == "pg_temp";
        if temporary(&name.schema) || temporary(target) {
            let message = "cannot move objects into or out of temporary schemas";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let schema = self.permanent_schema(target, &name.name)?.oid;
        if target == name.schema {
            return Ok(None);
        }
        if self.relation_exists(schema, &name.name) {
            let message = format!("relation \"{}\" already exists in schema \"{target}\"", name.name);
            return Err(SqlError::new(SqlState::DuplicateTable, message));
        }
        self.check_type_name(schema, &name.name)?;
        Ok(Some(schema))
    }
}
