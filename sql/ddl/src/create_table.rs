//! CREATE TABLE.

use std::{collections::HashSet, sync::Arc};

use catalog::{ColumnDescriptor, ColumnId, RelationAccess, SequenceDescriptor, TableDescriptor, rights::DefaultScope};
use plan::{ColumnDefinition, CreateTable, SequenceOptions, StatisticsChange, TablePart};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Oid,
    quote::{quote_identifier, quote_literal},
};

use super::Draft;
use crate::{
    Changes,
    comments::{CLASSES, CONSTRAINTS, STATISTICS},
};

/// PostgreSQL's bound on columns.
const COLUMNS_MAX: usize = 1600;

impl Changes<'_> {
    /// CREATE TABLE. Answers the table, or `None` when it exists and may.
    pub(crate) async fn create_table(&mut self, definition: &CreateTable) -> SqlResult<Option<Arc<TableDescriptor>>> {
        let name = &definition.name;
        let schema = self.schema_for_new(&name.schema, &name.name).await?;
        if self.draft.relation_exists(schema.oid, &name.name) {
            self.exists_already("relation", &name.name, SqlState::DuplicateTable, definition.if_not_exists)?;
            return Ok(None);
        }
        if definition.tuning.unlogged && schema.name == self.draft.actor.temp_schema {
            let message = "only temporary relations may be created in temporary schemas";
            return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
        }
        self.draft.check_row_type_name(schema.oid, &name.name)?;
        let parents = self.draft.parents(definition)?;
        check_columns(definition)?;
        let mut table = self.empty_table(definition, schema.oid).await?;
        table.family.parents = parents.iter().map(|parent| parent.oid).collect();
        table.family.of_type = definition.family.of_type;
        self.add_columns(&mut table, definition, &parents).await?;
        for (column, change) in &definition.column_changes {
            self.tune_column(&mut table, column, change)?;
        }
        self.draft.check_generated(&table)?;
        self.set_family(&mut table, definition, &parents).await?;
        let mut comments = self.add_first_constraints(&mut table, definition, true).await?;
        let partitioned = parents.first().filter(|_| definition.family.bound.is_some());
        if let Some(parent) = partitioned {
            self.mirror_primary_key(&mut table, parent, true).await?;
        }
        self.set_sharding(&definition.sharding, &mut table).await?;
        self.set_default_placement(&mut table);
        self.add_parents_checks(&mut table, &parents).await?;
        comments.extend(self.add_first_constraints(&mut table, definition, false).await?);
        if let Some(parent) = partitioned {
            self.mirror_indexes(&mut table, parent, true).await?;
            self.mirror_foreign_keys(&mut table, parent, true).await?;
            self.mirror_triggers(&mut table, parent).await?;
        }
        let oid = table.oid;
        self.adopt(oid, &table.family.parents)?;
        self.put_table(table)?;
        if partitioned.is_some() {
            self.refer_to_partition(oid).await?;
        }
        let table = self.draft.table(oid)?;
        self.split(&table).await?;
        for (at, index) in definition.indexes.iter().enumerate() {
            self.create_index(index).await?;
            let made = self.draft.table(oid)?.indexes.last().map(|index| (CLASSES, index.oid));
            comments.extend(made.zip(definition.comment_on(TablePart::Index(at))));
        }
        for (at, statistics) in definition.statistics.iter().enumerate() {
            self.statistics(statistics).await?;
            if let (StatisticsChange::Create { name, .. }, Some(text)) =
                (statistics, definition.comment_on(TablePart::Statistics(at)))
            {
                comments.push(((STATISTICS, self.draft.find_statistics(name)?.oid), text));
            }
        }
        for ((class, object), text) in comments {
            self.put_comment(class, object, 0, Some(text)).await?;
        }
        Ok(Some(self.draft.table(oid)?))
    }

    /// Adds the primary key, or all other constraints. Answers the comments for what it has made, by catalog and OID.
    async fn add_first_constraints<'d>(
        &mut self,
        table: &mut TableDescriptor,
        definition: &'d CreateTable,
        primary: bool,
    ) -> SqlResult<Vec<((Oid, Oid), &'d str)>> {
        let mut comments = Vec::new();
        for (at, constraint) in definition.constraints.iter().enumerate() {
            if is_primary_key(constraint) != primary {
                continue;
            }
            let before = table.constraints.len();
            self.add_constraint_to(table, constraint, true).await?;
            let made = table.constraints.get(before);
            let made =
                made.map(|made| table.index_of(made).map_or((CONSTRAINTS, made.oid), |index| (CLASSES, index.oid)));
            comments.extend(made.zip(definition.comment_on(TablePart::Constraint(at))));
        }
        Ok(comments)
    }

    /// PARTITION BY and PARTITION OF.
    async fn set_family(
        &mut self,
        table: &mut TableDescriptor,
        definition: &CreateTable,
        parents: &[Arc<TableDescriptor>],
    ) -> SqlResult<()> {
        if let (Some(bound), Some(parent)) = (&definition.family.bound, parents.first()) {
            self.draft.check_bound(parent, &table.name, bound)?;
            self.check_default_partition(parent, &bound.bound).await?;
            table.family.bound = Some(bound.bound.clone());
        }
        match &definition.family.partition_by {
            Some(by) => self.draft.set_partitioning(table, by),
            None => Ok(()),
        }
    }

    async fn empty_table(&mut self, definition: &CreateTable, schema: types::Oid) -> SqlResult<TableDescriptor> {
        // As in PostgreSQL, a relation's first file has its number.
        let storage_id = self.own_storage().await?;
        let name = definition.name.name.clone();
        Ok(TableDescriptor {
            replication_factor: definition.replication_factor,
            placement: definition.placement.clone(),
            tuning: definition.tuning.clone(),
            access: RelationAccess {
                acl: self.draft.new_acl(DefaultScope::Tables, self.draft.actor.role, Some(schema))?,
                ..RelationAccess::default()
            },
            ..TableDescriptor::new(Oid(storage_id), schema, name, self.draft.actor.role, Vec::new())
        })
    }

    /// Adds a column, with its sequence if it has one, to a table that is being made or altered.
    pub(crate) async fn add_column_to(
        &mut self,
        table: &mut TableDescriptor,
        definition: &ColumnDefinition,
    ) -> SqlResult<()> {
        if table.columns.len() >= COLUMNS_MAX {
            let message = format!("tables can have at most {COLUMNS_MAX} columns");
            return Err(SqlError::new(SqlState::TooManyColumns, message));
        }
        let id = ColumnId(table.next_column);
        table.next_column += 1;
        let mut column = self.new_column(table, id, definition).await?;
        if self.store.client().cluster_version() < proto::ClusterVersion::CONSTRAINT_OPTIONS {
            (column.tuning.not_null_name, column.tuning.is_virtual) = (None, false);
        }
        table.columns.push(column);
        Ok(())
    }

    /// A column with its sequence, if it has one.
    pub(crate) async fn new_column(
        &mut self,
        table: &TableDescriptor,
        id: ColumnId,
        definition: &ColumnDefinition,
    ) -> SqlResult<ColumnDescriptor> {
        let mut column = ColumnDescriptor {
            not_null: definition.not_null || definition.serial || definition.identity.is_some(),
            default: definition.default.clone(),
            identity: definition.identity.as_ref().map(|(identity, _)| identity.clone()),
            generated: definition.generated.clone(),
            comment: definition.comment.clone(),
            tuning: definition.tuning.clone(),
            ..ColumnDescriptor::new(id, definition.name.clone(), definition.sql_type)
        };
        let no_options = SequenceOptions::default();
        let options = match &definition.identity {
            Some((_, options)) => Some(options),
            None if definition.serial => Some(&no_options),
            None => None,
        };
        if let Some(options) = options {
            let owner = (definition.name.as_str(), id, definition.sql_type.oid);
            let sequence = self.sequence_for_column(table, owner, options).await?;
            column.default = Some(self.draft.nextval_text(&sequence));
        }
        Ok(column)
    }
}

impl Draft {
    /// Checks the expressions of generated columns, which may read columns that come later.
    pub(crate) fn check_generated(&self, table: &TableDescriptor) -> SqlResult<()> {
        for column in &table.columns {
            let Some(text) = &column.generated else { continue };
            let value = (text.as_str(), column.sql_type);
            access::bind::check_row_expression(&self.catalog, &self.eval, table, value, binder::RowUse::Generated)?;
        }
        Ok(())
    }

    /// The default of a column fed by a sequence. The name is always qualified, so that it means the same whatever the
    /// search path.
    pub(crate) fn nextval_text(&self, sequence: &SequenceDescriptor) -> String {
        let schema = self.catalog.schema_name(sequence.schema).unwrap_or_default();
        let name = format!("{}.{}", quote_identifier(schema), quote_identifier(&sequence.name));
        format!("nextval({}::regclass)", quote_literal(&name))
    }
}

fn is_primary_key(constraint: &plan::ConstraintDefinition) -> bool {
    matches!(constraint.kind, plan::ConstraintDefinitionKind::PrimaryKey { .. })
}

fn check_columns(definition: &CreateTable) -> SqlResult<()> {
    let mut seen = HashSet::new();
    for column in &definition.columns {
        if !seen.insert(&column.name) {
            let message = format!("column \"{}\" specified more than once", column.name);
            return Err(SqlError::new(SqlState::DuplicateColumn, message));
        }
        check_column_name(&column.name)?;
    }
    Ok(())
}

/// Whether a name is that of a column which PostgreSQL's tables have without showing it.
pub(crate) fn is_system_column(name: &str) -> bool {
    catalog::SystemColumn::named(name).is_some()
}

/// Names of PostgreSQL's system columns cannot be used.
pub(crate) fn check_column_name(name: &str) -> SqlResult<()> {
    if is_system_column(name) {
        let message = format!("column name \"{name}\" conflicts with a system column name");
        return Err(SqlError::new(SqlState::DuplicateColumn, message));
    }
    Ok(())
}
