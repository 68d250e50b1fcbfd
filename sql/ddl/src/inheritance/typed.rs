//! ALTER TABLE … OF and NOT OF: tables whose columns are the attributes of a composite type.

use std::sync::Arc;

use catalog::{TableDescriptor, tuning::ColumnTuning};
use plan::{AlterTable, AttributeChange, ColumnDefinition};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{Changes, Draft};

impl Changes<'_> {
    pub(super) fn set_table_type(&mut self, table: &Arc<TableDescriptor>, of_type: Option<Oid>) -> SqlResult<()> {
        match of_type {
            Some(of_type) => self.draft.check_fits_type(table, of_type)?,
            None if table.family.of_type.is_none() => {
                let message = format!("\"{}\" is not a typed table", table.name);
                return Err(SqlError::new(SqlState::WrongObjectType, message));
            }
            None => {}
        }
        let mut changed = TableDescriptor::clone(table);
        changed.family.of_type = of_type;
        self.put_table(changed)
    }

    /// Tables of a type follow it.
    pub(crate) async fn change_typed_tables(&mut self, of_type: Oid, actions: &[AlterTable]) -> SqlResult<()> {
        let typed = self.draft.tables().filter(|table| table.family.of_type == Some(of_type));
        for oid in typed.map(|table| table.oid).collect::<Vec<_>>() {
            let table = self.draft.table(oid)?;
            self.lock_table(&table).await?;
            // Of its own accord such a table does not change.
            self.note_type(oid, None)?;
            for action in actions {
                self.alter_family(oid, action, false).await?;
            }
            self.note_type(oid, Some(of_type))?;
        }
        Ok(())
    }

    fn note_type(&mut self, table: Oid, of_type: Option<Oid>) -> SqlResult<()> {
        let mut table = TableDescriptor::clone(self.draft.table(table)?.as_ref());
        table.family.of_type = of_type;
        self.put_table(table)
    }
}

impl Draft {
    /// 42804 unless a table has the columns of a type, and no others.
    fn check_fits_type(&self, table: &TableDescriptor, of_type: Oid) -> SqlResult<()> {
        if !table.family.parents.is_empty() {
            return Err(SqlError::new(SqlState::WrongObjectType, "typed tables cannot inherit"));
        }
        let found = self.catalog.user_type(of_type).ok_or_else(|| SqlError::internal("a type is missing"))?;
        let refused = |message: String| Err(SqlError::new(SqlState::DatatypeMismatch, message));
        let mut columns = table.columns.iter();
        for attribute in found.attributes() {
            let Some(column) = columns.next() else {
                return refused(format!("table is missing column \"{}\"", attribute.name));
            };
            if column.name != attribute.name {
                let message =
                    format!("table has column \"{}\" where type requires \"{}\"", column.name, attribute.name);
                return refused(message);
            }
            if column.sql_type != attribute.sql_type {
                let message = format!("table \"{}\" has different type for column \"{}\"", table.name, column.name);
                return refused(message);
            }
        }
        match columns.next() {
            Some(column) => refused(format!("table has extra column \"{}\"", column.name)),
            None => Ok(()),
        }
    }

    /// 2BP01 for a type that tables are OF.
    pub(crate) fn check_no_typed_table(&self, of_type: Oid, name: &str) -> SqlResult<()> {
        if self.tables().all(|table| table.family.of_type != Some(of_type)) {
            return Ok(());
        }
        let message = format!("cannot alter type \"{name}\" because it is the type of a typed table");
        Err(SqlError::new(SqlState::DependentObjectsStillExist, message))
    }
}

/// What a change of a type's attribute is for a table's column.
pub(crate) fn column_change(change: &AttributeChange) -> AlterTable {
    match change {
        AttributeChange::Add { name, sql_type } => {
            let column = ColumnDefinition {
                name: name.clone(),
                sql_type: *sql_type,
                serial: false,
                not_null: false,
                default: None,
                identity: None,
                generated: None,
                comment: None,
                tuning: ColumnTuning::default(),
            };
            AlterTable::AddColumn { column: Box::new(column), constraints: Vec::new(), if_not_exists: false }
        }
        AttributeChange::Drop { name, if_exists } => {
            AlterTable::DropColumn { name: name.clone(), if_exists: *if_exists, cascade: true }
        }
        AttributeChange::SetType { name, sql_type } => {
            AlterTable::SetType { name: name.clone(), sql_type: *sql_type, collation: None, using: None }
        }
    }
}
