//! Errors that several DDL statements share.

use plan::{QualifiedName, RelationKind};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::Changes;

/// 42703 for a column of a table.
pub(crate) fn undefined_column(column: &str, table: &str) -> SqlError {
    let message = format!("column \"{column}\" of relation \"{table}\" does not exist");
    SqlError::new(SqlState::UndefinedColumn, message)
}

/// 42704 for a constraint of a table.
pub(crate) fn undefined_constraint(constraint: &str, table: &str) -> SqlError {
    let message = format!("constraint \"{constraint}\" of relation \"{table}\" does not exist");
    SqlError::new(SqlState::UndefinedObject, message)
}

/// The word for a kind of relation.
pub(crate) fn kind_word(kind: RelationKind) -> &'static str {
    match kind {
        RelationKind::Table => "table",
        RelationKind::View => "view",
        RelationKind::Sequence => "sequence",
        RelationKind::Index => "index",
        RelationKind::MaterializedView => "materialized view",
    }
}

/// 42P01, or 42704 for an index, for a relation that does not exist.
pub(crate) fn undefined(kind: RelationKind, name: &QualifiedName) -> SqlError {
    let state = if kind == RelationKind::Index { SqlState::UndefinedObject } else { SqlState::UndefinedTable };
    SqlError::new(state, format!("{} \"{}\" does not exist", kind_word(kind), name.name))
}

/// 42809 for a relation of another kind than the statement is for.
pub(crate) fn wrong_kind(wanted: RelationKind, name: &str) -> SqlError {
    SqlError::new(SqlState::WrongObjectType, format!("\"{name}\" is not {}", with_article(wanted)))
}

/// The same for a DROP, with a hint at the right one.
pub(crate) fn wrong_kind_to_drop(wanted: RelationKind, found: RelationKind, name: &str) -> SqlError {
    let hint = format!("Use DROP {} to remove {}.", kind_word(found).to_uppercase(), with_article(found));
    wrong_kind(wanted, name).with_hint(hint)
}

fn with_article(kind: RelationKind) -> String {
    format!("{} {}", if kind == RelationKind::Index { "an" } else { "a" }, kind_word(kind))
}

impl Changes<'_> {
    /// Errors about missing objects, or notices with IF EXISTS.
    pub(crate) fn drop_missing(&mut self, missing: &[(SqlState, String)], if_exists: bool) -> SqlResult<()> {
        for (state, message) in missing {
            if !if_exists {
                return Err(SqlError::new(*state, message.clone()));
            }
            self.notice(format!("{message}, skipping"));
        }
        Ok(())
    }

    /// The error for an object that exists already, or a notice with IF NOT EXISTS.
    pub(crate) fn exists_already(
        &mut self,
        word: &str,
        name: &str,
        state: SqlState,
        if_not_exists: bool,
    ) -> SqlResult<()> {
        let message = format!("{word} \"{name}\" already exists");
        if !if_not_exists {
            return Err(SqlError::new(state, message));
        }
        self.notices.push(sql_error::Notice {
            severity: sql_error::Severity::Notice,
            message: SqlError::new(state, format!("{message}, skipping")),
        });
        Ok(())
    }
}
