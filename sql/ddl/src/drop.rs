//! DROP of relations, columns and constraints.

use access::bind;
use catalog::{ColumnId, ConstraintKind, Descriptor, SequenceDescriptor, TableDescriptor};
use plan::{QualifiedName, RelationKind};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, quote::quote_identifier};

use super::Draft;
use crate::{Changes, depend::Target, errors, lookup::Found, lost_shards::LostShards};

impl Changes<'_> {
    /// DROP TABLE / VIEW / SEQUENCE / INDEX.
    pub(crate) async fn drop_relations(
        &mut self,
        kind: RelationKind,
        names: &[QualifiedName],
        if_exists: bool,
        cascade: bool,
    ) -> SqlResult<()> {
        let mut roots = Vec::with_capacity(names.len());
        for name in names {
            let Some(found) = self.find_to_drop(kind, name, if_exists)? else { continue };
            if is_system_schema_name(&name.schema) {
                let message = format!("permission denied: \"{}\" is a system catalog", name.name);
                return Err(SqlError::new(SqlState::InsufficientPrivilege, message));
            }
            roots.push(self.draft.drop_target(found)?);
        }
        let all = self.closure(&roots, cascade)?;
        self.drop_all(&all).await
    }

    /// Drops what `closure` answered. Parts before wholes, so that each still exists.
    pub(crate) async fn drop_all(&mut self, all: &[Target]) -> SqlResult<()> {
        let tables: Vec<Oid> =
            all.iter().filter_map(|target| if let Target::Table(oid) = target { Some(*oid) } else { None }).collect();
        if !tables.is_empty() && self.privacy.scope != crate::privacy::Scope::Private {
            self.lost = LostShards::for_drop(self.store.client()).await?;
        }
        for oid in tables {
            self.lost.give_up(&*self.draft.table(oid)?);
        }
        let collations = self.draft.collation_names(all);
        for target in all.iter().rev() {
            match *target {
                Target::Table(oid) => self.drop_table(oid).await?,
                Target::View(oid) | Target::Schema(oid) => self.remove(oid),
                Target::Routine(oid) | Target::Statistics(oid) => self.remove(oid),
                Target::Operator(schema, operator) => self.drop_operator(schema, operator)?,
                Target::Cast(schema, cast) => self.drop_cast(schema, cast)?,
                Target::OperatorClass(schema, class) => self.drop_operator_class(schema, class)?,
                Target::OperatorFamily(schema, family) => self.drop_operator_family(schema, family)?,
                Target::Collation(schema, collation) => self.drop_collation(schema, collation)?,
                Target::Extension(schema, extension) => self.drop_extension(schema, extension)?,
                Target::SearchObject(schema, oid) => self.drop_search_object(schema, oid)?,
                Target::Rule(relation, rule) => self.drop_rule(relation, rule).await?,
                Target::Trigger(relation, trigger) => self.drop_trigger(relation, trigger).await?,
                Target::EventTrigger(function, trigger) => self.drop_event_trigger(function, trigger)?,
                Target::Sequence(oid) => self.drop_sequence(oid),
                Target::Default(table, column) => self.drop_default(table, column)?,
                Target::Policy(table, policy) => self.drop_policy_of(table, policy)?,
                Target::Published(table, publication) => self.unpublish(table, publication)?,
                Target::Constraint(table, constraint) => self.drop_constraint_of(table, constraint).await?,
                Target::Index(table, index) => self.drop_index(table, index).await?,
                Target::Column(table, column) => self.drop_column_of(table, column).await?,
                Target::Type(oid) => self.remove(oid),
                Target::DomainCheck(domain, check) => self.drop_domain_check(domain, check)?,
                Target::Attribute(relation, attribute) => self.drop_attribute_of(relation, attribute).await?,
                // It goes with its relation.
                Target::RowType(_) => {}
            }
        }
        collations.iter().try_for_each(|name| self.draft.check_collation_unused(name))
    }

    async fn drop_table(&mut self, oid: Oid) -> SqlResult<()> {
        let table = self.draft.table(oid)?;
        self.check_not_waiting(&table, "DROP TABLE")?;
        self.lock_table(&table).await?;
        let mut doomed = TableDescriptor::clone(&table);
        self.disown(oid, &table.family.parents)?;
        let parents: Vec<Oid> = doomed.constraints.iter().filter_map(referenced_table).collect();
        doomed.constraints.clear();
        for parent in parents.into_iter().filter(|parent| *parent != oid) {
            self.forget_reference(&mut doomed, parent)?;
        }
        self.drop_storage(&table)?;
        self.remove(oid);
        Ok(())
    }

    fn drop_sequence(&mut self, oid: Oid) {
        if !self.privacy.has(oid, &self.draft.catalog) || !self.txn.private.has_id(oid.0) {
            self.txn.kv.delete_guarded(catalog_store::sequence_key(oid));
        }
        self.store.sequences().forget_later(oid);
        self.remove(oid);
    }

    fn drop_default(&mut self, table: Oid, column: ColumnId) -> SqlResult<()> {
        let Some(found) = self.draft.catalog.table(table) else { return Ok(()) };
        let mut table = TableDescriptor::clone(found);
        for column in table.columns.iter_mut().filter(|found| found.id == column) {
            column.default = None;
        }
        self.put_table(table)
    }

    pub(crate) async fn drop_index(&mut self, table: Oid, index: catalog::IndexId) -> SqlResult<()> {
        let Some(found) = self.draft.catalog.table(table).cloned() else { return Ok(()) };
        self.lock_table(&found).await?;
        let mut table = TableDescriptor::clone(&found);
        self.forget_index(&mut table, index)?;
        self.put_table(table)
    }

    /// Takes an index from a table; its entries go when no snapshot sees them any more.
    fn forget_index(&mut self, table: &mut TableDescriptor, index: catalog::IndexId) -> SqlResult<()> {
        let Some(at) = table.indexes.iter().position(|found| found.id == index) else { return Ok(()) };
        let removed = table.indexes.remove(at);
        self.remove_comments(removed.oid);
        if removed.is_stored() { self.drop_entries(table, index) } else { Ok(()) }
    }

    async fn drop_constraint_of(&mut self, table: Oid, constraint: Oid) -> SqlResult<()> {
        let Some(found) = self.draft.catalog.table(table).cloned() else { return Ok(()) };
        self.lock_table(&found).await?;
        let mut changed = TableDescriptor::clone(&found);
        let Some(at) = changed.constraints.iter().position(|found| found.oid == constraint) else { return Ok(()) };
        self.check_not_waiting(&found, "ALTER TABLE")?;
        let parts = changed.reference_parts(constraint);
        let removed = changed.constraints.remove(at);
        changed.constraints.retain(|part| !parts.contains(&part.oid));
        parts.into_iter().chain([removed.oid]).for_each(|gone| self.remove_comments(gone));
        match removed.kind {
            ConstraintKind::PrimaryKey { .. } => match found.index_of(&removed).map(|index| index.id) {
                Some(index) if found.has_hidden_row_id() => self.forget_index(&mut changed, index)?,
                _ => self.unkey(&found, &mut changed).await?,
            },
            ConstraintKind::Unique { index, .. } | ConstraintKind::Exclude { index, .. } => {
                self.forget_index(&mut changed, index)?;
            }
            ConstraintKind::Check { .. } => {}
            ConstraintKind::ForeignKey { table: parent, .. } => {
                if let Some(parent) = self.draft.catalog.table(parent) {
                    self.check_not_waiting(parent, "ALTER TABLE")?;
                }
                self.forget_reference(&mut changed, parent)?;
            }
        }
        self.put_table(changed)
    }

    /// Rows go back to hidden row ids.
    async fn unkey(&mut self, old: &TableDescriptor, table: &mut TableDescriptor) -> SqlResult<()> {
        let index = &mut table.indexes[0];
        index.columns.clear();
        index.include.clear();
        index.name.clear();
        index.constraint = None;
        if let catalog::Sharding::Hash { columns, .. } = &mut table.sharding {
            columns.clear();
        }
        self.rewrite(old, table, &crate::rewrite::Change::None).await
    }

    async fn drop_column_of(&mut self, table: Oid, column: ColumnId) -> SqlResult<()> {
        let Some(found) = self.draft.catalog.table(table).cloned() else { return Ok(()) };
        self.lock_table(&found).await?;
        let mut table = TableDescriptor::clone(&found);
        table.columns.retain(|found| found.id != column);
        self.table_columns_changed(&found, &table).await?;
        self.put_table(table)
    }

    /// ALTER TABLE … DROP COLUMN.
    pub(crate) async fn drop_column(
        &mut self,
        table: &mut TableDescriptor,
        name: &str,
        if_exists: bool,
        cascade: bool,
    ) -> SqlResult<()> {
        if crate::create_table::is_system_column(name) {
            let message = format!("cannot drop system column \"{name}\"");
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let Some(at) = table.position_by_name(name) else {
            let message = format!("column \"{name}\" of relation \"{}\" does not exist", table.name);
            if !if_exists {
                return Err(SqlError::new(SqlState::UndefinedColumn, message));
            }
            self.notice(format!("{message}, skipping"));
            return Ok(());
        };
        let target = Target::Column(table.oid, table.columns[at].id);
        let all = self.closure(&[target], cascade)?;
        self.drop_all(&all).await?;
        *table = TableDescriptor::clone(self.draft.table(table.oid)?.as_ref());
        Ok(())
    }

    /// ALTER TABLE … DROP CONSTRAINT.
    pub(crate) async fn drop_constraint(
        &mut self,
        table: &mut TableDescriptor,
        name: &str,
        if_exists: bool,
        cascade: bool,
    ) -> SqlResult<()> {
        let Some(constraint) = table.constraints.iter().find(|constraint| constraint.name == name) else {
            let error = errors::undefined_constraint(name, &table.name);
            if !if_exists {
                return Err(error);
            }
            self.notice(format!("{}, skipping", error.message()));
            return Ok(());
        };
        let all = self.closure(&[Target::Constraint(table.oid, constraint.oid)], cascade)?;
        self.drop_all(&all).await?;
        *table = TableDescriptor::clone(self.draft.table(table.oid)?.as_ref());
        Ok(())
    }

    /// DROP SCHEMA.
    pub(crate) async fn drop_schemas(&mut self, names: &[String], if_exists: bool, cascade: bool) -> SqlResult<()> {
        let mut roots = Vec::with_capacity(names.len());
        for name in names {
            match self.draft.catalog.schema(name) {
                Some(schema) if catalog_store::is_system_schema(schema.oid) => {
                    let message = format!(
                        "cannot drop schema {} because it is required by the database system",
                        quote_identifier(name)
                    );
                    return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
                }
                Some(schema) => roots.push(Target::Schema(schema.oid)),
                None if if_exists => self.notice(format!("schema \"{name}\" does not exist, skipping")),
                None => {
                    let message = format!("schema \"{name}\" does not exist");
                    return Err(SqlError::new(SqlState::InvalidSchemaName, message));
                }
            }
        }
        let all = self.closure(&roots, cascade)?;
        self.drop_all(&all).await
    }
}

impl Draft {
    fn drop_target(&self, found: Found) -> SqlResult<Target> {
        Ok(match found {
            Found::Table(table) => Target::Table(table.oid),
            Found::View(view) => Target::View(view.oid),
            Found::Sequence(sequence) => {
                self.check_no_identity(&sequence)?;
                Target::Sequence(sequence.oid)
            }
            Found::Index(table, index) => {
                if let Some(whole) = table.index(index).and_then(|index| index.parent) {
                    return Err(self.part_of_index(&table, index, whole));
                }
                let constraint = table.index(index).and_then(|index| index.constraint);
                if let Some(oid) = constraint {
                    return Err(self.index_of_constraint(&table, index, oid));
                }
                Target::Index(table.oid, index)
            }
        })
    }

    fn part_of_index(&self, table: &TableDescriptor, index: catalog::IndexId, whole: Oid) -> SqlError {
        let shown = self.shown_name(table.schema, table.index(index).map_or("", |index| index.name.as_str()));
        let holder = table.family.parents.first().and_then(|parent| self.catalog.table(*parent));
        let whole = holder.and_then(|holder| {
            let index = holder.indexes.iter().find(|index| index.oid == whole)?;
            Some(self.shown_name(holder.schema, &index.name))
        });
        let whole = whole.unwrap_or_default();
        let message = format!("cannot drop index {shown} because index {whole} requires it");
        SqlError::new(SqlState::DependentObjectsStillExist, message)
            .with_hint(format!("You can drop index {whole} instead."))
    }

    fn index_of_constraint(&self, table: &TableDescriptor, index: catalog::IndexId, constraint: Oid) -> SqlError {
        let index = table.index(index).map_or("", |index| index.name.as_str());
        let shown = self.shown_name(table.schema, index);
        let constraint = self.describe(Target::Constraint(table.oid, constraint));
        let message = format!("cannot drop index {shown} because {constraint} requires it");
        SqlError::new(SqlState::DependentObjectsStillExist, message)
            .with_hint(format!("You can drop {constraint} instead."))
    }

    fn check_no_identity(&self, sequence: &SequenceDescriptor) -> SqlResult<()> {
        let Some((table, column)) = sequence.owned_by else { return Ok(()) };
        let owner = self.catalog.table(table).and_then(|table| table.column(column));
        if owner.is_none_or(|column| column.identity.is_none()) {
            return Ok(());
        }
        let column = self.describe(Target::Column(table, column));
        let shown = self.shown_name(sequence.schema, &sequence.name);
        let message = format!("cannot drop sequence {shown} because {column} requires it");
        Err(SqlError::new(SqlState::DependentObjectsStillExist, message)
            .with_hint(format!("You can drop {column} instead.")))
    }

    /// Whether a view reads a column of a table.
    pub(crate) fn view_reads(&self, view: &catalog::ViewDescriptor, table: &TableDescriptor, column: ColumnId) -> bool {
        if !view.depends_on.contains(&table.oid) || !view.names.relations.is_empty() {
            return view.names.columns.contains(&(table.oid, column));
        }
        // Nothing was noted of it: whether it works without the column tells.
        let mut without = table.clone();
        without.columns.retain(|found| found.id != column);
        let mut catalog = self.catalog.clone();
        catalog.put(Descriptor::Table(std::sync::Arc::new(without)));
        bind::check_view(&catalog, &self.eval, &view.query).is_err()
    }
}

fn referenced_table(constraint: &catalog::ConstraintDescriptor) -> Option<Oid> {
    match &constraint.kind {
        ConstraintKind::ForeignKey { table, .. } if !constraint.reference_part => Some(*table),
        _ => None,
    }
}

fn is_system_schema_name(name: &str) -> bool {
    matches!(name, "pg_catalog" | "information_schema" | "sharddb")
}
