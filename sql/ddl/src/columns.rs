//! ALTER TABLE RENAME COLUMN.

use catalog::{ConstraintKind, TableDescriptor};
use sql_error::{SqlError, SqlResult, SqlState};

use super::Draft;
use crate::create_table::check_column_name;

impl Draft {
    /// Renames a column, also where expressions of the table name it.
    pub(crate) fn rename_column(&mut self, table: &mut TableDescriptor, name: &str, new_name: &str) -> SqlResult<()> {
        let at = self.column_position(table, name)?;
        check_column_name(new_name)?;
        if table.position_by_name(new_name).is_some() {
            let message = format!("column \"{new_name}\" of relation \"{}\" already exists", table.name);
            return Err(SqlError::new(SqlState::DuplicateColumn, message));
        }
        self.check_names_noted(table.oid)?;
        new_name.clone_into(&mut table.columns[at].name);
        crate::retention::rename_column(table, name, new_name);
        let renamed = |text: &mut String| -> SqlResult<()> {
            *text = binder::rename_in_expression(text, name, new_name)?;
            Ok(())
        };
        for constraint in &mut table.constraints {
            if let ConstraintKind::Check { expression, .. } = &mut constraint.kind {
                renamed(expression)?;
            }
        }
        for index in &mut table.indexes {
            let keys = index.columns.iter_mut().filter_map(|key| Some(&mut key.expression.as_mut()?.text));
            keys.chain(index.predicate.as_mut()).try_for_each(renamed)?;
        }
        for text in table.columns.iter_mut().filter_map(|column| column.generated.as_mut()) {
            renamed(text)?;
        }
        table.triggers.iter_mut().filter_map(|trigger| trigger.condition.as_mut()).try_for_each(renamed)?;
        table.published_parts.iter_mut().filter_map(|part| part.filter.as_mut()).try_for_each(renamed)?;
        let keys = table.family.partitioning.iter_mut().flat_map(|partitioning| &mut partitioning.keys);
        keys.filter_map(|key| key.expression.as_mut()).try_for_each(renamed)
    }
}
