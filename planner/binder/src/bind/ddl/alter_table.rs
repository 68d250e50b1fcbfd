//! ALTER TABLE.

use catalog::sharding_hint::{CARRIER, ShardingHint};
use parser::{AlterTableAction, RawViewChange, fold};
use plan::{AlterTable, ColumnChange, Ddl, QualifiedName, RelationKind, RoleName, ShardingOptions, Using};
use resolver::{
    Resolver,
    ddl::{
        options::{REPLICATION_FACTOR, SHARDING_OPTIONS, replication_factor},
        storage::{column_parameter, table_parameter},
    },
    names::{Name, Relation, Wanted},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{self, AlterColumnOperation, AlterTableOperation as Op},
    tokenizer::Span,
};

use crate::bind::{
    Binder,
    ddl::{identity_change, views::alter_view},
};

impl Binder<'_> {
    pub(super) fn alter_table(
        &mut self,
        name: &[String],
        if_exists: bool,
        only: bool,
        actions: &[AlterTableAction],
    ) -> SqlResult<Ddl> {
        let name = self.resolver.name_of_parts(name.to_vec(), Span::empty())?;
        let table = self.resolver.existing_name(&name)?;
        let mut bound = Vec::with_capacity(actions.len());
        if if_exists && self.resolver.find_relation(&name).is_none() && self.resolver.relation_oid(&name).is_none() {
            return Ok(Ddl::AlterTable { table, if_exists, only, actions: bound });
        }
        let is_view =
            matches!(self.resolver.find_relation(&name), Some(Relation::Object(catalog::Descriptor::View(_))));
        if let ([AlterTableAction::Parameters(changes)], true) = (actions, is_view) {
            return view_options(&self.resolver, &name, if_exists, changes);
        }
        actions.iter().try_for_each(refuse_system_column)?;
        for action in actions {
            match action {
                AlterTableAction::Sql(operation) => self.alter_action(operation, &name, &mut bound)?,
                AlterTableAction::Collated(operation, collation) => {
                    self.alter_action(operation, &name, &mut bound)?;
                    collate_type(&self.resolver, &mut bound, collation)?;
                }
                AlterTableAction::AddExclusion(raw) => {
                    bound.push(AlterTable::AddConstraint(self.resolver.exclusion(raw, &table)?));
                }
                AlterTableAction::Parameters(changes) => {
                    bound.extend(table_parameters(&self.resolver, &name, changes)?);
                }
                AlterTableAction::AddNotNull(raw) => bound.extend(add_not_null(raw.definition(&table.name))),
                AlterTableAction::SplitAt(rows) => bound.push(AlterTable::SplitAt(rows.clone())),
                AlterTableAction::SetUnlogged(unlogged) => bound.push(AlterTable::SetUnlogged(*unlogged)),
                AlterTableAction::ReplicaIdentity(choice) => bound.push(AlterTable::ReplicaIdentity(choice.clone())),
                AlterTableAction::TuneColumn { column, changes, sharding } => {
                    bound.extend(tune_column(column, changes, sharding.as_ref())?);
                }
                AlterTableAction::DropExpression { column, if_exists } => {
                    bound.push(AlterTable::DropExpression { name: column.clone(), if_exists: *if_exists });
                }
                AlterTableAction::SetExpression { column, expr } => {
                    let text = self.resolver.stored_text(expr);
                    bound.push(AlterTable::SetExpression { name: column.clone(), text });
                }
                AlterTableAction::ClusterOn(index) => bound.push(AlterTable::ClusterOn(index.clone())),
                AlterTableAction::Identity { column, change } => {
                    let change = identity_change(&self.resolver, change)?;
                    bound.push(AlterTable::Identity { name: column.clone(), change });
                }
                AlterTableAction::AttachPartition { partition, bound: raw } => {
                    let partition = named_relation(&self.resolver, partition)?;
                    let parent = self.resolver.table(&name, Wanted::Definition)?;
                    bound.push(AlterTable::AttachPartition { partition, bound: self.partition_bound(raw, &parent)? });
                }
                AlterTableAction::DetachPartition { partition, mode } => {
                    let partition = named_relation(&self.resolver, partition)?;
                    bound.push(AlterTable::DetachPartition { partition, mode: *mode });
                }
                AlterTableAction::Inherit { parent, no } => {
                    bound.push(AlterTable::Inherit { parent: named_relation(&self.resolver, parent)?, no: *no });
                }
                AlterTableAction::AlterConstraint { name, change } => {
                    bound.push(AlterTable::AlterConstraint { name: name.clone(), change: *change });
                }
                AlterTableAction::OfType(of_type) => {
                    let of_type = of_type.as_ref().map(|name| self.resolver.table_type(name)).transpose()?;
                    bound.push(AlterTable::OfType(of_type.map(|found| found.type_oid())));
                }
            }
        }
        Ok(Ddl::AlterTable { table, if_exists, only, actions: bound })
    }

    fn alter_action(&mut self, operation: &Op, table: &Name, actions: &mut Vec<AlterTable>) -> SqlResult<()> {
        actions.push(match operation {
            Op::AddColumn { if_not_exists, column_def, column_position: None, .. } => {
                let (column, constraints) = self.column_definition(column_def, &table.name, None)?;
                AlterTable::AddColumn { column: Box::new(column), constraints, if_not_exists: *if_not_exists }
            }
            Op::DropColumn { column_names, if_exists, drop_behavior, .. } => {
                actions.extend(column_names.iter().map(|name| AlterTable::DropColumn {
                    name: fold(name),
                    if_exists: *if_exists,
                    cascade: cascades(drop_behavior.as_ref()),
                }));
                return Ok(());
            }
            Op::RenameColumn { old_column_name, new_column_name } => {
                AlterTable::RenameColumn { name: fold(old_column_name), new_name: fold(new_column_name) }
            }
            Op::RenameConstraint { old_name, new_name } => {
                AlterTable::RenameConstraint { name: fold(old_name), new_name: fold(new_name) }
            }
            Op::AddConstraint { constraint, not_valid } => {
                AlterTable::AddConstraint(self.resolver.table_constraint(constraint, *not_valid)?)
            }
            Op::DropConstraint { if_exists, name, drop_behavior } => AlterTable::DropConstraint {
                name: fold(name),
                if_exists: *if_exists,
                cascade: cascades(drop_behavior.as_ref()),
            },
            Op::ValidateConstraint { name } => AlterTable::ValidateConstraint { name: fold(name) },
            Op::AlterColumn { column_name, op } => self.alter_column(&fold(column_name), op, table)?,
            Op::OwnerTo { new_owner } => AlterTable::OwnerTo(match new_owner {
                ast::Owner::Ident(name) => RoleName::Named(fold(name)),
                ast::Owner::CurrentRole | ast::Owner::CurrentUser => RoleName::CurrentUser,
                ast::Owner::SessionUser => RoleName::SessionUser,
            }),
            other => {
                let text = other.to_string();
                let words: Vec<&str> = text.split_whitespace().take(3).collect();
                return Err(SqlError::unsupported(format!("ALTER TABLE {}", words.join(" "))));
            }
        });
        Ok(())
    }

    fn alter_column(&mut self, column: &str, operation: &AlterColumnOperation, table: &Name) -> SqlResult<AlterTable> {
        let name = column.to_owned();
        Ok(match operation {
            AlterColumnOperation::GenericOptions { .. } => return Err(SqlError::unsupported("OPTIONS of a column")),
            AlterColumnOperation::SetNotNull => AlterTable::SetNotNull { name, not_null: true },
            AlterColumnOperation::DropNotNull => AlterTable::SetNotNull { name, not_null: false },
            AlterColumnOperation::DropDefault => AlterTable::SetDefault { name, default: None },
            AlterColumnOperation::SetDefault { value } => {
                let sql_type = column_type(&self.resolver, column, table)?;
                let default = self.default_text(value, column, sql_type)?;
                AlterTable::SetDefault { name, default }
            }
            AlterColumnOperation::SetDataType { data_type, using, .. } => AlterTable::SetType {
                name,
                sql_type: self.resolver.sql_type(data_type)?,
                collation: None,
                using: using
                    .as_ref()
                    .map(|tree| Using { text: parser::unparse(tree.clone()), table: table.name.clone() }),
            },
            AlterColumnOperation::AddGenerated { .. } => {
                return Err(SqlError::unsupported("ALTER COLUMN … ADD GENERATED"));
            }
        })
    }
}

/// Options of a view: ALTER TABLE is the old way to set them.
fn view_options(
    resolver: &Resolver<'_>,
    name: &Name,
    if_exists: bool,
    changes: &[(String, Option<String>)],
) -> SqlResult<Ddl> {
    let parts: Vec<String> = name.schema.iter().cloned().chain([name.name.clone()]).collect();
    let mut change = alter_view(resolver, false, &parts, if_exists, &RawViewChange::Options(changes.to_vec()))?;
    if let Ddl::AlterView { kind, .. } = &mut change {
        *kind = RelationKind::Table;
    }
    Ok(change)
}

/// SET or RESET of parameters. If one is wrong, what is wrong with the relation is said first.
fn table_parameters(
    resolver: &Resolver<'_>,
    table: &Name,
    changes: &[(String, Option<String>)],
) -> SqlResult<Vec<AlterTable>> {
    parameter_actions(resolver, changes).map_err(|error| {
        resolver.table(table, Wanted::Definition).err().filter(|_| !resolver.is_index(table)).unwrap_or(error)
    })
}

/// The options of sharding make one action together, as do those of placement.
fn parameter_actions(resolver: &Resolver<'_>, changes: &[(String, Option<String>)]) -> SqlResult<Vec<AlterTable>> {
    let (mut actions, mut sharding) = (Vec::new(), ShardingOptions::default());
    let mut placement = Vec::new();
    for (name, value) in changes {
        match (name.as_str(), value) {
            (name, Some(text)) if SHARDING_OPTIONS.contains(&name) => {
                resolver.sharding_option(&mut sharding, name, text)?
            }
            (name, None) if SHARDING_OPTIONS.contains(&name) => {
                let hint = "SET (shard_by = 'range') makes a table like one without options.";
                return Err(SqlError::unsupported(format!("RESET ({name})")).with_hint(hint));
            }
            (name, _) if catalog::Placement::OPTIONS.contains(&name) => {
                placement.push((name.to_owned(), value.clone()))
            }
            _ => actions.push(parameter(name, value.as_deref())?),
        }
    }
    actions.extend((!placement.is_empty()).then_some(AlterTable::Placement { options: placement }));
    actions.extend((sharding != ShardingOptions::default()).then_some(AlterTable::Reshard(sharding)));
    Ok(actions)
}

/// Gives the type that was bound last a collation.
fn collate_type(resolver: &Resolver<'_>, actions: &mut [AlterTable], name: &[String]) -> SqlResult<()> {
    if let Some(AlterTable::SetType { sql_type, collation, .. }) = actions.last_mut() {
        let parts: Vec<ast::Ident> = name.iter().map(|part| ast::Ident::with_quote('"', part)).collect();
        *collation = Some(resolver.column_collation(&ast::ObjectName::from(parts), *sql_type)?);
    }
    Ok(())
}

fn named_relation(resolver: &Resolver<'_>, parts: &[String]) -> SqlResult<QualifiedName> {
    let name = resolver.name_of_parts(parts.to_vec(), Span::empty())?;
    resolver.existing_name(&name)
}

fn column_type(resolver: &Resolver<'_>, column: &str, table: &Name) -> SqlResult<types::SqlType> {
    if let Some(Relation::Object(catalog::Descriptor::View(view))) = resolver.find_relation(table)
        && let Some((_, sql_type)) = view.columns.iter().find(|(name, _)| name == column)
    {
        return Ok(*sql_type);
    }
    let table = resolver.table(table, Wanted::Definition)?;
    let position = table.position_by_name(column).ok_or_else(|| {
        let message = format!("column \"{column}\" of relation \"{}\" does not exist", table.name);
        SqlError::new(SqlState::UndefinedColumn, message)
    })?;
    Ok(table.columns[position].sql_type)
}

/// 0A000 for ALTER COLUMN of one that tables do not show.
fn refuse_system_column(action: &AlterTableAction) -> SqlResult<()> {
    let name = match action {
        AlterTableAction::Sql(operation) if let Op::AlterColumn { column_name, .. } = &**operation => fold(column_name),
        AlterTableAction::TuneColumn { column, .. }
        | AlterTableAction::DropExpression { column, .. }
        | AlterTableAction::SetExpression { column, .. }
        | AlterTableAction::Identity { column, .. } => column.clone(),
        _ => return Ok(()),
    };
    match catalog::SystemColumn::named(&name) {
        Some(_) => Err(SqlError::new(SqlState::FeatureNotSupported, format!("cannot alter system column \"{name}\""))),
        None => Ok(()),
    }
}

/// SET or RESET of a parameter of a table.
fn parameter(name: &str, value: Option<&str>) -> SqlResult<AlterTable> {
    if name == REPLICATION_FACTOR {
        return Ok(AlterTable::ReplicationFactor(value.map_or(Ok(0), replication_factor)?));
    }
    // What nobody knows is not set, so that RESET has nothing to do.
    if value.is_some() {
        table_parameter(name, value)?;
    }
    Ok(AlterTable::SetOption { name: name.to_owned(), value: value.map(str::to_owned) })
}

fn cascades(behavior: Option<&ast::DropBehavior>) -> bool {
    matches!(behavior, Some(ast::DropBehavior::Cascade))
}

/// Changes of a column's settings, and the sharding that a dump has put among them.
fn tune_column(column: &str, changes: &[ColumnChange], sharding: Option<&ShardingHint>) -> SqlResult<Vec<AlterTable>> {
    let mut bound = Vec::new();
    for change in changes {
        let mut change = change.clone();
        if let ColumnChange::Option { name, value } = &mut change {
            column_parameter(name, value.as_deref())?;
            // The option that only carries the hint is not kept.
            value.take_if(|value| sharding.is_some() && (name.as_str(), value.as_str()) == CARRIER);
        }
        bound.push(AlterTable::TuneColumn { name: column.to_owned(), change });
    }
    if let Some(hint) = sharding {
        if hint.replication_factor != 0 {
            replication_factor(&hint.replication_factor.to_string())?;
        }
        bound.push(AlterTable::RestoreSharding(hint.clone()));
    }
    Ok(bound)
}

/// SET NOT NULL checks the rows and reaches the children; the constraint then gives the name.
fn add_not_null(definition: plan::ConstraintDefinition) -> impl Iterator<Item = AlterTable> {
    let set = match &definition.kind {
        plan::ConstraintDefinitionKind::NotNull { column } => {
            Some(AlterTable::SetNotNull { name: column.clone(), not_null: true })
        }
        _ => None,
    };
    set.into_iter().chain([AlterTable::AddConstraint(definition)])
}
