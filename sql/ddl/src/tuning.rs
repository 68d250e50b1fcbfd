//! Settings of storage and planning, which are kept for those who ask, and DROP EXPRESSION.

use std::sync::Arc;

use catalog::{
    ColumnDescriptor, ConstraintKind, Deferrable, Descriptor, SequenceDescriptor, TableDescriptor,
    tuning::{ReplicaIdentity, set_option},
};
use functions::builtin;
use plan::{ColumnChange, IdentityChoice};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::Oid;

use crate::Changes;

/// PostgreSQL's bound on SET STATISTICS.
const STATISTICS_MAX: i32 = 10_000;

fn invalid(message: String) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

impl Changes<'_> {
    pub(crate) fn tune_column(
        &mut self,
        table: &mut TableDescriptor,
        name: &str,
        change: &ColumnChange,
    ) -> SqlResult<()> {
        let at = self.draft.column_position(table, name)?;
        let column = &mut table.columns[at];
        match change {
            ColumnChange::Statistics(target) => column.tuning.statistics = self.statistics_target(*target)?,
            ColumnChange::Storage(name) if name == "default" => column.tuning.storage = None,
            ColumnChange::Storage(name) => column.tuning.storage = Some(storage(column, name)?),
            ColumnChange::Compression(name) => column.tuning.compression = compression(column, name)?,
            ColumnChange::Option { name, value } => {
                set_option(&mut column.tuning.options, name, value.as_deref());
            }
        }
        Ok(())
    }

    /// What SET STATISTICS asks for; `None` is the default.
    pub(crate) fn statistics_target(&mut self, target: i32) -> SqlResult<Option<i16>> {
        if target < -1 {
            return Err(invalid(format!("statistics target {target} is too low")));
        }
        if target > STATISTICS_MAX {
            let message = format!("lowering statistics target to {STATISTICS_MAX}");
            self.notices.push(Notice::warning(SqlState::InvalidParameterValue, message));
        }
        Ok(i16::try_from(target.min(STATISTICS_MAX)).ok().filter(|target| *target >= 0))
    }

    /// SET LOGGED and UNLOGGED. Tables that last must not refer to rows that do not.
    pub(crate) fn set_unlogged(&mut self, table: &mut TableDescriptor, unlogged: bool) -> SqlResult<()> {
        let refers = |from: &TableDescriptor, to: Oid| {
            let is_key =
                |kind: &ConstraintKind| matches!(kind, ConstraintKind::ForeignKey { table, .. } if *table == to);
            from.oid != to && from.constraints.iter().any(|constraint| is_key(&constraint.kind))
        };
        let other = self.draft.tables().find(|other| match unlogged {
            true => refers(other, table.oid) && !other.tuning.unlogged,
            false => refers(table, other.oid) && other.tuning.unlogged,
        });
        if let Some(other) = other {
            let (to, kept) = if unlogged { ("unlogged", "logged") } else { ("logged", "unlogged") };
            let message = format!(
                "could not change table \"{}\" to {to} because it references {kept} table \"{}\"",
                table.name, other.name
            );
            return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
        }
        table.tuning.unlogged = unlogged;
        // Its sequences go with it, whatever they were.
        let is_apart =
            |own: &&Arc<SequenceDescriptor>| own.unlogged.is_some() && own.owned_by.is_some_and(|by| by.0 == table.oid);
        for own in self.draft.sequences().filter(is_apart).cloned().collect::<Vec<_>>() {
            let own = SequenceDescriptor { unlogged: None, ..SequenceDescriptor::clone(&own) };
            self.put(Descriptor::Sequence(Arc::new(own)))?;
        }
        Ok(())
    }

    /// A generated column becomes an ordinary one with the values that it has.
    pub(crate) fn drop_expression(
        &mut self,
        table: &mut TableDescriptor,
        name: &str,
        if_exists: bool,
    ) -> SqlResult<()> {
        let at = self.draft.column_position(table, name)?;
        if table.columns[at].generated.take().is_some() {
            return Ok(());
        }
        let message = format!("column \"{name}\" of relation \"{}\" is not a stored generated column", table.name);
        if !if_exists {
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        }
        self.notice(format!("{message}, skipping"));
        Ok(())
    }
}

/// REPLICA IDENTITY.
pub(crate) fn set_replica_identity(table: &mut TableDescriptor, choice: &IdentityChoice) -> SqlResult<()> {
    table.tuning.replica_identity = match choice {
        IdentityChoice::Default => ReplicaIdentity::Default,
        IdentityChoice::Nothing => ReplicaIdentity::Nothing,
        IdentityChoice::Full => ReplicaIdentity::Full,
        IdentityChoice::Index(name) => ReplicaIdentity::Index(identifying_index(table, name)?),
    };
    Ok(())
}

/// The index of a name, if each row has one key in it that no other has.
fn identifying_index(table: &TableDescriptor, name: &str) -> SqlResult<Oid> {
    let Some(index) = table.indexes.iter().find(|index| index.name == name && !index.columns.is_empty()) else {
        let message = format!("index \"{name}\" for table \"{}\" does not exist", table.name);
        return Err(SqlError::new(SqlState::UndefinedObject, message));
    };
    let refused = |message: String| Err(SqlError::new(SqlState::WrongObjectType, message));
    let unsupported = |what: &str| {
        let message = format!("cannot use {what} index \"{name}\" as replica identity");
        Err(SqlError::new(SqlState::FeatureNotSupported, message))
    };
    match index {
        index if !index.unique => refused(format!("cannot use non-unique index \"{name}\" as replica identity")),
        index if index.deferrable != Deferrable::No => unsupported("non-immediate"),
        index if index.columns.iter().any(|key| key.expression.is_some()) => unsupported("expression"),
        index if index.predicate.is_some() => unsupported("partial"),
        index => {
            let keys = index.columns.iter().filter_map(|key| table.column(key.column));
            match keys.into_iter().find(|column| !column.not_null) {
                Some(column) => refused(format!(
                    "index \"{name}\" cannot be used as replica identity because column \"{}\" is nullable",
                    column.name
                )),
                None => Ok(index.oid),
            }
        }
    }
}

fn storage(column: &ColumnDescriptor, name: &str) -> SqlResult<char> {
    let code = match name.to_lowercase().as_str() {
        "plain" => 'p',
        "external" => 'e',
        "extended" => 'x',
        "main" => 'm',
        _ => return Err(invalid(format!("invalid storage type \"{name}\""))),
    };
    if code == 'p' || is_long(column) {
        return Ok(code);
    }
    let message = format!("column data type {} can only have storage PLAIN", type_name(column));
    Err(SqlError::new(SqlState::FeatureNotSupported, message))
}

fn compression(column: &ColumnDescriptor, name: &str) -> SqlResult<Option<char>> {
    if name.eq_ignore_ascii_case("default") {
        return Ok(None);
    }
    if !is_long(column) {
        let message = format!("column data type {} does not support compression", type_name(column));
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    match name.to_lowercase().as_str() {
        "pglz" => Ok(Some('p')),
        "lz4" => Ok(Some('l')),
        _ => Err(invalid(format!("invalid compression method \"{name}\""))),
    }
}

/// Whether PostgreSQL may put values of the column elsewhere.
fn is_long(column: &ColumnDescriptor) -> bool {
    builtin::user_types::facts_of(column.sql_type).is_some_and(|facts| facts.storage != 'p')
}

fn type_name(column: &ColumnDescriptor) -> String {
    types::type_names::format_type(types::SqlType::new(column.sql_type.oid))
}
