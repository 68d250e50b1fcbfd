//! Adding constraints to a table that is being made or altered.

use std::collections::HashSet;

use access::bind;
use catalog::{
    ColumnId, ConstraintDescriptor, ConstraintKind, Deferrable, IndexColumn, IndexDescriptor, IndexId, TableDescriptor,
};
use plan::{ConstraintDefinition, ConstraintDefinitionKind};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{Changes, index_numbers, names};

/// What a key's own index is for.
struct Kept {
    primary: bool,
    nulls_not_distinct: bool,
    include: Vec<ColumnId>,
}

/// What an added constraint still asks of rows that exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// Nothing.
    None,
    /// Fill this index.
    BuildIndex(IndexId),
    /// Fill this one, and look for rows that exclude each other.
    BuildExclusion(IndexId),
    /// Give every row its new primary key.
    Rekey,
    /// Look for rows that break this constraint.
    Validate(Oid),
}

impl Changes<'_> {
    /// Adds a constraint to the descriptor. `fresh`: the table has no rows yet.
    pub(crate) async fn add_constraint_to(
        &mut self,
        table: &mut TableDescriptor,
        definition: &ConstraintDefinition,
        fresh: bool,
    ) -> SqlResult<Work> {
        if definition.not_enforced {
            self.store.client().require_version(proto::ClusterVersion::CONSTRAINT_OPTIONS, "NOT ENFORCED")?;
        }
        if let (Some(name), ConstraintDefinitionKind::Check { expression, .. }) = (&definition.name, &definition.kind)
            && self.merge_check(table, name, (expression, definition.not_enforced))
        {
            return Ok(Work::None);
        }
        // Keys have the names of their indexes, which are looked at first.
        if let (Some(name), ConstraintDefinitionKind::Check { .. } | ConstraintDefinitionKind::ForeignKey { .. }) =
            (&definition.name, &definition.kind)
        {
            check_constraint_name(table, name)?;
        }
        let given = definition.name.clone();
        match &definition.kind {
            ConstraintDefinitionKind::PrimaryKey { columns, include } => {
                let columns = (key_columns(table, columns, "primary key")?, included_columns(table, include)?);
                let work = self.add_primary_key(table, given, columns, (definition.deferrable, fresh)).await?;
                self.tell_of_index(table, "PRIMARY KEY", fresh);
                Ok(work)
            }
            ConstraintDefinitionKind::Unique { columns, nulls_not_distinct, include } => {
                let columns = key_columns(table, columns, "unique")?;
                let include = included_columns(table, include)?;
                let kept = Kept { primary: false, nulls_not_distinct: *nulls_not_distinct, include };
                let work = self.add_key_index(table, given, columns, (kept, definition.deferrable, fresh)).await?;
                self.tell_of_index(table, "UNIQUE", fresh);
                Ok(work)
            }
            ConstraintDefinitionKind::UsingIndex { primary, index } => {
                self.adopt_index(table, given, index, (*primary, definition.deferrable), fresh).await
            }
            ConstraintDefinitionKind::Check { expression } => {
                self.add_check(table, given, expression, definition, fresh).await
            }
            ConstraintDefinitionKind::Exclude { index, operators, temporal } => {
                self.add_exclusion(table, given, (index, operators, *temporal), definition.deferrable, fresh).await
            }
            ConstraintDefinitionKind::NotNull { column } => {
                self.store.client().require_version(proto::ClusterVersion::CONSTRAINT_OPTIONS, "a named NOT NULL")?;
                let at = self.draft.column_position(table, column)?;
                given.iter().try_for_each(|name| check_constraint_name(table, name))?;
                let column = &mut table.columns[at];
                column.not_null = true;
                column.tuning.not_null_name = given.or_else(|| column.tuning.not_null_name.take());
                Ok(Work::None)
            }
            ConstraintDefinitionKind::ForeignKey { .. } => self.add_foreign_key(table, definition, fresh).await,
        }
    }

    /// Says, to whoever wants to hear everything, that the last constraint has an index.
    fn tell_of_index(&mut self, table: &TableDescriptor, kind: &str, fresh: bool) {
        let statement = if fresh { "CREATE TABLE /" } else { "ALTER TABLE / ADD" };
        let name = table.constraints.last().map_or("", |constraint| constraint.name.as_str());
        let message = format!("{statement} {kind} will create implicit index \"{name}\" for table \"{}\"", table.name);
        self.debug(message);
    }

    async fn add_primary_key(
        &mut self,
        table: &mut TableDescriptor,
        name: Option<String>,
        (columns, include): (Vec<ColumnId>, Vec<ColumnId>),
        (deferrable, fresh): (Deferrable, bool),
    ) -> SqlResult<Work> {
        check_no_primary_key(table)?;
        if deferrable != Deferrable::No {
            // Rows cannot have the same key, not even for a while, so theirs stays as it is.
            for column in &mut table.columns {
                column.not_null |= columns.contains(&column.id);
            }
            let kept = Kept { primary: true, nulls_not_distinct: false, include };
            return self.add_key_index(table, name, columns, (kept, deferrable, fresh)).await;
        }
        self.draft.check_covers_partition_key(table, &columns, "PRIMARY KEY")?;
        let name = self.draft.key_name(table, name, None, "pkey")?;
        self.key_rows(table, name, (columns, include)).await?;
        Ok(if fresh { Work::None } else { Work::Rekey })
    }

    /// Makes these columns the key of a table's rows.
    async fn key_rows(
        &mut self,
        table: &mut TableDescriptor,
        name: String,
        (columns, include): (Vec<ColumnId>, Vec<ColumnId>),
    ) -> SqlResult<()> {
        let constraint = self.new_oid().await?;
        let index = &mut table.indexes[0];
        index.oid = Oid(self.store.new_object_id().await?);
        index.name.clone_from(&name);
        (index.columns, index.include) = (ascending(&columns), include);
        index.constraint = Some(constraint);
        table.indexes[0] = self.draft.collated(table, table.indexes[0].clone())?;
        for column in &mut table.columns {
            column.not_null |= columns.contains(&column.id);
        }
        let kind = ConstraintKind::PrimaryKey { columns };
        table.constraints.push(ConstraintDescriptor::new(constraint, name, kind));
        Ok(())
    }

    /// Adds a key with an index of its own.
    async fn add_key_index(
        &mut self,
        table: &mut TableDescriptor,
        name: Option<String>,
        columns: Vec<ColumnId>,
        (Kept { primary, nulls_not_distinct, include }, deferrable, fresh): (Kept, Deferrable, bool),
    ) -> SqlResult<Work> {
        self.draft.check_covers_partition_key(table, &columns, if primary { "PRIMARY KEY" } else { "UNIQUE" })?;
        let all = [columns.as_slice(), include.as_slice()].concat();
        let joined = names::join_columns(column_names(table, &all));
        let name = match primary {
            true => self.draft.key_name(table, name, None, "pkey")?,
            false => self.draft.key_name(table, name, Some(&joined), "key")?,
        };
        let constraint = self.new_oid().await?;
        let (oid, id) = index_numbers::allocate(self.store, table).await?;
        let colocated = !primary && self.colocates_indexes(table);
        let index = IndexDescriptor {
            colocated,
            unique: true,
            nulls_not_distinct,
            include,
            constraint: Some(constraint),
            deferrable,
            ..IndexDescriptor::new(id, oid, name.clone(), ascending(&columns))
        };
        table.indexes.push(self.draft.collated(table, index)?);
        let kind = match primary {
            true => ConstraintKind::PrimaryKey { columns },
            false => ConstraintKind::Unique { index: id, columns },
        };
        table.constraints.push(ConstraintDescriptor::new(constraint, name, kind));
        Ok(if fresh { Work::None } else { Work::BuildIndex(id) })
    }

    /// ADD PRIMARY KEY / UNIQUE USING INDEX.
    async fn adopt_index(
        &mut self,
        table: &mut TableDescriptor,
        given: Option<String>,
        index_name: &str,
        (primary, deferrable): (bool, Deferrable),
        fresh: bool,
    ) -> SqlResult<Work> {
        if table.family.is_partitioned() {
            let message = "ALTER TABLE / ADD CONSTRAINT USING INDEX is not supported on partitioned tables";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let Some(at) = table.indexes.iter().position(|index| index.name == index_name && !index.columns.is_empty())
        else {
            let message = format!("index \"{index_name}\" does not exist");
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        };
        let index = table.indexes[at].clone();
        check_adoptable(&index)?;
        let columns: Vec<ColumnId> = index.columns.iter().map(|column| column.column).collect();
        let name = given.unwrap_or_else(|| index_name.to_owned());
        check_constraint_name(table, &name)?;
        if name != index_name {
            self.draft.key_name(table, Some(name.clone()), None, "")?;
            self.notice(format!(
                "ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index \"{index_name}\" to \"{name}\""
            ));
        }
        if primary {
            check_no_primary_key(table)?;
            for column in &mut table.columns {
                column.not_null |= columns.contains(&column.id);
            }
        }
        if primary && deferrable == Deferrable::No {
            // The rows themselves are its entries from now on.
            table.indexes.remove(at);
            self.key_rows(table, name, (columns, index.include)).await?;
            return Ok(if fresh { Work::None } else { Work::Rekey });
        }
        let constraint = self.new_oid().await?;
        table.indexes[at].name.clone_from(&name);
        table.indexes[at].constraint = Some(constraint);
        table.indexes[at].deferrable = deferrable;
        let kind = match primary {
            true => ConstraintKind::PrimaryKey { columns },
            false => ConstraintKind::Unique { index: index.id, columns },
        };
        table.constraints.push(ConstraintDescriptor::new(constraint, name, kind));
        // A primary key has no NULLs, which is looked for together with its entries.
        Ok(if primary && !fresh { Work::BuildIndex(index.id) } else { Work::None })
    }

    async fn add_check(
        &mut self,
        table: &mut TableDescriptor,
        given: Option<String>,
        expression: &str,
        definition: &ConstraintDefinition,
        fresh: bool,
    ) -> SqlResult<Work> {
        if definition.no_inherit && table.family.is_partitioned() {
            let message = format!("cannot add NO INHERIT constraint to partitioned table \"{}\"", table.name);
            return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
        }
        let condition = (expression, types::SqlType::new(Oid::BOOL));
        bind::check_row_expression(&self.draft.catalog, &self.draft.eval, table, condition, binder::RowUse::Check)?;
        let kind = self.draft.check_kind(table, expression)?;
        let only = match &kind {
            ConstraintKind::Check { columns, .. }
                if columns.len() == 1 && catalog::SystemColumns::named_in(expression).is_empty() =>
            {
                column_names(table, columns).first().copied()
            }
            _ => None,
        };
        let name = given.unwrap_or_else(|| names::choose_constraint_name(table, only, "check"));
        let oid = self.new_oid().await?;
        let (no_inherit, not_enforced) = (definition.no_inherit, definition.not_enforced);
        let validated = !not_enforced && (fresh || !definition.not_valid);
        let own = ConstraintDescriptor::new(oid, name, kind);
        table.constraints.push(ConstraintDescriptor { validated, no_inherit, not_enforced, ..own });
        Ok(if !validated || fresh { Work::None } else { Work::Validate(oid) })
    }
}

impl Draft {
    /// What an action means if the constraint that it names is a NOT NULL. Migrations for PostgreSQL 15 drop CHECK constraints of the
    /// very names that 18 makes up, so those names count only in a session that sees them.
    pub(crate) fn action_on_not_null(
        &self,
        table: &TableDescriptor,
        action: &plan::AlterTable,
    ) -> Option<plan::AlterTable> {
        use plan::AlterTable::{AddConstraint, DropConstraint, RenameConstraint, SetNotNull, ValidateConstraint};
        let (DropConstraint { name, .. } | RenameConstraint { name, .. } | ValidateConstraint { name }) = action else {
            return None;
        };
        let found = catalog::not_null::NotNull::all(&self.catalog, table).find(|found| found.name == *name)?;
        let is_meant =
            found.column.tuning.not_null_name.is_some() && !matches!(action, DropConstraint { if_exists: true, .. });
        if names::has_constraint(table, name) || !(is_meant || self.eval.presents_18()) {
            return None;
        }
        let column = found.column.name.clone();
        Some(match action {
            RenameConstraint { new_name, .. } => AddConstraint(ConstraintDefinition {
                name: Some(new_name.clone()),
                kind: ConstraintDefinitionKind::NotNull { column },
                not_valid: false,
                not_enforced: false,
                no_inherit: false,
                deferrable: Deferrable::No,
            }),
            _ => SetNotNull { name: column, not_null: matches!(action, ValidateConstraint { .. }) },
        })
    }

    /// The name of a key constraint and its index: given and free, or made up.
    pub(crate) fn key_name(
        &self,
        table: &TableDescriptor,
        given: Option<String>,
        columns: Option<&str>,
        label: &str,
    ) -> SqlResult<String> {
        match given {
            None => Ok(self.choose_key_name(table, columns, label)),
            Some(name) if self.relation_exists(table.schema, &name) || names::has_index(table, &name) => {
                let message = format!("relation \"{name}\" already exists");
                Err(SqlError::new(SqlState::DuplicateTable, message))
            }
            Some(name) => check_constraint_name(table, &name).map(|()| name),
        }
    }
}

fn check_adoptable(index: &IndexDescriptor) -> SqlResult<()> {
    let wrong = |message: String| Err(SqlError::new(SqlState::WrongObjectType, message));
    if index.constraint.is_some() {
        let message = format!("index \"{}\" is already associated with a constraint", index.name);
        return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
    }
    if index.state != catalog::IndexState::Ready {
        let message = format!("index \"{}\" is not valid", index.name);
        return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
    }
    if !index.unique {
        return wrong(format!("\"{}\" is not a unique index", index.name));
    }
    if index.predicate.is_some() {
        return wrong(format!("\"{}\" is a partial index", index.name));
    }
    if index.has_expressions() {
        return wrong(format!("index \"{}\" contains expressions", index.name));
    }
    let is_special = |column: &IndexColumn| {
        *column != IndexColumn { sort_keys: column.sort_keys.clone(), ..IndexColumn::new(column.column, false, false) }
    };
    if let Some(at) = index.columns.iter().position(is_special) {
        let message =
            format!("index \"{}\" column number {} does not have default sorting behavior", index.name, at + 1);
        return wrong(message);
    }
    Ok(())
}

/// 42710 for the name of a constraint that a table has.
fn check_constraint_name(table: &TableDescriptor, name: &str) -> SqlResult<()> {
    if !names::has_constraint(table, name) {
        return Ok(());
    }
    let message = format!("constraint \"{name}\" for relation \"{}\" already exists", table.name);
    Err(SqlError::new(SqlState::DuplicateObject, message))
}

/// 42P16 for a table that has a primary key.
pub(crate) fn check_no_primary_key(table: &TableDescriptor) -> SqlResult<()> {
    if table.primary_key().is_none()
        && table.constraints.iter().all(|known| known.temporal != Some(catalog::TemporalKey::Primary))
    {
        return Ok(());
    }
    let message = format!("multiple primary keys for table \"{}\" are not allowed", table.name);
    Err(SqlError::new(SqlState::InvalidTableDefinition, message))
}

/// The columns a key names.
fn key_columns(table: &TableDescriptor, columns: &[String], what: &str) -> SqlResult<Vec<ColumnId>> {
    let mut seen = HashSet::new();
    let mut ids = Vec::with_capacity(columns.len());
    for name in columns {
        let at = table.position_by_name(name).ok_or_else(|| {
            SqlError::new(SqlState::UndefinedColumn, format!("column \"{name}\" named in key does not exist"))
        })?;
        if !seen.insert(name) {
            let message = format!("column \"{name}\" appears twice in {what} constraint");
            return Err(SqlError::new(SqlState::DuplicateColumn, message));
        }
        check_key_type(&table.columns[at])?;
        ids.push(table.columns[at].id);
    }
    Ok(ids)
}

/// The columns of INCLUDE.
fn included_columns(table: &TableDescriptor, names: &[String]) -> SqlResult<Vec<ColumnId>> {
    let find = |name: &String| {
        table.position_by_name(name).map(|at| table.columns[at].id).ok_or_else(|| {
            SqlError::new(SqlState::UndefinedColumn, format!("column \"{name}\" named in key does not exist"))
        })
    };
    names.iter().map(find).collect()
}

/// Types without an order cannot be in a key.
pub(crate) fn check_key_type(column: &catalog::ColumnDescriptor) -> SqlResult<()> {
    if !column.sql_type.oid.has_order() {
        let name = types::type_names::type_name(column.sql_type.declared());
        let message = format!("data type {name} has no default operator class for access method \"btree\"");
        return Err(SqlError::new(SqlState::UndefinedObject, message).with_hint(
            "You must specify an operator class for the index or define a default operator class for the data type.",
        ));
    }
    Ok(())
}

/// Key columns in their default order.
fn ascending(columns: &[ColumnId]) -> Vec<IndexColumn> {
    columns.iter().map(|column| IndexColumn::new(*column, false, false)).collect()
}

/// Names of these columns.
pub(crate) fn column_names<'t>(table: &'t TableDescriptor, columns: &[ColumnId]) -> Vec<&'t str> {
    columns.iter().filter_map(|id| table.column(*id)).map(|column| column.name.as_str()).collect()
}
