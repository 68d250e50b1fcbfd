//! Columns that a new table has from its parents, merged with those of other parents and with its own.

use std::{collections::HashSet, sync::Arc};

use catalog::{ColumnDescriptor, ColumnId, TableDescriptor, partition::Inheritance, tuning::ColumnTuning};
use plan::{ColumnDefinition, CreateTable};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::{SqlType, type_names::format_type};

use crate::Changes;

impl Changes<'_> {
    /// Gives a new table the columns of its parents, then its own.
    pub(crate) async fn add_columns(
        &mut self,
        table: &mut TableDescriptor,
        definition: &CreateTable,
        parents: &[Arc<TableDescriptor>],
    ) -> SqlResult<()> {
        let mut disputed: HashSet<String> = HashSet::new();
        for parent in parents {
            self.add_parents_columns(table, parent, &mut disputed)?;
        }
        let is_partition = definition.family.bound.is_some();
        if is_partition && self.draft.eval.presents_18() {
            // A row that is inserted into the partition itself draws from the parent's sequence.
            for (own, of_parent) in table.columns.iter_mut().zip(parents.iter().flat_map(|parent| &parent.columns)) {
                own.default.clone_from(&of_parent.default);
            }
        }
        let inherited = table.columns.len();
        for (at, column) in definition.columns.iter().enumerate() {
            let known = table.columns[..inherited].iter().position(|known| known.name == column.name);
            let Some(place) = known else {
                self.add_column_to(table, column).await?;
                continue;
            };
            if !is_partition {
                self.notices.push(merging(&column.name, place == at));
            }
            self.merge_own_column(table, place, column, is_partition).await?;
            if column.default.is_some() || column.identity.is_some() || column.serial {
                disputed.remove(&column.name);
            }
        }
        match disputed.into_iter().min() {
            None => Ok(()),
            Some(name) => {
                let generated = table.columns.iter().any(|column| column.name == name && column.generated.is_some());
                let (what, one) = match generated {
                    true => ("generation expressions", "generation expression"),
                    false => ("default values", "default"),
                };
                let message = format!("column \"{name}\" inherits conflicting {what}");
                Err(SqlError::new(SqlState::InvalidColumnDefinition, message)
                    .with_hint(format!("To resolve the conflict, specify a {one} explicitly.")))
            }
        }
    }

    fn add_parents_columns(
        &mut self,
        table: &mut TableDescriptor,
        parent: &TableDescriptor,
        disputed: &mut HashSet<String>,
    ) -> SqlResult<()> {
        for column in &parent.columns {
            // An identity is the parent's own.
            let default = column.default.clone().filter(|_| column.identity.is_none());
            let Some(at) = table.position_by_name(&column.name) else {
                let id = ColumnId(table.next_column);
                table.next_column += 1;
                table.columns.push(ColumnDescriptor {
                    id,
                    default,
                    identity: None,
                    missing: None,
                    comment: None,
                    inheritance: Inheritance { parents: 1, only: true },
                    tuning: column.tuning.inherited(),
                    ..column.clone()
                });
                continue;
            };
            self.notice(format!("merging multiple inherited definitions of column \"{}\"", column.name));
            let known = &mut table.columns[at];
            check_type("inherited column", &column.name, known.sql_type, column.sql_type)?;
            check_collation("inherited column", &column.name, &known.tuning, &column.tuning)?;
            if known.generated.is_some() != column.generated.is_some() {
                let message = format!("inherited column \"{}\" has a generation conflict", column.name);
                return Err(SqlError::new(SqlState::DatatypeMismatch, message));
            }
            if known.generated != column.generated {
                disputed.insert(column.name.clone());
            }
            known.inheritance.parents += 1;
            known.not_null |= column.not_null;
            match (&known.default, default) {
                (None, found) => known.default = found,
                (Some(one), Some(other)) if *one != other => {
                    disputed.insert(column.name.clone());
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// A column that the table defines although it has it from a parent.
    async fn merge_own_column(
        &mut self,
        table: &mut TableDescriptor,
        at: usize,
        own: &ColumnDefinition,
        is_partition: bool,
    ) -> SqlResult<()> {
        let known = table.columns[at].clone();
        check_type("column", &own.name, known.sql_type, own.sql_type)?;
        // A partition's column says nothing of its type.
        if !is_partition {
            check_collation("column", &own.name, &known.tuning, &own.tuning)?;
        }
        check_generation(&known, own)?;
        let made = self.new_column(table, known.id, own).await?;
        let column = &mut table.columns[at];
        column.not_null |= made.not_null;
        column.inheritance.only &= is_partition;
        if made.default.is_some() {
            column.default = made.default;
            column.identity = made.identity;
        }
        if made.generated.is_some() {
            column.generated = made.generated;
        }
        Ok(())
    }
}

fn merging(column: &str, in_place: bool) -> Notice {
    if in_place {
        return Notice::plain(format!("merging column \"{column}\" with inherited definition"));
    }
    let mut notice = Notice::plain(format!("moving and merging column \"{column}\" with inherited definition"));
    notice.message = notice.message.with_detail("User-specified column moved to the position of the inherited column.");
    notice
}

/// 42804 unless both definitions of a column have the same type.
pub(super) fn check_type(what: &str, column: &str, one: SqlType, other: SqlType) -> SqlResult<()> {
    if one == other {
        return Ok(());
    }
    let message = format!("{what} \"{column}\" has a type conflict");
    let detail = format!("{} versus {}", format_type(one), format_type(other));
    Err(SqlError::new(SqlState::DatatypeMismatch, message).with_detail(detail))
}

/// What a column's collation is called.
pub(super) fn collation(tuning: &ColumnTuning) -> &str {
    tuning.collation.as_deref().unwrap_or("default")
}

/// 42P21 unless both definitions of a column have the same collation.
fn check_collation(what: &str, column: &str, one: &ColumnTuning, other: &ColumnTuning) -> SqlResult<()> {
    let (one, other) = (collation(one), collation(other));
    if one == other {
        return Ok(());
    }
    let message = format!("{what} \"{column}\" has a collation conflict");
    Err(SqlError::new(SqlState::CollationMismatch, message).with_detail(format!("\"{one}\" versus \"{other}\"")))
}

/// What a parent computes a child does not give otherwise.
fn check_generation(known: &ColumnDescriptor, own: &ColumnDefinition) -> SqlResult<()> {
    let refused = |message: String| SqlError::new(SqlState::InvalidColumnDefinition, message);
    if known.generated.is_none() {
        return Ok(());
    }
    let name = &own.name;
    if own.generated.is_some() {
        return Err(refused(format!("child column \"{name}\" specifies generation expression")).with_hint(
            "Omit the generation expression in the definition of the child table column to inherit the generation \
             expression from the parent table.",
        ));
    }
    let what = match (&own.identity, &own.default) {
        (Some(_), _) => "identity",
        (None, Some(_)) => "default",
        _ if own.serial => "default",
        _ => return Ok(()),
    };
    Err(refused(format!("column \"{name}\" inherits from generated column but specifies {what}")))
}
