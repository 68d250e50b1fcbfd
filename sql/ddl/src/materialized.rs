//! Materialized views: tables with a query, which REFRESH fills anew.

use catalog::{MaterializedQuery, TableDescriptor};
use plan::{CreateTable, CreateView, QualifiedName, RelationKind};
use sql_error::{SqlError, SqlResult, SqlState};
use types::quote::quote_identifier;

use super::Draft;
use crate::{Changes, lookup::Found};

impl Changes<'_> {
    /// CREATE MATERIALIZED VIEW, without its rows. Answers whether there is a new one.
    pub(crate) async fn create_materialized(
        &mut self,
        view: &CreateView,
        table: &CreateTable,
        populated: bool,
    ) -> SqlResult<bool> {
        let Some(table) = self.create_table(table).await? else { return Ok(false) };
        let mut table = TableDescriptor::clone(&table);
        table.materialized = Some(Box::new(MaterializedQuery {
            text: view.text.clone(),
            names: view.names.clone(),
            depends_on: view.depends_on.clone(),
            populated,
        }));
        self.put_table(table)?;
        Ok(true)
    }

    /// REFRESH MATERIALIZED VIEW, without its new rows: empties it. Readers keep the old ones until the transaction commits.
    pub(crate) async fn refresh(
        &mut self,
        name: &QualifiedName,
        concurrently: bool,
        with_data: bool,
    ) -> SqlResult<Option<TableDescriptor>> {
        let found = match self.draft.find_relation(name) {
            Some(Found::View(_) | Found::Sequence(_) | Found::Index(..)) => {
                let message = format!("\"{}\" is not a table or materialized view", name.name);
                return Err(SqlError::new(SqlState::WrongObjectType, message));
            }
            Some(found) if found.kind() != RelationKind::MaterializedView => {
                let message = format!("\"{}\" is not a materialized view", name.name);
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
            found => found,
        };
        let Some(Found::Table(table)) = found else { return Err(self.draft.undefined_relation(name)) };
        if concurrently {
            self.draft.check_concurrent(&table)?;
        }
        self.lock_table(&table).await?;
        let mut table = TableDescriptor::clone(&*self.draft.table(table.oid)?);
        self.empty(&mut table).await?;
        if let Some(query) = &mut table.materialized {
            query.populated = with_data;
        }
        self.put_table(table.clone())?;
        Ok(with_data.then_some(table))
    }
}

impl Draft {
    /// What CONCURRENTLY asks for: rows that are there and can be told apart.
    fn check_concurrent(&self, table: &TableDescriptor) -> SqlResult<()> {
        if table.materialized.as_ref().is_some_and(|query| !query.populated) {
            let message = "CONCURRENTLY cannot be used when the materialized view is not populated";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let tells_apart = |index: &catalog::IndexDescriptor| {
            let is_whole = index.state == catalog::IndexState::Ready && index.predicate.is_none();
            index.unique && !index.columns.is_empty() && is_whole && !index.has_expressions()
        };
        if table.indexes.iter().any(tells_apart) {
            return Ok(());
        }
        let schema = self.catalog.schema_name(table.schema).unwrap_or_default();
        let name = format!("{}.{}", quote_identifier(schema), quote_identifier(&table.name));
        let message = format!("cannot refresh materialized view \"{name}\" concurrently");
        Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
            .with_hint("Create a unique index with no WHERE clause on one or more columns of the materialized view."))
    }
}
