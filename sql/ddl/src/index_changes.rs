//! REINDEX, CLUSTER and ALTER INDEX.

use std::sync::Arc;

use access::{bind, partitions::with_children};
use binder::RowUse;
use catalog::{
    Catalog, ConstraintKind, Descriptor, IndexDescriptor, IndexId, IndexMethod, TableDescriptor, attribute_names,
    key::PRIMARY_INDEX,
};
use catalog_store::is_system_schema;
use plan::{Ddl, IndexChange, QualifiedName, ReindexTarget, RelationKind, system_catalog::virtual_table};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use super::Draft;
use crate::{Changes, depend::Target, index_numbers, lookup::Found};

impl Changes<'_> {
    /// REINDEX: writes the entries of indexes anew.
    pub(crate) async fn reindex(
        &mut self,
        target: ReindexTarget,
        name: &QualifiedName,
        concurrently: bool,
    ) -> SqlResult<()> {
        if target == ReindexTarget::Table && virtual_table(&name.schema, &name.name).is_some() {
            let message = "cannot reindex system catalogs concurrently";
            let refused = SqlError::new(SqlState::FeatureNotSupported, message);
            return if concurrently { Err(refused) } else { Ok(()) };
        }
        match target {
            ReindexTarget::Index => {
                if let Some(Found::Index(table, index)) = self.find(RelationKind::Index, name, false)? {
                    if concurrently && table.index(index).is_some_and(IndexDescriptor::excludes) {
                        let message = "concurrent index creation for exclusion constraints is not supported";
                        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
                    }
                    self.rebuild_parts(&table, index).await?;
                }
                Ok(())
            }
            ReindexTarget::Table => {
                let Some(table) = self.draft.find_table(name, false)? else { return Ok(()) };
                // Tables that only inherit are tables of their own.
                let partitioned = table.family.is_partitioned();
                let tables = if partitioned { with_children(&[table], &self.draft.catalog) } else { vec![table] };
                for table in tables {
                    self.rebuild(&table, |_| true).await?;
                }
                Ok(())
            }
            ReindexTarget::Schema => {
                let schema = self.draft.schema(&name.name)?.oid;
                self.rebuild_all(|table| table.schema == schema).await
            }
            ReindexTarget::Database | ReindexTarget::System => {
                if !name.name.is_empty() && name.name != *self.draft.eval.database {
                    let message = "can only reindex the currently open database";
                    return Err(SqlError::new(SqlState::FeatureNotSupported, message));
                }
                match target {
                    // Tables of the system have no indexes.
                    ReindexTarget::System => Ok(()),
                    _ => self.rebuild_all(|table| !is_system_schema(table.schema)).await,
                }
            }
        }
    }

    /// An index with those of partitions that are parts of it.
    async fn rebuild_parts(&mut self, table: &Arc<TableDescriptor>, index: IndexId) -> SqlResult<()> {
        let mut parts: Vec<Oid> = table.index(index).map(|index| index.oid).into_iter().collect();
        for table in with_children(std::slice::from_ref(table), &self.draft.catalog) {
            let below = table.indexes.iter().filter(|index| index.parent.is_some_and(|above| parts.contains(&above)));
            parts.extend(below.map(|index| index.oid).collect::<Vec<_>>());
            self.rebuild(&table, |candidate| parts.contains(&candidate.oid)).await?;
        }
        Ok(())
    }

    async fn rebuild_all(&mut self, wanted: impl Fn(&TableDescriptor) -> bool) -> SqlResult<()> {
        let tables: Vec<Arc<TableDescriptor>> = self.draft.tables().filter(|table| wanted(table)).cloned().collect();
        for table in tables {
            self.rebuild(&table, |_| true).await?;
        }
        Ok(())
    }

    /// Gives indexes of a table new entries under new numbers. Index 1 holds the rows themselves and has none.
    async fn rebuild(&mut self, table: &TableDescriptor, wanted: impl Fn(&IndexDescriptor) -> bool) -> SqlResult<()> {
        self.lock_table(table).await?;
        let mut table = TableDescriptor::clone(&*self.draft.table(table.oid)?);
        if table
            .indexes
            .iter()
            .any(|index| wanted(index) && index.columns.iter().any(catalog::IndexColumn::is_outdated))
        {
            // The rows' own keys may be among them, and every entry holds those.
            let old = table.clone();
            table.indexes =
                old.indexes.iter().map(|index| self.draft.collated(&old, index.clone())).collect::<SqlResult<_>>()?;
            self.rewrite(&old, &mut table, &crate::rewrite::Change::None).await?;
            return self.put_table(table);
        }
        for at in 0..table.indexes.len() {
            let index = &table.indexes[at];
            if index.columns.is_empty() || !wanted(index) {
                continue;
            }
            let (old, inverted) = (index.id, self.is_inverted(&table, index));
            let codebook = crate::codebooks::untrained(self.store.client(), &table, index);
            let is_kept = index.is_stored() || inverted || codebook.is_some();
            (table.indexes[at].inverted, table.indexes[at].codebook) = (inverted, codebook);
            let (rebuilt, new) = index_numbers::allocate(self.store, &mut table).await?;
            table.indexes[at].rebuilt = Some(rebuilt);
            if old == PRIMARY_INDEX || !is_kept {
                continue;
            }
            table.indexes[at].id = new;
            for constraint in &mut table.constraints {
                if let ConstraintKind::Unique { index, .. } | ConstraintKind::Exclude { index, .. } =
                    &mut constraint.kind
                    && *index == old
                {
                    *index = new;
                }
            }
            self.build_index(&mut table, new).await?;
            self.drop_entries(&table, old)?;
        }
        self.put_table(table)
    }

    /// Entries of an index are what the functions in it answered when they were made: when one has changed, they are made anew.
    /// That shows the function every row and runs it as the table's owner, so it takes that owner's privileges.
    #[boxed::future]
    pub(crate) async fn rebuild_indexes_calling(&mut self, routine: Oid) -> SqlResult<()> {
        for dependent in self.draft.dependents_of_routine(routine)? {
            let Target::Index(table, index) = dependent.target else { continue };
            let table = self.draft.table(table)?;
            self.draft.rights().check_owns(&Descriptor::Table(Arc::clone(&table))).map_err(|error| {
                error.with_detail("An index of the table calls the function, and would have to be rebuilt.")
            })?;
            self.draft.check_index_expressions(&table, index)?;
            self.rebuild(&table, |candidate| candidate.id == index).await?;
        }
        Ok(())
    }

    /// CLUSTER. Rows are always in the order of their key; what is kept is by which index PostgreSQL's would be.
    #[boxed::future]
    pub async fn cluster(&mut self, table: Option<&QualifiedName>, index: Option<&str>) -> SqlResult<()> {
        let Some(name) = table else { return Ok(()) };
        let Some(table) = self.draft.find_table(name, false)? else { return Ok(()) };
        let Some(index) = index else {
            if table.indexes.iter().any(|index| index.clustered) {
                return Ok(());
            }
            let message = format!("there is no previously clustered index for table \"{}\"", table.name);
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        };
        let mut table = TableDescriptor::clone(&table);
        self.draft.cluster_on(&mut table, index)?;
        self.put_table(table)
    }

    /// ALTER INDEX … SET, RESET and ALTER COLUMN.
    pub(crate) fn alter_index(&mut self, name: &QualifiedName, if_exists: bool, change: &IndexChange) -> SqlResult<()> {
        let Some(Found::Index(table, id)) = self.find(RelationKind::Index, name, if_exists)? else { return Ok(()) };
        let mut table = TableDescriptor::clone(&table);
        let names = table.index(id).map(|index| attribute_names(&table, index)).unwrap_or_default();
        let Some(index) = table.indexes.iter_mut().find(|index| index.id == id) else { return Ok(()) };
        let changes = match change {
            IndexChange::Options(changes) => changes,
            IndexChange::Statistics { column, target } => {
                let target = self.statistics_target(*target)?;
                set_statistics(index, (*column, &names), target)?;
                return self.put_table(table);
            }
            IndexChange::ColumnOptions { set } => {
                let action = if *set { "SET" } else { "RESET" };
                let message = format!(
                    "ALTER action ALTER COLUMN ... {action} cannot be performed on relation \"{}\"",
                    index.name
                );
                return Err(SqlError::new(SqlState::WrongObjectType, message)
                    .with_detail("This operation is not supported for indexes."));
            }
        };
        let given = changes.iter().map(|(name, value)| (name.as_str(), value.as_deref()));
        resolver::check_index_options(index.method, given)?;
        for (name, value) in changes {
            index.options.retain(|(known, _)| known != name);
            if let Some(value) = value {
                index.options.push((name.clone(), value.clone()));
            }
        }
        self.put_table(table)
    }
}

impl Draft {
    /// Whether the functions in an index may still be there.
    fn check_index_expressions(&self, table: &TableDescriptor, index: IndexId) -> SqlResult<()> {
        let Some(index) = table.index(index) else { return Ok(()) };
        let check = |text: &str, sql_type: Oid, purpose: RowUse| {
            let value = (text, SqlType::new(sql_type));
            bind::check_row_expression(&self.catalog, &self.eval, table, value, purpose).map(drop)
        };
        let mut keys = index.columns.iter().filter_map(|key| key.expression.as_ref());
        keys.try_for_each(|key| check(&key.text, Oid::INVALID, RowUse::IndexKey))?;
        index.predicate.iter().try_for_each(|text| check(text, Oid::BOOL, RowUse::IndexPredicate))
    }

    /// Notes the index by which a table is clustered.
    pub(crate) fn cluster_on(&self, table: &mut TableDescriptor, name: &str) -> SqlResult<()> {
        let found = table.indexes.iter().find(|index| index.name == name && !index.columns.is_empty());
        let Some(index) = found else {
            let message = format!("index \"{name}\" for table \"{}\" does not exist", table.name);
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        };
        let refused = |why: &str| {
            let message = format!("cannot cluster on {why}");
            Err(SqlError::new(SqlState::FeatureNotSupported, message))
        };
        if !matches!(index.method, IndexMethod::Btree | IndexMethod::Gist) {
            return refused(&format!("index \"{name}\" because access method does not support clustering"));
        }
        if index.predicate.is_some() {
            return refused(&format!("partial index \"{name}\""));
        }
        let id = index.id;
        table.indexes.iter_mut().for_each(|index| index.clustered = index.id == id);
        Ok(())
    }
}

/// 25001 for REINDEX of a partitioned table or index, which is to be a transaction of its own.
pub fn check_reindexed_alone(ddl: &Ddl, catalog: &Catalog) -> SqlResult<()> {
    let Ddl::Reindex { target, name, .. } = ddl else { return Ok(()) };
    let (table, what) = match (target, catalog.relation(&name.schema, &name.name)) {
        (ReindexTarget::Table, Some(Descriptor::Table(table))) => (table, "TABLE"),
        (ReindexTarget::Index, _) => match catalog.index_owner(&name.schema, &name.name) {
            Some(table) => (table, "INDEX"),
            None => return Ok(()),
        },
        _ => return Ok(()),
    };
    if !table.family.is_partitioned() {
        return Ok(());
    }
    let message = format!("REINDEX {what} cannot run inside a transaction block");
    Err(SqlError::new(SqlState::ActiveSqlTransaction, message))
}

/// Notes how much is to be known of an expression; columns have that of their table.
fn set_statistics(
    index: &mut IndexDescriptor,
    (column, names): (u16, &[String]),
    target: Option<i16>,
) -> SqlResult<()> {
    let at = usize::from(column) - 1;
    let Some(name) = names.get(at) else {
        let message = format!("column number {column} of relation \"{}\" does not exist", index.name);
        return Err(SqlError::new(SqlState::UndefinedColumn, message));
    };
    let refused = |what: &str| {
        let message = format!("cannot alter statistics on {what} column \"{name}\" of index \"{}\"", index.name);
        Err(SqlError::new(SqlState::FeatureNotSupported, message))
    };
    match index.columns.get(at) {
        None => return refused("included"),
        Some(key) if key.expression.is_none() => {
            return refused("non-expression")
                .map_err(|error: SqlError| error.with_hint("Alter statistics on table column instead."));
        }
        Some(_) => {}
    }
    index.statistics.retain(|(known, _)| *known != column);
    index.statistics.extend(target.map(|target| (column, target)));
    Ok(())
}
