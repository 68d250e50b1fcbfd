//! ALTER TABLE: one action after the other on the same descriptor.

use access::{bind, rows::TableScanner};
use catalog::{ConstraintKind, TableDescriptor, row};
use plan::{
    AlterTable, ColumnChange, ColumnDefinition, ConstraintDefinition, IdentityChange, QualifiedName, RelationKind,
    ViewChange,
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use super::Draft;
use crate::{
    Changes, constraints::Work, create_table::check_column_name, errors, lookup::Found, names,
    restored_sharding::hash_by_primary_key, rewrite::Change, tuning::set_replica_identity,
};

impl Changes<'_> {
    /// ALTER TABLE.
    pub(crate) async fn alter_table(
        &mut self,
        name: &QualifiedName,
        if_exists: bool,
        only: bool,
        actions: &[AlterTable],
    ) -> SqlResult<()> {
        let table = match self.draft.find_relation(name) {
            Some(Found::Table(table)) => table,
            Some(found) => return self.alter_other(&found, name, actions),
            None if if_exists => {
                self.notice(format!("relation \"{}\" does not exist, skipping", name.name));
                return Ok(());
            }
            None => return Err(self.draft.undefined_relation(name)),
        };
        if !matches!(actions, [AlterTable::RenameColumn { .. } | AlterTable::RenameConstraint { .. }]) {
            match !only && actions.iter().any(|action| reaches_children(action, &table)) {
                true => self.check_none_waiting(&table, "ALTER TABLE")?,
                false => self.check_not_waiting(&table, "ALTER TABLE")?,
            }
        }
        Box::pin(crate::shared_groups::leave_before(self, &table, actions, only)).await?;
        let table = self.draft.table(table.oid)?;
        match actions {
            [AlterTable::SplitAt(rows)] => return self.split_at(&table, rows).await,
            [AlterTable::Reshard(options)] => return self.reshard(&table, options, only).await,
            _ => self.lock_table(&table).await?,
        }
        // Other actions would read a new column before it is filled, and an older snapshot does not show every row.
        let only_adds = |action: &AlterTable| {
            let is_key =
                |one: &ConstraintDefinition| matches!(one.kind, plan::ConstraintDefinitionKind::PrimaryKey { .. });
            matches!(action, AlterTable::AddColumn { constraints, .. } if !constraints.iter().any(is_key))
        };
        self.unfilled = (actions.iter().all(only_adds) && self.txn.kv.kept_snapshot().is_none()).then(Vec::new);
        let mut actions: Vec<&AlterTable> = actions.iter().collect();
        actions.sort_by_key(|action| turn(action));
        let is_type = |action: &AlterTable| matches!(action, AlterTable::SetType { .. });
        for actions in actions.chunk_by(|one, other| is_type(one) && is_type(other)) {
            if table.materialized.is_some() {
                for action in actions {
                    check_action(RelationKind::MaterializedView, &table.name, action)?;
                }
            }
            if actions.len() > 1 && table.family.children.is_empty() {
                self.alter_types(table.oid, actions).await?;
                continue;
            }
            for action in actions {
                // Each writes the whole descriptor, and may wait for nothing.
                types::interrupt::check_now()?;
                match action {
                    AlterTable::Reshard(options) => self.reshard(&*self.draft.table(table.oid)?, options, only).await?,
                    _ => self.alter_family(table.oid, action, only).await?,
                }
            }
        }
        Ok(())
    }

    /// ALTER TABLE of a relation that is none: what ALTER VIEW does is done.
    fn alter_other(&mut self, found: &Found, name: &QualifiedName, actions: &[AlterTable]) -> SqlResult<()> {
        for action in actions {
            check_action(found.kind(), &name.name, action)?;
            let change = match action {
                AlterTable::RenameColumn { name, new_name } => {
                    ViewChange::RenameColumn { name: name.clone(), new_name: new_name.clone() }
                }
                AlterTable::SetDefault { name, default } => {
                    ViewChange::Default { column: name.clone(), default: default.clone() }
                }
                AlterTable::OwnerTo(role) => ViewChange::Owner(role.clone()),
                AlterTable::SetOption { name, value: Some(_) } if crate::retention::is_parameter(name) => {
                    return Err(SqlError::unsupported("ttl on a relation that is no table"));
                }
                _ => continue,
            };
            self.alter_view(found.kind(), name, false, &change)?;
        }
        Ok(())
    }

    /// Carries out an action on one table.
    pub(crate) async fn alter(&mut self, table: &mut TableDescriptor, action: &AlterTable) -> SqlResult<()> {
        match action {
            AlterTable::AddColumn { column, constraints, if_not_exists } => {
                self.add_column(table, column, constraints, *if_not_exists).await
            }
            AlterTable::DropColumn { name, if_exists, cascade } => {
                self.drop_column(table, name, *if_exists, *cascade).await
            }
            AlterTable::RenameColumn { name, new_name } => {
                self.keep_not_null_names(table);
                self.draft.rename_column(table, name, new_name)
            }
            AlterTable::RenameConstraint { name, new_name } => self.draft.rename_constraint(table, name, new_name),
            AlterTable::AddConstraint(definition) => self.add_constraint(table, definition).await,
            AlterTable::DropConstraint { name, if_exists, cascade } => {
                self.drop_constraint(table, name, *if_exists, *cascade).await
            }
            AlterTable::ValidateConstraint { name } => self.validate_constraint(table, name).await,
            AlterTable::AlterConstraint { name, change } => Box::pin(self.alter_constraint(table, name, *change)).await,
            AlterTable::SetDefault { name, default } => self.draft.set_default(table, name, default.as_deref()),
            AlterTable::SetNotNull { name, not_null } => self.set_not_null(table, name, *not_null).await,
            AlterTable::SetType { .. } => self.set_type(table, action).await,
            AlterTable::OwnerTo(role) => {
                let role = self.draft.role_named(role)?;
                self.give(table.oid, &role)?;
                *table = TableDescriptor::clone(self.draft.table(table.oid)?.as_ref());
                Ok(())
            }
            AlterTable::Identity { name, change } => self.alter_identity(table, name, change).await,
            AlterTable::ClusterOn(index) => {
                match index {
                    Some(index) => self.draft.cluster_on(table, index)?,
                    None => table.indexes.iter_mut().for_each(|index| index.clustered = false),
                }
                Ok(())
            }
            AlterTable::ReplicationFactor(factor) => {
                self.draft.refuse_colocated(table, "replication_factor")?;
                table.replication_factor = *factor;
                self.place(table).await
            }
            AlterTable::Placement { options } => {
                self.draft.refuse_colocated(table, "a placement rule")?;
                options.iter().try_for_each(|(name, value)| table.placement.set(name, value.as_deref()))?;
                self.place(table).await
            }
            AlterTable::RestoreSharding(hint) => self.restore_sharding(table, hint).await,
            AlterTable::SetUnlogged(unlogged) => self.set_unlogged(table, *unlogged),
            AlterTable::ReplicaIdentity(choice) => set_replica_identity(table, choice),
            AlterTable::SetOption { name, value } => {
                catalog::tuning::set_option(&mut table.tuning.options, name, value.as_deref());
                Ok(())
            }
            AlterTable::TuneColumn { name, change } => self.tune_column(table, name, change),
            AlterTable::DropExpression { name, if_exists } => self.drop_expression(table, name, *if_exists),
            AlterTable::SetExpression { name, text } => Box::pin(self.set_expression(table, name, text)).await,
            AlterTable::AttachPartition { .. }
            | AlterTable::DetachPartition { .. }
            | AlterTable::Inherit { .. }
            | AlterTable::Reshard(_)
            | AlterTable::SplitAt(_)
            | AlterTable::OfType(_) => Err(SqlError::internal("a change of several tables")),
        }
    }

    pub(crate) async fn add_column(
        &mut self,
        table: &mut TableDescriptor,
        definition: &ColumnDefinition,
        constraints: &[ConstraintDefinition],
        if_not_exists: bool,
    ) -> SqlResult<()> {
        if table.position_by_name(&definition.name).is_some() {
            let word = format!("column \"{}\" of relation", definition.name);
            let message = format!("{word} \"{}\" already exists", table.name);
            if !if_not_exists {
                return Err(SqlError::new(SqlState::DuplicateColumn, message));
            }
            self.notice(format!("{message}, skipping"));
            return Ok(());
        }
        check_column_name(&definition.name)?;
        let old = table.clone();
        self.add_column_to(table, definition).await?;
        self.draft.check_generated(table)?;
        self.show_sequences();
        if let (Some(row_type), Some(column)) = (table.oid.row_type(), table.columns.last()) {
            self.draft.check_not_inside(row_type, column.sql_type)?;
            if column.default.is_some() || column.generated.is_some() {
                self.draft.check_unused(row_type, &format!("table \"{}\"", table.name))?;
            }
        }
        self.table_columns_changed(&old, table).await?;
        self.fill_column(&old, table).await?;
        for constraint in constraints {
            self.add_constraint(table, constraint).await?;
        }
        Ok(())
    }

    /// Gives the rows of a table its new last column: at once if every row gets the same value, else by a rewrite.
    async fn fill_column(&mut self, old: &TableDescriptor, table: &mut TableDescriptor) -> SqlResult<()> {
        let at = table.columns.len() - 1;
        let column = table.columns[at].clone();
        if let Some(text) = &column.generated {
            let expr = bind::generated_expression(&self.draft.catalog, &self.draft.eval, table, text, column.sql_type)?;
            self.fill_by_rewrite(old, table, at, expr).await?;
            return if column.not_null { self.check_no_nulls(table, table, at).await } else { Ok(()) };
        }
        if column.default.is_none() && column.sql_type.domain == types::Oid::INVALID {
            return if column.not_null { self.check_no_nulls(old, table, at).await } else { Ok(()) };
        }
        let expr = bind::column_default(&self.draft.catalog, &self.draft.eval, &column)?;
        if let Some(unfilled) = self.unfilled.as_mut().filter(|_| plan::walk::needs_session(&expr)) {
            unfilled.push((table.oid, column.id));
            return Ok(());
        }
        if !bind::is_constant(&expr) {
            return self.fill_by_rewrite(old, table, at, expr).await;
        }
        // A value that its domain refuses is an error only if there are rows.
        let Ok(value) = self.draft.eval_context().value(&expr, &[]) else {
            return self.fill_by_rewrite(old, table, at, expr).await;
        };
        if value.is_null() {
            return if column.not_null { self.check_no_nulls(old, table, at).await } else { Ok(()) };
        }
        table.columns[at].missing = Some(row::missing_text(&value, column.sql_type));
        Ok(())
    }

    async fn fill_by_rewrite(
        &mut self,
        old: &TableDescriptor,
        table: &mut TableDescriptor,
        at: usize,
        expr: plan::Expr,
    ) -> SqlResult<()> {
        // The new column reads as NULL in the old rows until it is computed.
        let source = TableDescriptor { storage_id: old.storage_id, ..table.clone() };
        self.rewrite(&source, table, &Change::Columns(vec![(at, expr)])).await
    }

    pub(crate) async fn add_constraint(
        &mut self,
        table: &mut TableDescriptor,
        definition: &ConstraintDefinition,
    ) -> SqlResult<()> {
        let old = table.clone();
        let work = self.add_constraint_to(table, definition, false).await?;
        match work {
            Work::None => Ok(()),
            Work::BuildIndex(id) => {
                self.check_new_not_nulls(&old, table).await?;
                self.build_index(table, id).await
            }
            Work::BuildExclusion(id) => {
                self.check_new_not_nulls(&old, table).await?;
                self.build_index(table, id).await?;
                self.check_excluded_rows(table, id).await
            }
            Work::Rekey => {
                self.check_new_not_nulls(&old, table).await?;
                hash_by_primary_key(table);
                self.rewrite(&old, table, &Change::None).await
            }
            Work::Validate(constraint) => self.validate_rows(table, constraint).await,
        }
    }

    /// Columns of a new primary key have no NULLs.
    async fn check_new_not_nulls(&mut self, old: &TableDescriptor, table: &TableDescriptor) -> SqlResult<()> {
        for (at, column) in table.columns.iter().enumerate() {
            if column.not_null && !old.columns[at].not_null {
                self.check_no_nulls(old, table, at).await?;
            }
        }
        Ok(())
    }

    /// 23502 if a column that takes no NULL has one in some row.
    pub(crate) async fn check_no_nulls(
        &mut self,
        old: &TableDescriptor,
        table: &TableDescriptor,
        at: usize,
    ) -> SqlResult<()> {
        let source = TableDescriptor { storage_id: old.storage_id, indexes: old.indexes.clone(), ..table.clone() };
        let decoder = row::RowDecoder::new(&source, [at])?;
        let mut scanner = TableScanner::new(self.txn.kv, &source, decoder.columns()).await?;
        while let Some(batch) = scanner.next(self.txn.kv).await? {
            for (_, value) in batch {
                if matches!(decoder.decode(&value)?[0], Datum::Null) {
                    let column = &table.columns[at].name;
                    let message = format!("column \"{column}\" of relation \"{}\" contains null values", table.name);
                    let schema = self.draft.catalog.schema_name(table.schema).unwrap_or_default();
                    return Err(SqlError::new(SqlState::NotNullViolation, message)
                        .with_table(schema, &table.name)
                        .with_column(column));
                }
            }
        }
        Ok(())
    }

    async fn set_not_null(&mut self, table: &mut TableDescriptor, name: &str, not_null: bool) -> SqlResult<()> {
        let at = self.draft.column_position(table, name)?;
        if not_null {
            if !table.columns[at].not_null {
                let old = table.clone();
                self.check_no_nulls(&old, table, at).await?;
            }
        } else {
            let id = table.columns[at].id;
            let is_key = |constraint: &catalog::ConstraintDescriptor| match (&constraint.kind, constraint.temporal) {
                (ConstraintKind::PrimaryKey { columns }, _)
                | (ConstraintKind::Exclude { columns, .. }, Some(catalog::TemporalKey::Primary)) => {
                    columns.contains(&id)
                }
                _ => false,
            };
            if table.constraints.iter().any(is_key) {
                let message = format!("column \"{name}\" is in a primary key");
                return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
            }
            let identifies = |index: &&catalog::IndexDescriptor| {
                table.tuning.replica_identity == catalog::tuning::ReplicaIdentity::Index(index.oid)
            };
            if table.indexes.iter().filter(identifies).flat_map(|index| &index.columns).any(|key| key.column == id) {
                let message = format!("column \"{name}\" is in index used as replica identity");
                return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
            }
            if table.columns[at].identity.is_some() {
                let message = format!("column \"{name}\" of relation \"{}\" is an identity column", table.name);
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
        }
        table.columns[at].not_null = not_null;
        table.columns[at].tuning.not_null_name.take_if(|_| !not_null);
        Ok(())
    }
}

impl Draft {
    fn set_default(&mut self, table: &mut TableDescriptor, name: &str, default: Option<&str>) -> SqlResult<()> {
        let at = self.column_position(table, name)?;
        if table.columns[at].identity.is_some() {
            let message = format!("column \"{name}\" of relation \"{}\" is an identity column", table.name);
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        if table.columns[at].generated.is_some() {
            let message = format!("column \"{name}\" of relation \"{}\" is a generated column", table.name);
            let error = SqlError::new(SqlState::SyntaxError, message);
            return Err(match default {
                Some(_) => error,
                None => error.with_hint("Use ALTER TABLE ... ALTER COLUMN ... DROP EXPRESSION instead."),
            });
        }
        table.columns[at].default = default.map(str::to_owned);
        bind::column_default(&self.catalog, &self.eval, &table.columns[at]).map(drop)
    }

    /// Position of a column, or 42703.
    pub(crate) fn column_position(&self, table: &TableDescriptor, name: &str) -> SqlResult<usize> {
        table.position_by_name(name).ok_or_else(|| errors::undefined_column(name, &table.name))
    }

    fn rename_constraint(&mut self, table: &mut TableDescriptor, name: &str, new_name: &str) -> SqlResult<()> {
        if !names::has_constraint(table, name) {
            let message = format!("constraint \"{name}\" for table \"{}\" does not exist", table.name);
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        }
        if names::has_constraint(table, new_name) {
            let message = format!("constraint \"{new_name}\" for relation \"{}\" already exists", table.name);
            return Err(SqlError::new(SqlState::DuplicateObject, message));
        }
        for constraint in table.constraints.iter_mut().filter(|constraint| constraint.name == name) {
            let is_key = matches!(constraint.kind, ConstraintKind::PrimaryKey { .. } | ConstraintKind::Unique { .. });
            if is_key && self.relation_exists(table.schema, new_name) {
                let message = format!("relation \"{new_name}\" already exists");
                return Err(SqlError::new(SqlState::DuplicateTable, message));
            }
            new_name.clone_into(&mut constraint.name);
            for index in table.indexes.iter_mut().filter(|index| index.constraint == Some(constraint.oid)) {
                new_name.clone_into(&mut index.name);
            }
        }
        Ok(())
    }
}

/// When an action has its turn, in whatever order they were written: what goes makes room for what comes.
fn turn(action: &AlterTable) -> u8 {
    match action {
        AlterTable::DropConstraint { .. } => 0,
        // A new type may read a column that is dropped after it.
        AlterTable::DropColumn { .. } | AlterTable::SetType { .. } => 1,
        AlterTable::AddColumn { .. } => 2,
        AlterTable::SetDefault { .. }
        | AlterTable::SetNotNull { .. }
        | AlterTable::Identity { .. }
        | AlterTable::SetExpression { .. }
        | AlterTable::DropExpression { .. } => 3,
        AlterTable::AddConstraint(_) => 4,
        _ => 5,
    }
}

/// 42809 for an action that a kind of relation does not have.
fn check_action(kind: RelationKind, name: &str, action: &AlterTable) -> SqlResult<()> {
    let plain_view = kind == RelationKind::View;
    let word = match action {
        AlterTable::RenameColumn { .. } if plain_view || kind == RelationKind::MaterializedView => return Ok(()),
        AlterTable::OwnerTo(_) | AlterTable::ReplicationFactor(_) | AlterTable::RestoreSharding(_) => return Ok(()),
        AlterTable::SetDefault { .. } if plain_view => return Ok(()),
        AlterTable::Placement { .. } | AlterTable::Reshard(_) if kind == RelationKind::MaterializedView => {
            return Ok(());
        }
        AlterTable::Placement { .. } | AlterTable::Reshard(_) => "SET",
        AlterTable::SplitAt(_) => "SPLIT AT",
        AlterTable::ClusterOn(_) | AlterTable::SetOption { .. } | AlterTable::TuneColumn { .. }
            if kind == RelationKind::MaterializedView =>
        {
            return Ok(());
        }
        AlterTable::AddColumn { .. } => "ADD COLUMN",
        AlterTable::DropColumn { .. } => "DROP COLUMN",
        AlterTable::RenameColumn { .. } => "RENAME COLUMN",
        AlterTable::RenameConstraint { .. } => "RENAME CONSTRAINT",
        AlterTable::AddConstraint(_) => "ADD CONSTRAINT",
        AlterTable::DropConstraint { .. } => "DROP CONSTRAINT",
        AlterTable::ValidateConstraint { .. } => "VALIDATE CONSTRAINT",
        AlterTable::AlterConstraint { .. } => "ALTER CONSTRAINT",
        AlterTable::SetDefault { .. } => "ALTER COLUMN ... SET DEFAULT",
        AlterTable::SetNotNull { not_null: true, .. } => "ALTER COLUMN ... SET NOT NULL",
        AlterTable::SetNotNull { not_null: false, .. } => "ALTER COLUMN ... DROP NOT NULL",
        AlterTable::SetType { .. } => "ALTER COLUMN ... SET DATA TYPE",
        AlterTable::ClusterOn(_) => "CLUSTER ON",
        AlterTable::Identity { change: IdentityChange::Add { .. }, .. } => "ALTER COLUMN ... ADD IDENTITY",
        AlterTable::Identity { change: IdentityChange::Alter { .. }, .. } => "ALTER COLUMN ... SET",
        AlterTable::Identity { change: IdentityChange::Drop { .. }, .. } => "ALTER COLUMN ... DROP IDENTITY",
        AlterTable::DropExpression { .. } => "ALTER COLUMN ... DROP EXPRESSION",
        AlterTable::SetExpression { .. } => "ALTER COLUMN ... SET EXPRESSION",
        AlterTable::ReplicaIdentity(_) if kind == RelationKind::MaterializedView => return Ok(()),
        AlterTable::ReplicaIdentity(_) => "REPLICA IDENTITY",
        AlterTable::SetUnlogged(true) => "SET UNLOGGED",
        AlterTable::SetUnlogged(false) => "SET LOGGED",
        AlterTable::SetOption { value: Some(_), .. } => "SET",
        AlterTable::SetOption { value: None, .. } => "RESET",
        AlterTable::TuneColumn { change, .. } => match change {
            ColumnChange::Statistics(_) => "ALTER COLUMN ... SET STATISTICS",
            ColumnChange::Storage(_) => "ALTER COLUMN ... SET STORAGE",
            ColumnChange::Compression(_) => "ALTER COLUMN ... SET COMPRESSION",
            ColumnChange::Option { value: Some(_), .. } => "ALTER COLUMN ... SET",
            ColumnChange::Option { value: None, .. } => "ALTER COLUMN ... RESET",
        },
        AlterTable::AttachPartition { .. } => "ATTACH PARTITION",
        AlterTable::DetachPartition { .. } => "DETACH PARTITION",
        AlterTable::Inherit { no: false, .. } => "INHERIT",
        AlterTable::Inherit { no: true, .. } => "NO INHERIT",
        AlterTable::OfType(Some(_)) => "OF",
        AlterTable::OfType(None) => "NOT OF",
    };
    let kinds = match kind {
        RelationKind::Index => "indexes".to_owned(),
        kind => format!("{}s", errors::kind_word(kind)),
    };
    let message = format!("ALTER action {word} cannot be performed on relation \"{name}\"");
    Err(SqlError::new(SqlState::WrongObjectType, message)
        .with_detail(format!("This operation is not supported for {kinds}.")))
}

/// Whether an action changes the columns or constraints of the tables below too.
fn reaches_children(action: &AlterTable, table: &TableDescriptor) -> bool {
    match action {
        AlterTable::AddConstraint(constraint) => {
            table.family.is_partitioned() || matches!(constraint.kind, plan::ConstraintDefinitionKind::Check { .. })
        }
        AlterTable::AddColumn { .. }
        | AlterTable::DropColumn { .. }
        | AlterTable::SetType { .. }
        | AlterTable::SetDefault { .. }
        | AlterTable::SetNotNull { .. } => true,
        _ => false,
    }
}
