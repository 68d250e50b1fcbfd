//! DML whose rows come from a query: INSERT … SELECT, UPDATE … FROM, DELETE … USING, and conditions with subqueries.

use std::sync::Arc;

use catalog_store::Snapshot;
use dml::{
    InsertPlan, Inserter, JoinedChange, JoinedTarget, RowRequest, Unfinished, Written,
    source_queries::{delete_query, source_query, update_change, update_query},
};
use executable::{KeptChange, KeptPlans, Plan};
use functions::EvalContext;
use plan::{Delete, Expr, Insert, InsertSource, QualifiedName, Query, Relation, Statement, TableScan, Update};
use sql_error::{SqlError, SqlResult};
use triggers::At;
use types::Datum;

use crate::session::{
    Session,
    execute::target_rows::{Options, TargetRows},
};

impl Session {
    /// INSERT … SELECT, or VALUES with subqueries.
    pub(crate) async fn insert_from_query(
        &mut self,
        plan: &Plan,
        insert: &Insert,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        let insert_plan = Arc::new(InsertPlan::new(insert, &plan.snapshot.catalog, eval)?);
        let query = source_query(insert)?;
        let mut served = self.start_query(&query, params, &[]).await?;
        let types: Vec<types::Oid> = query.fields.iter().map(|field| field.sql_type.oid).collect();
        let mut inserter = Inserter::new(insert_plan);
        while let Some(batch) = self.next_served(&mut served).await? {
            let mut dml = self.dml(plan, eval, params);
            for row in fragment::batch_rows(&types, &batch)? {
                inserter.push(row, &mut dml).await?;
            }
            if served.calls_routines {
                // The next call sees these rows.
                inserter.flush(&mut dml).await?;
            }
        }
        self.dml(plan, eval, params).finish_insert(inserter).await
    }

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
        let plan = Plan::of_part(Statement::Nothing { tag: "" }, executable::Work::Statement, snapshot);
        self.shown_catalog = before;
        let written = self.insert_from_query(&plan, &insert, eval, params).await;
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

    /// UPDATE with FROM or subqueries.
    pub(crate) async fn update_joined(
        &mut self,
        plan: &Plan,
        update: &Update,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        let unkept = KeptChange::default();
        let kept = KeptChange::of(plan, &update.target).unwrap_or(&unkept);
        let target =
            kept.target(|| JoinedTarget::new(&update.target, &update.view_checks, &plan.snapshot.catalog, eval))?;
        let query = update_query(update, &target.table);
        let change = update_change(update);
        self.change_found((query, &update.target, &kept.rows), (target, &change), (plan, eval, params)).await
    }

    /// DELETE with USING or subqueries.
    pub(crate) async fn delete_joined(
        &mut self,
        plan: &Plan,
        delete: &Delete,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        let unkept = KeptChange::default();
        let kept = KeptChange::of(plan, &delete.target).unwrap_or(&unkept);
        let target = kept.target(|| JoinedTarget::new(&delete.target, &[], &plan.snapshot.catalog, eval))?;
        let query = delete_query(delete);
        let change = JoinedChange::Delete { returning: delete.returning.as_ref() };
        self.change_found((query, &delete.target, &kept.rows), (target, &change), (plan, eval, params)).await
    }

    /// Locks and changes the rows of a query, without fetching values that are stored out of line and that it does not read.
    async fn change_found(
        &mut self,
        (mut query, scan, kept): (Query, &TableScan, &KeptPlans),
        (target, change): (&JoinedTarget, &JoinedChange<'_>),
        (plan, eval, params): (&Plan, &EvalContext, &[Datum]),
    ) -> SqlResult<Written> {
        let omitted = target.omitted(change)?;
        if let (Some(omitted), Relation::Project { exprs, .. }) = (&omitted, &mut query.body) {
            for at in &omitted.columns {
                exprs[*at] = Expr::Constant { value: Datum::Null, sql_type: exprs[*at].sql_type() };
            }
        }
        let options = Options { kept: Some(kept), omitted: omitted.as_ref(), has_triggers: false };
        let (request, at) =
            (RowRequest::of_change(&query, scan, change), At { snapshot: &plan.snapshot, eval, params });
        let (mut found, mut so_far) = (TargetRows::begin(self, request, options, at).await?, Unfinished::default());
        while let Some(rows) = found.next_joined(self).await? {
            self.dml(plan, eval, params).change_joined(target, rows, change, &mut so_far).await?;
        }
        so_far.finish(&mut self.dml(plan, eval, params)).await
    }
}
