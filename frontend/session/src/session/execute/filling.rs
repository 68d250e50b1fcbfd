//! The rows of CREATE TABLE AS and of materialized views.

use std::sync::Arc;

use catalog_store::Snapshot;
use dml::{At, ChangePlan};
use functions::EvalContext;
use plan::{Insert, InsertSource, QualifiedName, Query, Statement};
use sql_error::{SqlError, SqlResult};
use types::Datum;

use crate::session::Session;

impl Session {
    /// Fills a table that CREATE TABLE AS has just made. The query sees the system catalog as it was `before`.
    pub(crate) async fn fill_created_table(
        &mut self,
        name: &QualifiedName,
        query: &Query,
        before: Option<Arc<Snapshot>>,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<u64> {
        let snapshot = self.state.snapshot().await?;
        let Some(catalog::Descriptor::Table(created)) = snapshot.catalog.relation(&name.schema, &name.name) else {
            return Err(SqlError::internal("the created table is missing"));
        };
        let insert = Insert {
            ctes: Vec::new(),
            columns: (0..created.columns.len()).collect(),
            table: created.clone(),
            source: InsertSource::Query(Box::new(query.clone())),
            defaults: Vec::new(),
            generated: Vec::new(),
            checks: Vec::new(),
            row_checks: Vec::new(),
            view_checks: Vec::new(),
            overriding_system: false,
            overriding_user: false,
            on_conflict: None,
            returning: None,
            system: catalog::SystemColumns::default(),
            members: None,
        };
        let plan = ChangePlan::new(&Statement::Insert(Box::new(insert)), &snapshot.catalog, eval)?;
        self.shown_catalog = before;
        let written = dml::run(self, &plan, At { snapshot: &snapshot, eval, params }).await;
        self.shown_catalog = None;
        written.map(|written| written.count)
    }

    /// Fills a materialized view that REFRESH has just emptied.
    #[boxed::future]
    pub(crate) async fn fill_refreshed(&mut self, name: &QualifiedName, eval: &EvalContext) -> SqlResult<()> {
        let snapshot = self.state.snapshot().await?;
        let view = match snapshot.catalog.relation(&name.schema, &name.name) {
            Some(catalog::Descriptor::Table(table)) => table.as_view(),
            _ => None,
        };
        let view = view.ok_or_else(|| SqlError::internal("the materialized view is missing"))?;
        let context = resolver::BindContext { catalog: &snapshot.catalog, eval };
        let query = binder::bind_view_query(&view, &context)?;
        self.fill_created_table(name, &query, None, eval, &[]).await.map(drop)
    }
}
